package keyspace

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

func TestAnAnswerRestsOnWhatItHasSeen(t *testing.T) {
	h := newTestHost(t, 1<<20)
	h.do("mset a 1 b 1 c 1")
	h.apply(-1)
	h.do("set a 2")
	h.do("del b")
	for command, rests := range map[string]bool{"get a": true, "get b": true, "get c": false, "get d": false, "scan 0": true} {
		if h.do("%s", command); h.rests != rests {
			t.Errorf("%s waits for entries in flight: %v, want %v", command, h.rests, rests)
		}
	}
}

func TestMoreKeysExpireThanTheWheelHolds(t *testing.T) {
	h := newTestHost(t, 64<<10)
	for i := range 3000 {
		h.do("set k%d v px %d", i, 1000+i%3*60_000)
		if h.apply(-1); h.memory.Used() > h.memory.limit()+4<<10 {
			t.Fatalf("%d bytes are in use, want at most %d", h.memory.Used(), h.memory.limit())
		}
	}
	for left := 3000; left >= 0; left -= 1000 {
		if h.tendAll(); h.stored(mvcc.Heads) != left {
			t.Errorf("%d keys are stored, want %d", h.stored(mvcc.Heads), left)
		}
		h.clock.Add(60_000)
	}
}

func TestOthersGoOnWhileAHugeObjectIsLoaded(t *testing.T) {
	h := newTestHost(t, 1<<30)
	h.do("rpush l%s", strings.Repeat(" e", hugeBytes/8))
	h.end()
	h.begin()
	o := h.run(false, turn(0, "set a 1", "lpop l", "set a 2"), turn(0, "get a"))
	if o[0].Stop != keyspace.SendUnbatched || string(o[0].Replies) != "+OK\r\n" || string(o[1].Replies) != "$1\r\n1\r\n" {
		t.Errorf("got %+v, want the first turn to stop at the list", o)
	}
	h.expect("lpop l", "$1 e")
}

func TestOnlyWhatGrowsIsRefusedOnAFullDisk(t *testing.T) {
	h := newTestHost(t, 1<<20)
	h.do("rpush l a b")
	h.full = errors.New("the disk is full")
	h.expect("rpush l c", "-OOM the disk is full")
	h.expect("lpop l", "$1 a")
	h.expect("del l", ":1")
}

func TestWaitersAreWokenInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHost(t, 1<<20)
		woken := make(chan int64, 3)
		for _, since := range []int64{3, 1, 2} {
			go func() {
				op := &plan.KeyspaceAwait{Command: turn(0, "blpop other l 0").Commands, Since: since, Wait: time.Minute, Last: catalog.VShards - 1}
				if ready, err := h.store.Await(t.Context(), h.desc, op); ready && err == nil {
					woken <- since
				}
			}()
		}
		expect := func(why string, want int64) {
			t.Helper()
			if synctest.Wait(); len(woken) != 1 || <-woken != want {
				t.Fatalf("%s: not just waiter %d was woken", why, want)
			}
		}
		synctest.Wait()
		h.do("rpush l a")
		expect("one element", 1)
		h.store.maintainKeyspace(h.desc)
		expect("the first has not come", 2)
		h.do("lpop l")
		h.store.maintainKeyspace(h.desc)
		if synctest.Wait(); len(woken) > 0 {
			t.Fatal("a waiter was woken although no data is available")
		}
		h.do("rpush other a")
		expect("the waiter's other key", 3)
	})
}

