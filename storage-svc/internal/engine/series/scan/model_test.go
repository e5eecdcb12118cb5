package scan

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

const (
	floatAt = firstFieldAt + iota
	bigintAt
	integerAt
	textAt
)

const (
	modelSlice = 4 * hour
	// The model's rows lie in the two slices around the Unix epoch, so half of the times are negative.
	modelStart, modelEnd = -modelSlice, modelSlice
	modelInterval        = 20 * second
)

type modelPoint struct {
	series int
	time   int64
}

// model keeps every point in a map, and applies each write both to the map and to a fixture.
type model struct {
	*fixture
	random *rand.Rand
	points map[modelPoint][]value.Value
	// summarized counts the blocks that scans answered from their summaries.
	summarized int64
}

func newModel(t *testing.T, seed uint64) *model {
	f := newFixture(t, modelSlice, value.Float8, value.Int8, value.Int4, value.Text)
	f.addSeries(6, 3)
	return &model{fixture: f, random: rand.New(rand.NewPCG(seed, 0)), points: make(map[modelPoint][]value.Value)}
}

func (m *model) insert(rows []row) {
	m.write(rows)
	for _, r := range rows {
		p := modelPoint{r.series, r.time}
		if m.points[p] == nil {
			m.points[p] = make([]value.Value, len(r.fields))
		}
		for i, v := range r.fields {
			if !v.IsNull() {
				m.points[p][i] = v
			}
		}
	}
}

// randomTime returns a time on the grid of a series. The grids differ by a microsecond, so first
// and last have only one right answer.
func (m *model) randomTime(series int) int64 {
	return modelStart + m.random.Int64N((modelEnd-modelStart)/modelInterval)*modelInterval + int64(series)*1001
}

// randomFields returns the fields of a row. With odd, some are NULL or extreme.
func (m *model) randomFields(odd bool) []value.Value {
	r := m.random
	fields := []value.Value{
		float(float64(r.IntN(20000)-10000) / 100), value.NewInt(value.Int8, r.Int64N(1e6)-5e5),
		value.NewInt(value.Int4, r.Int64N(100)), value.NewText(strings.Repeat("x", r.IntN(4))),
	}
	if odd && r.IntN(30) == 0 {
		fields[0] = float([]float64{math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), math.Pi}[r.IntN(5)])
	}
	if odd && r.IntN(10) == 0 {
		fields[1] = value.NewInt(value.Int8, []int64{math.MinInt64, math.MaxInt64}[r.IntN(2)])
	}
	for i := range fields {
		if odd && r.IntN(4) == 0 {
			fields[i] = value.Value{}
		}
	}
	return fields
}

// insertStretch writes consecutive rows of one series.
func (m *model) insertStretch() {
	var rows []row
	s, odd := m.random.IntN(len(m.series)), m.random.IntN(4) == 0
	for time, n := m.randomTime(s), 1+m.random.IntN(600); n > 0 && time < modelEnd; time, n = time+modelInterval, n-1 {
		rows = append(rows, row{s, time, m.randomFields(odd)})
	}
	if m.random.IntN(5) == 0 {
		rows[m.random.IntN(len(rows))].fields[0] = float(math.NaN())
	}
	m.insert(rows)
}

// insertLate writes scattered rows, some of them twice.
func (m *model) insertLate() {
	var rows []row
	for range 1 + m.random.IntN(20) {
		s := m.random.IntN(len(m.series))
		time := m.randomTime(s) + m.random.Int64N(2)*7e6
		for range 1 + m.random.IntN(2) {
			rows = append(rows, row{s, time, m.randomFields(true)})
		}
	}
	m.insert(rows)
}

// randomRange returns a range whose ends often fall exactly on a row.
func (m *model) randomRange(longest int64) (from, to int64) {
	from = m.randomTime(m.random.IntN(len(m.series)))
	return from, from + m.random.Int64N(longest/modelInterval)*modelInterval + m.random.Int64N(2)
}

func (m *model) delete() {
	marker := store.Marker{All: m.random.IntN(4) == 0}
	marker.From, marker.To = m.randomRange(2 * hour)
	for _, s := range m.series {
		if !marker.All && m.random.IntN(3) == 0 {
			marker.Series = append(marker.Series, s.ID)
		}
	}
	if !marker.All && m.random.IntN(10) == 0 {
		marker.From, marker.To = math.MinInt64, math.MaxInt64
	}
	m.writeMarker(marker)
	maps.DeleteFunc(m.points, func(p modelPoint, _ []value.Value) bool {
		return marker.From <= p.time && p.time < marker.To && (marker.All || slices.Contains(marker.Series, m.series[p.series].ID))
	})
}

