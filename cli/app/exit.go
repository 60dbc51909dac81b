package app

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/cli/format"
	"github.com/tunemesh/tunemesh/cli/table"
)

// Exit codes of the client commands.
const (
	ExitOK          = 0
	ExitJobFailed   = 1   // the watched job failed or was cancelled
	ExitUsage       = 2   // wrong command line, config, file or address
	ExitUnreachable = 3   // no server responded
	ExitRefused     = 4   // the server rejected the request: invalid, not found, forbidden, conflict
	ExitInternal    = 5   // an error in the server, this program or this machine, such as a full disk
	ExitInterrupted = 130 // Ctrl-C; jobs in the mesh keep running
)

// Error is an error as the user sees it: what is wrong, where, and what to do.
type Error struct {
	Code   int
	Title  string
	Fields []api.FieldError
	Hint   string
	Silent bool // everything was printed already
	Cause  error
}

func (f *Error) Error() string { return f.Title }

func (f *Error) Unwrap() error { return f.Cause }

// Exit returns an error that ends the program with an exit code. If err is nil, nothing is printed.
func Exit(code int, err error) error {
	if err == nil {
		return &Error{Code: code, Title: fmt.Sprintf("exit code %d", code), Silent: true}
	}
	return &Error{Code: code, Title: err.Error(), Cause: err}
}

// Usage returns an error about the command line.
func Usage(c *cobra.Command, format string, args ...any) error {
	return &Error{Code: ExitUsage, Title: fmt.Sprintf(format, args...), Hint: "see `" + c.CommandPath() + " --help`"}
}

// Invalid returns an error about the user's input. The hint says how to correct it.
func Invalid(hint, format string, args ...any) error {
	return &Error{Code: ExitUsage, Title: fmt.Sprintf(format, args...), Hint: hint}
}

// Unreachable returns an error about a service that does not respond.
func Unreachable(hint, format string, args ...any) error {
	return &Error{Code: ExitUnreachable, Title: fmt.Sprintf(format, args...), Hint: hint}
}

// Refused returns an error about a request that a service rejected.
func Refused(hint, format string, args ...any) error {
	return &Error{Code: ExitRefused, Title: fmt.Sprintf(format, args...), Hint: hint}
}

// Report prints a command's error and returns the exit code.
func Report(w io.Writer, err error) int { return report(w, err, false) }

func report(w io.Writer, err error, asJSON bool) int {
	if err == nil {
		return ExitOK
	}
	f := Explain(err)
	if f.Silent {
		return f.Code
	}
	if asJSON {
		p := api.Problem{Title: f.Title, Errors: f.Fields, Hint: f.Hint}
		if sent, ok := errors.AsType[*api.Problem](err); ok {
			p = *sent
			p.Hint = f.Hint
		}
		data, _ := json.Marshal(p)
		fmt.Fprintf(w, "%s\n", data)
		return f.Code
	}
	fmt.Fprintln(w, format.Indent("Error: ", format.Clean(f.Title), table.DefaultWidth))
	for _, e := range f.Fields {
		fmt.Fprintln(w, format.Indent("  "+format.Clean(e.Field)+": ", format.Clean(e.Message), table.DefaultWidth))
	}
	if f.Hint != "" {
		fmt.Fprintln(w, format.Indent("Hint: ", format.Clean(f.Hint), table.DefaultWidth))
	}
	return f.Code
}

// Explain turns any error into one that the user can understand.
func Explain(err error) *Error {
	if f, ok := errors.AsType[*Error](err); ok {
		return f
	}
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return explainProblem(p)
	}
	if errors.Is(err, context.Canceled) {
		return &Error{Code: ExitInterrupted, Title: "interrupted"}
	}
	return cmp.Or(explainLocal(err), explainNetwork(err), &Error{Code: ExitInternal, Title: err.Error()})
}