func TestAFeedHasWhatIsAppliedUntilItIsTaken(t *testing.T) {
	h := newTestHost(t, 1<<20)
	feed := func(op plan.Feed) ([]byte, error) { return h.store.Feed(t.Context(), &op) }
	topic := keyspace.Subscription{Topic: keyspace.Topic{Kind: keyspace.Pattern, Name: "n*"}, Clients: 2}
	_, err := feed(plan.Feed{Verb: plan.FeedOpen})
	must(t, err)
	_, err = feed(plan.Feed{Verb: plan.FeedSubscribe, Data: topic.Append(nil)})
	must(t, err)
	h.expect("publish news hello", ":2")
	h.expect("publish other hello", ":0")
	want := string(keyspace.Message{Keyspace: h.desc.ID, Channel: []byte("news"), Payload: []byte("hello")}.Append(nil))
	for _, c := range []struct {
		why   string
		taken int
		want  string
	}{{"not applied", 0, ""}, {"applied", 0, want}, {"its answer was lost", 0, want}, {"taken", len(want), ""}} {
		if got, err := feed(plan.Feed{Verb: plan.FeedTake, Taken: uint64(c.taken)}); string(got) != c.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", c.why, got, err, c.want)
		}
		h.apply(-1)
		h.store.Deliver(t.Context())
	}
	h.store.hub.expireFeeds(time.Now().Add(2 * feedLife))
	if _, err := feed(plan.Feed{Verb: plan.FeedTake}); dberr.CodeOf(err) != dberr.UndefinedObject {
		t.Errorf("a feed that nobody has asked for answers %v", err)
	}
}

func TestAUnitThatWritesTooMuchIsUndone(t *testing.T) {
	h := newTestHost(t, 1<<20)
	commands := []string{"set a 1"}
	for _, key := range "bcdefgh" {
		commands = append(commands, "setrange "+string(key)+" 25000000 x")
	}
	if o := h.run(false, turn(keyspace.Atomic, commands...))[0]; !strings.HasPrefix(string(o.Replies), "-OOM") {
		t.Errorf("got %q, want -OOM", o.Replies)
	}
	h.expect("dbsize", ":0")
}

// tightStage returns a test host whose steps may write one megabyte.
func tightStage(t *testing.T) *testHost {
	h := newTestHost(t, 1<<20)
	h.memory.least = 1 << 20
	return h
}

// longKey is so long that 256 of its stored elements fill a megabyte.
var longKey = strings.Repeat("k", 4<<10)

func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestWhatElementsRepeatCountsAsWritten(t *testing.T) {
	push := func(key string, n int) string { return "rpush " + key + strings.Repeat(" a", n) }
	entries := slices.Repeat([]string{"xadd s * f v"}, 4000)
	group, read := "xgroup create s g 0", "xreadgroup group g "+longKey[:1000]+" streams s >"
	for name, c := range map[string]struct{ before, unit []string }{
		"a new list":                    {nil, []string{push(longKey, 4000)}},
		"a small list":                  {[]string{push(longKey, 1)}, []string{push(longKey, 4000)}},
		"a large list":                  {[]string{push(longKey, 200)}, []string{push(longKey, 4000)}},
		"a list, bit by bit":            {nil, slices.Repeat([]string{push(longKey, 100)}, 40)},
		"several lists":                 {nil, []string{push(longKey+"a", 200), push(longKey+"b", 200)}},
		"a list that is renamed":        {[]string{push("l", 4000)}, []string{"rename l " + longKey}},
		"a list that is trimmed":        {slices.Repeat([]string{push(longKey, 200)}, 4), []string{"ltrim " + longKey + " 0 0"}},
		"pending entries":               {append(entries, group), []string{read}},
		"those of a stream that is new": {nil, append(entries, group, read)},
	} {
		t.Run(name, func(t *testing.T) {
			h := tightStage(t)
			for _, command := range c.before {
				h.do("%s", command)
			}
			was := h.do("dbsize") + h.do("llen %s", longKey)
			h.given = 0
			if o := h.run(true, turn(keyspace.Atomic, c.unit...))[0]; !strings.HasPrefix(string(o.Replies), "-OOM") {
				t.Errorf("got %.40q, want -OOM", o.Replies)
			}
			if most := int(h.memory.entryLimit()) * 5 / 4; h.given > most {
				t.Errorf("%d bytes were written, want at most %d", h.given, most)
			}
			if is := h.do("dbsize") + h.do("llen %s", longKey); is != was {
				t.Errorf("keys and elements are %s, and were %s", is, was)
			}
		})
	}
}

