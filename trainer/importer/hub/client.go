package hub

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/internal/wait"
)

// DefaultEndpoint is the public hub.
const DefaultEndpoint = "https://huggingface.co"

// Config is the address of the hub and the settings of a Client.
type Config struct {
	Endpoint string // base URL; default DefaultEndpoint
	Token    string // sent only to the endpoint, never to the hosts that it redirects to
	// Client makes the requests. The default waits up to 30 seconds for the header of a response,
	// and any time for the body.
	Client *http.Client
	// Now and Sleep replace the clock in tests.
	Now   func() time.Time
	Sleep func(ctx context.Context, d time.Duration) error
	// Tries is the maximum number of failures in a row without any progress; default 6.
	Tries int
	// Waiting is called, if set, when a request has failed and is repeated after a pause.
	Waiting   func(err error, pause time.Duration)
	UserAgent string
}

// Client downloads from one hub.
type Client struct{ c Config }

// New creates a client. It returns an error if the endpoint is not a valid URL.
func New(c Config) (*Client, error) {
	if c.Endpoint == "" {
		c.Endpoint = DefaultEndpoint
	}
	if u, err := url.Parse(c.Endpoint); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, &Error{Message: fmt.Sprintf("HF_ENDPOINT is %q, which is not a valid URL", c.Endpoint),
			Hint: "start it with http:// or https://, as in " + DefaultEndpoint}
	}
	c.Endpoint = strings.TrimRight(c.Endpoint, "/")
	if c.Client == nil {
		t := http.DefaultTransport.(*http.Transport).Clone()
		t.ResponseHeaderTimeout = 30 * time.Second
		c.Client = &http.Client{Transport: t}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Sleep == nil {
		c.Sleep = wait.Sleep
	}
	if c.Tries == 0 {
		c.Tries = 6
	}
	// net/http would also send the token to subdomains of the hub. Its content network is one,
	// and refuses requests that have both a token and a signature.
	client := *c.Client
	client.CheckRedirect = func(req *http.Request, via []*http.Request) error {
		if len(via) >= 10 {
			return errors.New("more than ten redirects")
		}
		if req.URL.Host != via[0].URL.Host {
			req.Header.Del("Authorization")
		}
		return nil
	}
	c.Client = &client
	return &Client{c}, nil
}

// Error is an error that another try would not change.
type Error struct {
	Status  int
	Code    string // X-Error-Code: RepoNotFound, GatedRepo, ...
	Message string
	Hint    string // what to do
	cause   error
}

func (e *Error) Unwrap() error { return e.cause }

func (e *Error) Error() string {
	if e.Hint != "" {
		return e.Message + ": " + e.Hint
	}
	return e.Message
}

// file is one of a revision's files.
type file struct {
	Name   string `json:"rfilename"`
	Size   int64  `json:"size"`
	BlobID string `json:"blobId"` // SHA-1 of git's blob, for files that are not in LFS
	LFS    *blob  `json:"lfs"`
}

type blob struct {
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

// snapshot is the content of a revision.
type snapshot struct {
	Commit string `json:"sha"`
	Files  []file `json:"siblings"`
}

// list returns the commit and the files of a revision.
func (c *Client) list(ctx context.Context, s Source) (snapshot, error) {
	var out snapshot
	address := fmt.Sprintf("%s/api/models/%s/revision/%s?blobs=true", c.c.Endpoint, s.Repo, url.PathEscape(s.Revision))
	err := c.retry(ctx, func() (bool, error) {
		res, err := c.get(ctx, address, 0, 0)
		var dns *net.DNSError
		if errors.As(err, &dns) && dns.IsNotFound { // in the first request, this means a wrong name
			err = &Error{Message: err.Error(), Hint: reachHint, cause: err}
		}
		if err != nil {
			return false, err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return false, c.fault(res, s, "")
		}
		if err := json.NewDecoder(io.LimitReader(res.Body, 64<<20)).Decode(&out); err != nil {
			return false, fmt.Errorf("the file list of %s: %w", s.Repo, err)
		}
		return true, nil
	})
	if err == nil && (!commit.MatchString(out.Commit) || len(out.Files) == 0) {
		err = &Error{Message: fmt.Sprintf("the response of %s for %s has no commit or no files, so this is not a Hugging Face hub", c.c.Endpoint, s),
			Hint: "check HF_ENDPOINT"}
	}
	return out, err
}

// get requests the bytes of a file from from up to, but not including, to. If to is 0, it
// requests the rest of the file.
func (c *Client) get(ctx context.Context, address string, from, to int64) (*http.Response, error) {
	ctx, stall := wait.ForStall(ctx, idleTime, errStalled)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		stall.Stop()
		return nil, err
	}
	if c.c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.c.Token)
	}
	if c.c.UserAgent != "" {
		req.Header.Set("User-Agent", c.c.UserAgent)
	}
	req.Header.Set("Accept-Encoding", "identity")
	switch {
	case to > 0:
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, to-1))
	case from > 0:
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-", from))
	}
	res, err := c.c.Client.Do(req)
	if err != nil {
		stall.Stop()
		return nil, explain(stall.Explain(err))
	}
	res.Body = &watchedBody{stall.Reader(res.Body, idleTime), res.Body, stall}
	return res, nil
}

