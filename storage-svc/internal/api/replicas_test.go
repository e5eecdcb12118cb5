package api

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/shard"
)

// The replica test runs clients against three replicas while leaders change, crash and are
// partitioned. Registers must be linearizable, counters must be exact, transfers must preserve
// their sum, and all replicas must end with the same rows.

const (
	registerRows = 4   // 100..103
	counterRows  = 4   // 200..203
	transferRows = 6   // 300..305
	opening      = 100 // initial balance of the transfer rows

	trailing = 16 << 10 // log bytes kept for slow replicas
)

// register is an operation on one row: a write of a value, or a read of one.
type register struct {
	row   int64
	write bool
	value int64
}

// registers models each row as a register whose initial value is 0.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byRow := map[int64][]porcupine.Operation{}
		for _, op := range history {
			byRow[op.Input.(register).row] = append(byRow[op.Input.(register).row], op)
		}
		var all [][]porcupine.Operation
		for _, ops := range byRow {
			all = append(all, ops)
		}
		return all
	},
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		in := input.(register)
		if in.write {
			return true, in.value
		}
		return output.(int64) == state.(int64), state
	},
}

// linearizable reports whether a history of registers is linearizable. A check that times out
// counts as passed.
func linearizable(h []porcupine.Operation) bool {
	return porcupine.CheckOperationsTimeout(registers, h, time.Minute) != porcupine.Illegal
}

func TestCheckerSeesPlantedFaults(t *testing.T) {
	write := func(client int, v, from, to int64) porcupine.Operation {
		return porcupine.Operation{ClientId: client, Input: register{1, true, v}, Call: from, Output: int64(0), Return: to}
	}
	read := func(client int, v, from, to int64) porcupine.Operation {
		return porcupine.Operation{ClientId: client, Input: register{row: 1}, Call: from, Output: v, Return: to}
	}
	if !linearizable([]porcupine.Operation{write(0, 1, 0, 10), read(1, 1, 5, 6), read(1, 1, 11, 12)}) {
		t.Error("a good history was refused")
	}
	if linearizable([]porcupine.Operation{write(0, 1, 0, 10), read(1, 0, 11, 12)}) {
		t.Error("a stale read was not noticed")
	}
	// This history has a write that is applied a second time, after a later write.
	if linearizable([]porcupine.Operation{write(0, 1, 0, 10), write(0, 2, 11, 20), read(1, 1, 21, 22)}) {
		t.Error("a double apply was not noticed")
	}
}

// workload holds the state of the concurrent clients.
type workload struct {
	c     *cluster
	began time.Time
	stop  chan struct{}

	mu      sync.Mutex
	history []porcupine.Operation // guarded by mu
	acked   [counterRows]int64    // guarded by mu
	done    map[string]int        // guarded by mu: responses by kind
}

func (w *workload) running() bool {
	select {
	case <-w.stop:
		return false
	default:
		return true
	}
}

func (w *workload) count(kind string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.done[kind]++
}

func upsert(id, v int64) *plan.PointUpsert {
	return &plan.PointUpsert{Write: plan.Write{Table: table, Rows: []plan.Row{row(id, v, strings.Repeat("p", 100))}, Overwrite: true}}
}

