package stats

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

const (
	maxColumns  = 100 // columns per table that get statistics
	maxPrefixes = 64
	maxValue    = 64 // bytes kept per value
)

// Collector builds a Summary. It must be used by one goroutine.
type Collector struct {
	sum     Summary
	places  []int   // position in a row of each of sum.columns
	parts   [][]int // positions in sum.columns for each of sum.prefixes
	hashes  []uint64
	stretch uint32
	weight  float64

	// Rows are chosen by priority sampling (Duffield, Lund and Thorup 2007), which accounts for
	// their weights.
	rand      *rand.Rand
	size      int
	drawn     []drawn
	threshold float64 // the highest priority that was rejected
}

type drawn struct {
	vals             []value.Value
	weight, priority float64
}

// NewCollector returns a Collector for the rows of a table. It derives common values and histogram
// bounds from a sample of size rows.
func NewCollector(t *catalog.Collection, size int, r *rand.Rand) *Collector {
	c := &Collector{rand: r, size: size}
	for i := range t.Columns {
		if col := &t.Columns[i]; value.Orderable(col.Type) && len(c.places) < maxColumns {
			c.places, c.sum.columns = append(c.places, i), append(c.sum.columns, columnSummary{id: col.ID})
		}
	}
	c.hashes = make([]uint64, len(c.places))
	c.registerIndex(0, t.PrimaryKey)
	for i := range t.Indexes {
		var ids []uint32
		for _, p := range t.Indexes[i].Parts {
			ids = append(ids, p.Column)
		}
		c.registerIndex(t.Indexes[i].ID, ids)
	}
	return c
}

// registerIndex registers the key prefixes of an index for counting, up to its first expression.
func (c *Collector) registerIndex(index catalog.ID, ids []uint32) {
	var parts []int
	for _, id := range ids {
		i := slices.IndexFunc(c.sum.columns, func(s columnSummary) bool { return s.id == id })
		if i < 0 || len(c.parts) == maxPrefixes {
			return
		}
		parts = append(parts, i)
		c.parts = append(c.parts, parts)
		c.sum.prefixes = append(c.sum.prefixes, prefixSummary{prefix: prefix{index, len(parts)}})
	}
}

// Stretch starts a run of adjacent rows, each of which represents weight rows of the table.
func (c *Collector) Stretch(weight float64) {
	c.stretch++
	c.weight = weight
}

// Add adds a row of the current stretch, with all columns of the table. It does not retain the
// row's memory.
func (c *Collector) Add(row []value.Value, bytes int) {
	c.sum.seen++
	c.sum.Rows += c.weight
	c.sum.bytes += c.weight * float64(bytes)
	for i, at := range c.places {
		c.hashes[i] = value.Hash(0, row[at])
		if col := &c.sum.columns[i]; row[at].IsNull() {
			col.nulls += c.weight
		} else {
			col.sketch.add(c.hashes[i], c.stretch)
		}
	}
	for i, parts := range c.parts {
		h := c.hashes[parts[0]]
		for _, p := range parts[1:] {
			h = value.Hash(h, value.NewInt(value.Int8, int64(c.hashes[p])))
		}
		c.sum.prefixes[i].sketch.add(h, c.stretch)
	}
	priority := c.weight / (1 - c.rand.Float64())
	if priority <= c.threshold {
		return
	}
	vals := make([]value.Value, len(c.places))
	for i, at := range c.places {
		vals[i] = truncateValue(row[at]).Clone()
	}
	if c.drawn = append(c.drawn, drawn{vals, c.weight, priority}); len(c.drawn) == 2*c.size {
		slices.SortFunc(c.drawn, func(a, b drawn) int { return cmp.Compare(b.priority, a.priority) })
		c.drawn, c.threshold = c.drawn[:c.size], c.drawn[c.size].priority
	}
}

// truncateValue truncates a long string to a prefix that is still longer than maxValue. It returns NULL
// for any other long value.
func truncateValue(v value.Value) value.Value {
	const cut = maxValue + 4 // room for one more character
	switch s := v.Str(); {
	case len(s) <= cut:
		return v
	case v.Kind() == value.Bytea:
		return value.NewString(value.Bytea, s[:cut])
	case kindFamily(v.Kind()) == value.Text:
		return value.NewString(v.Kind(), strings.ToValidUTF8(s[:cut], ""))
	}
	return value.Value{}
}

// Summary finishes the collection and returns the result.
func (c *Collector) Summary() *Summary {
	sum := c.sum
	hits := uint32(1)
	if c.threshold == 0 && sum.Whole() {
		hits = sureHits // The sample contains every row.
	}
	var all float64
	for _, d := range c.drawn {
		all += max(d.weight, c.threshold)
	}
	points := make([]point, 0, len(c.drawn))
	for i := range sum.columns {
		points = points[:0]
		for _, d := range c.drawn {
			p := point{v: d.vals[i], rows: max(d.weight, c.threshold) * sum.Rows / all}
			if len(p.v.Str()) <= maxValue {
				p.hits = hits
			}
			if !p.v.IsNull() {
				points = append(points, p)
			}
		}
		sum.columns[i].points = condensePoints(points, 2)
	}
	return &sum
}