func TestWhatFitsIsWrittenWhole(t *testing.T) {
	h := tightStage(t)
	h.expect("rpush l"+strings.Repeat(" "+longKey, 200), ":200")
	h.expect("rpush "+longKey+strings.Repeat(" a", 240), ":240")
	if n := h.stored(mvcc.Elements); n != 440 {
		t.Errorf("%d elements are stored, want 440", n)
	}
}

func TestAKeyWithLongElementsCanBeRemoved(t *testing.T) {
	for _, how := range []string{"del %s", "pexpire %s 1"} {
		h := tightStage(t)
		for range 4 {
			h.do("rpush %s%s", longKey, strings.Repeat(" a", 200))
		}
		h.expect(fmt.Sprintf(how, longKey), ":1")
		h.clock.Add(2)
		if h.expect("exists "+longKey, ":0"); h.stored(mvcc.Elements) > 0 {
			t.Errorf("%s leaves elements", how)
		}
	}
}

// storeSet writes a set of the numbers below n in a transaction.
func (h *testHost) storeSet(key string, n int) {
	h.t.Helper()
	set := new(object.Set)
	for i := range n {
		set.Insert(fmt.Append(nil, i))
	}
	_, err := h.borrow(0, key)
	must(h.t, err)
	h.commit(key, (&object.Object{Items: set}).Append(nil))
}

func TestWhatATransactionHasWrittenCanBeChanged(t *testing.T) {
	for name, c := range map[string]struct {
		key             string
		members, stored int
	}{
		"more memory than a step may have": {"s", 70_000, 69_999},
		"a long name":                      {longKey, 1000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			h := tightStage(t)
			h.storeSet(c.key, c.members)
			h.expect("srem "+c.key+" 0 1", ":2")
			h.expect("expire "+c.key+" 100", ":1")
			h.expect("sadd "+c.key+" 1", ":1")
			if n := h.stored(mvcc.Elements); n != c.stored {
				t.Errorf("%d elements are stored, want %d", n, c.stored)
			}
			h.end()
			h.begin()
			h.expect("scard "+c.key, fmt.Sprint(":", c.members-1))
			h.expect("ttl "+c.key, ":100")
			h.expect("del "+c.key, ":1")
		})
	}
}

func TestAStepUnpacksAsMuchAsItMayWrite(t *testing.T) {
	h := tightStage(t)
	var unit []string
	for i := range 10 {
		h.storeSet(fmt.Sprint(longKey, i), 200)
		unit = append(unit, fmt.Sprint("srem ", longKey, i, " 0"))
	}
	h.given = 0
	if o := h.run(true, turn(keyspace.Atomic, unit...))[0]; strings.Count(string(o.Replies), ":1") != 10 || h.given > 2<<20 {
		t.Errorf("got %q, and %d bytes were written", o.Replies, h.given)
	}
	for i := range 10 {
		h.expect(fmt.Sprint("srem ", longKey, i, " 0 1"), ":1")
	}
	if n := h.stored(mvcc.Elements); n != 10*198 {
		t.Errorf("%d elements are stored, want all", n)
	}
}

func TestWhatStaysPackedStopsGrowing(t *testing.T) {
	h := tightStage(t)
	h.storeSet(longKey, 1000)
	for i, want := range []string{":1", ":1", ":1", "-OOM"} {
		if got := h.do("sadd %s %d%s", longKey, i, strings.Repeat("m", 300<<10)); !strings.HasPrefix(got, want) {
			t.Errorf("member %d: got %q, want %s", i, got, want)
		}
	}
	h.expect("srem "+longKey+numbered(" %d", 900), ":900")
	h.expect("sadd "+longKey+" m", ":1")
}

func TestOthersGoOnWhileAHugeHeadIsDecoded(t *testing.T) {
	h := newTestHost(t, 1<<30)
	h.storeSet("s", hugeBytes/6)
	if o := h.run(false, turn(0, "srem s 0"), turn(0, "set a 1")); o[0].Stop != keyspace.SendUnbatched || o[1].Stop != keyspace.Finished {
		t.Errorf("got %+v, want the first turn to stop at the set", o)
	}
	h.expect("srem s 0", ":1")
}

