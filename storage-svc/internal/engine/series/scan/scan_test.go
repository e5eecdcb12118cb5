package scan

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

func bigint(n int64) value.Value { return value.NewInt(value.Int8, n) }

func (f *fixture) want(op *plan.SeriesScan, rows ...[]value.Value) {
	f.t.Helper()
	got, err := f.query(op)
	check(f.t, errors.Join(err, compareRows(got, rows)))
}

// hostMetrics imitates the CPU table of the Time Series Benchmark Suite: every 10 seconds each
// host reports ten percentages, which follow a random walk. They are rounded to multiples of 1/scale.
func hostMetrics(t testing.TB, hosts int, hours int64, scale float64) *fixture {
	const fields = 10
	f := newFixture(t, 24*hour, slices.Repeat([]value.Kind{value.Float8}, fields)...)
	f.addSeries(hosts, hosts)
	r, levels := rand.New(rand.NewPCG(1, 0)), make([]float64, hosts*fields)
	for i := range levels {
		levels[i] = 100 * r.Float64()
	}
	var rows []row
	for time := int64(0); time < hours*hour; time += 10 * second {
		for host := range hosts {
			values := make([]value.Value, fields)
			for i := range values {
				level := &levels[host*fields+i]
				*level = min(100, max(0, *level+r.NormFloat64()))
				values[i] = float(math.Floor(*level*scale) / scale)
			}
			rows = append(rows, row{host, today + time, values})
		}
		if len(rows) >= 600 {
			f.write(rows)
			rows = rows[:0]
		}
	}
	f.write(rows)
	return f
}

// storedBytes returns the size of the keys and values of an index, before Pebble compresses them.
func (f *fixture) storedBytes(index catalog.ID) (n float64) {
	const versionBytes = 10
	for _, e := range f.entries(index) {
		n += float64(len(e.Prefix) + versionBytes + len(e.Value))
	}
	return n
}

func TestHostMetricsTakeLittleSpace(t *testing.T) {
	const hosts, hours = 4, 12
	for _, c := range []struct {
		name         string
		scale, limit float64
	}{{"whole percentages", 1, 0.7}, {"two decimals", 100, 1.5}} {
		f := hostMetrics(t, hosts, hours, c.scale)
		f.compact(today)
		perValue := f.storedBytes(store.BlockIndex) / (hosts * hours * 360 * 10)
		t.Logf("%s: %.2f bytes per value", c.name, perValue)
		if perValue > c.limit {
			t.Errorf("%s take more than %.1f bytes per value", c.name, c.limit)
		}
	}
}

// Prometheus writes many series, each with only a few samples in a run.
func TestScrapesTakeLittleSpace(t *testing.T) {
	const count, scrapes = 600, 64
	f := newFixture(t, 2*hour, value.Float8)
	f.addSeries(count, 2)
	r, counters, written := rand.New(rand.NewPCG(1, 0)), make([]float64, count), 0
	for scrape := range int64(scrapes) {
		var rows []row
		for s := range counters {
			counters[s] += float64(s % 2 * r.IntN(1000)) // Half of the series are constant.
			rows = append(rows, row{s, today + scrape*15*second + (int64(s)+r.Int64N(3))*1e6, []value.Value{float(counters[s])}})
		}
		if f.write(rows); scrape%4 == 3 {
			written += f.seal(today).Rows
			for change := f.merge(today, false); change != nil; change = f.merge(today, false) {
				written += change.Rows
			}
		}
	}
	perSample, perRow := f.storedBytes(store.BlockIndex)/(count*scrapes), float64(written)/(count*scrapes)
	t.Logf("%.2f bytes per sample, %.1f writes per row", perSample, perRow)
	if perSample > 2 || perRow > 3 {
		t.Error("want at most 2 bytes per sample and 3 writes per row")
	}
}

func TestLateRowRewritesOneBlock(t *testing.T) {
	f := newFixture(t, 24*hour, value.Int8)
	f.addSeries(1, 1)
	var rows []row
	for i := range int64(40_000) {
		rows = append(rows, row{0, today + i*second, []value.Value{bigint(1)}})
	}
	f.write(rows)
	f.compact(today)
	f.write([]row{{0, today + 20_000*second, []value.Value{bigint(3)}}})
	f.seal(today)
	if change := f.merge(today, true); change.Rows > 8192 || f.merge(today, true) != nil {
		t.Errorf("the merge rewrote %d rows, or needs more steps", change.Rows)
	}
	op := f.scanAll()
	op.Source.Aggregate = &plan.Aggregate{Calls: []expr.AggCall{f.aggregate("sum", firstFieldAt)}}
	f.want(op, []value.Value{value.NumericFromInt64(40_002)})
}

