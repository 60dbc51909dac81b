package hub

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"syscall"
)

// UnavailableError means that a request failed too often. It may succeed later.
type UnavailableError struct {
	Err   error // the last error
	Tries int
}

func (e *UnavailableError) Error() string {
	hint := "try again later: the download will continue where it stopped"
	var reach *reachError
	if errors.As(e.Err, &reach) {
		hint = reachHint
	}
	return fmt.Sprintf("%v (after %d tries); %s", e.Err, e.Tries, hint)
}

// Unwrap returns the last error.
func (e *UnavailableError) Unwrap() error { return e.Err }

// reachError means that a request got no response.
type reachError struct {
	text string
	err  error
}

func (e *reachError) Error() string { return e.text }
func (e *reachError) Unwrap() error { return e.err }

const reachHint = "check the network, the proxy (HTTPS_PROXY) and the address of the hub (HF_ENDPOINT)"

// explain converts an error of net/http: it shortens the URL to the host and explains the cause.
// If another try would not help, the result is an *Error.
func explain(err error) error {
	var request *url.Error
	if !errors.As(err, &request) || errors.Is(err, context.Canceled) {
		return err
	}
	where := "the hub"
	if u, err := url.Parse(request.URL); err == nil {
		where += " at " + u.Scheme + "://" + u.Host
	}
	var dns *net.DNSError
	var authority x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	why := ""
	switch {
	case errors.As(err, &dns) && dns.IsNotFound:
		why = "the host name does not exist"
	case errors.As(err, &authority), errors.As(err, &host), errors.As(err, &invalid):
		return &Error{Message: fmt.Sprintf("the certificate of %s is not trusted (%v)", where, request.Err),
			Hint: "check HF_ENDPOINT, or set SSL_CERT_FILE to the certificates to trust"}
	case strings.Contains(request.Err.Error(), "HTTP response to HTTPS"):
		return &Error{Message: where + " uses http, not https", Hint: "start HF_ENDPOINT with http://"}
	case errors.Is(err, syscall.ECONNREFUSED):
		why = "connection refused"
	case request.Timeout():
		why = "it did not respond in time"
	default:
		why = request.Err.Error()
	}
	return &reachError{where + " cannot be reached: " + why, err}
}
