package state

import (
	"fmt"

	"github.com/hashicorp/go-memdb"
)

// Store is the replicated state. Only one goroutine at a time may call Apply or Restore; reads may
// run at the same time. Each read method of Store sees the newest state, while those of one View
// all see the same state.
type Store struct {
	View
	db *memdb.MemDB
	// nodes notifies those that wait for changes of a node's desired set.
	nodes nodeWatches
}

// New returns an empty state.
func New() (*Store, error) {
	db, err := memdb.NewMemDB(schema())
	if err != nil {
		return nil, fmt.Errorf("state: schema: %w", err)
	}
	return &Store{db: db, View: View{txn: func() *memdb.Txn { return db.Txn(false) }}}, nil
}

// At returns a view of the current state that later commands do not change.
func (s *Store) At() View {
	txn := s.db.Txn(false)
	return View{txn: func() *memdb.Txn { return txn }}
}

// Apply applies the committed entry with the given Raft index. Result.Err is the domain error of
// the command, after which nothing but the index has changed. After any other error nothing has
// changed, and the server must stop.
func (s *Store) Apply(index uint64, entry []byte) (Result, error) {
	command, err := Decode(entry)
	if err != nil {
		return Result{}, fmt.Errorf("index %d: %w", index, err)
	}
	if have := s.Index(); index <= have {
		return Result{}, fmt.Errorf("state: entry %d was applied after entry %d", index, have)
	}
	m := &mutation{txn: s.db.Txn(true), index: index}
	defer func() { m.txn.Abort() }()
	result, err := command.apply(m)
	if err == nil {
		err = m.err
	}
	if err != nil {
		if !isDomain(err) {
			return Result{}, fmt.Errorf("state: apply %s at %d: %w", command.Kind(), index, err)
		}
		m.txn.Abort()
		m = &mutation{txn: s.db.Txn(true), index: index}
		result = Result{Err: err}
	}
	if sent, ok := command.(attributed); ok {
		sent.by.Result = refusal(err)
		m.audit(sent.by)
	}
	tableMeta.put(m, &metaRow{Key: metaIndex, Value: index})
	if m.err != nil {
		return Result{}, fmt.Errorf("state: apply %s at %d: %w", command.Kind(), index, m.err)
	}
	m.txn.Commit()
	s.nodes.notify(m.desired)
	result.Index = index
	return result, nil
}

// Check returns the error with which the current state would refuse a command, or nil. It changes
// nothing. With it, a server keeps commands out of the log that would only fail.
func (s *Store) Check(c Command) error {
	m := &mutation{txn: s.db.Snapshot().Txn(true), index: s.Index() + 1}
	defer m.txn.Abort()
	if _, err := c.apply(m); err != nil {
		return err
	}
	return m.err
}

// mutation is the transaction of one command. It keeps the first database error in err, so that the
// code of the commands needs no error handling for each write.
type mutation struct {
	txn   *memdb.Txn
	index uint64
	err   error
	// desired lists the nodes whose desired set changes.
	desired []string
}

func (m *mutation) note(table string, err error) {
	if err != nil && m.err == nil {
		m.err = fmt.Errorf("%s: %w", table, err)
	}
}

func (m *mutation) begin() rows { return rows{txn: m.txn} }

func (m *mutation) view() View { return View{txn: func() *memdb.Txn { return m.txn }} }

// changeDesired records that the desired set of a node changes.
func (m *mutation) changeDesired(nodeID string) {
	tableDesired.put(m, &desiredRow{NodeID: nodeID, Index: m.index})
	m.desired = append(m.desired, nodeID)
}