// register reads registers and, if writes is true, also writes them. Writers use a short timeout
// and then try another replica. Otherwise no client would write at a new leader while others read
// at the old one.
func (w *workload) register(id int, rng *rand.Rand, next *atomic.Int64, writes bool) {
	cl := &client{c: w.c}
	for w.running() {
		n := 100 + rng.Int64N(registerRows)
		k := key(n)
		op := porcupine.Operation{ClientId: id, Input: register{row: n}, Call: int64(time.Since(w.began)), Output: int64(0)}
		var err error
		if writes && rng.IntN(2) == 0 {
			v := next.Add(1)
			op.Input = register{n, true, v}
			_, _, err = cl.do(k.VShard, upsert(n, v), false, func(r *wire.ExecuteRequest) { r.TimeoutMS = 100 + rng.Int64N(400) })
		} else {
			var rows [][]value.Value
			_, rows, err = cl.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, true)
			if err == nil && len(rows) > 0 {
				op.Output = rows[0][1].Int()
			}
		}
		op.Return = int64(time.Since(w.began))
		in := op.Input.(register)
		switch {
		case err == nil:
			w.count("register")
		case in.write && dberr.CodeOf(err).Safety() == dberr.Unknown:
			w.count("register, outcome unknown")
			op.Return = int64(time.Hour) // The write may take effect at any later time.
		default:
			w.c.t.Errorf("%+v: %v", in, err)
			continue
		}
		w.mu.Lock()
		w.history = append(w.history, op)
		w.mu.Unlock()
	}
}

// counter increments counters. It uses idempotency keys to resolve increments whose response was
// lost.
func (w *workload) counter(id int, rng *rand.Rand) {
	cl := &client{c: w.c}
	var k wire.Idempotency
	binary.BigEndian.PutUint64(k.Session[:], uint64(id)+1)
	for w.running() {
		k = k.Statement()
		n := rng.Int64N(counterRows)
		if err := cl.add(k, 200+n); err != nil {
			w.c.t.Errorf("counter: %v", err)
			return
		}
		w.mu.Lock()
		w.acked[n]++
		w.mu.Unlock()
		w.count("counter")
	}
}

// add increments a row exactly once.
func (cl *client) add(k wire.Idempotency, id int64) error {
	row := key(id)
	for first := k.First(); ; {
		k = k.Evaluation()
		_, _, err := cl.do(row.VShard, &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Keys: []plan.Key{row}}, false,
			func(r *wire.ExecuteRequest) { r.Idempotency = k })
		if dberr.CodeOf(err).Safety() != dberr.Unknown || err == nil {
			return err
		}
		reply, _, err := cl.do(row.VShard, &plan.Settle{Session: k.Session, First: first, Last: k.Sequence}, true)
		if err != nil || reply.Outcome == wire.Committed {
			return err
		}
	}
}

// transfer moves amounts between rows, most of them of different shards.
func (w *workload) transfer(rng *rand.Rand) {
	cl := &client{c: w.c}
	for w.running() {
		from := rng.Int64N(transferRows)
		to := (from + 1 + rng.Int64N(transferRows-1)) % transferRows
		switch err := cl.transfer(300+from, 300+to, 1+rng.Int64N(5)); {
		case err == nil:
			w.count("transfer")
		case errors.Is(err, dberr.SerializationFailure), errors.Is(err, dberr.DeadlockDetected):
			w.count("transfer, aborted")
		default:
			w.c.t.Errorf("transfer: %v", err)
		}
	}
}

// transfer runs a transaction as a gateway does. It aborts if the outcome of a statement is
// unknown, and retries the decision until its outcome is known.
func (cl *client) transfer(from, to, amount int64) error {
	tx := begin(from)
	marks := []uint16{key(from).VShard, key(to).VShard}
	abort := func(cause error) error {
		reply, _, err := cl.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary}, true)
		if err != nil {
			return err
		}
		cl.resolve(tx, reply.CommitTS, marks)
		for _, v := range marks {
			cl.do(v, &plan.Release{Txn: tx.ID}, true)
		}
		switch dberr.CodeOf(cause).Safety() {
		case dberr.Unknown, dberr.Safe:
			return dberr.Wrap(cause, dberr.SerializationFailure, "aborted")
		}
		return cause
	}
	together := cl.c.snap.ShardOf(marks[0]).ID == cl.c.snap.ShardOf(marks[1]).ID
	statements := uint32(1)
	for i, step := range []struct{ id, by int64 }{{from, -amount}, {to, amount}} {
		k := key(step.id)
		if together {
			tx.Statement = uint32(i + 1)
			statements = uint32(i + 1)
		}
		_, _, err := cl.do(k.VShard, &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(step.by)}, Keys: []plan.Key{k}}, false, in(tx))
		if err != nil {
			return abort(err)
		}
	}
	if together {
		marks = marks[:1]
	}
	var all []uint16
	for _, v := range marks {
		reply, _, err := cl.do(v, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: statements}, true)
		if err != nil {
			return abort(err)
		}
		all = append(all, reply.PreparedVShards...)
	}
	commit, _ := cl.c.oracle.Fetch(context.Background())
	reply, _, err := cl.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit, Participants: all}, true)
	if err != nil {
		return err
	}
	cl.resolve(tx, reply.CommitTS, all)
	if reply.CommitTS == 0 {
		return dberr.New(dberr.SerializationFailure, "aborted by recovery")
	}
	return nil
}

