package doctor

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/transfer"
)

// Thresholds and time limits of the server checks.
const (
	skewWarning   = 2 * time.Second
	skewFailure   = 30 * time.Second
	serverTimeout = 10 * time.Second
	storeTimeout  = 30 * time.Second
	maxProbeBytes = 1 << 20
)

// reacher checks one server, its clock and its object store.
type reacher struct {
	version string // of this program
	now     func() time.Time
}

// check checks whether a server is ready, compares the clocks and tests access to the
// object store.
func (r reacher) check(ctx context.Context, server, token string) []finding {
	reach := finding{Check: "server", Status: statusFailed, Detail: server}
	t, err := api.ParseToken(token)
	if err != nil {
		reach.Detail, reach.Hint = server+": "+err.Error(), "copy the complete token from `tunemesh token create`"
		return []finding{reach}
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment}
	if len(t.CA) > 0 {
		transport.TLSClientConfig = client.PinnedTLS(t.CA)
	}
	defer transport.CloseIdleConnections()
	reach, clock := r.ready(ctx, &http.Client{Transport: transport}, server)
	reach.temporary = true
	out := []finding{reach}
	if clock.Check != "" {
		out = append(out, clock)
	}
	if reach.Status == statusFailed {
		return out
	}
	c := client.New(client.Config{Servers: []string{server}, Token: token, Retries: -1, UserAgent: "tunemesh-doctor/" + r.version})
	defer c.Close()
	// The object store does not use the cluster's CA.
	plain := &http.Transport{Proxy: http.ProxyFromEnvironment}
	defer plain.CloseIdleConnections()
	store := checkStore(ctx, c.StoreProbe, &http.Client{Transport: plain}, token != "")
	store.temporary = reach.Status != statusOK // a server is ready only after its object store responds
	return append(out, store)
}

// ready checks whether a server is ready. It compares the clocks using the Date header,
// which has a resolution of one second.
func (r reacher) ready(ctx context.Context, do *http.Client, server string) (reach, clock finding) {
	reach = finding{Check: "server", Status: statusFailed, Detail: server, Hint: "write --server as https://HOST:PORT"}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(server, "/")+"/readyz", nil)
	if err != nil {
		reach.Detail += ": " + err.Error()
		return reach, clock
	}
	sent := time.Now()
	resp, err := do.Do(req)
	if err != nil {
		reach.Detail, reach.Hint = err.Error(), "check the address and the firewall: agents connect to this port; for a certificate error, check that the token is complete (M1...)"
		return reach, clock
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<20))
	_ = resp.Body.Close()
	trip := time.Since(sent)
	reach.Status, reach.Hint, reach.Detail = statusOK, "", fmt.Sprintf("%s responded in %s", server, trip.Round(time.Millisecond))
	if resp.StatusCode != http.StatusOK {
		reach.Status, reach.Hint = statusWarning, fmt.Sprintf("the server is not ready (status %d): wait until it has a leader and its object store is running, or see the server's log", resp.StatusCode)
	}
	theirs, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return reach, clock
	}
	return reach, checkClock(r.now().Add(-trip/2), theirs.Add(500*time.Millisecond), server)
}

func checkClock(ours, theirs time.Time, server string) finding {
	skew := ours.Sub(theirs)
	word := "ahead of"
	if skew < 0 {
		word = "behind"
	}
	f := finding{Check: "clock", Status: statusOK, Detail: fmt.Sprintf("matches %s within a second", server)}
	if skew.Abs() >= time.Second {
		f.Detail = fmt.Sprintf("about %s %s %s", skew.Abs().Round(time.Second), word, server)
	}
	switch {
	case skew.Abs() > skewFailure:
		f.Status, f.Hint = statusFailed, "synchronize the clock with NTP (timedatectl set-ntp true): signed object store links, certificates and tokens depend on the time"
	case skew.Abs() > skewWarning:
		f.Status, f.Hint = statusWarning, "synchronize the clock with NTP (timedatectl set-ntp true)"
	}
	return f
}

