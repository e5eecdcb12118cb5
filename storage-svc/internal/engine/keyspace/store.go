package keyspace

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine"
)

// Propose puts the writes that the host has collected into a log entry, ordered after those of all
// earlier steps. If it fails, the writes are never applied.
type Propose func(engine.Proposal) error

// Store caches the keyspaces of a shard for one leader epoch. It is safe for concurrent use, and
// runs one step at a time: a batch, a portion of a scan, or a portion of background work. The
// shard's mutex is acquired inside a step and never held around one, so that a long step does not
// block SQL tables.
type Store struct {
	shard  uint32
	host   engine.Host
	memory *Memory
	ctx    context.Context // ends with the leader epoch
	tasks  sync.WaitGroup
	hub    hub
	loads  chan struct{} // semaphore for table.loadInBackground
	// long is held by the one unit that may produce a large reply. Such units run one at a time, so
	// other requests wait for at most one of them.
	long chan struct{}
	wake chan struct{} // see RunMaintenance
	// applied is the latest version whose changes are applied.
	applied atomic.Int64

	mu     sync.Mutex // guards the fields below, and the tables
	tables map[catalog.ID]*table
	// version counts changes. It starts at a random value, so that WATCH versions from other epochs
	// do not match.
	version  int64
	proposed int64 // version at the last proposal

	applyWait, flushWait stallGuard

	stepState
	call     command.Call
	key, val []byte // scratch buffers for writes
	// ratios estimates the size of a response relative to its batch, for reads and for writes.
	ratios  [2]float64
	fetched byte // see slots.touchBuckets
}

// stepState is the state of the current step.
type stepState struct {
	request     context.Context
	dirty       []*slot
	messages    []byte
	wrote       bool  // has writes other than dirty slots
	diskChecked bool  // the disk was checked and is not full
	awaited     bool  // the request has waited for the transactions that were prepared when it arrived
	flushed     bool  // the table was flushed
	readVersion int64 // the newest version that the step has read
	volume      int64 // bytes loaded or written
	writing     int64 // bytes written
	changes     int   // counts the changes that a failed unit would have to roll back
	answer      []byte

	// The following fields belong to the current unit.
	now    int64 // 0 until first used
	err    error
	peeked bool // see table.peekAll

	first, last uint16 // the shard's vshards
	patient     bool   // huge objects are loaded within the step
}

// NewStore returns the Store for a leader epoch that ends with ctx. The caller must then run
// RunMaintenance.
func NewStore(ctx context.Context, shard uint32, home bool, host engine.Host, memory *Memory) *Store {
	st := &Store{
		shard: shard, host: host, memory: memory, ctx: ctx, wake: make(chan struct{}, 1),
		long: make(chan struct{}, 1), loads: make(chan struct{}, maxBackgroundLoads),
		tables: map[catalog.ID]*table{}, version: rand.Int64N(1 << 62),
	}
	st.hub.init(home)
	st.proposed = st.version
	st.applied.Store(st.version)
	return st
}

// runStep runs f on a keyspace and proposes its changes. If it returns an error, nothing was changed.
func (st *Store) runStep(ctx context.Context, c *catalog.Collection, propose Propose, f func(*table) error) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	t, err := st.beginStep(ctx, c)
	if err != nil {
		return err
	}
	ended := false
	defer func() {
		if !ended { // after a panic the objects are in an unknown state
			st.host.Discard()
			t.drop()
		}
	}()
	if err = f(t); err == nil {
		err = t.propose(propose)
	}
	if err != nil {
		t.undoStep()
	}
	st.trimMemory()
	ended = true
	return err
}

// beginStep starts a step. The caller holds st.mu, which is released while waiting to open the table.
func (st *Store) beginStep(ctx context.Context, c *catalog.Collection) (*table, error) {
	for st.ctx.Err() == nil {
		st.stepState = stepState{request: ctx, dirty: st.dirty[:0], last: catalog.VShards - 1}
		t, err := st.table(c)
		wait, waits := err.(notYet)
		if !waits {
			return t, err
		}
		st.mu.Unlock()
		err = wait.await(ctx)
		if st.mu.Lock(); err != nil {
			return nil, err
		}
	}
	return nil, engine.ErrStopped
}

// table returns the table of a keyspace, opening it if necessary.
func (st *Store) table(c *catalog.Collection) (*table, error) {
	t := st.tables[c.ID]
	if t == nil {
		return st.openTable(c)
	}
	if c.Version > t.desc.Version {
		t.setDescriptor(c)
	}
	return t, nil
}

// propose completes a successful step.
func (t *table) propose(propose Propose) error {
	st := t.st
	t.signalDirty()
	for _, s := range st.dirty {
		if s.hasFlag(dirty) {
			t.writeSlot(s)
		}
	}
	p := engine.Proposal{ReadUnapplied: st.inFlight(st.readVersion), AwaitApply: len(st.messages) > 0, Response: st.answer}
	if version, messages := st.version, st.messages; len(st.dirty) > 0 || st.wrote || p.AwaitApply {
		p.Applied = func() {
			st.applied.Store(version)
			st.hub.addToOutbox(messages)
		}
	}
	if err := propose(p); err != nil {
		return err
	}
	if p.Applied != nil {
		st.proposed = st.version
	}
	for _, s := range st.dirty {
		s.flags &^= dirty
		t.scheduleCleanup(s)
	}
	clear(st.dirty)
	return nil
}

// inFlight reports whether the change with the given version is proposed but not yet applied.
func (st *Store) inFlight(version int64) bool { return min(version, st.proposed) > st.applied.Load() }

// undoStep rolls back the step by discarding the slots that it modified. They are reloaded from
// storage, which has the old values.
func (t *table) undoStep() {
	st := t.st
	st.host.Discard()
	if st.flushed {
		t.drop()
	} else {
		for _, s := range st.dirty {
			s.flags &^= dirty
			t.markLent(s, 0)
		}
	}
	clear(st.dirty)
	st.dirty, st.messages, st.wrote, st.flushed = st.dirty[:0], nil, false, false
}

// keepBuffer is the maximum size of a buffer that is kept for the next step.
const keepBuffer = 1 << 20

// trimMemory releases memory at the end of a step.
func (st *Store) trimMemory() {
	if cap(st.key) > keepBuffer || cap(st.val) > keepBuffer || cap(st.dirty) > keepBuffer/8 {
		st.key, st.val, st.dirty = nil, nil, nil
	}
	st.request, st.answer, st.messages = nil, nil, nil
	st.evict(st.memory.limit())
}
