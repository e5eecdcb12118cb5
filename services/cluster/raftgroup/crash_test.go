package raftgroup

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// ledger is an FSM that counts how often each command was applied. Only the state that Persisted
// made durable survives a crash.
type ledger struct {
	mu      sync.Mutex
	applied map[uint64]int
	at      position
	durable map[uint64]int
	saved   position

	received  int           // number of snapshots restored
	restoring time.Duration // duration of each restore
}

func newLedger(applied map[uint64]int, at position) *ledger {
	return &ledger{applied: maps.Clone(applied), at: at, durable: applied, saved: at}
}

func (l *ledger) ApplyBatch(entries []*raft.Log) []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range entries {
		if e.Index <= l.at.index {
			continue
		}
		if e.Type == raft.LogCommand {
			l.applied[binary.LittleEndian.Uint64(e.Data)]++
		}
		l.at = position{e.Index, e.Term}
	}
	return make([]any, len(entries))
}

func (l *ledger) Persisted(context.Context) (uint64, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.durable, l.saved = maps.Clone(l.applied), l.at
	return l.at.index, l.at.term, nil
}

// image is the serialized form of a ledger.
type image struct {
	Applied     map[uint64]int
	Index, Term uint64
}

// Stream implements Streamer.
func (l *ledger) Stream(context.Context, uint64) (State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := json.Marshal(image{l.applied, l.at.index, l.at.term})
	return State{Index: l.at.index, Term: l.at.term, Size: int64(len(b)), Data: io.NopCloser(bytes.NewReader(b))}, err
}

func (l *ledger) Restore(r io.Reader) error {
	var m image
	if err := json.NewDecoder(r).Decode(&m); err != nil {
		return err
	}
	time.Sleep(l.restoring)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.applied, l.at = m.Applied, position{m.Index, m.Term}
	l.received++
	return nil
}

// shardTest is one group, with the commands that were proposed to it and acknowledged.
type shardTest struct {
	id    uint64
	fsm   *ledger
	group *Group

	mu       sync.Mutex
	acked    map[uint64]bool
	proposed map[uint64]bool
}

// crashTrial runs groups on a disk that loses unsynced writes in a crash.
type crashTrial struct {
	rng    *rand.Rand
	disk   *testkit.Disk
	shards []*shardTest
	next   atomic.Uint64
}

func (t *crashTrial) crash(percent int) (*testkit.Disk, []*shardTest) {
	// Freeze the state machines and proposers during the simulated power failure.
	var left []*shardTest
	for _, s := range t.shards {
		s.fsm.mu.Lock()
		defer s.fsm.mu.Unlock()
	}
	for _, s := range t.shards {
		s.mu.Lock()
		defer s.mu.Unlock()
	}
	disk := t.disk.Crash(percent)
	for _, s := range t.shards {
		left = append(left, &shardTest{id: s.id, fsm: newLedger(s.fsm.durable, s.fsm.saved), acked: maps.Clone(s.acked), proposed: maps.Clone(s.proposed)})
	}
	return disk, left
}

func (t *crashTrial) round() error {
	var mu sync.Mutex // the crash may come from a goroutine of the log
	var after *testkit.Disk
	var left []*shardTest
	var ops atomic.Int64
	at := int64(1 + t.rng.IntN(300))
	percent := []int{0, 30, 70}[t.rng.IntN(3)]
	t.disk.OnOp(func(int, testkit.Op) {
		if ops.Add(1) == at {
			mu.Lock()
			defer mu.Unlock()
			after, left = t.crash(percent)
		}
	})
	l, err := raftlog.Open("/log", raftlog.Options{FS: t.disk.FS(), SegmentSize: 64 << 10, CacheBytes: 4 << 10})
	if err != nil {
		return err
	}
	defer l.Close()
	for _, s := range t.shards {
		if s.group, err = Start(Config{ID: s.id, Node: "n1", Log: l.Group(s.id), FSM: s.fsm}); err != nil {
			return err
		}
		defer s.group.Shutdown(context.Background())
	}
	for _, s := range t.shards {
		if _, err := s.group.WaitLeading(context.Background()); err != nil {
			return err
		}
		if err := s.check(); err != nil {
			return err
		}
	}
	var wg sync.WaitGroup
	errs := make([]error, len(t.shards))
	for i, s := range t.shards {
		wg.Go(func() { errs[i] = t.work(s) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	t.disk.OnOp(nil)
	mu.Lock()
	defer mu.Unlock()
	if after == nil {
		after, left = t.crash(percent)
	}
	t.disk, t.shards = after, left
	return nil
}

// work proposes commands, and takes snapshots between them.
func (t *crashTrial) work(s *shardTest) error {
	var flying []*Future
	var ids []uint64
	for n := range 40 {
		id := t.next.Add(1)
		s.mu.Lock()
		s.proposed[id] = true
		s.mu.Unlock()
		flying = append(flying, s.group.Propose(append(binary.LittleEndian.AppendUint64(nil, id), make([]byte, id%700)...)))
		ids = append(ids, id)
		if n%5 == 4 {
			for i, f := range flying {
				if _, _, err := f.Wait(context.Background()); err != nil {
					return err
				}
				s.mu.Lock()
				s.acked[ids[i]] = true
				s.mu.Unlock()
			}
			flying, ids = nil, nil
		}
		if n%13 == 12 {
			if err := s.group.Snapshot(context.Background()); err != nil {
				return err
			}
		}
	}
	return nil
}

// check verifies, after a restart, that the group has applied every acknowledged command exactly
// once.
func (s *shardTest) check() error {
	s.fsm.mu.Lock()
	defer s.fsm.mu.Unlock()
	for id := range s.acked {
		if s.fsm.applied[id] == 0 {
			return fmt.Errorf("group %d lost command %d", s.id, id)
		}
	}
	for id, n := range s.fsm.applied {
		if n > 1 {
			return fmt.Errorf("group %d applied command %d %d times", s.id, id, n)
		}
		if !s.proposed[id] {
			return fmt.Errorf("group %d applied command %d, which was never proposed", s.id, id)
		}
	}
	return nil
}

// seeds yields the seeds for a test's trials: 1 to all, or 1 to soak in a soak run. With -short it
// yields a few random seeds.
func seeds(t *testing.T, all, soak, few int) iter.Seq[uint64] {
	s := seed.First(length.Of(all, all, soak))
	if testing.Short() && !length.Soak() {
		s = s[:min(few, all)]
		for i := range s {
			s[i] = 1 + rand.Uint64N(uint64(soak))
		}
	}
	return seed.Each(t, s...)
}

func TestNothingIsLostOrAppliedTwiceOverCrashes(t *testing.T) {
	for seed := range seeds(t, 25, 500, 5) {
		tr := &crashTrial{rng: rand.New(rand.NewPCG(seed, 9)), disk: testkit.NewDisk(seed)}
		for id := uint64(1); id <= 3; id++ {
			tr.shards = append(tr.shards, &shardTest{id: id, fsm: newLedger(map[uint64]int{}, position{}), acked: map[uint64]bool{}, proposed: map[uint64]bool{}})
		}
		for r := range 6 {
			if err := tr.round(); err != nil {
				t.Errorf("seed %d, round %d: %v", seed, r, err)
				break
			}
		}
	}
}
