package consensus

import (
	"errors"
	"fmt"
)

// Compare these with errors.Is.
var (
	// ErrNotLeader means that nothing was done. Send the request to the leader.
	ErrNotLeader = errors.New("this server is not the leader")
	// ErrUnknownOutcome means that the command may or may not take effect. Repeat it with the same
	// id, or read the state.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrOverloaded means that nothing was done. Try again later.
	ErrOverloaded = errors.New("overloaded")
	// ErrDiskFull means that nothing was done. Writes fail until space is freed.
	ErrDiskFull = errors.New("disk nearly full")
	// ErrProtocol means that nothing was done, because some servers are too old for the command.
	ErrProtocol = errors.New("not all servers support this yet")
	// ErrStalled is passed to Config.Fatal when the disk hangs.
	ErrStalled = errors.New("disk stalled")
)

// NotLeaderError is ErrNotLeader with the leader's address, if known.
type NotLeaderError struct {
	// LeaderHTTP is the leader's base URL, or empty.
	LeaderHTTP string
}

func (e *NotLeaderError) Error() string {
	if e.LeaderHTTP == "" {
		return ErrNotLeader.Error() + ", and no leader is known: try again in a few seconds"
	}
	return fmt.Sprintf("%s; the leader is %s", ErrNotLeader, e.LeaderHTTP)
}

// Unwrap lets errors.Is find ErrNotLeader.
func (e *NotLeaderError) Unwrap() error { return ErrNotLeader }
