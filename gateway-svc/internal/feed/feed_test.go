package feed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/testkit/seed"
)

// describe returns the IDs of a batch's rows and the names of its markers.
func describe(b *Batch, err error) string {
	if err != nil {
		return dberr.CodeOf(err).SQLState()
	}
	var all []string
	for _, c := range b.Changes {
		if c.Op.IsMarker() {
			all = append(all, c.Op.String())
		} else {
			all = append(all, fmt.Sprint(c.After[0].Int()))
		}
	}
	return strings.Join(all, " ")
}

// startRead reads the log in the background.
func (c *cluster) startRead(ctx context.Context, after change.Position) <-chan string {
	result := make(chan string, 1)
	go func() { result <- describe(c.Read(ctx, Request{Logs: []catalog.ID{testLog}, After: after})) }()
	return result
}

func wantBlocked[T any](t *testing.T, when string, result <-chan T) {
	t.Helper()
	if synctest.Wait(); len(result) > 0 {
		t.Fatalf("%s, the reader has returned %v", when, <-result)
	}
}

// Shards share timestamps and cut their pages inside them. Readers with any limit get
// every record once, in order.
func TestMergeHasNoGapsOrRepeats(t *testing.T) {
	for s := range seed.Each(t, seed.First(100)...) {
		random := rand.New(rand.NewPCG(s, 0))
		c := newCluster(t, 1+random.IntN(4))
		c.pageRecords = 1 + random.IntN(6)
		for _, id := range random.Perm(catalog.VShards)[:60] {
			c.insert(uint64(11+random.IntN(8)), testTable, int64(id))
		}
		var got, want []change.Position
		for _, r := range c.records {
			want = append(want, r.Position)
		}
		req := Request{Logs: []catalog.ID{testLog}, WholeCommits: s%2 == 0}
		for b := new(Batch); !b.CaughtUp; req.After = b.Next {
			var err error
			req.Limit = 1 + random.IntN(20)
			if b, err = c.Read(t.Context(), req); err != nil {
				t.Fatal(err)
			}
			for _, c := range b.Changes {
				got = append(got, c.Position)
			}
			splitsCommit := len(got) < len(want) && want[len(got)].Timestamp() == want[len(got)-1].Timestamp()
			if b.Whole == splitsCommit || req.WholeCommits && splitsCommit || !req.WholeCommits && len(b.Changes) > req.Limit {
				t.Fatalf("request %+v: the batch has %d changes, and Whole is %v", req, len(b.Changes), b.Whole)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got the positions %v, want %v", got, want)
		}
	}
}

// A prepared transaction commits below a write that another shard has applied already, and its shard is
// split while the reader waits for it.
func TestReadWaitsForHeldShardAndFollowsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.insert(11, testTable, 600)
		c.insert(15, testTable, 1)
		c.update(func() { c.prepared[2] = 12 })
		result := c.startRead(t.Context(), At(10))
		wantBlocked(t, "while the transaction is prepared", result)
		requests := c.count(&c.requests)
		if time.Sleep(time.Minute); c.count(&c.requests) != requests {
			t.Error("the reader polls")
		}
		c.insert(13, testTable, 700, 900)
		shards := catalog.EvenShards(2, "n1")
		c.editCatalog(func(b *catalog.Builder) {
			b.SetShards([]catalog.Shard{shards[0], {ID: 3, First: 512, Last: 799}, {ID: 4, First: 800, Last: 1023}})
		})
		c.update(func() { clear(c.prepared) })
		if got := <-result; got != "600 700 900 1" {
			t.Errorf("got %s", got)
		}
	})
}

// A transaction inserts, truncates and inserts again. The reader's catalog has none of it, and then has it
// only as uncommitted DDL. A reader that starts after the transaction must wait too, to decode later rows.
func TestReadWaitsForLaggingCatalog(t *testing.T) {
	for after, want := range map[uint64]string{10: "1 600 truncate 2 3", 20: "3"} {
		synctest.Test(t, func(t *testing.T) {
			const replacement = testTable + 1
			c := newCluster(t, 2)
			draft := &catalog.Draft{ID: catalog.DraftID{1}}
			barrier := change.Marker{Log: testLog, Draft: draft.ID, Catalog: c.catalog.Current().Version + 1}
			c.update(func() {
				position := change.NewPosition(20, 0, change.Mark, barrier.Key())
				c.records = append(c.records, storedRecord{Record: change.Record{Log: change.SchemaLog, Position: position, Body: barrier.Body()}})
			})
			c.insert(20, testTable, 1, 600)
			c.insert(20, replacement, 2)
			c.insert(21, replacement, 3)

			result := c.startRead(t.Context(), At(after))
			wantBlocked(t, "before the catalog has the DDL", result)
			c.editCatalog(func(b *catalog.Builder) { b.Put(catalog.Drafts.Put(draft)) })
			wantBlocked(t, "while the DDL is uncommitted", result)
			c.editCatalog(func(b *catalog.Builder) {
				b.Put(catalog.Drafts.Drop(draft.ID.Key())).Put(logWith(catalog.Marker{At: 20, Kind: catalog.TruncateMarker, Collection: replacement}))
			})
			if got := <-result; got != want {
				t.Errorf("after timestamp %d: got %s, want %s", after, got, want)
			}
		})
	}
}

