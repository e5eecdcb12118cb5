package raftgroup

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A snapshot is sent when the last entry is a barrier that the FSM never sees, as after every
// schema change. The receiver must accept it at once and be able to restart.
func TestStateBeforeABarrierIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, func(s *sim) { s.forgets, s.trailing = true, 1 }, "n1", "n2", "n3")
		s.gather("n1")
		leader := s.nodes["n1"].groups[0]
		s.wires.Isolate("n3", s.names...)
		for i := range uint64(10) {
			if _, _, err := leader.Propose(add(1000 + i)).Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := leader.Barrier(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := leader.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.wires.Heal()
		s.await("n3", 0, leader.AppliedIndex())
		time.Sleep(time.Second)
		for _, r := range leader.Status().Replicas {
			if r.Lag > 0 {
				t.Errorf("%s lacks %d entries", r.Node, r.Lag)
			}
		}
		disk, fsms := s.crash("n3", 0)
		s.start("n3", disk, fsms)
		if received := s.agree(); received != 0 {
			t.Errorf("the state was sent again after the restart")
		}
		s.stop()
	})
}

// A snapshot that is slow to restore is sent only once, even if the leader changes meanwhile.
func TestSlowRestoreIsAwaited(t *testing.T) {
	for _, lead := range []string{"n1", "n2"} {
		t.Run(lead+" leads at the end", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSimWith(t, 1, cutAt(8<<10), "n1", "n2", "n3")
				s.gather("n1")
				s.nodes["n3"].fsms[0].restoring = 3 * time.Minute
				end := s.load()
				s.wires.Isolate("n3", s.names...)
				time.Sleep(20 * time.Second)
				end()
				s.wires.Heal()
				time.Sleep(time.Minute)
				s.gather(lead)
				s.await("n3", 0, s.nodes["n1"].groups[0].AppliedIndex())
				if received := s.agree(); received != 1 {
					t.Errorf("the state was sent %d times", received)
				}
				s.stop()
			})
		})
	}
}

// The leader releases a snapshot as soon as it is sent, because the follower's restore may take a
// long time.
func TestStateIsLetGoOnceItIsSent(t *testing.T) {
	read, closed := strings.NewReader("a state"), 0
	o := &closeAtEOF{ReadCloser: struct {
		io.Reader
		io.Closer
	}{read, closer(func() error { closed++; return nil })}}
	if b, err := io.ReadAll(o); err != nil || string(b) != "a state" || closed != 1 {
		t.Errorf("got %q, %v, closed %d times", b, err, closed)
	}
	if n, err := o.Read(make([]byte, 1)); n != 0 || err != io.EOF {
		t.Errorf("read again: got %d, %v", n, err)
	}
	if err := o.Close(); err != nil || closed != 1 {
		t.Errorf("closed again: got %v, %d times", err, closed)
	}
}

type closer func() error

func (c closer) Close() error { return c() }

// A member takes its own snapshot at entry 10 while it receives one at entry 20. The received
// snapshot must win in every order of the steps, also after a restart.
func TestReceivedStateAndOwnSnapshot(t *testing.T) {
	const own, received, restored = "own", "received", "restored"
	for _, order := range [][]string{
		{own, received, restored},
		{received, own, restored},
		{received, restored, own},
	} {
		for crash := 1; crash <= len(order); crash++ {
			t.Run(fmt.Sprintf("%s, restart", strings.Join(order[:crash], ", ")), func(t *testing.T) {
				l := openLog(t, t.TempDir())
				defer l.Close()
				fsm := &counter{sum: 10, n: 10, at: position{10, 2}}
				for i := range uint64(10) {
					if err := l.Group(1).StoreLog(&raft.Log{Index: i + 1, Term: 2, Data: add(1)}); err != nil {
						t.Fatal(err)
					}
				}
				store, err := openSnapshots(l.Group(1), fsm)
				if err != nil {
					t.Fatal(err)
				}
				m := &machine{fsm: fsm, store: store, applyDone: func() {}}
				members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}
				begin := func(index uint64) raft.SnapshotSink {
					k, err := store.Create(1, index, 2, members, 1, nil)
					if err != nil {
						t.Fatal(err)
					}
					return k
				}
				mine, theirs := begin(10), begin(20)
				sender := &counter{sum: 19, n: 19, at: position{19, 2}} // entry 20 is a barrier
				st, err := sender.Stream(t.Context(), 0)
				if err != nil {
					t.Fatal(err)
				}
				if _, err := io.Copy(theirs, st.Data); err != nil {
					t.Fatal(err)
				}
				for i, step := range order[:crash] {
					switch step {
					case own:
						if err := mine.Close(); (err == nil) != (i == 0) {
							t.Errorf("its own snapshot: got %v", err)
						}
					case received:
						if err := theirs.Close(); err != nil {
							t.Fatal(err)
						}
					case restored:
						_, rc, err := store.Open(theirs.ID())
						if err != nil {
							t.Fatal(err)
						}
						if err := m.Restore(rc); err != nil {
							t.Fatal(err)
						}
						rc.Close()
					}
				}
				want := uint64(10)
				if slices.Contains(order[:crash], received) {
					want = 20
				}
				if got := store.newest(); got.Index != want {
					t.Errorf("the snapshot is at %d, want %d", got.Index, want)
				}
				g := startAlone(t, l, 1, fsm)
				if sum, _ := fsm.total(); sum != min(want, 19) {
					t.Errorf("the state after the restart is %d, want %d", sum, min(want, 19))
				}
				shutdown(t, g)
			})
		}
	}
}

