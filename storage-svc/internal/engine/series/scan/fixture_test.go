package scan

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/store"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const (
	second = int64(time.Second)
	hour   = int64(time.Hour)
	// today is a midnight in 2026.
	today = 20_800 * 24 * hour
)

// These are the positions of the columns in a fixture's descriptor.
const (
	timeAt = iota
	hostAt
	regionAt
	firstFieldAt
)

// fixture is one collection in a store of its own.
type fixture struct {
	t      testing.TB
	db     *pebble.DB
	desc   *catalog.Collection
	source store.Source // without a view
	series []Series
	stamp  uint64
}

// newFixture creates a collection with the tags host and region and with fields of the given kinds.
func newFixture(t testing.TB, slice int64, kinds ...value.Kind) *fixture {
	cache := pebble.NewCache(64 << 20)
	defer cache.Unref()
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), Comparer: mvcc.Comparer, DisableWAL: true, Cache: cache})
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	desc := &catalog.Collection{ID: 20000, Series: &catalog.SeriesOptions{Slice: slice / second}}
	roles := map[int]catalog.SeriesRole{timeAt: catalog.TimeRole, hostAt: catalog.TagRole, regionAt: catalog.TagRole}
	for i, kind := range append([]value.Kind{value.Timestamptz, value.Text, value.Text}, kinds...) {
		desc.Columns = append(desc.Columns, catalog.Column{ID: uint32(i + 1), Type: value.Of(kind), SeriesRole: roles[i]})
	}
	return &fixture{t: t, db: db, desc: desc, source: store.Source{Layout: store.NewLayout(1, desc), Last: catalog.VShards - 1}}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// addSeries adds n series, spread over the given number of vshards. Every third one has no region.
func (f *fixture) addSeries(n, vshards int) {
	for i := range n {
		tags := series.AppendTag(nil, hostAt+1, fmt.Sprint("host", i))
		if i%3 != 2 {
			tags = series.AppendTag(tags, regionAt+1, fmt.Sprint("region", i%3))
		}
		f.series = append(f.series, Series{store.NewSeriesID(uint16(i*vshards/n), uint32(i)), series.Tags(tags)})
	}
}

// row is a point of the series at a position in fixture.series.
type row struct {
	series int
	time   int64
	fields []value.Value
}

func (f *fixture) set(prefix, value []byte) {
	check(f.t, f.db.Set(mvcc.AppendVersion(nil, prefix, 0), value, pebble.NoSync))
}

// write stores rows as one batch per slice.
func (f *fixture) write(rows []row) {
	b := &series.Batch{}
	var ids []store.SeriesID
	for _, s := range f.series {
		b.Series, ids = append(b.Series, s.Tags), append(ids, s.ID)
	}
	for _, r := range rows {
		b.SeriesOf, b.Times = append(b.SeriesOf, int32(r.series)), append(b.Times, r.time)
	}
	for i, c := range f.desc.Columns[firstFieldAt:] {
		vec := value.NewVec(c.Type, len(rows))
		for _, r := range rows {
			vec.Append(r.fields[i])
		}
		b.Columns, b.Fields = append(b.Columns, c.ID), append(b.Fields, vec)
	}
	f.stamp++
	for _, e := range f.source.EncodeBatches(b, ids) {
		f.set(f.source.BatchKey(nil, e.Slice, f.stamp), mvcc.AppendValue(nil, 0, e.Payload))
	}
}

func (f *fixture) writeMarker(m store.Marker) {
	f.stamp++
	f.set(f.source.MarkerKey(nil, f.stamp), mvcc.AppendValue(nil, 0, m.Append(nil)))
}

// open returns a source with a new view, which the caller closes.
func (f *fixture) open() store.Source {
	s := f.source
	s.View = mvcc.NewView(f.db, mvcc.Newest)
	return s
}

// maintain commits one step of maintenance and returns it.
func (f *fixture) maintain(step func(store.Source) (*store.Change, error)) *store.Change {
	s := f.open()
	change, err := step(s)
	check(f.t, errors.Join(err, s.View.Close()))
	if change == nil {
		return nil
	}
	for _, prefix := range change.Delete {
		key := mvcc.AppendVersion(nil, prefix, 0)
		_, closer, err := f.db.Get(key)
		check(f.t, err)
		check(f.t, errors.Join(closer.Close(), f.db.Delete(key, pebble.NoSync)))
	}
	for _, e := range change.Set {
		f.set(e.Prefix, e.Value)
	}
	return change
}

func (f *fixture) seal(nanos int64) *store.Change {
	return f.maintain(func(s store.Source) (*store.Change, error) { return s.Seal(f.t.Context(), s.SliceOf(nanos)) })
}

func (f *fixture) merge(nanos int64, all bool) *store.Change {
	return f.maintain(func(s store.Source) (*store.Change, error) { return s.Merge(f.t.Context(), s.SliceOf(nanos), all) })
}

func (f *fixture) applyMarker() *store.Change {
	return f.maintain(func(s store.Source) (*store.Change, error) { return s.ApplyMarker(f.t.Context()) })
}

// compact seals and merges the slice of a time completely.
func (f *fixture) compact(nanos int64) {
	for steps := 0; f.seal(nanos) != nil || f.merge(nanos, true) != nil; steps++ {
		if steps > 10_000 {
			f.t.Fatal("sealing and merging do not end")
		}
	}
}