func (m *model) mutate() {
	somewhere := m.randomTime(0)
	switch n := m.random.IntN(20); {
	case n < 6:
		m.insertStretch()
	case n < 9:
		m.insertLate()
	case n < 10:
		m.delete()
	case n < 16:
		m.seal(somewhere)
	case n < 18:
		m.merge(somewhere, m.random.IntN(3) == 0)
	default:
		m.applyMarker()
	}
}

// expect returns the rows of the model that an operation selects, in the order of a plain scan.
func (m *model) expect(op *plan.SeriesScan, hidden int) *value.Batch {
	points := slices.SortedFunc(maps.Keys(m.points), func(a, b modelPoint) int {
		return cmp.Or(cmp.Compare(m.source.SliceOf(a.time), m.source.SliceOf(b.time)), a.series-b.series, cmp.Compare(a.time, b.time))
	})
	b := value.NewBatch(op.Source.Types, len(points))
	for _, p := range points {
		s := m.series[p.series]
		if p.series == hidden || p.time < op.From || p.time >= op.To || s.ID.VShard() < m.source.First || s.ID.VShard() > m.source.Last {
			continue
		}
		values := []value.Value{timeAt: value.NewInt(value.Timestamptz, series.ToSQL(p.time)), regionAt: {}}
		for column, tag := range s.Tags.All() {
			values[column-1] = value.NewText(tag)
		}
		b.AppendRow(append(values, m.points[p]...))
	}
	return b
}

func (m *model) randomAggregate() *plan.Aggregate {
	a := &plan.Aggregate{Calls: []expr.AggCall{m.aggregate("count"), m.aggregate("min", timeAt), m.aggregate("max", timeAt)}}
	for _, at := range []int{floatAt, bigintAt, integerAt} {
		if m.random.IntN(3) > 0 {
			for _, name := range []string{"count", "sum", "avg", "min", "max"} {
				a.Calls = append(a.Calls, m.aggregate(name, at))
			}
		}
		for _, name := range []string{"first", "last"} {
			if m.random.IntN(2) == 0 {
				a.Calls = append(a.Calls, m.aggregate(name, at, timeAt))
			}
		}
	}
	if m.random.IntN(4) == 0 {
		a.Calls = append(a.Calls, m.aggregate("count", textAt))
	}
	width := []int64{hour, hour, 24 * hour, 7 * 60 * second}[m.random.IntN(4)]
	for _, e := range []expr.Expr{m.column(regionAt), m.bucket(width), m.call("upper", m.column(hostAt))} {
		if m.random.IntN(2) == 0 {
			a.GroupBy = append(a.GroupBy, e)
		}
	}
	return a
}

// verify compares scans of one random selection with the model. With whole, it selects all rows.
func (m *model) verify(whole bool) error {
	op, hidden := m.scanAll(), -1
	if !whole && m.random.IntN(2) == 0 {
		op.From, op.To = m.randomRange(6 * hour)
	}
	if !whole && m.random.IntN(2) == 0 {
		hidden = m.random.IntN(len(m.series))
		op.Policy = m.operator("<>", m.column(hostAt), constant(value.NewText(fmt.Sprint("host", hidden))))
	}
	rows := m.expect(op, hidden)
	evaluate := func(a *plan.Aggregate) [][]value.Value {
		copied := value.NewBatch(op.Source.Types, rows.N)
		copied.AppendRange(rows, 0, rows.N)
		result, err := m.collect(&exec.Batches{List: []*value.Batch{copied}}, exec.Complete, a)
		check(m.t, err)
		return result
	}
	compare := func(what string, change func(*plan.Source), want [][]value.Value) error {
		changed := *op
		change(&changed.Source)
		got, err := m.query(&changed)
		if err = cmp.Or(err, compareRows(got, want)); err != nil {
			return fmt.Errorf("%s in [%d, %d): %w", what, op.From, op.To, err)
		}
		return nil
	}

	plain, a := evaluate(nil), m.randomAggregate()
	groups := evaluate(a)
	limit, desc := 1+m.random.IntN(300), m.random.IntN(2) == 0
	var filter expr.Expr
	top := slices.Clone(plain)
	if m.random.IntN(2) == 0 {
		filter = &expr.IsNull{X: m.column(textAt)}
		top = slices.DeleteFunc(top, func(row []value.Value) bool { return !row[textAt].IsNull() })
	}
	slices.SortFunc(top, func(x, y []value.Value) int { return value.CompareNulls(x[timeAt], y[timeAt], desc, false) })
	return errors.Join(
		compare("rows", func(*plan.Source) {}, plain),
		compare("aggregator", func(s *plan.Source) { s.Aggregate = a }, groups),
		compare("general aggregate", func(s *plan.Source) { s.Aggregate, s.Filter = a, constant(value.NewBool(true)) }, groups),
		compare("limit", func(s *plan.Source) { s.Limit = int64(limit) }, plain[:min(limit, len(plain))]),
		compare("first rows by time", func(s *plan.Source) {
			s.Filter, s.OrderBy, s.Limit = filter, []expr.SortKey{{X: m.column(timeAt), Desc: desc}}, int64(limit)
		}, top[:min(limit, len(top))]),
		m.countSummarized(*op, a),
	)
}

