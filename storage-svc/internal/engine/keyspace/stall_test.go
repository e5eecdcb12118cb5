package keyspace

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// crowded returns a test host that has evicted keys, including the list l. The keys whose names
// start with e expire.
func crowded(t *testing.T) *testHost {
	h := newTestHost(t, 64<<10)
	h.do("rpush l%s", strings.Repeat(" e", 200))
	for i := range 1000 {
		h.do("set e%d v px %d", i, 1000+i)
		h.apply(-1)
	}
	return h
}

func (h *testHost) rows(batches []*value.Batch, err error) (n int) {
	must(h.t, err)
	for _, b := range batches {
		n += b.N
	}
	return n
}

func TestOthersGoOnWhileTheDiskIsStalled(t *testing.T) {
	list := plan.Keys{{Key: []byte("l")}}
	for name, waits := range map[string]func(*testHost) (got, want any){
		"keys":           func(h *testHost) (_, _ any) { return h.do("keys l"), "*1 $1 l" },
		"a large object": func(h *testHost) (_, _ any) { return h.do("llen l"), ":200" },
		"a unit that has written": func(h *testHost) (_, _ any) {
			return string(h.run(true, turn(keyspace.Atomic, "incr n", "llen l"))[0].Replies), "*2\r\n:1\r\n:200\r\n"
		},
		"a key that comes back": func(h *testHost) (_, _ any) {
			h.lend("k")
			h.commit("k", []byte{})
			return h.do("exists k"), ":0"
		},
		"a read of SQL": func(h *testHost) (_, _ any) {
			return h.rows(h.get(h.desc, list)), 1
		},
		"a transaction": func(h *testHost) (_, _ any) {
			return h.rows(h.borrow(0, "l")), 1
		},
		"a scan of SQL": func(h *testHost) (_, _ any) {
			sc, err := h.store.Scan(h.t.Context(), h.desc, &plan.KeyspaceScan{}, nil)
			n := 0
			for must(h.t, err); !sc.Done(); {
				n += h.rows(sc.Next(h.t.Context(), h.Propose))
			}
			return n, 1002
		},
		"another keyspace": func(h *testHost) (_, _ any) {
			other := *h.desc
			other.ID++
			return h.rows(h.get(&other, list)), 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, done := crowded(t), make(chan struct{})
				h.do("set hot 1")
				lift := h.stall()
				go func() {
					defer close(done)
					if got, want := waits(h); got != want {
						t.Errorf("got %#v, want %#v", got, want)
					}
				}()
				h.expectAnswers()
				select {
				case <-done:
					t.Error("it has not waited")
				default:
				}
				lift()
				<-done
			})
		})
	}
}

func TestOthersGoOnWhileTheWheelWaitsForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := crowded(t)
		h.do("set hot 1")
		h.clock.Add(10_000)
		h.store.mu.Lock()
		tb := h.store.tables[h.desc.ID]
		tb.growWheel(-tb.wheel.bytes)
		clear(tb.wheel.due) // the wheel has reached its horizon
		h.store.mu.Unlock()
		lift := h.stall()
		go h.store.maintainKeyspace(h.desc)
		h.expectAnswers()
		lift()
		h.tendAll()
		h.expect("dbsize", ":2")
	})
}

// delayDisk makes all operations that need the disk call wait first. It lets the background walk
// finish before that. A step holds the store's mutex while it waits for the disk, and fake time
// would never advance if the walk were waiting for that mutex.
func (h *testHost) delayDisk(wait func(context.Context) error) {
	h.store.tasks.Wait()
	h.disk = wait
}

// stall blocks all operations that need the disk.
func (h *testHost) stall() (lift func()) {
	lifted := make(chan struct{})
	h.delayDisk(notYet(lifted).await)
	return func() { close(lifted) }
}

// expectAnswers checks that a cached key can be read after another request has been stalled for a
// while.
func (h *testHost) expectAnswers() {
	h.t.Helper()
	if time.Sleep(time.Second); !h.store.mu.TryLock() {
		h.t.Error("the stalled request blocks all other requests")
		return
	}
	h.store.mu.Unlock()
	h.expect("get hot", "$1 1")
}

// Under steady writes the backlog never shrinks, so every flush takes equally long.
func TestARequestThatNeedsASlowDiskCompletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := crowded(t)
		h.delayDisk(func(ctx context.Context) error {
			select {
			case <-time.After(time.Second):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		})
		h.expect("keys l", "*1 $1 l")
	})
}
