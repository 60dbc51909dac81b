package nodeagent

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
	"github.com/tunemesh/tunemesh/nodeagent/stagefile"
)

const (
	// linksAtOnce is how many URLs for small files are requested together.
	linksAtOnce = 200
	// uploadTimeout is how long to retry an upload before a finished attempt is given up. It is
	// long, because the files may be the result of hours of computing.
	uploadTimeout = 30 * time.Minute
	// maxResends is how often to resend files that the object store lacks.
	maxResends = 5
)

// localFile is a file to upload. It is opened through root, so that no link leads out of the
// stage's folder.
type localFile struct {
	root *os.Root
	rel  string
	api.UploadFile
	parts []api.UploadPart // set for a large file
}

// listFiles returns the regular files under rel, sorted, without hashes. They are called
// name/relative/path. If rel is a file itself, it is called name.
func listFiles(ctx context.Context, list *stagefile.Listing, rel, name, place string) ([]localFile, error) {
	rel = path.Clean(filepath.ToSlash(rel))
	found, err := list.Add(ctx, rel)
	files := make([]localFile, len(found))
	for i, f := range found {
		full := name
		if f.Path != rel {
			full = strings.TrimPrefix(name+"/"+strings.TrimPrefix(f.Path, rel+"/"), "/")
		}
		files[i] = localFile{root: list.Root, rel: f.Path, UploadFile: api.UploadFile{Name: full, Place: place, Size: f.Size}}
	}
	return files, err
}

// hashFiles adds the hashes to the files of a listing, unless it is refused.
func (r *runner) hashFiles(ctx context.Context, list *stagefile.Listing, files []localFile) error {
	err := list.Check()
	for i := 0; err == nil && i < len(files); i++ {
		err = files[i].hash(ctx, r.user)
	}
	return err
}

// hash reads the file. user is the stage's own user id, or 0.
func (f *localFile) hash(ctx context.Context, user int) error {
	file, err := stagefile.OpenIn(f.root, f.rel)
	if err != nil {
		return err
	}
	defer file.Close()
	if info, err := file.Stat(); err != nil || !belongsTo(info, user) {
		return errors.Join(err, fmt.Errorf("%s: %w: it is a link to another user's file", f.rel, fs.ErrPermission))
	}
	h := sha256.New()
	var to io.Writer = h
	var parts *transfer.Parts
	if f.Size >= transfer.PartsFrom {
		parts = transfer.CutParts(f.Size)
		to = io.MultiWriter(h, parts)
	}
	if f.Size, err = stagefile.Read(ctx, to, file, f.Size); err != nil {
		return err
	}
	f.SHA256 = hex.EncodeToString(h.Sum(nil))
	if parts != nil {
		f.parts = parts.List()
	}
	return nil
}

// upload uploads files and returns them in the same order, as the control plane named them. It
// skips files that are recorded as sent.
func (r *runner) upload(ctx context.Context, checkpoint string, files []localFile) ([]api.Artifact, error) {
	done := make([]api.Artifact, len(files))
	var missing []int
	var left int64
	for i, f := range files {
		var there bool
		if done[i], there = r.sent.stored(checkpoint, f.UploadFile); !there {
			missing = append(missing, i)
			left += f.Size
		}
	}
	moves, end := r.a.uploading(left)
	defer end()
	var small []int
	for _, i := range missing {
		f := files[i]
		switch {
		case len(f.parts) > 0:
			out, err := r.putParts(ctx, moves, checkpoint, f)
			if err != nil {
				return nil, err
			}
			done[i] = out
		default:
			small = append(small, i)
		}
	}
	for chunk := range slices.Chunk(small, linksAtOnce) {
		if err := r.putSmall(ctx, moves, checkpoint, files, chunk, done); err != nil {
			return nil, err
		}
	}
	return done, r.sent.flush()
}

// uploading returns a client that updates the agent's metric of bytes left to upload. left is
// the total size of the files. Call end when the upload is over.
func (a *Agent) uploading(left int64) (c transfer.Client, end func()) {
	var moved atomic.Int64
	a.toUpload.Add(left)
	c = a.transfer
	c.Moved = func(n int64) {
		moved.Add(n)
		a.toUpload.Add(-n)
	}
	return c, func() { a.toUpload.Add(moved.Load() - left) }
}

// putSmall uploads the files with these indices, each with a single PUT.
func (r *runner) putSmall(ctx context.Context, moves transfer.Client,
	checkpoint string, files []localFile, which []int, done []api.Artifact) error {
	part := make([]localFile, len(which))
	for i, at := range which {
		part[i] = files[at]
	}
	links, err := r.linksFor(ctx, checkpoint, part)
	if err != nil {
		return err
	}
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(transfers)
	for i, f := range part {
		g.Go(func() error {
			out, err := r.put(gctx, moves, checkpoint, f, links[i])
			done[which[i]] = out
			return err
		})
	}
	return g.Wait()
}

