package raftgroup

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
)

// position is a place in the log.
type position struct{ index, term uint64 }

// machine adapts an FSM to raft.FSM. It tracks which entries have been applied, and it implements
// snapshots by making the FSM durable.
type machine struct {
	fsm     FSM
	store   *snapshots
	applied atomic.Uint64
	// applyDone is called after each batch.
	applyDone func()

	mu        sync.Mutex
	delivered position      // guarded by mu; the last entry that the FSM has applied
	moved     chan struct{} // guarded by mu; closed on the next apply, nil without waiters
	// settled may run ahead of applied. The entries between the two, such as no-ops and barriers,
	// are never delivered to an FSM.
	settled atomic.Uint64
	// configs lists, in order, the configurations committed after the snapshot that was the newest
	// at startup.
	configs []configuration // guarded by mu
}

// configuration is the content of a Raft configuration entry.
type configuration struct {
	index uint64
	data  []byte // raft's encoding
}

var _ raft.BatchingFSM = (*machine)(nil)

// ApplyBatch implements raft.BatchingFSM.
func (m *machine) ApplyBatch(entries []*raft.Log) []any {
	for _, e := range entries { // record configurations before the FSM shows them as applied
		if e.Type == raft.LogConfiguration {
			m.recordConfiguration(configuration{e.Index, e.Data})
		}
	}
	answers := m.fsm.ApplyBatch(entries)
	if len(answers) != len(entries) {
		panic(fmt.Sprintf("raftgroup: FSM gave %d answers to %d entries", len(answers), len(entries)))
	}
	last := entries[len(entries)-1]
	m.recordDelivered(position{last.Index, last.Term})
	m.applyDone()
	return answers
}

// Apply implements raft.FSM; raft prefers ApplyBatch.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// recordConfiguration records a committed configuration.
func (m *machine) recordConfiguration(c configuration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := len(m.configs); n == 0 || m.configs[n-1].index < c.index {
		m.configs = append(m.configs, c)
	}
}

// configAt returns the configuration in effect at an index, if it was committed after the snapshot
// that was the newest at startup.
func (m *machine) configAt(index uint64) (c configuration, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := len(m.configs) - 1; i >= 0; i-- {
		if m.configs[i].index <= index {
			return m.configs[i], true
		}
	}
	return c, false
}

func (m *machine) recordDelivered(p position) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.index > m.delivered.index {
		m.delivered = p
	}
	if p.index > m.applied.Load() {
		m.applied.Store(p.index)
	}
	if m.moved != nil {
		close(m.moved)
		m.moved = nil
	}
}

// reachedIndex returns the index up to which all entries are either applied or of a type that the FSM
// never sees.
func (m *machine) reachedIndex() uint64 { return max(m.applied.Load(), m.settled.Load()) }

// awaitApplied waits until all entries up to index that are delivered to the FSM have been applied. The
// function committed returns the commit index. It is needed because a follower's log may end with
// entries that the leader does not have.
func (m *machine) awaitApplied(ctx context.Context, index uint64, log raft.LogStore, committed func() uint64) error {
	for {
		next := m.reachedIndex() + 1
		if next > index {
			return nil
		}
		m.mu.Lock()
		if m.applied.Load() >= next {
			m.mu.Unlock()
			continue
		}
		if m.moved == nil {
			m.moved = make(chan struct{})
		}
		moved := m.moved
		m.mu.Unlock()
		var l raft.Log
		switch err := log.GetLog(next, &l); {
		case next > committed():
		case err == nil && l.Type != raft.LogCommand && l.Type != raft.LogConfiguration:
			m.skipTo(next)
			continue
		case err == raft.ErrLogNotFound:
			// A member has applied everything up to its snapshot, unless it has just received that
			// snapshot and not restored it yet.
			if s := m.store.newest(); s != nil && s.Index >= next && s.Spool == "" {
				m.skipTo(s.Index)
				continue
			}
		case err != nil:
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (m *machine) skipTo(index uint64) {
	for old := m.settled.Load(); old < index && !m.settled.CompareAndSwap(old, index); old = m.settled.Load() {
	}
}

// Snapshot implements raft.FSM. It is cheap, because the work happens in Persist, which runs
// concurrently with ApplyBatch.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &barrier{m: m, need: m.delivered}, nil
}

// Restore implements raft.FSM. The received snapshot is already in the snapshot store.
func (m *machine) Restore(rc io.ReadCloser) error {
	if err := m.fsm.Restore(rc); err != nil {
		return err
	}
	return m.finishRestore(context.Background())
}

// finishRestore reads the durable position of the restored FSM and deletes the spool file, which was
// kept in case of a crash.
func (m *machine) finishRestore(ctx context.Context) error {
	index, term, err := m.fsm.Persisted(ctx)
	if err != nil {
		return err
	}
	if err := m.store.releaseSpool(position{index, term}); err != nil {
		return err
	}
	m.recordDelivered(position{index, term})
	return nil
}

// barrier is a raft.FSMSnapshot that copies no data and only makes the FSM durable.
type barrier struct {
	m    *machine
	need position
}

// Persist implements raft.FSMSnapshot. It makes the FSM durable at least up to its position when
// the snapshot was taken. Raft's snapshot index may be higher, but the entries in between are never
// delivered to an FSM.
func (b *barrier) Persist(s raft.SnapshotSink) error {
	own := s.(*sink)
	index, term, err := b.m.fsm.Persisted(own.ctx())
	if err != nil {
		return err
	}
	if index < b.need.index {
		return dberr.New(dberr.Internal, "the state is durable to index %d, but was applied to %d", index, b.need.index)
	}
	own.meta.FSMIndex, own.meta.FSMTerm = min(index, own.meta.Index), term
	if index > own.meta.Index {
		own.meta.FSMTerm = own.meta.Term
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (b *barrier) Release() {}
