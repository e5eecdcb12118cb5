package metagroup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
)

var (
	_ raftgroup.FSM      = (*FSM)(nil)
	_ raftgroup.Streamer = (*FSM)(nil)
)

// FSM is the state machine. Package raftgroup defines how its methods are called. State and Watch
// may be called from any goroutine.
type FSM struct {
	store *store // guarded by mu
	fatal func(error)
	state atomic.Pointer[published]
	// proposed is the entry that this member has proposed last, so that it is not decoded a second time.
	proposed atomic.Pointer[proposal]

	mu sync.Mutex // held while entries are applied and the file is written
	// The file lags behind the applied state only while the disk is full.
	applied, stored version // guarded by mu
	broken          error   // guarded by mu; the fatal error that stopped the state machine
}

// version is a state and the position of the last entry applied to it.
type version struct {
	state       *State
	index, term uint64
}

// published is a state and a channel that is closed when the next state is published.
type published struct {
	state *State
	next  chan struct{}
}

// Open opens the catalog in dir and verifies all of it. fatal is called if the file can no longer
// be written for any reason other than a full disk. Committed entries are then only in the Raft
// log, and the process should exit.
func Open(dir string, fatal func(error)) (*FSM, error) {
	s, state, err := openStore(dir)
	if err != nil {
		return nil, err
	}
	f := &FSM{store: s, fatal: fatal}
	index, term, err := s.position(context.Background())
	if err != nil {
		closeCorruptFile(s.db)
		return nil, err
	}
	f.applied = version{state, index, term}
	f.stored = f.applied
	f.publishState(state)
	return f, nil
}

// Close closes the file.
func (f *FSM) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.store.close()
}

// State returns the newest state.
func (f *FSM) State() *State { return f.state.Load().state }

// Watch returns the newest state, and a channel that is closed when there is a
// newer one.
func (f *FSM) Watch() (*State, <-chan struct{}) {
	p := f.state.Load()
	return p.state, p.next
}

func (f *FSM) publishState(s *State) {
	old := f.state.Swap(&published{state: s, next: make(chan struct{})})
	if old != nil {
		close(old.next)
	}
}

// ApplyBatch applies entries in one transaction. The result for each entry is the *State after it,
// or ErrConflict. An entry that this release cannot decode is fatal, because skipping it would make
// this replica diverge.
func (f *FSM) ApplyBatch(entries []*raft.Log) []any {
	f.mu.Lock()
	defer f.mu.Unlock()
	answers := make([]any, len(entries))
	if len(entries) == 0 || entries[len(entries)-1].Index <= f.applied.index {
		return answers
	}
	if f.broken != nil {
		return fillWithError(answers, f.broken)
	}
	last, before := entries[len(entries)-1], f.State()
	state := before
	for i, l := range entries {
		if l.Index <= f.applied.index || l.Type != raft.LogCommand {
			continue
		}
		e, err := f.decodeEntry(l.Data)
		if err != nil {
			return fillWithError(answers, f.fail(fmt.Errorf("entry %d: %w", l.Index, err)))
		}
		next, err := state.withEntry(e)
		if err != nil {
			answers[i] = err
			continue
		}
		state = next
		answers[i] = state
	}
	next := version{state, last.Index, last.Term}
	if err := f.saveVersion(next); f.broken != nil {
		return fillWithError(answers, err)
	}
	f.applied = next
	if state != before {
		f.publishState(state)
	}
	return answers
}

// proposal is an encoded entry and the result of DecodeEntry for it.
type proposal struct {
	data  []byte
	entry *Entry
}

func (f *FSM) decodeEntry(data []byte) (*Entry, error) {
	if p := f.proposed.Load(); p != nil && bytes.Equal(p.data, data) && f.proposed.CompareAndSwap(p, nil) {
		return p.entry, nil
	}
	return DecodeEntry(data)
}

// saveVersion writes version v to the file. If the disk is full, the file is unchanged and the error is
// DiskFull. Any other error is fatal. The caller holds mu.
func (f *FSM) saveVersion(v version) error {
	if f.broken != nil {
		return f.broken
	}
	switch err := f.store.writeChanges(v.index, v.term, f.stored.state, v.state); {
	case isDiskFull(err):
		return dberr.Wrap(err, dberr.DiskFull, "not enough disk space to write catalog file %s", f.store.path)
	case err != nil:
		return f.fail(dberr.Wrap(err, dberr.IOError, "write catalog file %s", f.store.path))
	}
	f.stored = v
	return nil
}

// fail stops the state machine from applying further entries and reports the fatal error.
func (f *FSM) fail(err error) error {
	f.broken = err
	f.fatal(err)
	return err
}

func fillWithError(answers []any, err error) []any {
	for i := range answers {
		answers[i] = err
	}
	return answers
}

// Persisted writes any unsaved state to the file and returns the file's log position. It fails with
// DiskFull while the disk is full, so that the Raft log keeps its entries.
func (f *FSM) Persisted(ctx context.Context) (index, term uint64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.applied != f.stored {
		if err := f.saveVersion(f.applied); err != nil {
			return 0, 0, err
		}
	}
	return f.store.position(ctx)
}

// Stream returns a Raft snapshot for another replica's Restore. It may run concurrently with
// ApplyBatch.
func (f *FSM) Stream(_ context.Context, after uint64) (raftgroup.State, error) {
	f.mu.Lock()
	s, index, term := f.applied.state, f.applied.index, f.applied.term
	f.mu.Unlock()
	if index < after {
		return raftgroup.State{}, dberr.New(dberr.NoLeader, "the catalog has applied entry %d, but not yet entry %d", index, after)
	}
	b, err := s.appendImage(nil, index, term)
	if err != nil {
		return raftgroup.State{}, err
	}
	return raftgroup.State{Index: index, Term: term, Size: int64(len(b)), Data: io.NopCloser(bytes.NewReader(b))}, nil
}

// Restore replaces the state with a Raft snapshot from another replica's Stream.
func (f *FSM) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	m := &image{}
	if err := json.Unmarshal(b, m); err != nil && m.Format != 1 {
		return dberr.Wrap(err, dberr.DataCorrupted, "catalog image cannot be read")
	}
	switch {
	case m.Format > entryFormat:
		return errNewerFormat("image", m.Format)
	case m.Format == 1:
		if m, err = oldImage(b); err != nil {
			return err
		}
	}
	s, err := restoreState(m.totals, m.Records)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.store.replaceState(m.Index, m.Term, s); isDiskFull(err) {
		return dberr.Wrap(err, dberr.DiskFull, "not enough disk space to write catalog file %s", f.store.path)
	} else if err != nil {
		return dberr.Wrap(err, dberr.IOError, "write catalog file %s", f.store.path)
	}
	f.applied = version{s, m.Index, m.Term}
	f.stored, f.broken = f.applied, nil
	f.publishState(s)
	return nil
}