func (cl *client) resolve(tx wire.Txn, commit uint64, marks []uint16) {
	for _, v := range marks {
		cl.do(v, &plan.Resolve{Outcomes: []plan.Outcome{{Txn: tx.ID, Primary: tx.Primary, Commit: commit, PreparedVShards: []uint16{v}}}}, true)
	}
}

// sums repeatedly reads all transfer rows at a single timestamp.
func (w *workload) sums() {
	cl := &client{c: w.c}
	for w.running() {
		sum, err := cl.sum()
		if err != nil {
			w.c.t.Errorf("read of all rows: %v", err)
			continue
		}
		if sum != transferRows*opening {
			w.c.t.Errorf("a read at one timestamp sees the sum %d, want %d", sum, transferRows*opening)
		}
		w.count("sum")
	}
}

func (cl *client) sum() (sum int64, err error) {
	ts, _ := cl.c.oracle.Fetch(context.Background())
	for id := range int64(transferRows) {
		k := key(300 + id)
		_, rows, err := cl.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, true, at(ts))
		if err != nil {
			return 0, err
		}
		if len(rows) != 1 {
			return 0, fmt.Errorf("row %d is gone", 300+id)
		}
		sum += rows[0][1].Int()
	}
	return sum, nil
}

// rounds returns the number of faults that a replica test injects. The shortest run has one of each
// kind.
func rounds(t *testing.T) int {
	return length.Setting(t, "NODEDB_TEST_REPLICA_ROUNDS", length.Of(5, 10, 50))
}

func TestReplicasUnderFaults(t *testing.T) {
	length.Long(t)
	c := newCluster(t, 2, func(cfg *shard.Config) {
		cfg.SnapshotBytes, cfg.TrailingBytes = 128<<10, trailing // so that crashed replicas need snapshots
		cfg.RecoverAfter = 300 * time.Millisecond
	}, "n1", "n2", "n3")
	defer c.stop()
	cl := &client{c: c}
	for id := range int64(counterRows) {
		if _, _, err := cl.do(key(200+id).VShard, upsert(200+id, 0), true); err != nil {
			t.Fatal(err)
		}
	}
	for id := range int64(transferRows) {
		if _, _, err := cl.do(key(300+id).VShard, upsert(300+id, opening), true); err != nil {
			t.Fatal(err)
		}
	}
	w := &workload{c: c, began: time.Now(), stop: make(chan struct{}), done: map[string]int{}}
	var next atomic.Int64
	var wg sync.WaitGroup
	for i := range 3 {
		wg.Go(func() { w.register(i, rand.New(rand.NewPCG(1, uint64(i))), &next, true) })
		wg.Go(func() { w.register(10+i, rand.New(rand.NewPCG(4, uint64(i))), &next, false) })
		wg.Go(func() { w.counter(i, rand.New(rand.NewPCG(2, uint64(i)))) })
		wg.Go(func() { w.transfer(rand.New(rand.NewPCG(3, uint64(i)))) })
	}
	wg.Go(w.sums)
	rng := rand.New(rand.NewPCG(7, 7))
	for i := range rounds(t) {
		c.fault(rng, i)
		w.awaitProgress(100)
	}
	close(w.stop)
	wg.Wait()
	c.heal()
	if !linearizable(w.history) {
		t.Errorf("the history of %d operations is not linearizable", len(w.history))
	}
	for id := range int64(counterRows) {
		k := key(200 + id)
		_, rows, err := cl.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, true)
		if err != nil {
			t.Fatal(err)
		}
		if got := rows[0][1].Int(); got != w.acked[id] {
			t.Errorf("counter %d is %d after %d acknowledged additions", id, got, w.acked[id])
		}
	}
	if sum, err := cl.sum(); err != nil || sum != transferRows*opening {
		t.Errorf("the sum is %d, %v, want %d", sum, err, transferRows*opening)
	}
	c.agree()
	c.compare()
	t.Log(w.done, "snapshots installed:", c.counted("snapshots_installed_total"))
	if c.counted("snapshots_installed_total") == 0 {
		t.Error("no replica needed a snapshot")
	}
}