func explainProblem(p *api.Problem) *Error {
	f := &Error{Code: ExitRefused, Title: p.Title, Fields: p.Errors, Hint: p.Hint}
	switch {
	case p.Detail == "":
	case p.Title == "" || p.Title == http.StatusText(p.Status): // the detail says more than "Not Found"
		f.Title = p.Detail
	default:
		f.Title += ": " + p.Detail
	}
	hint := ""
	switch {
	case p.Type == api.ProblemForeign:
		f.Code = ExitUnreachable
	case p.Outcome == "unknown":
		f.Code, hint = ExitInternal, "the change may or may not have taken effect: check with `tunemesh job list` before you repeat it"
	case p.Status == http.StatusUnauthorized:
		hint = "log in with `tunemesh login`, or set TUNEMESH_TOKEN"
	case p.Status == http.StatusForbidden:
		hint = "ask an admin of the mesh for another role, or use a token that has it"
	case p.Status == http.StatusTooManyRequests:
		hint = "the mesh is overloaded: try again later"
	case p.Status >= 500:
		f.Code, hint = ExitInternal, "see the server's log for details; trying again may help"
	}
	f.Hint = cmp.Or(f.Hint, hint)
	return f
}

// explainNetwork describes a network error and names the server. It returns nil for
// other errors. An EOF or a timeout counts as a network error only if it comes from
// a request.
func explainNetwork(err error) *Error {
	if proxy, ok := errors.AsType[*client.ProxyError](err); ok {
		return &Error{Code: ExitUnreachable, Title: proxy.Error(), Hint: proxy.Hint(), Cause: err}
	}
	where := ""
	var ue *url.Error
	var op *net.OpError
	var dns *net.DNSError
	var call *client.CallError
	byURL, byOp, byName := errors.As(err, &ue), errors.As(err, &op), errors.As(err, &dns)
	if !byURL && !byOp && !byName && !errors.As(err, &call) {
		return nil
	}
	const start = "start a mesh on this machine with `tunemesh dev`, or set a server with --server or TUNEMESH_SERVER"
	f := &Error{Code: ExitUnreachable, Cause: err, Hint: start}
	if byURL {
		if u, e := url.Parse(ue.URL); e == nil {
			where, f.Hint = " at "+u.Scheme+"://"+u.Host, cmp.Or(client.BypassHint(u), start)
		}
	}
	var unknownCA x509.UnknownAuthorityError
	var wrongHost x509.HostnameError
	var ne net.Error
	switch {
	case byName:
		f.Title = fmt.Sprintf("unknown host %s", dns.Name)
	case errors.As(err, &unknownCA), errors.As(err, &wrongHost):
		f.Title, f.Hint = "the certificate of the server"+where+" is not trusted",
			"check the address, or set SSL_CERT_FILE to the certificates to trust"
	case errors.Is(err, syscall.ECONNREFUSED):
		f.Title = "no server responds" + where
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &ne) && ne.Timeout():
		f.Title = "the server" + where + " did not respond in time"
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		f.Title, f.Hint = "lost the connection to the server"+where, "check that the server is running, then try again"
	case byURL && strings.Contains(ue.Err.Error(), "HTTP response to HTTPS"):
		f.Title, f.Hint = "the server"+where+" uses http, not https", "start the address with http://"
	case byURL || byOp:
		f.Title = "the server" + where + " cannot be reached"
	default:
		return nil
	}
	return f
}

// IsUnreachable reports whether err means that no server received the request.
func IsUnreachable(err error) bool {
	_, responded := errors.AsType[*api.Problem](err)
	return !responded && !errors.Is(err, context.Canceled) && explainLocal(err) == nil && explainNetwork(err) != nil
}

// Clip shortens user input for a message.
func Clip(s string) string { return format.Cut(format.Clean(s), 60) }

// Reason returns the text of a file error without operation and path.
func Reason(err error) string {
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return pe.Err.Error()
	}
	return err.Error()
}
