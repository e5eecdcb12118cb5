package series_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

func groupedByHost() plan.Source {
	s := cpuSource()
	s.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{&expr.Column{Index: 1, Typ: textType}}}
	return s
}

// hosts returns one point for each of the hosts in [from, to).
func hosts(from, to int, time int64) points {
	p := points{}
	for i := from; i < to; i++ {
		p[point{hostName(i), time}] = int64(i)
	}
	return p
}

func TestOneSeriesAboveTheLimitIsRefused(t *testing.T) {
	const memory, step = 512 << 20, 10_000
	desc := cpu()
	desc.Series.MaxSeries = length.Of[int64](2*step, 1_000_000, 1_000_000)
	if testing.Short() { // A million series take minutes with the race detector.
		desc.Series.MaxSeries = 2 * step
	}
	limit := int(desc.Series.MaxSeries)
	n := start(t, desc, memory)
	for from := 0; from < limit; from += step {
		n.do(ingest(hosts(from, from+step, today)))
	}
	for range 2 {
		err := n.wantError(dberr.ProgramLimitExceeded, ingest(hosts(limit-1, limit+1, today+day)))
		if !strings.Contains(err.Error(), `tag "host"`) {
			t.Errorf("the error does not name the tag: %v", err)
		}
		n.wantSelected(ofHost(hostName(limit-1)), hosts(limit-1, limit, today))
		if used := n.metric("memory_bytes"); used > memory || n.metric("evictions_total") > 0 {
			t.Errorf("the series take %d bytes, or some were evicted", used)
		}
		n.crash()
	}
	n.do(ingest(hosts(limit, limit+1, today-day))) // A series that has ended does not count.

	partial := ingest(hosts(limit-1, limit+3, today+day))
	partial.Partial = true
	key := wire.Idempotency{Session: [16]byte{1}}.Statement().Evaluation()
	for _, op := range []plan.Op{partial, &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence}} {
		// The series that had ended is known, so it may continue.
		if stored, refused, err := n.execute(op, keyed(key)); err != nil || stored != 2 || len(refused) != 2 {
			t.Errorf("%T: stored %d rows and refused %v, %v; want 2 and 2", op, stored, refused, err)
		}
	}
	n.wantSelected(plan.SeriesSelection{From: today + day, To: today + 2*day}, hosts(limit-1, limit+1, today+day))
}

func TestSeriesThatDoNotFitInMemoryWork(t *testing.T) {
	const memory, perDay, days = 64 << 10, 200, 10
	for _, firstDay := range []int64{1 - days, 0} { // Only the last day is active, or all days are.
		t.Run(fmt.Sprint("from day ", firstDay), func(t *testing.T) {
			n, all := start(t, cpu(), memory), points{}
			for round := range int64(2) {
				for d := range days {
					p := hosts(d*perDay, (d+1)*perDay, today+(firstDay+int64(d))*day+round*day/2)
					n.do(ingest(p))
					maps.Copy(all, p)
					if used := n.metric("memory_bytes"); used > memory {
						t.Fatalf("the series take %d bytes", used)
					}
				}
				n.want(all)
				recent := maps.Clone(all)
				maps.DeleteFunc(recent, func(p point, _ int64) bool { return p.time < today+day/4 })
				n.wantSelected(plan.SeriesSelection{From: today + day/4, To: everything.To}, recent)
				n.crash()
			}
			n.want(all)
			if got := n.keys(store.SeriesIndex); got != perDay*days {
				t.Errorf("there are %d series, want %d", got, perDay*days)
			}
		})
	}
}

func TestConditionsOnTagsSelectTheRightSeries(t *testing.T) {
	n := start(t, cpu(), plenty)
	equal, _ := expr.CompareFunc(expr.EQ, textType, textType)
	host := &expr.Column{Index: 1, Typ: textType}
	name := func(i int) expr.Expr { return &expr.Const{Value: value.NewText(hostName(i)), Typ: textType} }
	is := func(args ...expr.Expr) expr.Expr {
		return &expr.Call{Func: equal, Typ: value.Of(value.Bool), Args: args}
	}
	among := func(list ...expr.Expr) *expr.In { return &expr.In{X: host, List: list, Eq: equal} }
	parameter := func(r *wire.ExecuteRequest) { r.Params = []value.Value{value.NewText(hostName(2))} }
	for _, count := range []int{3, 5} { // The second round has series that were added after the first scans.
		n.do(ingest(hosts(0, count, today)))
		for _, c := range []struct {
			condition expr.Expr
			from, to  int
		}{
			{is(name(1), host), 1, 2},
			{is(host, &expr.Param{Index: 0, Typ: textType}), 2, 3},
			{is(host, &expr.Const{Typ: textType}), 0, 0},
			{is(host, host), 0, count},
			{among(name(4), name(2), name(3)), 2, count},
			{among(name(0), host), 0, count},
			{&expr.In{X: host, List: []expr.Expr{name(0)}, Eq: equal, Negate: true}, 1, count},
			{&expr.Or{Args: []expr.Expr{is(host, name(0)), among(name(1))}}, 0, 2},
			{&expr.Or{Args: []expr.Expr{is(host, name(0)), is(name(1), name(1))}}, 0, count},
			{&expr.And{Args: []expr.Expr{among(name(0), name(1)), among(name(1), name(2))}}, 1, 2},
		} {
			s := everything
			s.Tags = c.condition
			n.wantSelected(s, hosts(c.from, c.to, today), parameter)
		}
	}
}

// BenchmarkSelectOneOfManySeries reads one of 200,000 series whose rows are sealed.
func BenchmarkSelectOneOfManySeries(b *testing.B) {
	n := start(b, cpu(), plenty)
	for from := 0; from < 200_000; from += 10_000 {
		n.do(ingest(hosts(from, from+10_000, today)))
	}
	n.do(remove(ofHost(hostName(0))))
	n.await("the rows are sealed", func() bool { return n.keys(store.MarkerIndex) == 0 })
	b.ReportAllocs()
	for b.Loop() {
		n.wantSelected(ofHost(hostName(7)), hosts(7, 8, today))
	}
}
