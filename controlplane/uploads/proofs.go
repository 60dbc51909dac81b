package uploads

import (
	"context"
	"crypto/hmac"
	"fmt"
	"net/http"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Models share equal files, which are stored under their hashes. Hashes are no secret: without a
// proof, whoever knows those of a private model could register them under another name and
// download the files.

// proofTime is how long a challenge for a model's files is valid. Client and server read all of
// them in this time.
const proofTime = time.Hour

// verifyProofs returns an error unless the sender has proved that it has the files that another
// model has too.
func (s Models) verifyProofs(ctx context.Context, by Sender, model api.Model, m api.ModelManifest) error {
	known := s.knownFiles(model.Name)
	challenged := s.Challenges.Valid(by.TokenID, m.Challenge, s.Clock(), proofTime)
	proved := map[string]bool{} // a file with several names is read once
	for i, f := range model.Files {
		have, ok := known[f.SHA256]
		if !ok || proved[f.SHA256] {
			continue
		}
		if !challenged || m.Proofs[f.Name] == "" {
			const detail = "another model has the file %s too: prove that you have it"
			return problem.New(http.StatusUnprocessableEntity, api.ProblemChallenge, detail, f.Name).
				WithHint("request the uploads again to get a challenge, as tunemesh model import does")
		}
		stored, err := s.Objects.Get(ctx, have.Bucket, have.Key)
		if err != nil {
			return s.Failed("cannot read the model's files", err)
		}
		want, err := api.ProveFile(m.Challenge, stored)
		_ = stored.Close() // all is read
		if err != nil {
			return s.Failed("cannot read the model's files", err)
		}
		if !hmac.Equal([]byte(want), []byte(m.Proofs[f.Name])) {
			return problem.Field(fmt.Sprintf("files[%d].sha256", i),
				"is that of another model's file, but the proof that you have this file is wrong")
		}
		proved[f.SHA256] = true
	}
	return nil
}