// linksFor requests upload URLs and retries until it gets them.
func (r *runner) linksFor(ctx context.Context, checkpoint string, files []localFile) ([]api.Artifact, error) {
	req := api.UploadRequest{Checkpoint: checkpoint}
	for _, f := range files {
		req.Files = append(req.Files, f.UploadFile)
	}
	reply, err := retry(ctx, r.a, isFinal, func() (api.UploadReply, error) { return r.a.cp.RequestUploads(ctx, r.as.Fence, req) })
	switch {
	case isStale(err):
		r.stop(reasonStale)
		return nil, errStale
	case err == nil && len(reply.Files) != len(files):
		return nil, fmt.Errorf("nodeagent: the control plane returned %d upload URLs for %d files", len(reply.Files), len(files))
	}
	return reply.Files, err
}

// put uploads one file with a single PUT and retries, with new URLs if necessary.
func (r *runner) put(ctx context.Context, moves transfer.Client, checkpoint string, f localFile, to api.Artifact) (api.Artifact, error) {
	file, err := stagefile.OpenIn(f.root, f.rel)
	if err != nil {
		return to, err
	}
	defer file.Close()
	link := to.URL
	to.URL = ""
	piece := transfer.Piece{From: file, Size: f.Size, SHA256: f.SHA256}
	err = moves.Send(ctx, piece, link, func(ctx context.Context) (string, error) {
		fresh, err := r.linksFor(ctx, checkpoint, []localFile{f})
		if err != nil {
			return "", err
		}
		return fresh[0].URL, nil
	})
	if err != nil {
		return to, uploadFault(ctx, f, err)
	}
	return to, r.sent.keep(checkpoint, f.UploadFile, to)
}

// putParts uploads a large file in parts. It skips parts that the store already has.
func (r *runner) putParts(ctx context.Context, moves transfer.Client, checkpoint string, f localFile) (api.Artifact, error) {
	file, err := stagefile.OpenIn(f.root, f.rel)
	if err != nil {
		return api.Artifact{}, err
	}
	defer file.Close()
	plan := &attemptParts{r: r, req: api.MultipartRequest{File: f.UploadFile, Checkpoint: checkpoint}}
	id := r.sent.begun(checkpoint, f.UploadFile)
	began := time.Now()
	err = moves.SendParts(ctx, file, f.parts, plan, id, func(id string) error {
		return r.sent.begin(checkpoint, f.UploadFile, id)
	})
	if err != nil {
		return plan.file, uploadFault(ctx, f, err)
	}
	r.log.Info("large file uploaded", "file", f.Name, "bytes", f.Size,
		"parts", len(f.parts), "took", time.Since(began).Round(time.Millisecond))
	return plan.file, r.sent.keep(checkpoint, f.UploadFile, plan.file)
}

// uploadFault adds the file's name to an error, unless the upload was cancelled.
func uploadFault(ctx context.Context, f localFile, err error) error {
	if ctx.Err() != nil || errors.Is(err, errStale) {
		return err
	}
	return fmt.Errorf("nodeagent: upload %s: %w", f.Name, err)
}

// attemptParts controls the multipart upload of one file. It implements transfer.Planner.
type attemptParts struct {
	r    *runner
	req  api.MultipartRequest
	file api.Artifact // where it is stored
}

// Begin implements transfer.Planner.
func (p *attemptParts) Begin(ctx context.Context, id string) (api.Multipart, error) {
	m, err := p.request(ctx, api.MultipartBegin, id, nil)
	p.file = m.File
	return m, err
}

// Links implements transfer.Planner.
func (p *attemptParts) Links(ctx context.Context, id string, parts []api.UploadPart) ([]api.UploadPart, error) {
	m, err := p.request(ctx, api.MultipartLinks, id, parts)
	return m.Parts, err
}

// Complete implements transfer.Planner.
func (p *attemptParts) Complete(ctx context.Context, id string) error {
	_, err := p.request(ctx, api.MultipartComplete, id, nil)
	return err
}

// Abort implements transfer.Planner.
func (p *attemptParts) Abort(ctx context.Context, id string) error {
	_, err := p.request(ctx, api.MultipartAbort, id, nil)
	return err
}

// request performs one step and retries until there is a response.
func (p *attemptParts) request(ctx context.Context, step api.MultipartStep, id string, parts []api.UploadPart) (api.Multipart, error) {
	req := p.req
	req.UploadID, req.Parts = id, parts
	begin := time.Now()
	final := func(err error) bool {
		_, responded := errors.AsType[*api.Problem](err)
		return problemOf(err).Type == api.ProblemStaleFence || isNotStored(err) || isRefused(err) ||
			responded && time.Since(begin) > uploadTimeout
	}
	m, err := retry(ctx, p.r.a, final, func() (api.Multipart, error) { return p.r.a.cp.Multipart(ctx, p.r.as.Fence, step, req) })
	if problemOf(err).Type == api.ProblemStaleFence {
		p.r.stop(reasonStale)
		return m, errStale
	}
	return m, err
}
