package state

import (
	"encoding/json"
	"fmt"

	"github.com/tunemesh/tunemesh/api"
)

// MaxEntry is the largest size of an entry in bytes. Raft suggests at most 512 KiB
// (SuggestedMaxDataSize), because larger entries delay heartbeats. Half of that
// leaves room for the frame.
const MaxEntry = 256 << 10

// envelope is an entry of the log: {"k":kind,"v":version,"c":command}, perhaps with a condition and
// with who sent it.
type envelope struct {
	Kind    string          `json:"k"`
	Version int             `json:"v"`
	Command json.RawMessage `json:"c"`
	If      *version        `json:"if,omitempty"` // see IfUnchanged
	By      *api.AuditEvent `json:"by,omitempty"` // see Attribute
}

// codec describes one kind of command.
type codec struct {
	protocol
	decode func(data []byte) (Command, error)
}

// protocol says which servers understand a command.
type protocol struct {
	// version is the newest version of the command. The decoder also accepts older ones.
	version int
	// since is the protocol version that introduced that version. The command may be proposed once
	// all servers speak it.
	since int
}

// codecs holds the codec of each kind. It does not change after the program has started.
var codecs = map[string]codec{}

// register makes a command known to Encode and Decode.
func register[C Command](p protocol) {
	var empty C
	if _, taken := codecs[empty.Kind()]; taken {
		panic("state: two commands have the kind " + empty.Kind())
	}
	codecs[empty.Kind()] = codec{p, func(data []byte) (Command, error) {
		var c C
		err := json.Unmarshal(data, &c)
		return c, err
	}}
}

// Encode returns the log entry of a command. It returns ErrInvalid for values that
// JSON cannot represent, such as a NaN metric, and for entries larger than MaxEntry.
func Encode(c Command) ([]byte, error) {
	known, ok := codecs[c.Kind()]
	if !ok {
		return nil, fmt.Errorf("state: the command %s is not registered: call register in its file", c.Kind())
	}
	plain, seen, by := c, (*version)(nil), (*api.AuditEvent)(nil)
	if sent, ok := plain.(attributed); ok {
		plain, by = sent.Command, &sent.by
	}
	if only, ok := plain.(conditional); ok {
		plain, seen = only.Command, &only.version
	}
	body, err := json.Marshal(plain)
	if err != nil {
		return nil, invalid("", "cannot encode %s: %v", c.Kind(), err)
	}
	entry, err := json.Marshal(envelope{Kind: c.Kind(), Version: known.version, Command: body, If: seen, By: by})
	if err != nil {
		return nil, invalid("", "cannot encode %s: %v", c.Kind(), err)
	}
	if len(entry) > MaxEntry {
		return nil, invalid("", "%s needs %d bytes in the log, at most %d are allowed: put large data into artifacts",
			c.Kind(), len(entry), MaxEntry)
	}
	return entry, nil
}

// Decode reads an entry. Its errors are fatal for a server: see ErrUnknownCommand.
func Decode(entry []byte) (Command, error) {
	var e envelope
	if err := json.Unmarshal(entry, &e); err != nil {
		return nil, fmt.Errorf("state: damaged log entry: %w", err)
	}
	known, ok := codecs[e.Kind]
	if !ok || e.Version < 1 || e.Version > known.version {
		return nil, fmt.Errorf("state: %w: %q version %d: this server is older than the cluster: upgrade it",
			ErrUnknownCommand, e.Kind, e.Version)
	}
	c, err := known.decode(e.Command)
	if err != nil {
		return nil, fmt.Errorf("state: damaged log entry of kind %s: %w", e.Kind, err)
	}
	if e.If != nil {
		c = conditional{c, *e.If}
	}
	if e.By != nil {
		c = attributed{c, *e.By}
	}
	return c, nil
}

// Since returns the protocol version that all servers must speak before a command
// may be proposed.
func Since(c Command) int { return codecs[c.Kind()].since }
