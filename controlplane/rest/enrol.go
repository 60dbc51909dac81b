package rest

import (
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// challengeTime is how long a challenge is valid.
const challengeTime = 2 * time.Minute

// challenges creates and verifies challenges without storing them. A challenge is the leader's
// time with a MAC of the time and the node's id. The key lasts as long as this process, so a
// node must ask for another challenge if the leader changes in between.
type challenges struct{ key [32]byte }

func newChallenges() *challenges {
	c := &challenges{}
	_, _ = rand.Read(c.key[:]) // never fails, according to its documentation
	return c
}

func (c *challenges) mac(nodeID string, at []byte) []byte {
	h := hmac.New(sha256.New, c.key[:])
	h.Write(at)
	h.Write([]byte(nodeID))
	return h.Sum(nil)
}

func (c *challenges) create(nodeID string, now time.Time) string {
	at := binary.BigEndian.AppendUint64(nil, uint64(now.UnixNano()))
	return base64.RawURLEncoding.EncodeToString(append(at, c.mac(nodeID, at)...))
}

func (c *challenges) valid(nodeID, challenge string, now time.Time, within time.Duration) bool {
	data, err := base64.RawURLEncoding.DecodeString(challenge)
	if err != nil || len(data) != 8+sha256.Size || !hmac.Equal(data[8:], c.mac(nodeID, data[:8])) {
		return false
	}
	age := now.Sub(time.Unix(0, int64(binary.BigEndian.Uint64(data))))
	return age >= 0 && age < within
}

func (s *Server) enrolRoutes() {
	add(s, auth.Public, op("GET", "/agent/v1/nodes/{id}/challenge", tagAgents, "get-challenge", "Get a challenge for a node to sign when it enrols"), s.challenge)
	add(s, auth.Public, op("POST", "/agent/v1/nodes/{id}/enrol", tagAgents, "enrol-node", "Enrol a machine as a node, with its key and a join token", lenient, func(o *huma.Operation) {
		o.Description = "A node that has enrolled before needs no token. It gets a new credential, which replaces the old one."
	}), s.enrol)
	add(s, api.RoleAdmin, op("DELETE", "/api/v1/nodes/{id}", tagNodes, "remove-node", "Remove a node and its credential", func(o *huma.Operation) {
		o.Description = "Refused, unless forced, if attempts run on the node. Their stages then run on other nodes."
	}), s.removeNode)
}

func (s *Server) challenge(_ context.Context, in *idIn) (*one[api.Challenge], error) {
	if !nodeID.MatchString(in.ID) {
		return nil, problem.Field("id", "is not a valid node id")
	}
	now := s.Clock()
	return &one[api.Challenge]{api.Challenge{Challenge: s.challenges.create(in.ID, now), ExpiresAt: now.Add(challengeTime).UTC()}}, nil
}

type enrolIn struct {
	ID            string `path:"id" doc:"id of the node"`
	Authorization string `header:"Authorization" doc:"Bearer, followed by the join token"`
	Body          api.EnrolRequest
}

// nodeIDOf derives a node's id from its public key, as agents do.
func nodeIDOf(key []byte) string {
	sum := sha256.Sum256(key)
	return "node_" + hex.EncodeToString(sum[:])[:12]
}

func (s *Server) enrol(ctx context.Context, in *enrolIn) (*one[api.EnrolReply], error) {
	r := in.Body
	switch {
	case len(r.PublicKey) != ed25519.PublicKeySize:
		return nil, problem.Field("public_key", "is %d bytes long, want %d", len(r.PublicKey), ed25519.PublicKeySize)
	case in.ID != nodeIDOf(r.PublicKey):
		return nil, problem.Field("id", "does not belong to this key, whose id is %s", nodeIDOf(r.PublicKey))
	case r.Name == "" || len(r.Name) > maxFileName:
		return nil, problem.Field("name", "is %d bytes long, want 1 to %d", len(r.Name), maxFileName)
	case !s.challenges.valid(in.ID, r.Challenge, s.Clock(), challengeTime):
		return nil, problem.New(http.StatusUnauthorized, api.ProblemChallenge, "the challenge has expired or is from another server: request a new one")
	case !ed25519.Verify(r.PublicKey, api.EnrolMessage(in.ID, r.Challenge), r.Signature):
		return nil, problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the signature does not match the node's key")
	}
	now := s.Clock().UTC()
	secret, credential := auth.NewToken("node "+in.ID, api.RoleNode, now)
	credential.NodeID = in.ID
	command := state.EnrolNode{NodeID: in.ID, Name: r.Name, PublicKey: r.PublicKey, Credential: credential, At: now}
	// Anybody can send this request, so it goes into the Raft log only if it will be accepted.
	err := s.checkEnrolment(&command, in.Authorization)
	if err != nil { // the token may be newer than this server's state
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return nil, err
		}
		err = s.checkEnrolment(&command, in.Authorization)
	}
	if err == nil {
		_, err = s.Raft.Apply(ctx, command)
	}
	if err != nil {
		if p := refusedToken(s.asProblem(err)); p != nil {
			return nil, p
		}
		return nil, err
	}
	n, err := s.whole.Node(in.ID)
	if err != nil {
		return nil, err
	}
	out := api.JoinToken{Role: api.RoleNode, Bearer: secret}
	if s.Cluster != nil {
		out.CA = s.Cluster.Pin()
	}
	return &one[api.EnrolReply]{api.EnrolReply{Credential: out.String(), Approval: n.Approval}}, nil
}

