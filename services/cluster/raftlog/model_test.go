package raftlog

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

var seeds = flag.Int("seeds", 0, "how many seeds the model test runs; 0 is the default")

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.NewTextHandler(io.Discard, nil)))
	goleak.VerifyTestMain(m)
}

// model is the expected content of a group. It is immutable, so each operation creates a new one.
type model struct {
	entries map[uint64]raft.Log
	stable  map[string]string
}

func (m *model) clone() *model {
	return &model{maps.Clone(m.entries), maps.Clone(m.stable)}
}

func (m *model) bounds() (first, last uint64) {
	for i := range m.entries {
		if first == 0 || i < first {
			first = i
		}
		last = max(last, i)
	}
	return first, last
}

// diff describes how a group differs from the model. It returns "" if they agree.
func (m *model) diff(g *Group) string {
	first, last := m.bounds()
	if got, _ := g.FirstIndex(); got != first {
		return fmt.Sprintf("first index %d, want %d", got, first)
	}
	if got, _ := g.LastIndex(); got != last {
		return fmt.Sprintf("last index %d, want %d", got, last)
	}
	for i := first; first > 0 && i <= last; i++ {
		var got raft.Log
		err := g.GetLog(i, &got)
		want, ok := m.entries[i]
		switch {
		case !ok && err != raft.ErrLogNotFound:
			return fmt.Sprintf("entry %d in a gap: %v", i, err)
		case ok && err != nil:
			return fmt.Sprintf("entry %d: %v", i, err)
		case ok && (got.Index != i || got.Term != want.Term || got.Type != want.Type ||
			!bytes.Equal(got.Data, want.Data) || !bytes.Equal(got.Extensions, want.Extensions)):
			return fmt.Sprintf("entry %d is %+v, want %+v", i, got, want)
		}
	}
	for k, v := range m.stable {
		if got, _ := g.Get([]byte(k)); string(got) != v {
			return fmt.Sprintf("stable %s is %q, want %q", k, got, v)
		}
	}
	return ""
}

// actor drives one group with random operations and keeps its model.
type actor struct {
	id   uint64
	g    *Group
	rng  *rand.Rand
	term uint64

	mu      sync.Mutex
	acked   *model
	pending *model // state after the operation in flight, or nil if there is none
}

// step does one random operation.
func (a *actor) step() error {
	a.mu.Lock()
	next := a.acked.clone()
	a.mu.Unlock()
	first, last := next.bounds()
	var do func() error
	switch p := a.rng.IntN(100); {
	case p < 55:
		do = a.append(next, last+1)
	case p < 62 && last > 0: // conflict: truncate a suffix and start a new term
		from := first + a.rng.Uint64N(last-first+1)
		do = a.remove(next, from, last)
		a.mu.Lock()
		a.term++
		a.mu.Unlock()
	case p < 75 && last > 0: // snapshot: truncate a prefix
		to := first + a.rng.Uint64N(last-first+1)
		do = a.remove(next, first, to)
	case p < 78: // an installed snapshot leaves a gap
		do = a.append(next, last+2+a.rng.Uint64N(5))
	case p < 81 && last > 0: // the no-op of a snapshot replaces an entry
		i := first + a.rng.Uint64N(last-first+1)
		l := raft.Log{Index: i, Term: a.term + 1, Type: raft.LogNoop}
		next.entries[i] = l
		do = func() error { return a.g.StoreLog(&l) }
	case p < 82:
		*next = model{map[uint64]raft.Log{}, map[string]string{}}
		do = a.g.Drop
	default:
		k, v := fmt.Sprintf("key%d", a.rng.IntN(4)), fmt.Sprint(a.rng.IntN(1000))
		next.stable[k] = v
		do = func() error { return a.g.Set([]byte(k), []byte(v)) }
	}
	a.mu.Lock()
	a.pending = next
	a.mu.Unlock()
	err := do()
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		a.acked, a.pending = next, nil
	}
	return err
}

func (a *actor) append(m *model, from uint64) func() error {
	var logs []*raft.Log
	for range 1 + a.rng.IntN(4) {
		l := &raft.Log{Index: from, Term: a.term, Type: raft.LogCommand, Data: make([]byte, a.size())}
		for i := range l.Data {
			l.Data[i] = byte(a.rng.Uint32())
		}
		if a.rng.IntN(8) == 0 {
			l.Extensions = []byte("ext")
		}
		m.entries[from] = *l
		logs = append(logs, l)
		from++
	}
	return func() error { return a.g.StoreLogs(logs) }
}

func (a *actor) size() int {
	if a.rng.IntN(5) == 0 { // span several blocks, so that a crash can tear the write
		return 1 + a.rng.IntN(6000)
	}
	return a.rng.IntN(300)
}

