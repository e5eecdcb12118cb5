package sequence

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/sequence"
)

// next calls nextval for n rows.
func next(t *testing.T, c *Cache, q *Sequence, n int) []int64 {
	t.Helper()
	dst := make([]int64, n)
	if err := c.Next(t.Context(), q, dst); err != nil {
		t.Fatal(err)
	}
	return dst
}

func count(from, to int64) (all []int64) {
	for v := from; v <= to; v++ {
		all = append(all, v)
	}
	return all
}

// A single gateway issues consecutive values despite prefetching, and leaves no gap when it stops.
func TestOneGatewayHasNoGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := numbers()
		s := newShard(q)
		var got []int64
		for _, rows := range [][]int{{1, 1, 40, 1, 500}, {7}, {}, {1, 3000, 2}} {
			c := New(client{s, "a"})
			for _, n := range rows {
				got = append(got, next(t, c, q, n)...)
				synctest.Wait() // Wait for the prefetch.
			}
			if err := c.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
			if s.state.Last != int64(len(got)) || !s.state.Called {
				t.Errorf("after %d values the sequence stands at %+v", len(got), s.state)
			}
		}
		if !slices.Equal(got, count(1, int64(len(got)))) {
			t.Errorf("got %d", got)
		}
	})
}

// Ranges double while they last less than 100 ms, and start small again after a pause. Values that
// are cached for longer than a lease are confirmed by a read.
func TestRangesFollowTheDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := numbers()
		s := newShard(q)
		c := New(client{s, "a"})
		step := func(what string, want ...int64) {
			t.Helper()
			synctest.Wait()
			if !slices.Equal(s.asked, want) {
				t.Errorf("%s: drew %d, want %d", what, s.asked, want)
			}
			s.asked = nil
		}
		next(t, c, q, 1)
		step("the first value", 32)
		next(t, c, q, 15)
		step("half of a range")
		next(t, c, q, 1)
		step("more than half", 64)
		time.Sleep(2 * time.Second)
		next(t, c, q, 1)
		step("after a pause", 0)
		next(t, c, q, 1)
		step("once confirmed")
		next(t, c, q, 60)
		step("the range ahead", 32)
		for range 20 {
			next(t, c, q, 100_000)
		}
		if s.asked = nil; next(t, c, q, 1)[0] != 2_000_080 {
			t.Error("a batch was not in order")
		}
		next(t, c, q, 65_536)
		if synctest.Wait(); slices.Max(s.asked) != maxRange {
			t.Errorf("under high demand it allocated %d", s.asked)
		}

		small := numbers()
		small.ID, small.Max, small.Cache = 16385, math.MaxInt16, 5
		s.asked = nil
		for range 100 {
			next(t, c, small, 1)
			synctest.Wait()
		}
		if got := slices.Max(s.asked); got != 32 {
			t.Errorf("allocated %d values of a smallint sequence at once", got)
		}

		all := numbers()
		all.ID, all.Cache = 16386, math.MaxInt64
		s.asked, s.state = nil, sequence.State{}
		next(t, c, all, 3)
		if err := (client{s, "a"}).setval(c, 1, false); err != nil {
			t.Fatal(err)
		}
		c.Learn(all.ID, 1)
		next(t, c, all, 3)
		step("with the greatest CACHE", math.MaxInt64, math.MaxInt64)
	})
}