func TestMemoryLimitsScansAndMaintenance(t *testing.T) {
	const rowBytes = 16 + 9*10
	f := hostMetrics(t, 1, 24, 1)
	f.source.Memory = 128 << 10
	op := f.scanAll()
	s := f.open()
	input, err := openSegments(s, f.series, must(newLayout(f.desc, &op.Source)).fields, op.From, op.To)
	check(t, err)
	for segment := must(input.next(t.Context())); segment != nil; segment = must(input.next(t.Context())) {
		if segment.Rows*rowBytes > s.Memory {
			t.Errorf("the reader holds %d unsealed rows at once", segment.Rows)
		}
	}
	check(t, errors.Join(input.reader.Close(), s.View.Close()))
	for _, step := range []func() *store.Change{
		func() *store.Change { return f.seal(today) },
		func() *store.Change { return f.merge(today, true) },
	} {
		for change := step(); change != nil; change = step() {
			if change.Rows*rowBytes > 2*s.Memory {
				t.Errorf("one step wrote %d rows", change.Rows)
			}
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// The hidden series shares its block, its batch and its hour with the visible one.
func TestHiddenSeriesLeaveNoTrace(t *testing.T) {
	f := newFixture(t, 24*hour, value.Float8)
	f.addSeries(2, 1)
	f.series[0].Tags = series.Tags(series.AppendTag(nil, hostAt+1, "7"))
	f.series[1].Tags = series.Tags(series.AppendTag(nil, hostAt+1, "secret"))
	var rows []row
	for i := range int64(200) {
		rows = append(rows, row{0, today + i*second, []value.Value{float(float64(i * i % 101))}}, row{1, today + i*second, []value.Value{float(1e308)}})
	}
	f.write(rows)
	// This cast fails for the hidden series, and its error would quote the tag.
	number := &expr.Cast{X: f.column(hostAt), To: value.Of(value.Int8), Explicit: true}
	op := f.scanAll()
	op.Tags = f.operator("=", number, constant(bigint(7)))
	if _, err := f.query(op); err == nil {
		t.Fatal("the condition does not fail without the policy")
	}
	op.Policy = f.operator("<>", f.column(hostAt), constant(value.NewText("secret")))
	op.Source.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{number}, Calls: []expr.AggCall{f.aggregate("count"), f.aggregate("max", firstFieldAt)}}
	for range 2 {
		for _, op.Source.Filter = range []expr.Expr{nil, op.Tags} {
			f.want(op, []value.Value{bigint(7), bigint(200), float(100)})
		}
		f.compact(today)
	}

	s := f.open()
	selected := must(Select(t.Context(), f.desc, &op.Source, &op.SeriesSelection, &expr.Ctx{}, slices.Values(f.series), nil))
	if n := must(Count(t.Context(), s, selected, op.From, op.To)); len(selected) != 1 || n != 200 {
		t.Fatalf("a DELETE selects %d series with %d rows", len(selected), n)
	}
	check(t, s.View.Close())
	f.writeMarker(store.Marker{From: op.From, To: op.To, Series: []store.SeriesID{selected[0].ID}})
	for f.applyMarker() != nil {
	}
	op = f.scanAll()
	op.Source.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{f.column(hostAt)}, Calls: []expr.AggCall{f.aggregate("count")}}
	f.want(op, []value.Value{value.NewText("secret"), bigint(200)})

	op.Source.Aggregate.Calls = []expr.AggCall{f.aggregate("sum", firstFieldAt)}
	if _, err := f.query(op); dberr.CodeOf(err) != dberr.NumericValueOutOfRange {
		t.Errorf("a sum that overflows: got %v", err)
	}
}

// A filter that is always true forces the general operators, whose results the aggregator must match.
func TestAggregatorTakesOnlyWhatItComputesExactly(t *testing.T) {
	const smallAt, realAt, boolAt, wordAt = firstFieldAt, firstFieldAt + 1, firstFieldAt + 2, firstFieldAt + 3
	f := newFixture(t, 24*hour, value.Int2, value.Float4, value.Bool, value.Text)
	f.addSeries(300, 7)
	var rows []row
	for i := range 3000 {
		rows = append(rows, row{i % 300, today + int64(i)*61*second, []value.Value{
			value.NewInt(value.Int2, int64(i)), value.NewFloat(value.Float4, float64(i)/3), value.NewBool(i%7 == 0), value.NewText("w"),
		}})
	}
	f.write(rows)
	f.seal(today)
	interval := func(months int32, micros int64) expr.Expr { return constant(value.NewInterval(months, 0, micros)) }
	origin, time := constant(value.NewInt(value.Timestamptz, 1<<55+17)), f.column(timeAt)
	count, filtered := f.aggregate("count"), f.aggregate("count")
	filtered.Filter = f.column(boolAt)
	for name, c := range map[string]struct {
		fast    bool
		groupBy expr.Expr
		call    expr.AggCall
	}{
		"a bucket with an origin":    {true, f.call("time_bucket", interval(0, 1e10), time, origin), f.aggregate("avg", smallAt)},
		"date_bin":                   {true, f.call("date_bin", interval(0, 1e10), time, origin), f.aggregate("sum", smallAt)},
		"the maximum of a float4":    {true, f.column(hostAt), f.aggregate("max", realAt)},
		"the average of a float4":    {true, f.column(regionAt), f.aggregate("avg", realAt)},
		"the last boolean":           {true, f.column(hostAt), f.aggregate("last", boolAt, timeAt)},
		"a bucket of months":         {false, f.call("time_bucket", interval(1, 0), time), count},
		"date_trunc":                 {false, f.call("date_trunc", constant(value.NewText("day")), time), count},
		"a field as the group":       {false, f.column(boolAt), count},
		"the sum of a float4":        {false, f.column(hostAt), f.aggregate("sum", realAt)},
		"the last text":              {false, f.column(hostAt), f.aggregate("last", wordAt, timeAt)},
		"the count of a tag":         {false, f.column(hostAt), f.aggregate("count", regionAt)},
		"an aggregate with a filter": {false, f.column(hostAt), filtered},
	} {
		op := f.scanAll()
		op.Source.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{c.groupBy}, Calls: []expr.AggCall{c.call}}
		check(t, f.execute(op, func(scan *Scan) error {
			if _, fast := scan.output.(*aggregator); fast != c.fast {
				t.Errorf("%s: uses the aggregator: got %v, want %v", name, fast, c.fast)
			}
			return nil
		}))
		got := must(f.query(op))
		op.Source.Filter = constant(value.NewBool(true))
		if err := compareRows(got, must(f.query(op))); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBlockCounts(t *testing.T) {
	f := hostMetrics(t, 3, 4, 1)
	f.compact(today)
	for _, c := range []struct {
		name                         string
		width                        int64
		decoded, summarized, skipped int64
	}{{"hours", hour, 0, 2, 1}, {"minutes", 60 * second, 2, 0, 1}} {
		op := f.scanAll()
		op.CountBlocks, op.Tags = true, f.operator("<>", f.column(hostAt), constant(value.NewText("host1")))
		op.Source.Aggregate = &plan.Aggregate{GroupBy: []expr.Expr{f.bucket(c.width)}, Calls: []expr.AggCall{f.aggregate("avg", firstFieldAt)}}
		check(t, f.execute(op, func(scan *Scan) error {
			rows, err := f.collect(scan, exec.Final, nil)
			if wrong := compareRows(rows[len(rows)-1:], [][]value.Value{{bigint(c.decoded), bigint(c.summarized), bigint(c.skipped)}}); wrong != nil {
				t.Errorf("%s: %v", c.name, wrong)
			}
			return err
		}))
	}
}

func TestExtremeTimesKeepTheirNanoseconds(t *testing.T) {
	f := newFixture(t, hour, value.Bool)
	f.addSeries(1, 1)
	var want [][]value.Value
	times := []int64{series.MinTime, -1, 1, 2, series.MaxTime}
	for _, time := range times {
		f.write([]row{{0, time, []value.Value{{}}}})
		want = append(want, []value.Value{bigint(int64(f.series[0].ID)), bigint(time)})
	}
	op := f.scanAll()
	op.Source.Columns, op.Source.Types = []uint32{catalog.RowID, timeAt + 1}, []value.Type{value.Of(value.Int8), value.Of(value.Int8)}
	for _, time := range times {
		f.want(op, want...)
		f.compact(time)
	}
	f.want(op, want...)
}

func TestRateFollowsEachSeriesAcrossSlices(t *testing.T) {
	f := newFixture(t, hour, value.Float8)
	f.addSeries(2, 1)
	for i := range int64(3) {
		f.write([]row{{0, today + i*hour, []value.Value{float(float64(i * 3600))}}, {1, today + i*hour, []value.Value{float(float64(1e6 + i*7200))}}})
	}
	f.compact(today + hour)
	op := f.scanAll()
	op.Source.Aggregate = &plan.Aggregate{Calls: []expr.AggCall{f.aggregate("rate", firstFieldAt, timeAt)}}
	f.want(op, []value.Value{float(3)})
}

func TestSummarize(t *testing.T) {
	f := hostMetrics(t, 12, 2, 1)
	f.seal(today)
	f.write([]row{{0, today + 25*hour, make([]value.Value, 10)}})
	s := f.open()
	defer func() { check(t, s.View.Close()) }()
	for _, depth := range []engine.Depth{engine.QuickSample, engine.FullSample} {
		table := stats.Merge([]*stats.Summary{must(Summarize(t.Context(), s, f.desc, f.series, depth))}, 1)
		hosts, regions := table.Column(hostAt+1), table.Column(regionAt+1)
		if math.Abs(table.Rows-(12*720+1)) > 1 || math.Abs(hosts.Distinct-12) > 2 || math.Abs(regions.Nulls-1.0/3) > 0.1 {
			t.Errorf("depth %d: %.0f rows, %.1f hosts, and a share of %.2f without a region", depth, table.Rows, hosts.Distinct, regions.Nulls)
		}
	}
}

func TestSummarizeExtrapolatesFromASample(t *testing.T) {
	const count, hours = 5000, 6
	f := newFixture(t, hour, value.Int8)
	f.addSeries(count, 10)
	summarize := func() *stats.Table {
		s := f.open()
		defer func() { check(t, s.View.Close()) }()
		return stats.Merge([]*stats.Summary{must(Summarize(t.Context(), s, f.desc, f.series, engine.QuickSample))}, 1)
	}
	if rows := summarize().Rows; rows != 0 {
		t.Errorf("an empty collection has %.0f rows", rows)
	}
	for h := range int64(hours) {
		var rows []row
		for s := range count {
			rows = append(rows, row{s, today + h*hour, []value.Value{bigint(h)}})
		}
		f.write(rows)
	}
	table := summarize()
	if hosts := table.Column(hostAt + 1).Distinct; math.Abs(table.Rows-count*hours) > 10 || hosts < count/5 || hosts > count*5 {
		t.Errorf("got %.0f rows of %.0f hosts", table.Rows, hosts)
	}
}

func BenchmarkScan(b *testing.B) {
	f := hostMetrics(b, 100, 12, 1)
	f.compact(today)
	check(b, f.db.Flush())
	hosts := func(op string, name string) expr.Expr {
		return f.operator(op, f.column(hostAt), constant(value.NewText(name)))
	}
	var maxima []expr.AggCall
	for i := range 10 {
		maxima = append(maxima, f.aggregate("max", firstFieldAt+i))
	}
	mean := []expr.AggCall{f.aggregate("avg", firstFieldAt)}
	for _, c := range []struct {
		name      string
		tags      expr.Expr
		hours     int64
		aggregate *plan.Aggregate
	}{
		{"single-groupby", hosts("=", "host50"), 1, &plan.Aggregate{GroupBy: []expr.Expr{f.bucket(60 * second)}, Calls: maxima[:1]}},
		{"double-groupby", nil, 11, &plan.Aggregate{GroupBy: []expr.Expr{f.column(hostAt), f.bucket(hour)}, Calls: mean}},
		{"cpu-max-all-8", hosts(">", "host91"), 8, &plan.Aggregate{GroupBy: []expr.Expr{f.bucket(hour)}, Calls: maxima}},
		{"rows", hosts(">", "host91"), 8, nil},
	} {
		b.Run(c.name, func(b *testing.B) {
			op := f.scanAll()
			op.From = today + 1000*second
			op.To, op.Tags, op.Source.Aggregate = op.From+c.hours*hour, c.tags, c.aggregate
			b.ReportAllocs()
			for b.Loop() {
				check(b, f.execute(op, func(scan *Scan) error {
					return exec.Drain(b.Context(), scan, func(*value.Batch) error { return nil })
				}))
			}
		})
	}
}

func BenchmarkSeal(b *testing.B) {
	f := hostMetrics(b, 100, 4, 1)
	s, rows := f.open(), 0
	b.ReportAllocs()
	for b.Loop() {
		rows += must(s.Seal(b.Context(), s.SliceOf(today))).Rows
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(rows), "ns/row")
	check(b, s.View.Close())
}