// A partitioned leader takes a snapshot and truncates its log while it has later entries that no
// other member has. The next leader must find the point where their logs diverge.
func TestOwnSnapshotBeforeADivergentTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSimWith(t, 1, func(s *sim) { s.trailing = 1 }, "n1", "n2", "n3")
		s.gather("n1")
		old := s.nodes["n1"].groups[0]
		put := func(g *Group, id uint64) *Future { return g.Propose(add(id)) }
		for i := range uint64(10) {
			if _, _, err := put(old, 1000+i).Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		s.wires.Isolate("n1", s.names...)
		for i := range uint64(20) {
			put(old, 2000+i)
		}
		time.Sleep(10 * time.Millisecond) // they are in its log
		if err := old.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.waitForLeaders(map[string]bool{"n1": true})
		s.wires.Heal()
		if received := s.agree(); received != 0 {
			t.Errorf("%d states were sent, although no leader's log was cut", received)
		}
		s.stop()
	})
}

// The first release kept a snapshot that it had rejected because of a trailing barrier, and then
// failed to start. This version must recover from that stored state, whose metadata format is
// unchanged.
func TestRefusedStateOfTheFirstRelease(t *testing.T) {
	for name, fsm := range map[string]*counter{
		"it was not restored yet": {sum: 3, n: 3, at: position{4, 2}},
		"it was restored":         {sum: 77, n: 7, at: position{41, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			l := openLog(t, t.TempDir())
			defer l.Close()
			st, err := (&counter{sum: 77, n: 7, at: position{41, 3}}).Stream(t.Context(), 0)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(st.Data)
			if err != nil {
				t.Fatal(err)
			}
			dir := filepath.Join(l.Dir(), "received")
			if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "1-3-42-ABCDEFGH.snapshot"), b, 0o644)); err != nil {
				t.Fatal(err)
			}
			members, err := json.Marshal(raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}))
			if err != nil {
				t.Fatal(err)
			}
			stored := fmt.Sprintf(`{"Format":1,"Index":42,"Term":3,"ConfigurationIndex":1,"Configuration":%s,"FSMIndex":42,"FSMTerm":3,`+
				`"Spool":"1-3-42-ABCDEFGH.snapshot","Size":%d,"CRC":%d}`, members, len(b), crc64.Checksum(b, crcTable))
			if err := l.Group(1).Set([]byte("snapshot"), []byte(stored)); err != nil {
				t.Fatal(err)
			}
			for i := range uint64(4) {
				if err := l.Group(1).StoreLog(&raft.Log{Index: i + 1, Term: 2, Data: add(1)}); err != nil {
					t.Fatal(err)
				}
			}
			g := startAlone(t, l, 1, fsm)
			if sum, index := propose(t, g, 3); sum != 80 || index <= 42 {
				t.Errorf("got sum %d at index %d, want 80 after 42", sum, index)
			}
			shutdown(t, g)
			if m := g.store.newest(); m.Spool != "" || m.FSMIndex != 41 {
				t.Errorf("got %+v, want a state at 41 without a copy", m)
			}
		})
	}
}

// stubborn is an FSM whose Restore fails while fails is set.
type stubborn struct {
	ledger
	fails atomic.Bool
}

func (s *stubborn) Restore(r io.Reader) error {
	if s.fails.Load() {
		return errors.New("no room")
	}
	return s.ledger.Restore(r)
}

// A failed restore leaves the log unchanged.
func TestFailedRestoreLeavesTheLog(t *testing.T) {
	l := openLog(t, t.TempDir())
	defer l.Close()
	fsm := &stubborn{ledger: ledger{applied: map[uint64]int{}}}
	fsm.fails.Store(true)
	for i := range uint64(10) {
		if err := l.Group(1).StoreLog(&raft.Log{Index: i + 1, Term: 2, Data: add(i)}); err != nil {
			t.Fatal(err)
		}
	}
	store, err := openSnapshots(l.Group(1), fsm)
	if err != nil {
		t.Fatal(err)
	}
	k, err := store.Create(1, 20, 2, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.NewEncoder(k).Encode(image{map[uint64]int{7: 1}, 20, 2}); err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	m := &machine{fsm: fsm, store: store, applyDone: func() {}}
	restore := func() error {
		_, rc, err := store.Open(k.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer rc.Close()
		return m.Restore(rc)
	}
	if err := restore(); err == nil {
		t.Error("got no error")
	}
	if first, _ := l.Group(1).FirstIndex(); first != 1 {
		t.Errorf("after the failure the log begins at %d", first)
	}
	fsm.fails.Store(false)
	if err := restore(); err != nil {
		t.Error(err)
	}
	if last, _ := l.Group(1).LastIndex(); last != 0 {
		t.Errorf("the log ends at %d still", last)
	}
}