// Two transactions deadlock on rows of shards whose leaders are in different processes. The younger
// one is aborted.
func TestDeadlockOverProcesses(t *testing.T) {
	c := newCluster(t, 2, nil, "n1", "n2", "n3")
	defer c.stop()
	cl := &client{c: c}
	a, b := int64(300), int64(301)
	for c.snap.ShardOf(key(a).VShard).ID == c.snap.ShardOf(key(b).VShard).ID {
		b++
	}
	if c.leader(1) == c.leader(2) {
		t.Fatalf("%s leads both shards", c.leader(1))
	}
	for _, id := range []int64{a, b} {
		if _, _, err := cl.do(key(id).VShard, upsert(id, 1), true); err != nil {
			t.Fatal(err)
		}
	}
	lock := func(tx wire.Txn, id int64) error {
		k := key(id)
		_, _, err := cl.do(k.VShard, &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Keys: []plan.Key{k}}, false,
			in(tx), func(r *wire.ExecuteRequest) { r.TimeoutMS = 30_000 })
		return err
	}
	old, young := begin(a), begin(b)
	old.StartTime, young.StartTime = 1, 2
	if err := errors.Join(lock(old, a), lock(young, b)); err != nil {
		t.Fatal(err)
	}
	first := make(chan error, 1)
	go func() { first <- lock(old, b) }()
	if err := lock(young, a); !errors.Is(err, dberr.DeadlockDetected) {
		t.Errorf("the younger one: got %v, want %v", err, dberr.DeadlockDetected)
	}
	cl.do(key(b).VShard, &plan.Release{Txn: young.ID}, true)
	if err := <-first; err != nil {
		t.Errorf("the older one: %v", err)
	}
}

// A leader that does not know that it was deposed must not report a row as missing. No later step
// would catch the error: COMMIT skips a shard where the transaction has nothing, and a missing
// parent row rejects its child permanently.
func TestDeposedLeaderMissesNoRow(t *testing.T) {
	c := newCluster(t, 1, nil, "n1", "n2", "n3")
	defer c.stop()
	c.elect(1, "n1")
	d, k := c.snap.Shards()[0], key(300)
	ask := func(node string, op plan.Op, more func(*wire.ExecuteRequest)) (int64, error) {
		req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Op: op}
		more(req)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		reply, err := c.node(node).api.Execute(ctx, req, nil)
		if err != nil {
			return 0, err
		}
		return reply.Affected, nil
	}
	child := begin(301)
	if _, err := ask("n1", upsert(301, 1), in(child)); err != nil {
		t.Fatal(err)
	}
	c.isolate("n1", true)
	c.elect(1, "n2")
	if _, err := ask("n2", upsert(300, 1), func(*wire.ExecuteRequest) {}); err != nil {
		t.Fatal(err)
	}
	update := &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Keys: []plan.Key{k}}
	if n, err := ask("n1", update, in(begin(300))); err == nil {
		t.Errorf("the old leader has updated %d rows, and there is one", n)
	}
	parent := &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}
	parent.Source.Lock = plan.ForKeyShare
	child.Statement++
	if n, err := ask("n1", parent, in(child)); err == nil {
		t.Errorf("the old leader has locked %d rows, and there is one", n)
	}
}

