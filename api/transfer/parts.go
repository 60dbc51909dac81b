package transfer

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/tunemesh/tunemesh/api"
)

const (
	// PartsFrom is the minimum size in bytes of a file that is uploaded in parts. For smaller
	// files, repeating the upload costs less than the additional requests.
	PartsFrom = 64 << 20
	// minPartSize is the minimum size of a part in bytes.
	minPartSize = 16 << 20
	// concurrentParts is how many parts of a file are uploaded at the same time.
	concurrentParts = 3
	// linksPerRequest is small enough that no URL expires before it is used.
	linksPerRequest = 24
	// maxRounds is how often the store may report missing parts after they were uploaded.
	maxRounds = 6
)

// PartSize returns the size in bytes of all parts of a file except the last. It depends only on
// the file's size, so that another process can continue an upload with the same parts.
func PartSize(size int64) int64 {
	smallest := (size + api.MaxParts - 1) / api.MaxParts
	const step = 1 << 20
	return max(minPartSize, (smallest+step-1)/step*step)
}

// Parts is an io.Writer that computes the list of parts of the file that is written to it.
type Parts struct {
	each int64
	sum  hash.Hash
	n    int64 // bytes in the current part
	list []api.UploadPart
}

// CutParts returns a Parts for a file of size bytes.
func CutParts(size int64) *Parts { return &Parts{each: PartSize(size), sum: sha256.New()} }

// Write implements io.Writer; it never fails.
func (p *Parts) Write(b []byte) (int, error) {
	written := len(b)
	for len(b) > 0 {
		n := int(min(int64(len(b)), p.each-p.n))
		p.sum.Write(b[:n])
		p.n += int64(n)
		b = b[n:]
		if p.n == p.each {
			p.cut()
		}
	}
	return written, nil
}

func (p *Parts) cut() {
	p.list = append(p.list, api.UploadPart{Number: len(p.list) + 1, Size: p.n, SHA256: hex.EncodeToString(p.sum.Sum(nil))})
	p.sum.Reset()
	p.n = 0
}

// List ends the last part and returns all parts.
func (p *Parts) List() []api.UploadPart {
	if p.n > 0 {
		p.cut()
	}
	return p.list
}

// Planner is the control plane's side of an upload in parts. Its methods do their own retries.
// They return an *api.Problem of the type api.ProblemNotStored if the store lacks parts that
// must be sent again.
type Planner interface {
	// Begin starts an upload, or continues the one with this id.
	Begin(ctx context.Context, id string) (api.Multipart, error)
	// Links returns the parts with presigned URLs.
	Links(ctx context.Context, id string, parts []api.UploadPart) ([]api.UploadPart, error)
	// Complete combines the parts into the file.
	Complete(ctx context.Context, id string) error
	// Abort aborts the upload.
	Abort(ctx context.Context, id string) error
}

// SendParts uploads a file in parts and skips those that the store already has. id continues an
// earlier upload, if not empty. If a new upload starts, SendParts calls keep with its id before
// it sends anything.
func (c Client) SendParts(ctx context.Context, from io.ReaderAt,
	parts []api.UploadPart, plan Planner, id string, keep func(id string) error) error {
	each := PartSize(sizeOf(parts))
	var counted atomic.Int64 // bytes reported to Moved in this round
	counting := c
	counting.Moved = func(n int64) {
		counted.Add(n)
		c.moved(n)
	}
	for round := 0; ; round++ {
		m, err := plan.Begin(ctx, id)
		if err != nil {
			return err
		}
		if m.UploadID != id {
			id = m.UploadID
			if err := keep(id); err != nil {
				return err
			}
		}
		if m.Done {
			c.moved(sizeOf(parts))
			return nil
		}
		missing, foreign := compare(parts, m.Parts)
		if foreign { // the upload was started with other part sizes
			if err := plan.Abort(ctx, id); err != nil {
				return err
			}
			id = ""
		} else {
			counting.moved(sizeOf(parts) - sizeOf(missing))
			err = counting.sendMissing(ctx, from, each, missing, plan, id)
			if err == nil {
				err = plan.Complete(ctx, id)
			}
			if err == nil {
				return nil
			}
			c.moved(-counted.Swap(0))
		}
		if err != nil && !isNotStored(err) || round >= maxRounds {
			return err
		}
		if err := c.pause(ctx, round); err != nil {
			return err
		}
	}
}

func sizeOf(parts []api.UploadPart) (n int64) {
	for _, p := range parts {
		n += p.Size
	}
	return n
}

// compare returns the parts that the store lacks. foreign reports that the store has parts that
// do not belong to the file.
func compare(want, have []api.UploadPart) (missing []api.UploadPart, foreign bool) {
	stored := map[int]api.UploadPart{}
	for _, p := range have {
		if p.Number > len(want) {
			return nil, true
		}
		stored[p.Number] = p
	}
	for _, p := range want {
		if got := stored[p.Number]; got.SHA256 != p.SHA256 || got.Size != p.Size {
			missing = append(missing, p)
		}
	}
	return missing, false
}

func (c Client) sendMissing(ctx context.Context, from io.ReaderAt, each int64, parts []api.UploadPart, plan Planner, id string) error {
	for len(parts) > 0 {
		chunk := parts[:min(len(parts), linksPerRequest)]
		parts = parts[len(chunk):]
		linked, err := plan.Links(ctx, id, chunk)
		if err != nil {
			return err
		}
		if len(linked) != len(chunk) {
			return fmt.Errorf("the control plane returned %d URLs for %d parts", len(linked), len(chunk))
		}
		g, gctx := errgroup.WithContext(ctx)
		g.SetLimit(concurrentParts)
		for i, p := range chunk {
			g.Go(func() error {
				piece := Piece{From: from, Offset: int64(p.Number-1) * each, Size: p.Size, SHA256: p.SHA256}
				err := c.Send(gctx, piece, linked[i].URL, func(ctx context.Context) (string, error) { return relink(ctx, plan, id, p) })
				var status *StatusError
				if errors.As(err, &status) && status.Code == http.StatusNotFound {
					// The upload no longer exists: start the next round.
					return notStored(status)
				}
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// relink returns a new URL for a part, if its upload still exists.
func relink(ctx context.Context, plan Planner, id string, p api.UploadPart) (string, error) {
	m, err := plan.Begin(ctx, id)
	if err != nil {
		return "", err
	}
	if m.Done || m.UploadID != id {
		return "", notStored(errors.New("another upload has replaced it"))
	}
	fresh, err := plan.Links(ctx, id, []api.UploadPart{p})
	if err != nil {
		return "", err
	}
	if len(fresh) != 1 {
		return "", fmt.Errorf("the control plane returned %d URLs for one part", len(fresh))
	}
	return fresh[0].URL, nil
}

func notStored(why error) error {
	return &api.Problem{Type: api.ProblemNotStored, Title: "the upload no longer exists",
		Status: http.StatusUnprocessableEntity, Detail: why.Error()}
}

func isNotStored(err error) bool {
	var p *api.Problem
	return errors.As(err, &p) && p.Type == api.ProblemNotStored
}
