package shard

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/memnet"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// alone starts shard 1 with a single voter, and waits until that replica is the leader.
func alone(t *testing.T, disk *testkit.Disk, tune func(*Options)) *site {
	t.Helper()
	x := openSite(t, disk, 1, nil, tune)
	must(t, x.WaitReady(patiently(t)))
	return x
}

// powerCut is a disk as a crash would leave it, with the last entry acknowledged before the crash.
type powerCut struct {
	disk  *testkit.Disk
	acked int64
}

// live proposes entries, mixed with every operation that advances a stored position. It returns a
// sample of the crashes that could have happened while the store was syncing its files.
func (y *story) live(x *site, steps int) []powerCut {
	var mu sync.Mutex
	seen, rng := 0, rand.New(rand.NewPCG(y.rng.Uint64(), 0))
	cuts := make([]powerCut, 6)
	x.disk.OnOp(func(_ int, op testkit.Op) {
		if !strings.HasPrefix(op.Path, "state") || op.Kind != testkit.Sync {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		i := seen
		if seen++; i >= len(cuts) {
			i = rng.IntN(seen)
		}
		if i < len(cuts) {
			acked := y.acked.Load()
			cuts[i] = powerCut{x.disk.Crash(50 * rng.IntN(3)), acked}
		}
	})
	for range steps {
		must(y.t, y.proposeEntries(x, 1+y.rng.IntN(4)))
		y.probe(x)
		switch y.rng.IntN(40) {
		case 0:
			must(y.t, x.group.Snapshot(y.t.Context()))
		case 1:
			must(y.t, x.writeBehind(y.t.Context()))
			c := contents{}
			must(y.t, c.add(x.db, x.id))
			y.whole("what is written", c)
		case 2, 3:
			must(y.t, x.db.Flush())
		case 4, 5, 6: // An entry of an earlier leader epoch is dropped, also on replay.
			h := entry.Header{Run: state.LeaderEpoch{Term: x.lead.currentRun().Term}, Number: 1, Epoch: 1}
			_, _, err := x.group.Propose(entry.AppendSet(h.Append(nil), storyKey(1, 30000, mvcc.Heads, "late"), mvcc.AppendValue(nil, 0, nil))).Wait(y.t.Context())
			must(y.t, err)
		}
	}
	x.disk.OnOp(nil)
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(cuts[:min(seen, len(cuts))])
}

// After a power failure at any point, the replica has every acknowledged entry and no partial one,
// whether or not it is reopened with write-behind.
func TestKeysBehindOutliveCrashes(t *testing.T) {
	torn := 0
	for s := range seed.Each(t, seed.First(length.Of(2, 4, 100))...) {
		y, disk := newStory(t, s), testkit.NewDisk(s)
		for life := range 4 {
			x := alone(t, disk, func(o *Options) { o.Config.WriteBehind = life != 2 })
			y.whole(fmt.Sprint("life ", life), x.stored())
			cuts := y.live(x, 60)
			cuts = append(cuts, powerCut{x.crash(), y.acked.Load()})
			for i, cut := range cuts {
				again := alone(t, cut.disk.Crash(100), func(o *Options) { o.Config.WriteBehind = i%2 == 0 })
				if n := y.check("after a crash", again.stored()); int64(n) < cut.acked {
					t.Fatalf("a crash leaves %d entries, %d were acknowledged", n, cut.acked)
				}
				if again.abandon(); again.torn {
					torn++
				}
			}
			cut := cuts[y.rng.IntN(len(cuts))]
			disk = cut.disk
			y.acked.Store(cut.acked)
		}
	}
	if torn == 0 {
		t.Error("no crash has left keys behind")
	}
}

// The log is truncated while entries arrive, each time past keys that were only in the write-behind
// buffer.
func TestTheLogIsKeptForKeysBehind(t *testing.T) {
	s := seed.Of(t, 1)
	y, disk := newStory(t, s), testkit.NewDisk(s)
	for range length.Of(3, 6, 100) {
		x := alone(t, disk, nil)
		y.whole("after a crash", x.stored())
		must(t, y.proposeEntries(x, 10))
		y.meanwhile(x, func() {
			if err := x.group.Snapshot(t.Context()); err != nil && dberr.CodeOf(err) != dberr.Internal { // It fails between the parts of an entry.
				t.Error(err)
			}
		})
		disk = x.crash()
	}
	y.whole("after the last crash", alone(t, disk, nil).stored())
}

// A replica moves while the shard is being written. The new replica receives a snapshot, falls
// behind with keys in its buffer, receives another snapshot, becomes the leader, and crashes.
func TestKeysBehindMove(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(1, 2, 30))...) {
		y, wires, ctx := newStory(t, s), memnet.New(s), patiently(t)
		wires.Refuse(true)
		second := func(o *Options) { o.Node, o.Join = "n2", true }
		from, to := openSite(t, testkit.NewDisk(s), 1, wires, nil), openSite(t, testkit.NewDisk(s), 1, wires, second)
		must(t, from.WaitReady(ctx))
		must(t, y.proposeEntries(from, 40))
		must(t, from.group.Snapshot(ctx))
		must(t, y.proposeEntries(from, 10))
		y.meanwhile(from, func() {
			must(t, from.group.AddLearner(ctx, "n2"))
			follow(ctx, t, from, to)
		})
		y.check("the copy", to.stored())
		must(t, y.proposeEntries(from, 10))
		follow(ctx, t, from, to)
		y.probe(to)

		must(t, from.group.Remove(ctx, "n2"))
		must(t, y.proposeEntries(from, 40))
		must(t, from.group.Snapshot(ctx))
		must(t, y.proposeEntries(from, 10))
		must(t, from.group.AddLearner(ctx, "n2"))
		must(t, from.group.Promote(ctx, "n2"))
		follow(ctx, t, from, to)
		y.whole("the second copy", to.stored())

		must(t, y.proposeEntries(from, 10))
		follow(ctx, t, from, to)
		must(t, from.Transfer(ctx, "n2", 0))
		must(t, to.WaitReady(ctx))
		y.probe(to)
		must(t, to.group.Remove(ctx, "n1"))
		from.abandon()
		must(t, y.proposeEntries(to, 10))
		to = openSite(t, to.crash(), 1, wires, second)
		must(t, to.WaitReady(ctx))
		y.whole("the moved replica", to.stored())
		to.abandon()
	}
}