// entries returns the entries of an index.
func (f *fixture) entries(index catalog.ID) (list []store.Entry) {
	view := f.open().View
	lower, upper := mvcc.IndexSpan(f.source.Shard, f.desc.ID, index, nil, nil)
	c, err := view.Scan(lower, upper, false)
	check(f.t, err)
	for c.Next() {
		list = append(list, store.Entry{Prefix: slices.Clone(c.Prefix()), Value: slices.Clone(c.Version().Value)})
	}
	check(f.t, errors.Join(c.Err(), c.Close(), view.Close()))
	return list
}

// scanAll returns an operation that reads all columns of all rows.
func (f *fixture) scanAll() *plan.SeriesScan {
	op := &plan.SeriesScan{SeriesSelection: plan.SeriesSelection{From: math.MinInt64, To: math.MaxInt64}}
	for _, c := range f.desc.Columns {
		op.Source.Columns, op.Source.Types = append(op.Source.Columns, c.ID), append(op.Source.Types, c.Type)
	}
	return op
}

// execute runs an operation and passes the scan to consume.
func (f *fixture) execute(op *plan.SeriesScan, consume func(*Scan) error) (err error) {
	c, s := &expr.Ctx{Context: f.t.Context()}, f.open()
	defer func() { err = errors.Join(err, s.View.Close()) }()
	selected, err := Select(c.Context, f.desc, &op.Source, &op.SeriesSelection, c, slices.Values(f.series), nil)
	if err != nil {
		return err
	}
	scan, err := Open(s, f.desc, op, selected, c, nil)
	if err != nil {
		return err
	}
	return errors.Join(consume(scan), scan.Close())
}

// query returns the result of an operation, with its aggregates finished as a gateway would do it.
func (f *fixture) query(op *plan.SeriesScan) (rows [][]value.Value, err error) {
	err = f.execute(op, func(scan *Scan) error {
		rows, err = f.collect(scan, exec.Final, op.Source.Aggregate)
		return err
	})
	return rows, err
}

// collect returns the rows of an operator, or with an aggregate its groups in sorted order.
func (f *fixture) collect(op exec.Operator, mode exec.AggMode, a *plan.Aggregate) (rows [][]value.Value, err error) {
	if a != nil {
		aggregation, err := exec.NewAggregation(mode, a.GroupBy, a.Calls)
		check(f.t, err)
		op = &exec.Aggregate{Input: op, Aggregation: aggregation, C: &expr.Ctx{}}
	}
	err = exec.Drain(f.t.Context(), op, func(b *value.Batch) error {
		for i := range b.N {
			rows = append(rows, b.Row(nil, i))
		}
		return nil
	})
	if a != nil {
		n := len(a.GroupBy)
		slices.SortFunc(rows, func(x, y []value.Value) int {
			return slices.CompareFunc(x[:n], y[:n], func(v, w value.Value) int { return value.CompareNulls(v, w, false, true) })
		})
	}
	return rows, err
}

func (f *fixture) column(at int) expr.Expr {
	return &expr.Column{Index: at, Typ: f.desc.Columns[at].Type}
}

func constant(v value.Value) expr.Expr { return &expr.Const{Value: v, Typ: v.Type()} }

func (f *fixture) call(name string, args ...expr.Expr) *expr.Call {
	var types []value.Type
	for _, arg := range args {
		types = append(types, arg.Type())
	}
	r, err := expr.ResolveFunc(name, types, expr.CallShape{})
	check(f.t, err)
	return &expr.Call{Func: r.Func.ID, Args: args, Typ: r.Ret}
}

func (f *fixture) aggregate(name string, columns ...int) expr.AggCall {
	var args []expr.Expr
	for _, at := range columns {
		args = append(args, f.column(at))
	}
	c := f.call(name, args...)
	return expr.AggCall{Func: c.Func, Args: args, Typ: c.Typ}
}

func (f *fixture) bucket(width int64) expr.Expr {
	return f.call("time_bucket", constant(value.NewInterval(0, 0, width/1000)), f.column(timeAt))
}

func (f *fixture) operator(op string, left, right expr.Expr) expr.Expr {
	r, err := expr.ResolveOperator(op, left.Type(), right.Type())
	check(f.t, err)
	return &expr.Call{Func: r.Func.ID, Args: []expr.Expr{left, right}, Typ: r.Ret}
}

func float(f float64) value.Value { return value.NewFloat(value.Float8, f) }

// compareRows returns an error for the first difference. Floats may differ by rounding.
func compareRows(got, want [][]value.Value) error {
	same := func(a, b value.Value) bool {
		return a.Kind() == b.Kind() && (a.IsNull() || value.Compare(a, b) == 0 ||
			a.Kind() == value.Float8 && math.Abs(a.Float()-b.Float()) < 1e-6)
	}
	for i := range min(len(got), len(want)) {
		if !slices.EqualFunc(got[i], want[i], same) {
			return fmt.Errorf("row %d:\n got %s\nwant %s", i, formatRow(got[i]), formatRow(want[i]))
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d rows, want %d", len(got), len(want))
	}
	return nil
}

func formatRow(row []value.Value) (texts []string) {
	for _, v := range row {
		if v.IsNull() {
			texts = append(texts, "NULL")
		} else {
			texts = append(texts, value.TextOf(v, nil))
		}
	}
	return texts
}