// idleTime is the time without any data after which a request is aborted.
const idleTime = time.Minute

var errStalled = fmt.Errorf("the hub has sent nothing for %v", idleTime)

type watchedBody struct {
	io.Reader
	body  io.Closer
	stall *wait.Stall
}

func (b *watchedBody) Close() error {
	defer b.stall.Stop()
	return b.body.Close()
}

// head requests the headers of a file. It does not follow redirects, because only the hub's own
// headers have the checksum.
func (c *Client) head(ctx context.Context, address string) (*http.Response, error) {
	ctx, stall := wait.ForStall(ctx, idleTime, errStalled)
	defer stall.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, address, nil)
	if err != nil {
		return nil, err
	}
	if c.c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.c.Token)
	}
	req.Header.Set("Accept-Encoding", "identity")
	client := *c.c.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	res, err := client.Do(req)
	if err != nil {
		return nil, explain(stall.Explain(err))
	}
	return res, res.Body.Close()
}

// retryError is an error after which the same request may succeed later.
type retryError struct {
	err   error
	after time.Duration // from the header Retry-After; 0 if there is none
}

func (e *retryError) Error() string { return e.err.Error() }
func (e *retryError) Unwrap() error { return e.err }

// fault converts a response to an error. name is the requested file, or empty for the list.
func (c *Client) fault(res *http.Response, s Source, name string) error {
	what := s.Repo
	if name != "" {
		what = s.Repo + "/" + name
	}
	e := &Error{Status: res.StatusCode, Code: res.Header.Get("X-Error-Code"),
		Message: fmt.Sprintf("%s: the hub responded with %s", what, res.Status)}
	page := c.c.Endpoint + "/" + s.Repo
	switch {
	case res.StatusCode == http.StatusTooManyRequests || res.StatusCode >= 500:
		return &retryError{e, retryAfter(res.Header.Get("Retry-After"), c.c.Now())}
	case e.Code == "GatedRepo" || res.StatusCode == http.StatusForbidden:
		e.Message = fmt.Sprintf("%s is gated", what)
		e.Hint = fmt.Sprintf("accept its conditions at %s, then set HF_TOKEN to an access token of that account", page)
	case res.StatusCode == http.StatusUnauthorized && c.c.Token == "":
		e.Message = fmt.Sprintf("%s does not exist or is private", what)
		e.Hint = "check the name; for a private or gated model, set HF_TOKEN to an access token"
	case res.StatusCode == http.StatusUnauthorized:
		e.Message = fmt.Sprintf("%s: the hub does not accept the token in HF_TOKEN, or the model does not exist", what)
		e.Hint = "create a new token, or check the name"
	case e.Code == "RevisionNotFound":
		e.Message = fmt.Sprintf("%s has no revision %s", s.Repo, s.Revision)
		e.Hint = fmt.Sprintf("choose a branch or tag from %s/tree/main, or a full commit hash; the default is main", page)
	case res.StatusCode == http.StatusNotFound:
		e.Message = fmt.Sprintf("%s does not exist", what)
		e.Hint = fmt.Sprintf("check the name and the revision %s", s.Revision)
	}
	return e
}

// retryAfter parses the header Retry-After, which has seconds or a date. The result is at most
// 5 minutes.
func retryAfter(header string, now time.Time) time.Duration {
	const most = 5 * time.Minute
	if n, err := strconv.Atoi(strings.TrimSpace(header)); err == nil && n > 0 {
		return min(time.Duration(n)*time.Second, most)
	}
	if t, err := http.ParseTime(header); err == nil && t.After(now) {
		return min(t.Sub(now), most)
	}
	return 0
}

// retry calls f until it succeeds, returns a permanent error, or has failed Tries times in a row
// without progress.
func (c *Client) retry(ctx context.Context, f func() (progress bool, err error)) error {
	for failed := 0; ; {
		progress, err := f()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		var permanent *Error
		var later *retryError
		temporary := errors.As(err, &later)
		if !temporary && errors.As(err, &permanent) {
			return err
		}
		if progress {
			failed = 0
		}
		if failed++; failed >= c.c.Tries {
			return &UnavailableError{err, failed}
		}
		pause := min(time.Second<<(failed-1), time.Minute)
		if temporary && later.after > 0 {
			pause = later.after
		}
		if c.c.Waiting != nil {
			c.c.Waiting(err, pause)
		}
		if err := c.c.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}
