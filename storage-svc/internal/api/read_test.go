package api

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// tens starts a node with rows whose v is a tenth of their id.
func tens(t *testing.T, rows int64) *node {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	t.Cleanup(n.stop)
	for _, d := range n.catalog.Current().Shards() {
		w := plan.Write{Table: table}
		for id := range rows {
			if r := row(id, id/10, "x"); d.First <= r.VShard && r.VShard <= d.Last {
				w.Rows = append(w.Rows, r)
			}
		}
		if _, _, err := n.do(d.First, &plan.BatchInsert{Write: w}); err != nil {
			t.Fatal(err)
		}
	}
	return n
}

// together turns a request into a small read of all shards.
func (n *node) together(r *wire.ExecuteRequest) {
	r.ReadTS, _ = n.oracle.Fetch(n.t.Context())
	for _, d := range n.catalog.Current().Shards() {
		r.Together = append(r.Together, wire.ReadPart{Shard: d.ID, Epoch: d.Epoch, First: d.First, Last: d.Last})
	}
}

func between(from, to int64) plan.Span { return plan.Span{Lower: key(from).Key, Upper: key(to).Key} }

func firsts(rows [][]value.Value) (ids []int64) {
	for _, r := range rows {
		ids = append(ids, r[0].Int())
	}
	return ids
}

func TestExpandAgreesWithAModel(t *testing.T) {
	const count = 300
	n := tens(t, count)
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 600 {
		bound := rng.Int64N(40)
		op := &plan.Expand{Source: source(below(bound)), Reverse: rng.IntN(2) == 0, Top: rng.Int64N(4)}
		op.Source.Limit = 7 * rng.Int64N(3)
		width := int64(1) // rows per key value
		if rng.IntN(2) == 0 {
			op.Index, width = 20001, 10
		}
		how, last := n.together, uint16(1023)
		if round%3 > 0 { // Read only the first shard, with and without locks.
			how, last = at(0), n.catalog.Current().ShardOf(0).Last
			op.Source.Lock = []plan.LockMode{plan.NoLock, plan.ForShare}[round%3-1]
		}
		var found [][]int64
		for left, to := rng.IntN(7), int64(0); left > 0; left-- {
			from := to + rng.Int64N(40/width)
			to = from + rng.Int64N(50/width)
			span := between(from, to)
			if left == 1 && rng.IntN(3) == 0 {
				span.Upper, to = nil, count
			}
			var ids []int64
			for id := from * width; id < min(to*width, count, bound*10); id++ {
				if key(id).VShard <= last {
					ids = append(ids, id)
				}
			}
			slices.SortStableFunc(ids, func(a, b int64) int {
				return cmp.Or(cmp.Compare(a/width, b/width), cmp.Compare(key(a).VShard, key(b).VShard))
			})
			if op.Reverse {
				slices.Reverse(ids)
			}
			op.Spans, found = append(op.Spans, span), append(found, ids[:min(len(ids), cmp.Or(int(op.Top), count))])
		}
		if op.Reverse {
			slices.Reverse(found)
		}
		want := slices.Concat(found...)
		want = want[:min(len(want), cmp.Or(int(op.Source.Limit), count))]
		if _, rows, err := n.do(0, op, how); err != nil || !slices.Equal(firsts(rows), want) {
			t.Fatalf("round %d, %+v: got %v, %v; want %v", round, op, firsts(rows), err, want)
		}
	}
	_, _, err := n.do(0, &plan.Expand{Source: source(nil), Spans: []plan.Span{between(1, 5), between(4, 9)}})
	wantCode(t, err, dberr.Internal)
}

// The reads must stop early, because otherwise they would exceed the limit of a small read.
func TestSortedReadsStopEarly(t *testing.T) {
	n := tens(t, 2*wire.SmallRows)
	int8 := value.Of(value.Int8)
	id, v := &expr.Column{Index: 0, Typ: int8}, &expr.Column{Index: 1, Typ: int8}
	op := &plan.IndexLookup{Source: source(nil), Index: 20001}
	op.Source.OrderBy, op.Source.Limit = []expr.SortKey{{X: v}, {X: id, Desc: true}}, 12
	_, _, err := n.do(0, op, n.together)
	wantCode(t, err, dberr.Spreads)

	op.Source.Sorted = 1
	_, rows, err := n.do(0, op, n.together)
	if got, want := fmt.Sprint(firsts(rows)), "[9 8 7 6 5 4 3 2 1 0 19 18]"; got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	op.Source.OrderBy, op.Source.Limit = nil, 3
	op.Source.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{v}, Calls: []expr.AggCall{{Func: 2803, Typ: int8}}} // count(*)
	_, rows, err = n.do(0, op, n.together)
	if !slices.Equal(firsts(rows), []int64{0, 1, 2}) || rows[2][1].Int() != 10 {
		t.Errorf("got %v, %v; want three groups of 10", rows, err)
	}
}

// A row that has moved into the gap between two spans since the scan's snapshot is not modified.
func TestBulkWritesJudgeTheirSpansAgain(t *testing.T) {
	n := tens(t, 50)
	ts, _ := n.oracle.Fetch(t.Context())
	if err := cmp.Or(n.add(10, 1), n.add(11, 2)); err != nil {
		t.Fatal(err)
	}
	access := plan.Access{Index: 20001, Spans: []plan.Span{between(1, 2), between(3, 4)}}
	_, affected := n.everywhere(&plan.BulkDelete{Source: source(nil), Access: access}, at(ts))
	if _, stays := n.get(10); affected != 19 || !stays {
		t.Errorf("deleted %d rows, want 19; the one in the gap stays: %v", affected, stays)
	}
}

func TestEveryShardOfASmallReadIsChecked(t *testing.T) {
	n := tens(t, 50)
	for code, change := range map[dberr.Code]func(*wire.ExecuteRequest){
		dberr.ShardMoved:            func(r *wire.ExecuteRequest) { r.Together[2].Epoch++ },
		dberr.NoLeader:              func(r *wire.ExecuteRequest) { r.Together[2].Shard = 99 },
		dberr.SerializationFailure:  func(r *wire.ExecuteRequest) { r.Txn, r.Together[2].Statement = begin(1), 1 },
		dberr.InvalidParameterValue: at(1 << 60),
		dberr.Internal:              at(0),
	} {
		_, _, err := n.do(0, &plan.Scan{Source: source(nil)}, n.together, change)
		wantCode(t, err, code)
	}
}