// An exhausted sequence fails with PostgreSQL's error, and continues after setval.
func TestExhaustion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := numbers()
		q.Max = 40
		s := newShard(q)
		c := New(client{s, "a"})
		next(t, c, q, 39)
		synctest.Wait()
		for _, n := range []int{2, 1} {
			err := c.Next(t.Context(), q, make([]int64, n))
			if e := dberr.From(err); e.Code.SQLState() != "2200H" || e.Message != `nextval: reached maximum value of sequence "numbers" (40)` {
				t.Errorf("got %v", err)
			}
		}
		if err := (client{s, "a"}).setval(c, 7, true); err != nil {
			t.Fatal(err)
		}
		if got := next(t, c, q, 1); got[0] != 8 {
			t.Errorf("after setval(7) came %d", got)
		}

		down := numbers()
		down.ID, down.Increment, down.Min, down.Max, down.Start = 16385, -3, math.MinInt64, -1, math.MinInt64+5
		s = newShard(down)
		c = New(client{s, "a"})
		if got := next(t, c, down, 2); got[0] != math.MinInt64+5 || got[1] != math.MinInt64+2 {
			t.Errorf("got %d", got)
		}
		err := c.Next(t.Context(), down, make([]int64, 1))
		if err == nil || err.Error() != `nextval: reached minimum value of sequence "numbers" (-9223372036854775808)` {
			t.Errorf("got %v", err)
		}

		cycle := numbers()
		cycle.Max, cycle.Cycle = 3, true
		c = New(client{newShard(cycle), "a"})
		if got := next(t, c, cycle, 8); !slices.Equal(got, []int64{1, 2, 3, 1, 2, 3, 1, 2}) {
			t.Errorf("a cycle went %d", got)
		}
	})
}

// A canceled caller leaves the allocation running for the others. A lost response is retried. Other
// errors reach the callers that are waiting, but no later ones.
func TestDrawsThatFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := numbers()
		s := newShard(q)
		answers := make(chan error)
		s.net = func() error { return <-answers }
		c := New(client{s, "a"})
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			if err := c.Next(ctx, q, make([]int64, 1)); !errors.Is(err, context.Canceled) {
				t.Errorf("the canceled caller got %v", err)
			}
		})
		synctest.Wait()
		wg.Go(func() {
			if got := next(t, c, q, 1); got[0] != 33 {
				t.Errorf("got %d after the lost range", got)
			}
		})
		synctest.Wait()
		cancel()
		answers <- nil
		answers <- errLost
		answers <- nil
		answers <- nil
		wg.Wait()

		wg.Go(func() {
			if err := c.Next(t.Context(), q, make([]int64, 32)); dberr.CodeOf(err) != dberr.UndefinedTable {
				t.Errorf("got %v", err)
			}
		})
		answers <- dberr.New(dberr.UndefinedTable, "it is gone")
		wg.Wait()
		s.net = func() error { return nil }
		if got := next(t, c, q, 1); got[0] != 65 {
			t.Errorf("after the error came %d", got)
		}
	})
}

// After setval(1000) on one gateway, nextval on another gateway must not use its cached values.
func TestSetvalIsSeenEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := numbers()
		s := newShard(q)
		a, b := New(client{s, "a"}), New(client{s, "b"})
		next(t, a, q, 1)
		next(t, b, q, 1)
		began := time.Now()
		if err := (client{s, "a"}).setval(a, 1000, true); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != sequence.Lease {
			t.Errorf("setval took %v", took)
		}
		if got := next(t, b, q, 1); got[0] != 1001 {
			t.Errorf("the other gateway went on with %d", got)
		}
		if got := next(t, a, q, 1); got[0] != 1033 {
			t.Errorf("the gateway that called setval continued with %d", got)
		}
	})
}

// BenchmarkNext measures nextval from the cache, with one session and with many.
func BenchmarkNext(b *testing.B) {
	q := numbers()
	b.Run("one", func(b *testing.B) {
		c := New(client{newShard(q), "a"})
		b.ReportAllocs()
		var v [1]int64
		for b.Loop() {
			if err := c.Next(b.Context(), q, v[:]); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("many", func(b *testing.B) {
		c := New(client{newShard(q), "a"})
		b.ReportAllocs()
		b.RunParallel(func(pb *testing.PB) {
			var v [1]int64
			for pb.Next() {
				if err := c.Next(b.Context(), q, v[:]); err != nil {
					b.Fatal(err)
				}
			}
		})
	})
	b.Run("batch of 1000", func(b *testing.B) {
		c := New(client{newShard(q), "a"})
		b.ReportAllocs()
		v := make([]int64, 1000)
		for b.Loop() {
			if err := c.Next(b.Context(), q, v); err != nil {
				b.Fatal(err)
			}
		}
	})
}
