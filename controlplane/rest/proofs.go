package rest

import (
	"context"
	"crypto/hmac"
	"fmt"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Models share equal files, which are stored under their hashes. Hashes are no secret: without a
// proof, whoever knows those of a private model could register them under another name and
// download the files.

// proofTime is how long a challenge for a model's files is valid. Client and server read all of
// them in this time.
const proofTime = time.Hour

// proverOf returns the caller as challenges know it. A proof of one user is useless to another.
func proverOf(ctx context.Context) string { return "model files, " + auth.Caller(ctx).ID }

// toProve returns the names of a model's files that another model has too.
func (s *Server) toProve(model api.Model) []string {
	known := s.baseFiles(model.Name)
	var names []string
	for _, f := range model.Files {
		if _, ok := known[f.SHA256]; ok {
			names = append(names, f.Name)
		}
	}
	return names
}

// verifyProofs returns an error unless the caller has proved that it has the files that another
// model has too.
func (s *Server) verifyProofs(ctx context.Context, model api.Model, m api.ModelManifest) error {
	known := s.baseFiles(model.Name)
	asked := s.challenges.valid(proverOf(ctx), m.Challenge, s.Clock(), proofTime)
	proved := map[string]bool{} // a file with several names is read once
	for i, f := range model.Files {
		have, ok := known[f.SHA256]
		if !ok || proved[f.SHA256] {
			continue
		}
		if !asked || m.Proofs[f.Name] == "" {
			p := problem.New(http.StatusUnprocessableEntity, api.ProblemChallenge, "another model has the file %s too: prove that you have it", f.Name)
			p.Hint = "request the uploads again to get a challenge, as tunemesh model import does"
			return p
		}
		stored, err := s.Objects.Get(ctx, have.Bucket, have.Key)
		if err != nil {
			return s.storeFailed("cannot read the model's files", err)
		}
		want, err := api.ProveFile(m.Challenge, stored)
		_ = stored.Close() // all is read
		if err != nil {
			return s.storeFailed("cannot read the model's files", err)
		}
		if !hmac.Equal([]byte(want), []byte(m.Proofs[f.Name])) {
			return problem.Field(fmt.Sprintf("files[%d].sha256", i), "is that of another model's file, but the proof that you have this file is wrong")
		}
		proved[f.SHA256] = true
	}
	return nil
}
