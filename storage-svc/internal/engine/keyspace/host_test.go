package keyspace

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// testHost is a fake Host that lets the test control the clock and when entries are applied. It
// flushes its write-behind buffer as late as allowed.
type testHost struct {
	t      *testing.T
	desc   *catalog.Collection
	memory *Memory
	store  *Store
	stop   context.CancelFunc
	clock  atomic.Int64
	rests  bool // ReadUnapplied of the last proposal
	given  int  // bytes passed to Set and Delete
	// If not nil, disk is called before AwaitApplied and WriteBehind, and looking before LockState.
	disk    func(context.Context) error
	looking func()

	mu        sync.Mutex
	db        *state.Store
	behind    *pebble.Batch
	step      *pebble.Batch
	entries   []func()
	locks     map[string]bool
	pending   map[string]int
	full      error
	undecided bool
	tick      int64 // added to the clock on every read
}

func newTestHost(t *testing.T, memory int64) *testHost {
	db, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTable: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	h := &testHost{
		t: t, db: db, behind: db.NewIndexedBatch(), step: db.NewBatch(), memory: NewMemory(memory), locks: map[string]bool{}, pending: map[string]int{},
		desc: &catalog.Collection{ID: 20000, Version: 1, Schema: "public", Name: "db0", Engine: catalog.Keyspace, Seed: 7},
	}
	h.clock.Store(1_800_000_000_000)
	h.begin()
	t.Cleanup(func() {
		if h.end(); h.memory.Used() != 0 {
			t.Errorf("%d bytes are accounted for a store that is closed", h.memory.Used())
		}
		must(t, db.Close())
	})
	return h
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (h *testHost) begin() {
	var ctx context.Context
	ctx, h.stop = context.WithCancel(context.Background())
	h.store = NewStore(ctx, 1, true, h, h.memory)
}

func (h *testHost) end() {
	h.stop()
	h.store.close()
	h.apply(-1)
}

// apply applies n entries, or all of them if n is -1.
func (h *testHost) apply(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ; n != 0 && len(h.entries) > 0; n-- {
		h.entries[0]()
		h.entries = h.entries[1:]
	}
}

func (h *testHost) Now() int64                         { return h.clock.Add(h.tick) }
func (h *testHost) Collections() []*catalog.Collection { return []*catalog.Collection{h.desc} }
func (h *testHost) Space() error                       { return h.full }
func (h *testHost) DeleteRange(lower, upper []byte)    { _ = h.step.DeleteRange(lower, upper, nil) }
func (h *testHost) Discard()                           { h.step.Reset() }

func (h *testHost) Set(key, val []byte) {
	h.given += len(key) + len(val)
	_ = h.step.Set(key, val, nil)
}

func (h *testHost) Delete(key []byte) {
	h.given += len(key)
	_ = h.step.Delete(key, nil)
}

func (h *testHost) awaitDisk(ctx context.Context) error {
	if h.disk == nil {
		return nil
	}
	return h.disk(ctx)
}

func (h *testHost) AwaitApplied(ctx context.Context) error {
	if err := h.awaitDisk(ctx); err != nil {
		return err
	}
	h.apply(-1)
	return nil
}

func (h *testHost) Applied(key []byte) ([]byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	val, closer, err := h.behind.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return bytes.Clone(val), closer.Close()
}

func (h *testHost) Iterate(lower, upper []byte) (*pebble.Iterator, error) {
	return h.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
}

func (h *testHost) WriteBehind(ctx context.Context) error {
	if err := h.awaitDisk(ctx); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.behind
	h.behind = h.db.NewIndexedBatch()
	return b.Commit(pebble.NoSync)
}

func (h *testHost) Propose(p engine.Proposal) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.rests = p.ReadUnapplied; p.Applied != nil {
		b := h.step
		h.step, h.entries = h.db.NewBatch(), append(h.entries, func() {
			_ = h.behind.Apply(b, nil)
			p.Applied()
		})
	} else if !h.step.Empty() {
		h.t.Error("a step has written, and asks for no entry")
	}
	return nil
}

