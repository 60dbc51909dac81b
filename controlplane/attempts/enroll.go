package attempts

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// challengeTime is how long a challenge is valid.
const challengeTime = 2 * time.Minute

// Challenge returns what a node must sign to enroll. Anybody may request one.
func (s *Agents) Challenge(id string) (api.Challenge, error) {
	if !nodeID.MatchString(id) {
		return api.Challenge{}, problem.Field("id", "is not a valid node id")
	}
	now := s.c.Clock()
	return api.Challenge{Challenge: s.challenges.Create(id, now), ExpiresAt: now.Add(challengeTime).UTC()}, nil
}

// nodeIDOf derives a node's id from its public key, as agents do.
func nodeIDOf(key []byte) string {
	sum := sha256.Sum256(key)
	return "node_" + hex.EncodeToString(sum[:])[:12]
}

// Enroll gives a new credential to a node that has signed a challenge with its key, and returns its
// secret. A new node also needs a join token. A wrong challenge, signature or token is a 401.
func (s *Agents) Enroll(ctx context.Context, id, joinToken string, r api.EnrolRequest) (secret string, node api.Node, err error) {
	now := s.c.Clock().UTC()
	switch {
	case len(r.PublicKey) != ed25519.PublicKeySize:
		return "", node, problem.Field("public_key", "is %d bytes long, want %d", len(r.PublicKey), ed25519.PublicKeySize)
	case id != nodeIDOf(r.PublicKey):
		return "", node, problem.Field("id", "does not belong to this key, whose id is %s", nodeIDOf(r.PublicKey))
	case r.Name == "" || len(r.Name) > maxName:
		return "", node, problem.Field("name", "is %d bytes long, want 1 to %d", len(r.Name), maxName)
	case !s.challenges.Valid(id, r.Challenge, now, challengeTime):
		const detail = "the challenge has expired or is from another server: request a new one"
		return "", node, problem.New(http.StatusUnauthorized, api.ProblemChallenge, detail)
	case !ed25519.Verify(r.PublicKey, api.EnrolMessage(id, r.Challenge), r.Signature):
		return "", node, problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the signature does not match the node's key")
	}
	secret, credential := auth.NewToken("node "+id, api.RoleNode, now)
	credential.NodeID = id
	command := state.EnrolNode{NodeID: id, Name: r.Name, PublicKey: r.PublicKey, Credential: credential, At: now}
	// Anybody can send this request, so it goes into the Raft log only if it will be accepted.
	if err = s.checkEnrollment(&command, joinToken); err != nil { // the token may be newer than this server's state
		if err = s.c.Raft.ConsistentRead(ctx); err == nil {
			err = s.checkEnrollment(&command, joinToken)
		}
	}
	if err == nil {
		_, err = s.c.Raft.Apply(ctx, command)
	}
	if refusal, ok := errors.AsType[*state.Error](err); ok && refusal.Field == "token" {
		err = problem.New(http.StatusUnauthorized, api.ProblemUnauthorized, "the token %s", refusal.Message)
	}
	if err != nil {
		return "", node, err
	}
	node, err = s.c.State.Node(id)
	return secret, node, err
}

// checkEnrollment sets the command's join token and returns the error with which the state would
// refuse the command.
func (s *Agents) checkEnrollment(command *state.EnrolNode, joinToken string) error {
	// Ignore a missing, expired or revoked token: the state decides whether the node needs one.
	if token, err := auth.Authenticate(s.c.State, joinToken); err == nil && token.NodeID == "" {
		command.TokenID = token.ID
	}
	return s.c.State.Check(*command)
}
