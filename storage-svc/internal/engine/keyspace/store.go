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

// Propose puts the writes that the host has collected into an entry, behind those of all steps before. After
// an error they never will be.
type Propose func(engine.Proposal) error

// Store has the keyspaces of a shard in memory while one run of its leader lasts. It is safe for
// concurrent use, and takes one step at a time: a batch, a portion of a scan or of its own work. The
// shard's own mutex is taken within a step, never around one, so that a long step holds up no table of SQL.
type Store struct {
	shard  uint32
	host   engine.Host
	memory *Memory
	ctx    context.Context // ends with the run
	tasks  sync.WaitGroup
	hub    hub
	loads  chan struct{} // has those of table.loadAside that are under way
	// long has the unit that may have a long reply: such wait for each other, and all others for one of them.
	long chan struct{}
	wake chan struct{} // see Tend
	// applied is the version up to which changes are applied.
	applied atomic.Int64

	mu     sync.Mutex // guards all below, and the tables
	tables map[catalog.ID]*table
	// version counts changes. It begins anywhere, so that marks of other runs are none of this one.
	version  int64
	proposed int64 // version at the last entry

	settling, writingBehind patience

	stepping
	call     command.Call
	key, val []byte // memory of what is written
	// ratios are about how much longer answers are than their batches, of those that read and that write.
	ratios  [2]float64
	fetched byte // see slots.fetch
}

// stepping is what belongs to the step under way.
type stepping struct {
	request  context.Context
	dirty    []*slot
	messages []byte
	wrote    bool  // something that is no dirty slot
	spacious bool  // the disk was not full
	awaited  bool  // its request has waited for the transactions that were prepared when it came
	flushed  bool  // its table
	rests    int64 // the newest version that it has seen
	volume   int64 // bytes that it has loaded or written
	writing  int64 // those that it has written
	changes  int   // counts what a unit that fails would have to undo
	answer   []byte

	// Of the unit under way.
	now    int64 // 0 until it is asked for
	err    error
	peeked bool // see table.peekAll

	first, last uint16 // the shard's vshards
	patient     bool   // huge objects are loaded within the step
}

// NewStore returns the store of a run, which ends with ctx. Tend must follow.
func NewStore(ctx context.Context, shard uint32, home bool, host engine.Host, memory *Memory) *Store {
	st := &Store{
		shard: shard, host: host, memory: memory, ctx: ctx, wake: make(chan struct{}, 1),
		long: make(chan struct{}, 1), loads: make(chan struct{}, loadsAside),
		tables: map[catalog.ID]*table{}, version: rand.Int64N(1 << 62),
	}
	st.hub.init(home)
	st.proposed = st.version
	st.applied.Store(st.version)
	return st
}

// step has f work on a keyspace, and proposes what it has changed. After an error it has changed nothing.
func (st *Store) step(ctx context.Context, c *catalog.Collection, propose Propose, f func(*table) error) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	t, err := st.begin(ctx, c)
	if err != nil {
		return err
	}
	ended := false
	defer func() {
		if !ended { // by a panic: nobody knows what its objects are like
			st.host.Discard()
			t.drop()
		}
	}()
	if err = f(t); err == nil {
		err = t.propose(propose)
	}
	if err != nil {
		t.undo()
	}
	st.trim()
	ended = true
	return err
}

// begin begins a step. Caller holds st.mu, which is let go while the table cannot be opened yet.
func (st *Store) begin(ctx context.Context, c *catalog.Collection) (*table, error) {
	for st.ctx.Err() == nil {
		st.stepping = stepping{request: ctx, dirty: st.dirty[:0], last: catalog.VShards - 1}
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

// table returns that of a keyspace, which it opens if need be.
func (st *Store) table(c *catalog.Collection) (*table, error) {
	t := st.tables[c.ID]
	if t == nil {
		return st.open(c)
	}
	if c.Version > t.desc.Version {
		t.describe(c)
	}
	return t, nil
}

// propose ends a step that stands.
func (t *table) propose(propose Propose) error {
	st := t.st
	t.signalDirty()
	for _, s := range st.dirty {
		if s.is(dirty) {
			t.write(s)
		}
	}
	p := engine.Proposal{ReadUnapplied: st.inFlight(st.rests), AwaitApply: len(st.messages) > 0, Answer: st.answer}
	if version, messages := st.version, st.messages; len(st.dirty) > 0 || st.wrote || p.AwaitApply {
		p.Applied = func() {
			st.applied.Store(version)
			st.hub.post(messages)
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
		t.file(s)
	}
	clear(st.dirty)
	return nil
}

// inFlight tells whether the change of a version is in an entry that is not applied yet.
func (st *Store) inFlight(version int64) bool { return min(version, st.proposed) > st.applied.Load() }

// undo takes back all that the step has done, by forgetting what it has changed: the store has that as it was.
func (t *table) undo() {
	st := t.st
	st.host.Discard()
	if st.flushed {
		t.drop()
	} else {
		for _, s := range st.dirty {
			s.flags &^= dirty
			t.lend(s, 0)
		}
	}
	clear(st.dirty)
	st.dirty, st.messages, st.wrote, st.flushed = st.dirty[:0], nil, false, false
}

// keepBuffer is how much memory stays for the next step.
const keepBuffer = 1 << 20

// trim gives back memory at the end of a step.
func (st *Store) trim() {
	if cap(st.key) > keepBuffer || cap(st.val) > keepBuffer || cap(st.dirty) > keepBuffer/8 {
		st.key, st.val, st.dirty = nil, nil, nil
	}
	st.request, st.answer, st.messages = nil, nil, nil
	st.evict(st.memory.limit())
}
