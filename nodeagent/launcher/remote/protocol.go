package remote

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/nodeagent/launcher"
)

// The requests of a worker to the agent. Every request has the header Authorization: Bearer KEY, and after
// the first one Worker: ID.
//
//	POST /TASK/claim                      Claim -> Work
//	POST /TASK/beat                       Beat -> Orders; waits for news, at most BeatWait
//	GET  /TASK/file?part=in&name=a/b      content of a file; with Range
//	PUT  /TASK/file?part=out&name=a/b&size=N&sha256=H&offset=O   a piece of a file -> Have
//	POST /TASK/commit?part=checkpoints&name=step_10   all its files have arrived
//	POST /TASK/output?offset=O            more output -> Have
//	POST /TASK/exit                       launcher.Exit
//	GET  /TASK/request                    Request to the model that the stage serves; waits for one
//	POST /TASK/answer?id=I&status=S       the model's answer, as it arrives
//
// 404 and 410 mean that nobody needs the task any more, 409 that another worker runs it.

// HeaderWorker names the worker.
const HeaderWorker = "Worker"

// BeatWait is how long the agent may hold back the response to a Beat.
const BeatWait = 10 * time.Second

// PieceSize is how much of a file or output one request sends.
const PieceSize = 8 << 20

// Claim is a worker's request to run the task.
type Claim struct {
	Worker string `json:"worker"` // chosen by the worker at random
	Host   string `json:"host"`
}

// Work is what a worker has to run.
type Work struct {
	Spec  launcher.Spec `json:"spec"` // with the agent's paths
	Files []File        `json:"files"`
}

// File is a file that the command needs.
type File struct {
	Part   string `json:"part"`
	Name   string `json:"name,omitempty"` // relative to the part; empty if that is a file itself
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256"`
}

// Beat is a sign of life.
type Beat struct {
	// Doing says in words what the worker does before the command runs, and is then empty.
	Doing string `json:"doing,omitempty"`
	// Checkpoints are those that the worker has sent and still has.
	Checkpoints []string `json:"checkpoints,omitempty"`
	// Stopping is true once the worker knows of the order to stop.
	Stopping bool `json:"stopping,omitempty"`
}

// Orders is the response to a Beat.
type Orders struct {
	Stop  bool          `json:"stop,omitempty"`
	Grace time.Duration `json:"grace,omitempty"`
	// Delete lists checkpoints that nobody needs any more.
	Delete []string `json:"delete,omitempty"`
}

// Have says how many bytes of a file or of the output have arrived.
type Have struct {
	Bytes int64 `json:"bytes"`
}

// EnvTicket is the environment variable with a worker's ticket.
const EnvTicket = "TUNEMESH_WORKER_TICKET"

// Ticket is all that a worker knows at its start: https://HOST:PORT/TASK#PIN.KEY
type Ticket struct {
	Server string // https://HOST:PORT
	Task   string
	Pin    string // SHA-256 of the agent's certificate, in hex
	Key    string // proves that the worker may run the task
}

// String returns the ticket as one word.
func (t Ticket) String() string { return t.Server + "/" + t.Task + "#" + t.Pin + "." + t.Key }

// ParseTicket reads a ticket.
func ParseTicket(s string) (Ticket, error) {
	u, err := url.Parse(strings.TrimSpace(s))
	if err == nil {
		pin, key, ok := strings.Cut(u.Fragment, ".")
		t := Ticket{Server: u.Scheme + "://" + u.Host, Task: strings.TrimPrefix(u.Path, "/"), Pin: pin, Key: key}
		if ok && u.Scheme == "https" && u.Host != "" && t.Task != "" && key != "" && len(pin) == 2*sha256.Size {
			return t, nil
		}
	}
	return Ticket{}, errors.New("this is not a worker's ticket: it looks like https://HOST:PORT/TASK#PIN.KEY, and only a node agent makes one")
}

// TLS returns the settings to connect to the agent that has made the ticket, and to no other.
func (t Ticket) TLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		// The certificate is self-signed: its hash proves more than any name in it.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 || pinOf(s.PeerCertificates[0]) != t.Pin {
				return fmt.Errorf("%s is not the agent that started this worker: its certificate is another one", t.Server)
			}
			return nil
		},
	}
}

func pinOf(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}