func TestKeysAreReadAsTheirRowsAreTaken(t *testing.T) {
	h, keys := newTestHost(t, 1<<30), named("a", "b", "c", "d", "e")
	for _, k := range keys {
		h.do("setrange %s %d x", k.Key, pieceBytes/2)
	}
	for name, read := range map[string]func(Yield) error{
		"get": func(y Yield) error { return h.store.Get(t.Context(), h.desc, keys, nil, h.Propose, y) },
		"lend": func(y Yield) error {
			return h.store.FetchLocked(t.Context(), h.desc, &plan.KeyspaceLend{Keys: keys}, nil, h.Propose, y)
		},
	} {
		for _, refusal := range []error{nil, errors.New("too much")} {
			var steps []int
			err := read(func(batches []*value.Batch) error {
				n := 0
				for _, b := range batches {
					n += b.N
				}
				steps = append(steps, n)
				return refusal
			})
			want := []int{2, 2, 1}
			if refusal != nil {
				want = want[:1]
			}
			if err != refusal || !slices.Equal(steps, want) {
				t.Errorf("%s: got rows %v and %v, want %v and %v", name, steps, err, want, refusal)
			}
		}
	}
}

func TestAKeyThatIsNotLentStaysAsItIs(t *testing.T) {
	full := dberr.New(dberr.DiskFull, "the disk is full")
	for name, c := range map[string]struct {
		limit, entry int64
		full         error
		want         dberr.Code
	}{
		"beyond the limit":            {limit: 1 << 20, entry: 8 << 20, want: dberr.ProgramLimitExceeded},
		"beyond it with those before": {limit: 2 << 20, entry: 8 << 20, want: dberr.ProgramLimitExceeded},
		"more than an entry":          {entry: 1 << 20, want: dberr.ProgramLimitExceeded},
		"on a full disk":              {entry: 8 << 20, full: full, want: dberr.DiskFull},
	} {
		t.Run(name, func(t *testing.T) {
			h := newTestHost(t, 8<<20)
			h.do("setrange a %d x", min(c.limit/2, pieceBytes))
			h.do("rpush l%s", strings.Repeat(" "+longKey, 300))
			h.memory.least, h.full, h.given = c.entry, c.full, 0
			if _, err := h.borrow(c.limit, "a", "l"); dberr.CodeOf(err) != c.want {
				t.Errorf("got %v, want %v", err, c.want)
			}
			h.commit("a", nil)
			h.commit("l", nil)
			if o := h.run(false, turn(0, "lpop l"))[0]; o.Stop != keyspace.Finished || h.given > 100 {
				t.Errorf("got stop %d, and %d bytes were written; want the list in memory, and a pop alone", o.Stop, h.given)
			}
			h.memory.least, h.full = 8<<20, nil
			_, err := h.borrow(3<<20, "a", "l")
			must(t, err)
		})
	}
}

func TestAKeyThatIsLentAgainIsNobodyElses(t *testing.T) {
	h := newTestHost(t, 1<<30)
	h.storeSet("s", hugeBytes/6)
	for _, limit := range []int64{0, 0, 1} {
		if _, err := h.borrow(limit, "s"); (err != nil) != (limit > 0) {
			t.Errorf("with a limit of %d: %v", limit, err)
		}
		if o := h.run(false, turn(0, "srem s 0"))[0]; o.Stop != keyspace.Locks {
			t.Errorf("got %+v, want it to meet the lock", o)
		}
	}
}

func TestALendWithoutItsLockChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHost(t, 1<<20)
		for range 200 {
			h.do("xadd s * f v")
		}
		op := &plan.KeyspaceAwait{Command: turn(0, "xread block 0 streams s 99999999999999-0").Commands, Wait: time.Minute, Last: catalog.VShards - 1}
		go h.store.Await(t.Context(), h.desc, op)
		synctest.Wait()
		lost := errors.New("the lock has gone")
		if err := h.store.FetchLocked(t.Context(), h.desc, &plan.KeyspaceLend{Keys: named("s")}, nil, func(engine.Proposal) error { return lost }, nil); err != lost {
			t.Fatal(err)
		}
		h.do("xadd s * f v")
		h.end()
		h.begin()
		h.expect("xlen s", ":201")
	})
}