// countSummarized also checks that the aggregator accepts an aggregate, since otherwise verify would not test it.
func (m *model) countSummarized(op plan.SeriesScan, a *plan.Aggregate) error {
	op.Source.Aggregate = a
	return m.execute(&op, func(scan *Scan) error {
		if _, ok := scan.output.(*aggregator); !ok {
			return errors.New("the aggregate does not use the aggregator")
		}
		err := exec.Drain(m.t.Context(), scan, func(*value.Batch) error { return nil })
		m.summarized += scan.segments.reader.Counts().Summarized
		return err
	})
}

// Stored summaries, decoded columns and the general operators must agree with a map of points,
// at every stage of sealing, merging and deleting.
func TestScansAgreeWithModel(t *testing.T) {
	defer func(old int) { maxGroupBytes = old }(maxGroupBytes)
	var seeds []uint64
	for i := range uint64(length.Of(4, 16, 1000)) {
		seeds = append(seeds, i+1)
	}
	if testing.Short() { // The model has one goroutine, so more seeds would not help the race detector.
		seeds = seeds[:2]
	}
	var summarized int64
	for s := range seed.Each(t, seeds...) {
		m := newModel(t, s)
		// With little memory, scans take several rounds and merges take several portions.
		m.source.Memory, maxGroupBytes = []int{0, 16 << 10, 64 << 10, 4 << 10}[s%4], []int{8 << 20, 2 << 10, 8 << 20}[s%3]
		for step := range 160 {
			if m.mutate(); step%8 == 7 {
				check(t, m.verify(false))
			}
			if step == 130 && s%2 == 1 {
				m.source.First = 1 // A split leaves rows of another shard in the batches.
			}
		}
		for m.applyMarker() != nil {
		}
		check(t, m.verify(true))
		m.compact(modelStart)
		m.compact(modelEnd - 1)
		check(t, errors.Join(m.verify(true), m.verify(false), m.verify(false)))
		if batches, markers := len(m.entries(store.BatchIndex)), len(m.entries(store.MarkerIndex)); batches+markers > 0 {
			t.Errorf("%d batches and %d markers remain", batches, markers)
		}
		summarized += m.summarized
	}
	if _, single := seed.Given(t); summarized == 0 && !single {
		t.Error("no scan used a stored summary")
	}
}

func TestModelCatchesPlantedFaults(t *testing.T) {
	const peak = 1234.5
	for name, plant := range map[string]func(*model){
		"a wrong maximum in a summary": func(m *model) {
			pattern := func(f float64) []byte { return binary.LittleEndian.AppendUint64(nil, math.Float64bits(f)) }
			for _, e := range m.entries(store.BlockIndex) {
				m.set(e.Prefix, bytes.Replace(e.Value, pattern(peak), pattern(peak+1), 1))
			}
		},
		"a marker that is older than the rows it should delete": func(m *model) {
			m.insert([]row{{1, 0, m.randomFields(false)}})
			m.set(m.source.MarkerKey(nil, m.stamp-1), append([]byte{0, 0, 0}, (&store.Marker{To: 1, Series: []store.SeriesID{m.series[1].ID}}).Append(nil)...))
			delete(m.points, modelPoint{1, 0})
		},
		"an overwrite that is ordered before the row it replaces": func(m *model) {
			m.stamp += 2
			m.insert([]row{{1, 0, m.randomFields(false)}})
			m.stamp -= 2
			m.insert([]row{{1, 0, m.randomFields(false)}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newModel(t, 1)
			var rows []row
			for time := int64(0); time < hour; time += modelInterval {
				rows = append(rows, row{0, time, m.randomFields(false)})
			}
			rows[50].fields[0] = float(peak)
			m.insert(rows)
			m.compact(0)
			verify := func() (err error) {
				for range 10 {
					err = cmp.Or(err, m.verify(true))
				}
				return err
			}
			check(t, verify())
			if plant(m); verify() == nil {
				t.Error("the model test does not notice the fault")
			}
		})
	}
}