func (a *actor) remove(m *model, from, to uint64) func() error {
	for i := from; i <= to; i++ {
		delete(m.entries, i)
	}
	return func() error { return a.g.DeleteRange(from, to) }
}

// trial runs groups on a log until a crash, and then checks the contents of the disk.
type trial struct {
	rng    *rand.Rand
	disk   *testkit.Disk
	actors []*actor
	skip   func(testkit.Op) bool
	sleepy bool  // one group becomes idle after a while
	at     int64 // the operation at which the next round crashes; 0 picks one at random
	ops    int64 // number of operations in the last round
	seen   coverage
}

// coverage counts the events that the trials exercised, to verify that all of them occur.
type coverage struct{ torn, recycled, rewritten, segments, crashes int }

func newTrial(seed uint64) *trial {
	t := &trial{rng: rand.New(rand.NewPCG(seed, 0)), disk: testkit.NewDisk(seed)}
	t.sleepy = seed%2 == 0
	for i := range 3 {
		t.actors = append(t.actors, &actor{
			id: uint64(i + 1), rng: rand.New(rand.NewPCG(seed, uint64(i+1))), term: 1,
			acked: &model{map[uint64]raft.Log{}, map[string]string{}},
		})
	}
	return t
}

const modelDir = "/node/log"

func modelOptions(d *testkit.Disk) Options {
	return Options{FS: d.FS(), SegmentSize: minSegment, CacheBytes: 8 << 10}
}

// round opens the log, verifies it, runs random operations, and then crashes or closes it. The next
// round starts from the disk state that the crash left.
func (t *trial) round(steps int) error {
	t.disk.SkipSync(t.skip)
	var mu sync.Mutex // the crash may come from a goroutine of the log
	var after *testkit.Disk
	var crashed []*actor
	when, closes := t.moment(steps), t.rng.IntN(2) == 0
	if t.at > 0 {
		when, closes = &moment{n: t.at}, true
	}
	percent := []int{0, 30, 50, 90}[t.rng.IntN(4)]
	t.disk.OnOp(func(_ int, op testkit.Op) {
		if when.now(op) {
			mu.Lock()
			defer mu.Unlock()
			after, crashed = t.crash(percent)
		}
	})
	l, err := Open(modelDir, modelOptions(t.disk))
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	defer func() { l.Close() }()
	if l.Recovered() != nil {
		t.seen.torn++
	}
	for _, a := range t.actors {
		a.g = l.Group(a.id)
		if err := a.settle(); err != nil {
			return err
		}
	}
	failed := t.work(steps)
	if failed != nil {
		return failed
	}
	st := l.Stats()
	t.seen.recycled += int(st.Recycled)
	t.seen.rewritten += int(st.Rewritten)
	t.seen.segments += int(l.commit.active.id)
	for _, a := range t.actors {
		if d := a.acked.diff(a.g); d != "" {
			return fmt.Errorf("group %d before the crash: %s", a.id, d)
		}
	}
	if closes {
		if err := l.Close(); err != nil {
			return fmt.Errorf("close: %w", err)
		}
	}
	t.disk.OnOp(nil)
	mu.Lock()
	defer mu.Unlock()
	t.ops = when.ops.Load()
	if after != nil {
		t.seen.crashes++
	} else {
		after, crashed = t.crash(percent)
	}
	t.disk, t.actors = after, crashed
	return nil
}

// moment specifies when the simulated power failure happens: at the n-th disk operation of a given
// kind, or a number of operations after it.
type moment struct {
	ops atomic.Int64 // total number of operations seen

	mu    sync.Mutex
	of    func(testkit.Op) bool // selects the operations to count; nil selects all
	n     int64                 // guarded by mu
	delay int64                 // guarded by mu
}

// moment picks a random crash point. It favors the points that matter most: the rare operations
// that create, remove or rename files, the moment before a sync, and the time just after a skipped
// sync.
func (t *trial) moment(steps int) *moment {
	if t.skip != nil && t.rng.IntN(2) == 0 {
		return &moment{of: t.skip, n: 1, delay: 1 << t.rng.IntN(6)}
	}
	switch t.rng.IntN(3) {
	case 0:
		names := func(op testkit.Op) bool { return op.Kind != testkit.Write && op.Kind != testkit.Sync }
		return &moment{of: names, n: 1 + t.rng.Int64N(int64(steps))}
	case 1:
		return &moment{of: func(op testkit.Op) bool { return op.Kind == testkit.Sync }, n: 1 + t.rng.Int64N(int64(3*steps))}
	}
	return &moment{n: 1 + t.rng.Int64N(int64(6*steps))}
}

// now counts op and reports whether the power fails just before it.
func (m *moment) now(op testkit.Op) bool {
	m.ops.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.n > 0 && (m.of == nil || m.of(op)):
		m.n--
		return m.n == 0 && m.delay == 0
	case m.n == 0 && m.delay > 0:
		m.delay--
		return m.delay == 0
	}
	return false
}