// checkStore writes, reads and deletes a test object through presigned links, as stages
// do for their inputs and outputs.
func checkStore(ctx context.Context, request func(context.Context) (api.StoreProbe, error), do *http.Client, known bool) finding {
	f := finding{Check: "store", Status: statusWarning, Detail: "not checked: no token given", Hint: "set --token or --token-file"}
	if !known {
		return f
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	p, err := request(ctx)
	if err != nil {
		f.Status, f.Detail = statusFailed, "not checked: "+err.Error()
		switch refused, ok := errors.AsType[*api.Problem](err); {
		case !ok:
			f.Hint = "the server did not return a link: see its log"
		case refused.Status == http.StatusUnauthorized, refused.Status == http.StatusForbidden:
			f.Hint = "the token is not valid: create a new one with `tunemesh token create --role node`"
		default:
			f.Hint = "the server cannot reach its own object store: see its log"
		}
		return f
	}
	host := p.PutURL
	if u, err := url.Parse(p.PutURL); err == nil {
		host = u.Scheme + "://" + u.Host
	}
	started := time.Now()
	size, err := roundTrip(ctx, do, p)
	if err != nil {
		f.Status, f.Detail = statusFailed, host+": "+err.Error()
		f.Hint = "nodes need access to the object store at " + host + ": open the port, or start the servers with an --s3-public-endpoint that nodes can reach"
		return f
	}
	took := time.Since(started).Round(time.Millisecond)
	return finding{Check: "store", Status: statusOK,
		Detail: fmt.Sprintf("%s: %d KiB written, read back and deleted in %s", host, size>>10, took)}
}

// errConflict is the response of the embedded object store to an upload while another node deletes
// the last object under the same prefix. Another try succeeds.
var errConflict = errors.New("status 409")

// mayPass reports whether an upload failed in a way that an agent gets over by sending it again: a
// conflict or a broken connection, but not a store that cannot be reached.
func mayPass(err error) bool {
	var op *net.OpError
	return errors.Is(err, errConflict) || errors.Is(err, io.EOF) || errors.As(err, &op) && op.Op != "dial" && !op.Timeout()
}

// roundTrip writes, reads and deletes a test object and returns its size.
func roundTrip(ctx context.Context, do *http.Client, p api.StoreProbe) (int, error) {
	data := make([]byte, max(1, min(maxProbeBytes, p.MaxBytes)))
	_, _ = rand.Read(data) // never returns an error
	_, err := viaLink(ctx, do, http.MethodPut, p.PutURL, data)
	for try := 1; try < 5 && mayPass(err); try++ {
		time.Sleep(100 * time.Millisecond)
		_, err = viaLink(ctx, do, http.MethodPut, p.PutURL, data)
	}
	if err != nil {
		return 0, err
	}
	got, err := viaLink(ctx, do, http.MethodGet, p.GetURL, nil)
	if err == nil && !bytes.Equal(got, data) {
		err = fmt.Errorf("the object changed in the store: read %d bytes, wrote %d", len(got), len(data))
	}
	_, deleted := viaLink(context.WithoutCancel(ctx), do, http.MethodDelete, p.DeleteURL, nil)
	return len(data), errors.Join(err, deleted)
}

// viaLink sends a request to a presigned link. Its errors do not contain the signature.
func viaLink(ctx context.Context, do *http.Client, method, link string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, link, bytes.NewReader(body))
	if err != nil || transfer.Seal(req, "") != nil {
		return nil, fmt.Errorf("%s: invalid link", method)
	}
	resp, err := do.Do(req)
	if err != nil {
		if ue, ok := errors.AsType[*url.Error](err); ok {
			err = ue.Err
		}
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxProbeBytes+1))
	if resp.StatusCode == http.StatusConflict {
		return nil, fmt.Errorf("%s: %w: %.200s", method, errConflict, strings.Join(strings.Fields(string(data)), " "))
	}
	if resp.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s: status %d: %.200s", method, resp.StatusCode, strings.Join(strings.Fields(string(data)), " "))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return data, nil
}
