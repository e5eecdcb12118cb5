package stats

// pool accumulates the shards' statistics of one column or index prefix.
type pool struct {
	rows, seen, nulls float64
	sketch            sketch
	points            []point
}

func poolOf[K comparable](pools map[K]*pool, key K, s *Summary, values sketch) *pool {
	p := pools[key]
	if p == nil {
		p = &pool{}
		pools[key] = p
	}
	p.rows += s.Rows
	p.seen += float64(s.seen)
	p.sketch.mergeSketch(values)
	return p
}

// Merge combines the summaries of some shards into the statistics of a table. share is the fraction
// of all keys that these shards own. The other shards are assumed to be similar.
func Merge(shards []*Summary, share float64) *Table {
	t := &Table{columns: map[uint32]*Column{}, prefixes: map[prefix]float64{}}
	columns, prefixes := map[uint32]*pool{}, map[prefix]*pool{}
	for _, s := range shards {
		if s.Rows == 0 {
			continue
		}
		t.Rows += s.Rows / share
		t.Bytes += s.bytes / share
		for _, c := range s.columns {
			p := poolOf(columns, c.id, s, c.sketch)
			p.nulls += c.nulls
			for _, x := range c.points {
				// Some shards may have sampled before a change of the column's type, and others after
				// it.
				if len(p.points) == 0 || p.points[0].v.Type() == x.v.Type() {
					p.points = append(p.points, x)
				}
			}
		}
		for _, x := range s.prefixes {
			poolOf(prefixes, x.prefix, s, x.sketch)
		}
	}
	for id, p := range columns {
		t.columns[id] = p.computeColumn(t.Rows)
	}
	for id, p := range prefixes {
		t.prefixes[id] = p.sketch.estimateDistinct(t.Rows, p.seen/t.Rows)
	}
	return t
}

// computeColumn computes the statistics of a column in a table with the given number of rows.
func (p *pool) computeColumn(rows float64) *Column {
	c := &Column{Nulls: min(p.nulls/p.rows, 1)}
	all := 1 - c.Nulls
	c.Distinct = p.sketch.estimateDistinct(rows*all, p.seen/rows)
	points := condensePoints(p.points, sureHits)
	var sum, below float64
	for _, x := range points {
		sum += x.rows
	}
	// If most values were too long to keep, the points do not represent them.
	scale := 1 / p.rows
	if sum > p.rows*all/2 {
		scale = all / sum
	}
	rest, others := all, c.Distinct
	for _, x := range points {
		share := x.rows * scale
		if x.hits > 0 {
			c.steps = append(c.steps, step{x.v, below, share})
			rest, others = rest-share, others-1
		} else {
			c.steps = append(c.steps, step{x.v, below + share/2, 0})
		}
		below += share
	}
	c.other = min(max(rest/max(others, 1), 1/rows), 1)
	c.edge = max(rest, 0) / (4 * maxBounds)
	return c
}