// A read from the beginning skips what any shard has trimmed, so that it returns no partial commit.
func TestReadOfTrimmedLog(t *testing.T) {
	c := newCluster(t, 2)
	c.insert(11, testTable, 1)
	c.insert(12, testTable, 2, 600)
	c.update(func() { c.trimmed = 11 })
	for after, want := range map[change.Position]string{change.Beginning: "2 600", At(11): "2 600", At(10): "72000", At(1000): "22023"} {
		if got := <-c.startRead(t.Context(), after); got != want {
			t.Errorf("after position %q: got %s, want %s", after, got, want)
		}
	}
}

func TestWaitersShareOneRequestPerShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		if time.Sleep(time.Hour); c.count(&c.requests)+c.count(&c.fetches) > 0 {
			t.Error("an idle gateway sends requests")
		}
		await := func(log catalog.ID, after uint64, woken chan error) {
			go func() { woken <- c.Await(t.Context(), []catalog.ID{log}, after) }()
			time.Sleep(time.Second)
		}
		c.insert(15, testTable, 1)
		current, other := make(chan error, 100), make(chan error, 1)
		await(testLog+5, 20, other)
		await(testLog, 20, current)
		requests := c.count(&c.requests)
		for range cap(current) - 1 {
			await(testLog, 20, current)
		}
		if wantBlocked(t, "without new records", current); c.count(&c.requests) != requests {
			t.Errorf("further waiters cause %d requests", c.count(&c.requests)-requests)
		}

		behind := make(chan error, 1)
		if await(testLog, 14, behind); len(behind) == 0 {
			t.Error("a reader that is behind the others is not woken")
		}
		wantBlocked(t, "after an old record was reported", current)

		c.insert(21, testTable, 1000)
		if time.Sleep(time.Second); len(current) != cap(current) {
			t.Errorf("%d of %d waiters were woken", len(current), cap(current))
		}
		wantBlocked(t, "after a record in another log", other)
	})
}

// The oracle forgets a hold 30 seconds after the gateway's last request, so an idle gateway must renew it.
func TestSnapshotHoldIsRenewedWhileIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		wantHeld := func(when string, want int) {
			t.Helper()
			time.Sleep(2 * holdRenewal)
			fetches := c.count(&c.fetches)
			time.Sleep(2 * holdRenewal)
			renewed := c.count(&c.fetches) > fetches
			c.update(func() {
				if c.held[5] != want || renewed != (want > 0) {
					t.Errorf("%s: got %d holds and renewal %v, want %d", when, c.held[5], renewed, want)
				}
			})
		}
		ctx, cancel := context.WithCancel(t.Context())
		go c.HoldSnapshot(ctx, 5)
		time.Sleep(5 * time.Hour)
		wantHeld("while a consumer group needs it", 1)
		cancel()
		wantHeld("after the group has read it", 0)

		c.holdAfterRead(5)
		time.Sleep(idleSnapshotHold - time.Minute)
		wantHeld("after a read", 1)
		time.Sleep(time.Minute)
		wantHeld("long after a read", 0)

		go c.HoldSnapshot(t.Context(), 5)
		c.update(func() { c.now = tso.FromTime(tso.Time(5).Add(maxSnapshotAge + time.Second)) })
		wantHeld("when the snapshot is too old", 0)
	})
}

// Readers that are behind share the pages of the shards, but only for a moment.
func TestReadersOfABacklogSharePages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.pageRecords = 10
		for id := range int64(20) {
			c.insert(uint64(11+id/4), testTable, id)
		}
		read := func(after change.Position, upTo uint64) (got string, requests int) {
			before := c.count(&c.requests)
			got = describe(c.Read(t.Context(), Request{Logs: []catalog.ID{testLog}, After: after, UpTo: upTo, Limit: 6}))
			return got, c.count(&c.requests) - before
		}
		first, _ := read(At(10), 20)
		if again, requests := read(At(10), 20); again != first || requests > 0 {
			t.Errorf("a second reader got %s with %d requests, want %s with none", again, requests, first)
		}
		cached, _ := read(At(11), 12)
		time.Sleep(2 * backlogLifetime)
		if fresh, requests := read(At(11), 12); fresh != cached || requests == 0 {
			t.Errorf("the shard sent %s for %d requests, but the cache had %s", fresh, requests, cached)
		}
	})
}
