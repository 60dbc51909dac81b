package release

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"aead.dev/minisign"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// home is where releases are published. Whoever publishes them elsewhere changes it here.
const home = "https://github.com/tunemesh/tunemesh/releases"

// URL is the folder of the newest release. Users choose another one with Variable.
const URL = home + "/latest/download"

// URLOf returns the folder of one version.
func URLOf(version string) string { return home + "/download/" + version }

// Variable names the environment variable with the URL of the folder that holds a release.
const Variable = "TUNEMESH_RELEASES"

// Files of every release.
const (
	Sums      = "SHA256SUMS"
	Signature = Sums + ".minisig"
)

const maxList = 1 << 20 // bytes of the list of files

// Comment returns the text that the signature vouches for together with the list of files. It keeps
// somebody from offering an old release as the newest.
func Comment(version string) string { return "tunemesh " + version }

// Release is a published release whose signature is valid.
type Release struct {
	Version string
	url     string
	sums    map[string]string // by file
}

// Open reads the list of files in the folder at url and checks its signature.
func Open(ctx context.Context, url, publicKey string) (*Release, error) {
	var key minisign.PublicKey
	if err := key.UnmarshalText([]byte(publicKey)); err != nil {
		return nil, fmt.Errorf("the public key %q is not one of minisign: %w", publicKey, err)
	}
	r := &Release{url: strings.TrimRight(url, "/"), sums: map[string]string{}}
	var list, signature bytes.Buffer
	if err := r.get(ctx, Sums, &list, maxList); err != nil {
		return nil, err
	}
	if err := r.get(ctx, Signature, &signature, maxList); err != nil {
		return nil, err
	}
	var signed minisign.Signature
	if err := signed.UnmarshalText(signature.Bytes()); err != nil {
		return nil, fmt.Errorf("%s/%s is not a signature: %w", r.url, Signature, err)
	}
	if !minisign.Verify(key, list.Bytes(), signature.Bytes()) {
		return nil, fmt.Errorf("%s/%s is not signed with the key %s: do not use this release", r.url, Sums, key)
	}
	var ok bool
	if r.Version, ok = strings.CutPrefix(signed.TrustedComment, Comment("")); !ok {
		return nil, fmt.Errorf("%s/%s belongs to %q, not to a release of tunemesh", r.url, Signature, signed.TrustedComment)
	}
	for line := range strings.Lines(list.String()) {
		if sum, name, ok := strings.Cut(strings.TrimSpace(line), "  "); ok {
			r.sums[name] = sum
		}
	}
	return r, nil
}

// Fetch downloads a file of the release to path. If the file differs from the signed list, it returns
// an error and leaves nothing at path.
func (r *Release) Fetch(ctx context.Context, name, path string) error {
	want, ok := r.sums[name]
	if !ok {
		return fmt.Errorf("the release %s at %s has no file %s", r.Version, r.url, name)
	}
	f, err := create(path, 0o600)
	if err != nil {
		return err
	}
	hash := sha256.New()
	err = r.get(ctx, name, io.MultiWriter(f, hash), 1<<30)
	if closing := f.Close(); err == nil {
		err = closing
	}
	if got := hex.EncodeToString(hash.Sum(nil)); err == nil && got != want {
		err = fmt.Errorf("%s/%s is damaged or was changed: its SHA-256 is %s, but the signed list says %s", r.url, name, got, want)
	}
	if err != nil {
		os.Remove(path)
	}
	return err
}

// create makes a new file. It never writes to what is there already, which may be a link.
func create(path string, mode os.FileMode) (*os.File, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, mode)
}

// patience is how long a server may send nothing.
const patience = time.Minute

func (r *Release) get(ctx context.Context, name string, to io.Writer, limit int64) error {
	url := r.url + "/" + name
	stalled := fmt.Errorf("cannot download %s: the server has sent nothing for %s", url, patience)
	ctx, stall := wait.ForStall(ctx, patience, stalled)
	defer stall.Stop()
	file, err := open(ctx, url)
	if err != nil {
		return stall.Explain(err)
	}
	defer file.Close()
	n, err := io.Copy(to, io.LimitReader(stall.Reader(file, patience), limit+1))
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("cannot download %s: %w", url, err)
	case n > limit:
		return fmt.Errorf("%s is larger than %d bytes", url, limit)
	}
	return nil
}

// open returns the content at a URL. Like install.sh, it also takes file:// for machines without a
// network.
func open(ctx context.Context, url string) (io.ReadCloser, error) {
	if path, local := strings.CutPrefix(url, "file://"); local {
		return os.Open(path)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err // names the URL
	}
	if resp.StatusCode != http.StatusOK {
		resp.Body.Close()
		return nil, fmt.Errorf("cannot download %s: %s", url, resp.Status)
	}
	return resp.Body, nil
}