func TestWatchSeesATransactionThatWritesTheSame(t *testing.T) {
	h, keys := newTestHost(t, 1<<20), plan.Keys{{Key: []byte("a")}}
	h.do("set a 1")
	for _, writes := range []bool{false, true} {
		before := h.do("%s a", keyspace.KeyVersion)
		rows, err := h.borrow(0, "a")
		must(t, err)
		var dump []byte
		if writes {
			dump = []byte(rows[0].Cols[1].At(0).Str())
			must(t, h.store.BeforeWrite(t.Context(), h.desc, keys, h.Propose))
		}
		h.commit("a", dump)
		if changed := h.do("%s a", keyspace.KeyVersion) != before; changed != writes {
			t.Errorf("the transaction writes: %v; the mark has changed: %v", writes, changed)
		}
	}
}

func TestWhoSweepsWaitsForTransactionsByHimself(t *testing.T) {
	h := newTestHost(t, 1<<20)
	h.expect("dbsize", ":0")
	_, err := h.borrow(0, "a")
	must(t, err)
	for _, command := range []string{"keys *", "dbsize", "flushdb"} {
		h.undecided = true
		if o := h.run(false, turn(0, command), turn(0, "set b 1")); o[0].Stop != keyspace.SendUnbatched || o[1].Stop != keyspace.Finished {
			t.Errorf("%s: got %+v, want it to leave the batch", command, o)
		}
		if reply := h.do("%s", command); h.undecided || reply == "" {
			t.Errorf("%s has not waited, or answers %q", command, reply)
		}
	}
}

func TestABatchEndsWhenItHasTakenLongOrLoadedMuch(t *testing.T) {
	h := newTestHost(t, 1<<20)
	var reads []string
	for i := range 120 {
		h.do("rpush l%d%s", i, strings.Repeat(" "+strings.Repeat("e", 2000), 100))
		reads = append(reads, fmt.Sprint("llen l", i))
	}
	h.end()
	h.begin()
	if o := h.run(false, turn(0, reads...))[0]; o.Stop != keyspace.Resend {
		t.Errorf("24 MB are loaded by one batch")
	}
	h.store.tasks.Wait()
	h.tick = batchMillis + 1
	if o := h.run(false, turn(0, "ping", "ping"))[0]; o.Stop != keyspace.Resend || o.Done == 0 {
		t.Errorf("got %+v, want one slow command to be the batch's last", o)
	}
}

func TestLongRepliesAreMadeOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTestHost(t, 1<<30)
		h.do("setrange a %d x", batchReplies)
		if o := h.run(false, turn(0, "getdel a"), turn(0, "set b 1")); o[0].Stop != keyspace.Long || o[0].Done != 0 {
			t.Errorf("got stop %d, want a long reply to leave the batch", o[0].Stop)
		}
		if o := h.run(true, turn(0, "getdel a")); o[0].Stop != keyspace.Long || o[0].Done != 0 {
			t.Errorf("got stop %d, want a long reply to need a permit", o[0].Stop)
		}
		medium := fmt.Sprint("getrange a 0 ", turnReplies)
		if shared, alone := h.run(false, turn(0, medium)), h.run(true, turn(0, medium)); shared[0].Stop != keyspace.Finished || alone[0].Stop != keyspace.Long {
			t.Errorf("got stops %d and %d, want a shorter reply to need a permit only alone", shared[0].Stop, alone[0].Stop)
		}
		h.store.long <- struct{}{}
		length := make(chan int, 1)
		go func() { length <- len(h.do("getdel a")) }()
		synctest.Wait()
		h.expect("exists a", ":1")
		if <-h.store.long; <-length < batchReplies {
			t.Error("the reply is not whole")
		}
		h.expect("exists a", ":0")
	})
}