func (h *testHost) LockState(prefix []byte) (held, pending bool) {
	if h.looking != nil {
		h.looking()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.locks[string(prefix)], h.pending[string(prefix)] > 0
}

func (h *testHost) LockedPrefixes(_, _ catalog.ID) (all [][]byte) {
	for prefix := range h.locks {
		all = append(all, []byte(prefix))
	}
	return all
}

func (h *testHost) Undecided(catalog.ID, bool) bool { return h.undecided }

func (h *testHost) AwaitPrepared(context.Context, catalog.ID) error {
	h.undecided = false
	return nil
}

func (h *testHost) head(key string) []byte {
	return layout{1, h.desc}.appendHeadPrefix(nil, []byte(key))
}

// lend locks keys for a transaction.
func (h *testHost) lend(keys ...string) {
	for _, key := range keys {
		_, err := h.borrow(0, key)
		must(h.t, err)
	}
}

// commit ends the transaction that holds a key. A nil dump leaves the key unchanged.
func (h *testHost) commit(key string, dump []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	prefix := h.head(key)
	if delete(h.locks, string(prefix)); dump == nil {
		return
	}
	h.pending[string(prefix)]++
	h.entries = append(h.entries, func() {
		h.pending[string(prefix)]--
		if at := mvcc.AppendVersion(nil, prefix, 0); len(dump) == 0 {
			_ = h.behind.Delete(at, nil)
		} else {
			_ = h.behind.Set(at, mvcc.AppendValue(nil, 0, dump), nil)
		}
	})
}

// turn builds a segment from commands with space-separated arguments.
func turn(flags keyspace.Flags, commands ...string) keyspace.Segment {
	t := keyspace.Segment{Flags: flags}
	for _, c := range commands {
		t.Commands = keyspace.AppendCommand(t.Commands, strings.Split(c, " ")...)
	}
	return t
}

const allRights = ^catalog.Privileges(0)

// run sends a batch once.
func (h *testHost) run(alone bool, turns ...keyspace.Segment) (outcomes []keyspace.Outcome) {
	h.t.Helper()
	op := &plan.KeyspaceRun{Privileges: allRights, Unbatched: alone, Last: catalog.VShards - 1}
	for _, t := range turns {
		op.Batch = t.Append(op.Batch)
	}
	answer, err := h.store.Run(h.t.Context(), h.desc, op, h.Propose)
	for err == nil && len(answer) > 0 {
		var o keyspace.Outcome
		o, answer, err = keyspace.NextOutcome(answer)
		outcomes = append(outcomes, o)
	}
	must(h.t, err)
	return outcomes
}

// do returns the reply to a command, with spaces in place of line endings.
func (h *testHost) do(format string, args ...any) string {
	h.t.Helper()
	o := h.run(true, turn(keyspace.AllowLargeReply, fmt.Sprintf(format, args...)))[0]
	return strings.TrimSpace(strings.ReplaceAll(string(o.Replies), "\r\n", " "))
}

func (h *testHost) expect(command, want string) {
	h.t.Helper()
	if got := h.do("%s", command); got != want {
		h.t.Errorf("%s: got %q, want %q", command, got, want)
	}
}

// stored counts the keys of an index.
func (h *testHost) stored(index catalog.ID) (n int) {
	h.apply(-1)
	must(h.t, h.WriteBehind(h.t.Context()))
	lower, upper := mvcc.IndexSpan(1, h.desc.ID, index, nil, nil)
	it, err := h.Iterate(mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper))
	must(h.t, err)
	must(h.t, forEachEntry(it, func(_, _ []byte) (bool, error) { n++; return true, nil }))
	return n
}

func (h *testHost) Send(context.Context, uint16, func() plan.Op) error { return nil }

func named(names ...string) (keys plan.Keys) {
	for _, name := range names {
		keys = append(keys, plan.Key{Key: []byte(name)})
	}
	return keys
}

// borrow locks keys for a transaction and reads them.
func (h *testHost) borrow(limit int64, names ...string) (rows []*value.Batch, err error) {
	for _, name := range names {
		h.locks[string(h.head(name))] = true
	}
	err = h.store.FetchLocked(h.t.Context(), h.desc, &plan.KeyspaceLend{Keys: named(names...), Limit: limit}, nil, h.Propose, into(&rows))
	return rows, err
}

func (h *testHost) get(c *catalog.Collection, keys plan.Keys) (rows []*value.Batch, err error) {
	err = h.store.Get(h.t.Context(), c, keys, nil, h.Propose, into(&rows))
	return rows, err
}

func into(rows *[]*value.Batch) Yield {
	return func(some []*value.Batch) error {
		*rows = append(*rows, some...)
		return nil
	}
}
