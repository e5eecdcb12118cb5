package raftgroup

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// counter is an FSM that sums its commands. It is not idempotent, so a duplicated or lost entry
// changes the sum.
type counter struct {
	mu      sync.Mutex
	sum     uint64
	n       int
	at      position
	durable state
	skipped int
}

type state struct {
	sum uint64
	n   int
	at  position
}

func (c *counter) ApplyBatch(entries []*raft.Log) []any {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]any, len(entries))
	for i, e := range entries {
		if e.Index <= c.at.index {
			c.skipped++
			continue
		}
		if e.Type == raft.LogCommand {
			c.sum += binary.LittleEndian.Uint64(e.Data)
			c.n++
		}
		c.at = position{e.Index, e.Term}
		out[i] = c.sum
	}
	return out
}

func (c *counter) Persisted(context.Context) (uint64, uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.durable = state{c.sum, c.n, c.at}
	return c.at.index, c.at.term, nil
}

func (c *counter) Restore(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if len(b) < 32 {
		return errors.New("short state")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum = binary.LittleEndian.Uint64(b)
	c.n = int(binary.LittleEndian.Uint64(b[8:]))
	c.at = position{binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:])}
	return nil
}

// crash returns a counter with only the durable state.
func (c *counter) crash() *counter {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.durable
	return &counter{sum: d.sum, n: d.n, at: d.at, durable: d}
}

func (c *counter) total() (uint64, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sum, c.n
}

func add(n uint64) []byte { return binary.LittleEndian.AppendUint64(nil, n) }

func openLog(t testing.TB, dir string) *raftlog.Log {
	t.Helper()
	l, err := raftlog.Open(dir, raftlog.Options{SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func startAlone(t testing.TB, l *raftlog.Log, id uint64, fsm FSM) *Group {
	t.Helper()
	g, err := Start(Config{ID: id, Node: "n1", Log: l.Group(id), FSM: fsm})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := g.WaitLeading(ctx); err != nil {
		t.Fatal(err)
	}
	return g
}

func shutdown(t testing.TB, g *Group) {
	t.Helper()
	if err := g.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func propose(t testing.TB, g *Group, n uint64) (uint64, uint64) {
	t.Helper()
	resp, index, err := g.Propose(add(n)).Wait(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return resp.(uint64), index
}

func TestSoleVoterLeadsAtOnceAndAppliesInOrder(t *testing.T) {
	l := openLog(t, t.TempDir())
	fsm := &counter{}
	begun := time.Now()
	g := startAlone(t, l, 1, fsm)
	t.Logf("led after %v", time.Since(begun))
	for i := uint64(1); i <= 100; i++ {
		if sum, _ := propose(t, g, i); sum != i*(i+1)/2 {
			t.Fatalf("sum after %d: got %d, want %d", i, sum, i*(i+1)/2)
		}
	}
	if err := g.Confirm(context.Background()); err != nil {
		t.Fatal(err)
	}
	shutdown(t, g)
	if _, _, err := g.Propose(add(1)).Wait(context.Background()); dberr.CodeOf(err).Safety() != dberr.Safe {
		t.Errorf("proposal after shutdown: got %v, want one that is safe to repeat", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestStateAndLogComeBackAfterRestart(t *testing.T) {
	dir := t.TempDir()
	fsm := &counter{}
	want := uint64(0)
	for round := range 5 {
		l := openLog(t, dir)
		g := startAlone(t, l, 7, fsm)
		if err := g.Barrier(context.Background()); err != nil {
			t.Fatal(err)
		}
		if sum, _ := fsm.total(); sum != want {
			t.Fatalf("round %d: got sum %d, want %d", round, sum, want)
		}
		for i := uint64(1); i <= 50; i++ {
			propose(t, g, i)
			want += i
			if i == 25 {
				if err := g.Snapshot(context.Background()); err != nil {
					t.Fatal(err)
				}
				if first, _ := l.Group(7).FirstIndex(); first != 0 {
					t.Errorf("round %d: the log begins at %d after a snapshot of everything, want it empty", round, first)
				}
			}
		}
		shutdown(t, g)
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		fsm = fsm.crash()
	}
}

func TestLogIsTruncatedBySize(t *testing.T) {
	l := openLog(t, t.TempDir())
	fsm := &counter{}
	g, err := Start(Config{ID: 1, Node: "n1", Log: l.Group(1), FSM: fsm, SnapshotBytes: 32 << 10})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.WaitLeading(context.Background()); err != nil {
		t.Fatal(err)
	}
	most := int64(0)
	for range 300 {
		if _, _, err := g.Propose(append(add(1), make([]byte, 1000)...)).Wait(context.Background()); err != nil {
			t.Fatal(err)
		}
		most = max(most, g.LogBytes())
	}
	if most > 128<<10 {
		t.Errorf("the log grew to %d bytes, want about %d", most, 32<<10)
	}
	shutdown(t, g)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	// The FSM's index is lower than the snapshot's index, because barriers never reach the FSM.
	l = openLog(t, l.Dir())
	g = startAlone(t, l, 1, fsm.crash())
	shutdown(t, g)
	l.Close()
}
