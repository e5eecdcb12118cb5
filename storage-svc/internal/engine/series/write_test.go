package series_test

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

const plenty = 1 << 30

var a, b = point{"a", today}, point{"b", today}

func TestLaterWritesWinAfterARestartWithAnEarlierClock(t *testing.T) {
	n := start(t, cpu(), plenty)
	n.clock.Store(1 << 50)
	for usage := range int64(5) {
		n.do(ingest(points{a: usage, b: usage}))
	}
	n.clock.Store(0)
	n.crash()
	n.do(ingest(points{a: 9}))
	n.want(points{a: 9, b: 4})
}

func TestADelayedCopyChangesNothing(t *testing.T) {
	n := start(t, cpu(), plenty)
	first := wire.Idempotency{Session: [16]byte{1}}.Statement().Evaluation()
	second := wire.Idempotency{Session: [16]byte{2}}.Statement().Evaluation()
	n.do(remove(everything), keyed(second))
	n.do(ingest(points{a: 1, b: 1}), keyed(first))
	n.do(ingest(points{a: 2}))
	n.do(remove(ofHost("b")))
	n.crash()
	n.wantError(dberr.TooOld, ingest(points{a: 1, b: 1}), keyed(first))
	n.wantError(dberr.TooOld, remove(everything), keyed(second))
	n.want(points{a: 2})
	if got := n.do(&plan.Settle{Session: first.Session, First: first.First(), Last: first.Sequence}); got != 2 {
		t.Errorf("the outcome has %d rows, want 2", got)
	}
}

func TestATransactionSeesItsStatementsInOrder(t *testing.T) {
	n := start(t, cpu(), plenty)
	n.do(ingest(points{a: 1, b: 1}), in(1, 1))
	if got := n.do(remove(everything), in(1, 2)); got != 2 {
		t.Errorf("deleted %d rows, want 2", got)
	}
	n.do(ingest(points{a: 2}), in(1, 3))
	n.do(ingest(points{b: 3}), in(1, 4))
	n.want(points{a: 1, b: 1}, in(1, 1))
	n.want(points{a: 2, b: 3}, in(1, 4))
	n.want(points{})
	n.do(&plan.Release{Txn: plan.TxnID{1}, From: 4})
	n.do(ingest(points{a: 7})) // The transaction commits later, so it wins.
	n.do(&plan.Commit{Txn: plan.TxnID{1}, Statements: 3})
	n.want(points{a: 2})
}

func TestTheSeriesOfARolledBackTransactionDoNotShow(t *testing.T) {
	n := start(t, cpu(), plenty)
	n.do(ingest(points{a: 1}), in(1, 1))
	n.do(&plan.Resolve{Outcomes: []plan.Outcome{{Txn: plan.TxnID{1}}}})
	n.want(points{})
	distinct := &plan.SeriesScan{Source: groupedByHost(), SeriesSelection: everything}
	if _, rows, err := n.execute(distinct); err != nil || len(rows) > 0 {
		t.Errorf("got the hosts %v, %v; want none", rows, err)
	}
}

func TestOperationsFollowACommitThatIsNotResolved(t *testing.T) {
	for name, c := range map[string]struct {
		op   plan.Op
		want points
	}{
		"a read":       {nil, points{a: 2, b: 1}},
		"an overwrite": {ingest(points{a: 3}), points{a: 3, b: 1}},
		"a delete":     {remove(ofHost("a")), points{b: 1}},
		"an expiry":    {expire(today + day), points{}},
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, cpu(), plenty)
			n.do(ingest(points{a: 1, b: 1}), in(1, 1))
			n.do(ingest(points{a: 2}), in(1, 2))
			n.do(&plan.Prepare{Txn: plan.TxnID{1}, Statements: 2})
			n.crash()
			n.want(points{})
			commit, _ := n.Fetch(t.Context())
			n.committed.Store(plan.TxnID{1}, commit)
			if c.op != nil {
				n.do(c.op)
			}
			n.want(c.want)
		})
	}
}

func TestExpiryDropsWholeSlicesAndTheirSeries(t *testing.T) {
	n := start(t, cpu(), plenty)
	old, late := point{"old", today - 3*day}, point{"a", today - 3*day}
	n.do(ingest(points{old: 1, a: 1}))
	n.do(ingest(points{late: 2}), in(1, 1))
	n.do(expire(today + day/2))
	n.want(points{a: 1})
	if got := n.keys(store.SeriesIndex); got != 1 {
		t.Errorf("%d series remain, want 1", got)
	}
	n.do(&plan.Commit{Txn: plan.TxnID{1}, Statements: 1})
	n.want(points{a: 1, late: 2})
	n.do(expire(today))
	n.do(ingest(points{{"old", today}: 3}))
	n.want(points{a: 1, {"old", today}: 3})
}

func TestExpiryObeysTheMinimumSchemaVersion(t *testing.T) {
	n := start(t, cpu(), plenty)
	n.do(ingest(points{a: 1}))
	n.do(&plan.Floor{Collection: cpuID, Version: 2})
	n.wantError(dberr.SchemaChanged, expire(today+day))
}

func TestDeletesWorkOnAFullDisk(t *testing.T) {
	n := start(t, cpu(), plenty)
	n.do(ingest(points{a: 1, b: 1, {"b", today - day}: 1}))
	n.full.Store(true)
	n.wantError(dberr.DiskFull, ingest(points{a: 2}))
	n.wantError(dberr.DiskFull, ingest(points{a: 2}), in(1, 1))
	n.do(remove(ofHost("a")))
	n.do(expire(today))
	n.want(points{b: 1})
	n.full.Store(false)
	n.do(ingest(points{a: 2}))
	n.want(points{a: 2, b: 1})
}

func TestAPurgeForgetsTheSeriesInMemory(t *testing.T) {
	desc := cpu()
	desc.Life = catalog.Building
	n := start(t, desc, plenty)
	n.do(ingest(points{a: 1, b: 1}))
	n.do(&plan.Truncate{Table: cpuTable})
	n.do(ingest(points{a: 2}))
	n.crash()
	n.want(points{a: 2})
}

func TestRowsMustMatchTheDescriptor(t *testing.T) {
	n := start(t, cpu(), plenty)
	for _, spoil := range []func(*plan.Ingest){
		func(op *plan.Ingest) { op.Rows.Columns[0] = 99 },
		func(op *plan.Ingest) { op.Rows.Columns[0] = hostColumn },
		func(op *plan.Ingest) { op.Rows.Fields[0].Type = value.Of(value.Float8) },
		func(op *plan.Ingest) { op.Rows.Series[0] = "\x04\x01x" },
	} {
		op := ingest(points{a: 1})
		spoil(op)
		n.wantError(dberr.ProtocolViolation, op)
	}
	n.want(points{})
}
