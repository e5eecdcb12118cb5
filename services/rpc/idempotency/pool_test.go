package idempotency

import (
	"sync"
	"testing"

	"nodedb.internal/services/rpc/wire"
)

// Concurrent statements get different sessions. A freed session is reused with higher sequence
// numbers, and a session in use is not.
func TestLanesAreUsedAgain(t *testing.T) {
	l := New()
	a, b := l.Take(), l.Take()
	if a.Session == b.Session || !a.Given() || !b.Given() {
		t.Fatalf("two at the same time: %v, %v", a, b)
	}
	l.Free(a.Evaluation())
	c := l.Take()
	if c.Session != a.Session || c.First() <= a.Evaluation().Sequence {
		t.Errorf("after %v comes %v", a, c)
	}
	if d := l.Take(); d.Session == a.Session || d.Session == b.Session {
		t.Errorf("a lane in use was given out: %v", d)
	}
}

// Concurrent statements never have the same idempotency key.
func TestLanesAtOnce(t *testing.T) {
	l := New()
	var held sync.Map // keys in use
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 2000 {
				k := l.Take()
				if _, taken := held.LoadOrStore(k.Session, true); taken {
					t.Errorf("%x is given out twice", k.Session)
				}
				k = k.Evaluation()
				held.Delete(k.Session)
				l.Free(k)
			}
		})
	}
	wg.Wait()
	if n := l.Taken(); n != 0 {
		t.Errorf("%d lanes are in use", n)
	}
}

// Session IDs stay unique after the 16-bit counter wraps.
func TestManyLanes(t *testing.T) {
	l := New()
	seen := map[[16]byte]bool{}
	for range 1<<16 + 10 {
		seen[l.Take().Session] = true
	}
	if len(seen) != 1<<16+10 {
		t.Errorf("%d lanes", len(seen))
	}
}

func BenchmarkTake(b *testing.B) {
	l := New()
	b.ReportAllocs()
	var k wire.Idempotency
	for b.Loop() {
		k = l.Take()
		l.Free(k)
	}
}
