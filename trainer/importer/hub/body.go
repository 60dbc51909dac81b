package hub

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/tunemesh/tunemesh/internal/atomicfile"
)

// url returns the address of a file.
func (d *download) url(name string) string {
	return fmt.Sprintf("%s/%s/resolve/%s/%s", d.c.Endpoint, d.source.Repo, d.commit, (&url.URL{Path: name}).EscapedPath())
}

// file downloads one file, if it does not exist yet.
func (d *download) file(ctx context.Context, f file) error {
	target := filepath.Join(d.dir, filepath.FromSlash(f.Name))
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if st, err := os.Stat(target); err == nil && st.Size() == f.size() { // only verified files have their final name
		d.resumed += st.Size()
		d.add(st.Size())
		return nil
	}
	for attempt := 1; ; attempt++ {
		before := d.done
		err := d.verified(ctx, f, target+".part")
		if err == nil {
			return atomicfile.Rename(target+".part", target)
		}
		var mismatch *sumError
		if !errors.As(err, &mismatch) || attempt == 2 {
			return err
		}
		d.done = before // download it again from the beginning
	}
}

// sumError means that a complete file has the wrong checksum.
type sumError struct{ name, got, want string }

func (e *sumError) Error() string {
	return fmt.Sprintf("%s was downloaded twice and has the wrong checksum: got %.12s…, want %.12s…; try again, and if this persists, tell the owner of the model", e.name, e.got, e.want)
}

func (d *download) add(n int64) {
	d.done += n
	if d.hooks.Progress != nil {
		d.hooks.Progress(d.done, max(d.total, d.done))
	}
}

// verified downloads a file to path and verifies its checksum.
func (d *download) verified(ctx context.Context, f file, path string) (err error) {
	want, sum := f.sum()
	if sum == nil {
		return &Error{Message: fmt.Sprintf("the hub has no checksum for %s", f.Name),
			Hint: "download the model with the hub's own tools, then import the folder"}
	}
	out, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	p := &partial{download: d, f: f, out: out, sum: sum}
	if err := p.resume(); err != nil {
		return err
	}
	if check := d.hooks.Check; check != nil && d.source.File != "" {
		if err := p.fetchTo(ctx, min(headBytes, f.size())); err != nil {
			return err
		}
		if err := check(path, f.size()-p.have); err != nil {
			return &refusedError{err}
		}
	}
	if err := p.fetchTo(ctx, f.size()); err != nil {
		return err
	}
	if got := hex.EncodeToString(p.sum.Sum(nil)); got != want {
		if err := out.Truncate(0); err != nil {
			return err
		}
		return &sumError{f.Name, got, want}
	}
	return out.Sync()
}

// partial is a file during its download.
type partial struct {
	*download
	f    file
	out  *os.File
	sum  hash.Hash // of the bytes so far
	have int64     // number of bytes so far
	most int64     // maximum of have; a server without range requests starts again each time
}

// resume reads the part that an earlier call has downloaded.
func (p *partial) resume() error {
	n, err := io.Copy(p.sum, io.LimitReader(p.out, p.f.size()))
	if err != nil {
		return err
	}
	st, err := p.out.Stat()
	if err != nil {
		return err
	}
	p.have = n
	if st.Size() > p.f.size() { // not a part of this file
		if err := p.restart(); err != nil {
			return err
		}
	}
	p.resumed += p.have
	p.most = p.have
	p.add(p.have)
	return nil
}

func (p *partial) restart() error {
	_, p.sum = p.f.sum()
	p.have = 0
	return p.out.Truncate(0)
}

// fetchTo downloads the bytes up to limit, with as many requests as necessary.
func (p *partial) fetchTo(ctx context.Context, limit int64) error {
	return p.retry(ctx, func() (bool, error) {
		if p.have >= limit {
			return true, nil
		}
		before := p.most
		err := p.request(ctx, limit)
		p.most = max(p.most, p.have)
		var disk *fs.PathError
		if errors.As(err, &disk) { // another request would not help
			err = &Error{Message: err.Error(), cause: err}
		}
		return p.most > before, err
	})
}

// request makes one request for the missing bytes up to limit.
func (p *partial) request(ctx context.Context, limit int64) error {
	to := limit
	if to == p.f.size() {
		to = 0
	}
	res, err := p.get(ctx, p.url(p.f.Name), p.have, to)
	if err != nil {
		return fmt.Errorf("%s: %w", p.f.Name, err)
	}
	defer res.Body.Close()
	switch res.StatusCode {
	case http.StatusOK: // the server ignored the range and sends the whole file
		p.done -= p.have
		if err := p.restart(); err != nil {
			return err
		}
	case http.StatusPartialContent:
		if !strings.HasPrefix(res.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", p.have)) {
			return &Error{Message: fmt.Sprintf("%s: requested the bytes from %d, but the server sent %q",
				p.f.Name, p.have, res.Header.Get("Content-Range")),
				Hint: "this may be a faulty proxy or mirror: check HTTPS_PROXY and HF_ENDPOINT"}
		}
	default:
		return p.fault(res, p.source, p.f.Name)
	}
	if _, err := p.out.Seek(p.have, io.SeekStart); err != nil {
		return err
	}
	n, err := io.Copy(io.MultiWriter(p.out, p.sum, progress{p.download}), io.LimitReader(res.Body, limit-p.have))
	p.have += n
	if p.have < limit && err == nil {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("%s: %w after %d of %d bytes", p.f.Name, err, p.have, p.f.size())
	}
	return nil
}

// progress counts the bytes written to it.
type progress struct{ d *download }

func (a progress) Write(p []byte) (int, error) {
	a.d.add(int64(len(p)))
	return len(p), nil
}
