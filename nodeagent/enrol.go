package nodeagent

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// Membership is what a node stores about the mesh that it joined. With it and its key, the node
// can reconnect without a token.
type Membership struct {
	// Credential is the node's own token. It is valid for this node only.
	Credential string `json:"credential"`
	// Servers are the base URLs that the node joined through.
	Servers []string `json:"servers,omitempty"`
}

func membershipPath(dir string) string { return filepath.Join(dir, "membership.json") }

// LoadMembership reads the stored membership. It returns the zero value if there is none.
func LoadMembership(dir string) (Membership, error) {
	var m Membership
	data, err := os.ReadFile(membershipPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return m, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &m)
	}
	if err != nil {
		return m, fmt.Errorf("nodeagent: %s: %w: remove the file and use a join token to rejoin as the same node", membershipPath(dir), err)
	}
	return m, nil
}

// Save stores the membership for the next start.
func (m Membership) Save(dir string) error {
	data, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("nodeagent: membership: %w", err)
	}
	if err := atomicfile.WriteFile(membershipPath(dir), append(data, '\n'), 0o600); err != nil {
		return fmt.Errorf("nodeagent: membership: %w", err)
	}
	return nil
}

// Enroller is the part of the control plane's API that Enrol uses. Its calls carry the join
// token, if there is one.
type Enroller interface {
	Challenge(ctx context.Context, nodeID string) (api.Challenge, error)
	Enrol(ctx context.Context, nodeID string, r api.EnrolRequest) (api.EnrolReply, error)
}

// enrolTries is how often to request a challenge. After a change of leader, the new leader does
// not know the old challenge.
const enrolTries = 5

// Enrol proves possession of this node's key and returns a new credential, which replaces the
// old one. A node that the mesh knows needs no token.
func Enrol(ctx context.Context, id Identity, name string, cp Enroller) (api.EnrolReply, error) {
	if name == "" {
		name, _ = os.Hostname()
	}
	if name == "" {
		name = "node"
	}
	for n := 1; ; n++ {
		challenge, err := cp.Challenge(ctx, id.NodeID)
		if err != nil {
			return api.EnrolReply{}, fmt.Errorf("nodeagent: enroll: %w", err)
		}
		reply, err := cp.Enrol(ctx, id.NodeID, api.EnrolRequest{
			Name: name, PublicKey: id.Public(), Challenge: challenge.Challenge,
			Signature: ed25519.Sign(id.Private, api.EnrolMessage(id.NodeID, challenge.Challenge)),
		})
		if problemOf(err).Type == api.ProblemChallenge && n < enrolTries {
			continue
		}
		if err != nil {
			return reply, fmt.Errorf("nodeagent: enroll: %w", err)
		}
		return reply, nil
	}
}