// follow waits until a replica has applied everything that its leader has applied now.
func follow(ctx context.Context, t *testing.T, leader, x *site) {
	t.Helper()
	for index := leader.group.AppliedIndex(); x.group.AppliedIndex() < index; {
		must(t, leader.group.Barrier(ctx)) // An idle leader rarely contacts its followers.
	}
}

// A snapshot is consistent and includes the buffered keys, even while entries are being applied.
func TestCopiesHaveKeysBehind(t *testing.T) {
	s := seed.Of(t, 1)
	y, x := newStory(t, s), alone(t, testkit.NewDisk(s), nil)
	other, err := state.Open("other", state.Options{FS: x.disk.FS(), CacheBytes: 1 << 20})
	must(t, err)
	defer other.Close()
	var copies []contents
	must(t, y.proposeEntries(x, 10))
	y.meanwhile(x, func() {
		for range 10 {
			st, err := (&fsm{s: x.Shard}).Stream(t.Context(), 0)
			must(t, err)
			_, err = other.Import(t.Context(), 1, st.Data)
			c := contents{}
			must(t, errors.Join(err, st.Data.Close(), c.add(other, 1)))
			copies = append(copies, c)
		}
	})
	for _, c := range copies {
		y.check("a copy", c)
	}
}

// The new shards get the keys that were buffered when the split began and those written during it,
// even across a crash. They then use write-behind themselves.
func TestKeysBehindAreSplit(t *testing.T) {
	into := catalog.Split{At: 450, Lower: 2, Upper: 3}
	for s := range seed.Each(t, seed.First(length.Of(2, 4, 50))...) {
		y, x, ctx := newStory(t, s), alone(t, testkit.NewDisk(s), nil), patiently(t)
		must(t, y.proposeEntries(x, 30))
		if s%2 == 1 {
			steps := 0
			x.opts.Space = func() error { // Stop the split after its first step.
				if steps++; steps > 1 {
					return dberr.New(dberr.DiskFull, "no more")
				}
				return nil
			}
			if err := x.Split(ctx, into); dberr.CodeOf(err) != dberr.DiskFull {
				t.Fatalf("got %v, want the split to stop", err)
			}
			must(t, y.proposeEntries(x, 10))
			x = alone(t, x.crash(), nil)
			must(t, y.proposeEntries(x, 10))
		}
		y.meanwhile(x, func() { must(t, x.Split(ctx, into)) })
		halves := contents{}
		must(t, errors.Join(halves.add(x.db, into.Lower), halves.add(x.db, into.Upper)))
		y.whole("the new shards", halves)

		x = openSite(t, x.crash(), into.Lower, nil, nil)
		must(t, x.WaitReady(ctx))
		y.after[len(y.after)-1] = x.stored()
		must(t, y.proposeEntries(x, 5))
		x = openSite(t, x.crash(), into.Lower, nil, nil)
		y.whole("a new shard after a crash", x.stored())
		x.abandon()
	}
}