// checkEnrolment sets the command's join token and returns the error with which the state would
// refuse the command.
func (s *Server) checkEnrolment(command *state.EnrolNode, authorization string) error {
	if raw, err := auth.Bearer(authorization); err == nil {
		token, err := auth.Authenticate(s.whole, raw)
		// Ignore an expired or revoked token: a known node needs none. The state decides
		// whether a token is needed.
		if err == nil && token.NodeID == "" {
			command.TokenID = token.ID
		}
	}
	return s.whole.Check(*command)
}

// refusedToken converts the state's error about the join token into a 401, and returns nil for
// any other error.
func refusedToken(err error) error {
	p, ok := err.(*problem.Error)
	if !ok || len(p.Errors) != 1 || p.Errors[0].Field != "token" {
		return nil
	}
	return problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the token %s", p.Errors[0].Message)
}

// exclude returns a function that replaces the gossip key if the node had it and has just been
// rejected or removed.
func (s *Server) exclude(ctx context.Context, id string) func() {
	before, err := s.whole.Node(id)
	return func() {
		if err != nil || before.Approval != "" || s.Cluster == nil {
			return
		}
		if now, err := s.whole.Node(id); err == nil && now.Approval == "" {
			return
		}
		if _, err := s.Cluster.RotateGossipKey(ctx); err != nil {
			s.Log.Warn("cannot replace the gossip key, which an excluded node knows: run tunemesh cluster rotate-gossip-key", "node", id, "err", err)
		}
	}
}

type removeNodeIn struct {
	IfMatch
	ID    string `path:"id" maxLength:"256"`
	Force bool   `query:"force" doc:"remove the node even if attempts run on it; their stages run on other nodes"`
}

func (s *Server) removeNode(ctx context.Context, in *removeNodeIn) (*done, error) {
	defer s.exclude(ctx, in.ID)()
	_, err := s.Raft.Apply(ctx, in.guard(state.KindNode, in.ID, state.RemoveNode{NodeID: in.ID, Force: in.Force, At: s.Clock().UTC()}))
	if err == nil {
		s.loads.forget(in.ID)
	}
	return nil, err
}

// requireNode returns an error unless the caller uses the credential of this node. A join token
// belongs to no node: it is only for enrolling.
func requireNode(ctx context.Context, nodeID string) error {
	switch token := auth.Caller(ctx); token.NodeID {
	case nodeID:
		return nil
	case "":
		p := problem.Forbidden("a join token is only for enrolling: the agent must use the credential that it gets when it enrols")
		p.Hint = "upgrade the agent if it is older than the cluster"
		return p
	default:
		return problem.Forbidden("the credential belongs to node %s, not to %s", token.NodeID, nodeID)
	}
}