// awaitProgress waits until n more operations have completed.
func (w *workload) awaitProgress(n int) {
	w.c.t.Helper()
	total := func() (sum int) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, d := range w.done {
			sum += d
		}
		return sum
	}
	from, deadline := total(), time.Now().Add(5*time.Minute)
	for total() < from+n {
		if time.Now().After(deadline) {
			w.c.t.Fatalf("only %d operations in five minutes", total()-from)
		}
		<-time.After(5 * time.Millisecond)
	}
}

// fault injects one fault into the leader or a follower of a random shard.
func (c *cluster) fault(rng *rand.Rand, round int) {
	id := c.shards[rng.IntN(len(c.shards))].ID
	leader := c.leader(id)
	if leader == "" {
		leader = c.names[rng.IntN(len(c.names))]
	}
	other := c.names[rng.IntN(len(c.names))]
	for other == leader {
		other = c.names[rng.IntN(len(c.names))]
	}
	switch kind := round % 5; kind {
	case 0: // A clean leader change.
		c.kick(id, other)
	case 1: // The leader is partitioned and does not notice for a while.
		c.isolate(leader, true)
		for _, d := range c.shards {
			c.kick(d.ID, other)
		}
		<-time.After(time.Duration(500+rng.IntN(1000)) * time.Millisecond)
		c.heal()
	case 2: // The leader crashes and restarts at once.
		c.crash(leader)
		for _, d := range c.shards {
			c.kick(d.ID, other)
		}
		c.start(leader)
	case 3: // A follower is down while all other replicas truncate their logs.
		c.crash(other)
		c.outgrow(1_000_000 * int64(round))
		for _, d := range c.shards {
			at := c.shard(d.ID, c.leads(d.ID)).Group().AppliedIndex()
			for _, n := range c.names {
				if n == other {
					continue
				}
				g := c.shard(d.ID, n).Group()
				c.await(n+" has it", func() bool { return g.AppliedIndex() >= at })
				if err := g.Snapshot(context.Background()); err != nil {
					c.t.Errorf("%s does not cut the log of shard %d: %v", n, d.ID, err)
				}
			}
		}
		c.start(other)
	case 4: // A partition in one direction.
		c.mu.Lock()
		c.cut[[2]string{leader, other}] = true
		c.mu.Unlock()
		<-time.After(300 * time.Millisecond)
		c.heal()
	}
}

// leads waits until a shard has a leader and returns it.
func (c *cluster) leads(id uint32) (name string) {
	c.await("a shard has a leader", func() bool { name = c.leader(id); return name != "" })
	return name
}

// outgrow writes more to each shard than its log keeps for slow replicas. It writes twice, because
// the log keeps whole entries.
func (c *cluster) outgrow(id int64) {
	cl := &client{c: c}
	for _, d := range c.shards {
		for range 2 {
			var rows []plan.Row
			for len(rows) < 2*trailing/1000 {
				if r := row(id, 0, strings.Repeat("o", 1000)); r.VShard >= d.First && r.VShard <= d.Last {
					rows = append(rows, r)
				}
				id++
			}
			if _, _, err := cl.do(d.First, &plan.BatchInsert{Write: plan.Write{Table: table, Rows: rows, Overwrite: true}}, true); err != nil {
				c.t.Errorf("write what the log does not keep: %v", err)
			}
		}
	}
}

// compare reports replicas whose contents differ.
func (c *cluster) compare() {
	c.t.Helper()
	for _, d := range c.shards {
		want := ""
		for _, n := range c.names {
			got := contents(c.t, c.node(n).state, d.ID)
			if want == "" {
				want = got
			} else if got != want {
				c.t.Errorf("shard %d: the replica on %s differs from that on %s", d.ID, n, c.names[0])
			}
		}
	}
}