// work runs the actors concurrently.
func (t *trial) work(steps int) error {
	errs := make(chan error, len(t.actors))
	for i, a := range t.actors {
		n := steps
		if i == 0 && t.sleepy {
			n = steps / 8
		}
		go func() {
			var err error
			for range n {
				if err = a.step(); err != nil {
					break
				}
			}
			errs <- err
		}()
	}
	var first error
	for range t.actors {
		if err := <-errs; first == nil && err != nil {
			first = err
		}
	}
	return first
}

// crash clones the disk together with the actors' models at that moment. No actor can begin or end
// an operation during the copy.
func (t *trial) crash(percent int) (*testkit.Disk, []*actor) {
	var copies []*actor
	for _, a := range t.actors {
		a.mu.Lock()
		defer a.mu.Unlock()
		copies = append(copies, &actor{id: a.id, rng: rand.New(rand.NewPCG(t.rng.Uint64(), a.id)), term: a.term + 1, acked: a.acked, pending: a.pending})
	}
	return t.disk.Crash(percent), copies
}

// settle compares a reopened group with what was acknowledged before the crash. The operation that
// was in flight may or may not have taken effect.
func (a *actor) settle() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	d := a.acked.diff(a.g)
	if d == "" {
		a.pending = nil
		return nil
	}
	if a.pending != nil {
		if p := a.pending.diff(a.g); p == "" {
			a.acked, a.pending = a.pending, nil
			return nil
		} else {
			d += "; or with the operation in flight: " + p
		}
	}
	return fmt.Errorf("group %d after the crash: %s", a.id, d)
}

func runSeed(seed uint64, skip func(testkit.Op) bool) error {
	t := newTrial(seed)
	t.skip = skip
	return t.run(seed)
}

func (t *trial) run(seed uint64) error {
	for r := range 5 {
		if err := t.round(40); err != nil {
			return fmt.Errorf("seed %d, round %d: %w", seed, r, err)
		}
	}
	l, err := Open(modelDir, modelOptions(t.disk))
	if err != nil {
		return fmt.Errorf("seed %d, last open: %w", seed, err)
	}
	defer l.Close()
	for _, a := range t.actors {
		a.g = l.Group(a.id)
		if err := a.settle(); err != nil {
			return fmt.Errorf("seed %d, at the end: %w", seed, err)
		}
	}
	return nil
}

// everywhere reports whether the trials exercised every kind of event.
func (c *coverage) everywhere() bool {
	return c.torn > 0 && c.recycled > 0 && c.rewritten > 0 && c.crashes > 0
}

// seedCount returns the usual number of seeds, and the maximum number to try for full coverage.
func seedCount() (enough, most int) {
	switch {
	case *seeds > 0:
		return *seeds, *seeds
	case length.Soak():
		return 2000, 2000
	case testing.Short(), length.Sample():
		return 30, 200
	}
	return 200, 200
}

// sparse returns the mean step for tests that are too slow to try every case: every in a normal
// run, and short with -short. Soak runs, and CI without -short, try every case.
func sparse(every, short int) int {
	if testing.Short() {
		return length.Of(short, short, 1)
	}
	return length.Of(every, 1, 1)
}

func TestModelSurvivesCrashes(t *testing.T) {
	var seen coverage
	enough, most := seedCount()
	for s := range seed.Each(t, seed.First(most)...) {
		tr := newTrial(s)
		if err := tr.run(s); err != nil {
			t.Fatal(err)
		}
		seen.torn += tr.seen.torn
		seen.recycled += tr.seen.recycled
		seen.rewritten += tr.seen.rewritten
		seen.segments += tr.seen.segments
		if seen.crashes += tr.seen.crashes; s >= uint64(enough) && seen.everywhere() {
			break
		}
	}
	t.Logf("%+v", seen)
	if _, one := seed.Given(t); !one && !seen.everywhere() {
		t.Errorf("the trials did not go everywhere: %+v", seen)
	}
}

// The test crashes a new log at each of its first file operations, which include creation,
// rotation, truncation and recycling.
func TestCrashAtEachOperation(t *testing.T) {
	rng, step := rand.New(rand.NewPCG(7, 8)), sparse(3, 5)
	for n := int64(1); ; n += 1 + rng.Int64N(int64(2*step-1)) {
		tr := newTrial(uint64(n))
		tr.at = n
		if err := tr.round(60); err != nil {
			t.Fatalf("operation %d, before: %v", n, err)
		}
		last := tr.ops
		tr.at = 0
		if err := tr.round(1); err != nil {
			t.Errorf("operation %d: %v", n, err)
		}
		if n > last {
			t.Logf("%d operations", n)
			return
		}
	}
}