// If the first buffered entry has several parts, replay starts at the first part.
func TestKeysBehindInParts(t *testing.T) {
	x := alone(t, testkit.NewDisk(1), nil)
	key, val := storyKey(1, 30000, mvcc.Heads, "key"), mvcc.AppendValue(nil, 0, make([]byte, 3*x.wal.MaxEntry()))
	must(t, x.proposer.proposeSeparately(t.Context(), x.lead.currentRun(), func(dst []byte) []byte { return entry.AppendSet(dst, key, val) }))
	if got, err := alone(t, x.crash(), nil).getApplied(key); err != nil || len(got) != len(val) {
		t.Fatalf("a crash leaves %d bytes of %d: %v", len(got), len(val), err)
	}
}

// put writes one key.
func (x *site) put(key []byte) {
	x.t.Helper()
	must(x.t, x.proposer.proposeSeparately(x.t.Context(), x.lead.currentRun(), func(dst []byte) []byte {
		return entry.AppendSet(dst, key, mvcc.AppendValue(nil, 0, []byte("value")))
	}))
}

// lagging reports whether the store records that it lacks buffered keys.
func (x *site) lagging() bool {
	x.t.Helper()
	from, err := x.db.Behind(x.id)
	must(x.t, err)
	return from != nil
}

func TestOnlyKeysThatAreBehindLeaveATrace(t *testing.T) {
	x := alone(t, testkit.NewDisk(1), nil)
	x.put(numberKey(1))
	lower, upper := mvcc.CollectionSpan(1, 20000)
	must(t, x.proposer.proposeSeparately(t.Context(), x.lead.currentRun(), func(dst []byte) []byte {
		return entry.AppendDeleteRange(dst, mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper))
	}))
	if x.lagging() || x.budget.Used() != 0 {
		t.Fatal("a table is written behind")
	}
	x.put(storyKey(1, 30000, mvcc.Heads, "key"))
	must(t, x.Close(t.Context()))
	c := contents{}
	must(t, c.add(x.db, 1))
	if x.lagging() || len(c) != 1 {
		t.Fatalf("a replica that is closed has stored %q; lacks keys: %v", c, x.lagging())
	}

	x = alone(t, testkit.NewDisk(1), func(o *Options) { o.Config.WriteBehind = false })
	if x.put(storyKey(1, 30000, mvcc.Heads, "key")); x.lagging() {
		t.Fatal("a key is written behind although that is off")
	}
}

// If keys are missing from both the store and the log, the state is reported as corrupt.
func TestALogThatLacksKeysBehindIsRefused(t *testing.T) {
	x := alone(t, testkit.NewDisk(1), nil)
	x.put(storyKey(1, 30000, mvcc.Heads, "key"))
	must(t, x.group.Snapshot(t.Context()))
	must(t, errors.Join(x.Close(t.Context()), x.db.SetBehind(1, state.Behind{First: 2})))
	if _, err := Open(1, x.opts); dberr.CodeOf(err) != dberr.DataCorrupted {
		t.Fatalf("got %v, want a corruption error", err)
	}
}

// The garbage collector skips a keyspace, including its expired keys, and continues after it.
func TestTheCollectorPassesKeyspaces(t *testing.T) {
	x := alone(t, testkit.NewDisk(1), nil)
	keys := [][]byte{storyKey(1, 30000, mvcc.Heads, "a"), storyKey(1, 30000, mvcc.Elements, "a"), storyKey(1, 30001, mvcc.Heads, "a"), storyKey(1, 30002, 0, "a")}
	for _, key := range keys {
		must(t, x.db.Set(key, mvcc.AppendExpiring(nil, 0, 1, nil), pebble.NoSync))
	}
	must(t, x.Collect(t.Context(), 1<<40))
	if c := x.stored(); len(c) != 3 || c[string(keys[3][4:])] != "" {
		t.Fatalf("it has left %q", c)
	}
}
