package exec

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// AggMode selects the input and output of an Aggregate.
type AggMode uint8

const (
	// Complete reads rows and yields results.
	Complete AggMode = iota
	// Partial reads rows and yields, for each group, its values followed by the
	// partial states of the calls (expr.PartialTypes).
	Partial
	// Final merges the Partial output of any number of shards and yields results.
	Final
)

// Aggregation is a compiled list of aggregates over groups. It is immutable.
type Aggregation struct {
	groupBy  []Compiled
	calls    []aggCall
	mode     AggMode
	keyTypes []value.Type
	types    []value.Type // output column types
}

type aggCall struct {
	call   expr.AggCall
	inputs []Compiled
	filter *Compiled
	// retainsInput is set if the state grows with the input, as for array_agg.
	retainsInput bool
	// grows is set if the state is splittable but has no fixed size, as for rate and histogram.
	grows   bool
	partial int // number of columns in the partial state
}

// stateSize returns the size of a state that grows, and 0 for all others.
func (c *aggCall) stateSize(state expr.Aggregate) int {
	if c.grows {
		return state.Size()
	}
	return 0
}

// NewAggregation compiles grouping and calls. In mode Final only the types of
// groupBy matter: the groups' values are the first columns of the input.
func NewAggregation(mode AggMode, groupBy []expr.Expr, calls []expr.AggCall) (*Aggregation, error) {
	a := &Aggregation{mode: mode}
	var err error
	if mode == Final {
		groupBy = slices.Clone(groupBy)
		for i, g := range groupBy {
			groupBy[i] = &expr.Column{Index: i, Typ: g.Type()}
		}
	}
	if a.groupBy, err = CompileAll(groupBy); err != nil {
		return nil, err
	}
	a.keyTypes = Types(a.groupBy)
	a.types = slices.Clone(a.keyTypes)
	for i := range calls {
		c := aggCall{call: calls[i], grows: expr.Grows(&calls[i])}
		if mode != Complete {
			partial := expr.PartialTypes(&c.call)
			c.partial = len(partial)
			if mode == Partial {
				a.types = append(a.types, partial...)
			}
		}
		if mode != Partial {
			a.types = append(a.types, calls[i].Typ)
		}
		if mode != Final {
			if c.inputs, err = CompileAll(expr.AggInputs(&c.call)); err != nil {
				return nil, err
			}
			if f := calls[i].Filter; f != nil {
				cf, err := Compile(f)
				if err != nil {
					return nil, err
				}
				c.filter = &cf
			}
			c.retainsInput = !expr.Splittable(&c.call)
		}
		a.calls = append(a.calls, c)
	}
	return a, nil
}

// Types returns the types of the columns that the aggregation yields.
func (a *Aggregation) Types() []value.Type { return a.types }

// Aggregate is a hash aggregation. It yields one row per group, in order of first appearance, with
// the grouping values followed by the columns of each call. Without grouping it yields exactly one
// row, even for empty input.
type Aggregate struct {
	Input Operator
	*Aggregation
	C      *expr.Ctx
	Memory *Budget
	Sets   []GroupingSet // nil means one set with all grouping values

	groups   *table
	states   []expr.Aggregate // group-major
	at       int
	done     bool
	charged  int // total bytes charged
	tables   int // the part of charged for groups and fixed-size states
	in, keys value.Batch
	key      value.Batch // the key of one row in one grouping set
	args     []value.Value
}

// stateBytes is the estimated size of a fixed-size aggregate state.
const stateBytes = 96

var _ Operator = (*Aggregate)(nil)

// Next fills b with the next groups.
func (a *Aggregate) Next(ctx context.Context, b *value.Batch) error {
	if !a.done {
		if err := a.readInput(ctx); err != nil {
			return err
		}
		a.done = true
	}
	b.Reset(a.types)
	if a.at >= a.groups.len() {
		_ = a.Memory.Use(-a.charged, "aggregation")
		a.charged = 0
		return io.EOF
	}
	for i := range b.Cols {
		b.Cols[i].Grow(min(a.groups.len()-a.at, BatchRows))
	}
	for ; a.at < a.groups.len() && b.N < BatchRows; a.at++ {
		if err := a.appendGroup(b, a.at); err != nil {
			return err
		}
	}
	return nil
}

func (a *Aggregate) readInput(ctx context.Context) error {
	a.groups = newTable(a.keyTypes)
	if len(a.groupBy) == 0 {
		none := value.Batch{N: 1}
		if _, err := a.findOrCreateGroup(&none, 0); err != nil {
			return err
		}
	}
	if err := a.createTotalGroups(); err != nil {
		return err
	}
	for {
		err := a.Input.Next(ctx, &a.in)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if a.in.N == 0 {
			continue
		}
		if err := a.addBatch(); err != nil {
			return err
		}
	}
}

// addBatch aggregates the rows of a.in.
func (a *Aggregate) addBatch() error {
	grouped := len(a.groupBy) > 0
	if grouped {
		if err := evalAll(a.C, a.groupBy, a.keyTypes, &a.in, &a.keys); err != nil {
			return err
		}
	}
	kept, groups := 0, []int{0} // groups: the current row's group in each set
	if a.Sets != nil {
		groups = make([]int, len(a.Sets))
	}
	for row := range a.in.N {
		var err error
		if grouped && a.Sets == nil {
			groups[0], err = a.findOrCreateGroup(&a.keys, row)
		}
		for set := 0; set < len(a.Sets) && err == nil; set++ {
			groups[set], err = a.groupIn(set, row)
		}
		if err != nil {
			return err
		}
		col := len(a.groupBy)
		for i := range a.calls {
			c := &a.calls[i]
			a.args = a.args[:0]
			if a.mode == Final {
				for range c.partial {
					a.args = append(a.args, a.in.Cols[col].At(row))
					col++
				}
				for _, g := range groups {
					state := a.states[g*len(a.calls)+i]
					before := c.stateSize(state)
					if err := state.Merge(a.args); err != nil {
						return err
					}
					kept += c.stateSize(state) - before
				}
				continue
			}
			if c.filter != nil {
				v, err := c.filter.Eval(a.C, &a.in, row)
				if err != nil {
					return err
				}
				if !v.IsTrue() {
					continue
				}
			}
			for j := range c.inputs {
				v, err := c.inputs[j].evalRow(a.C, &a.in, row)
				if err != nil {
					return err
				}
				if c.retainsInput {
					kept += v.Size() * len(groups)
				}
				a.args = append(a.args, v)
			}
			for _, g := range groups {
				state := a.states[g*len(a.calls)+i]
				before := c.stateSize(state)
				if err := state.Add(a.C, a.args); err != nil {
					return err
				}
				kept += c.stateSize(state) - before
			}
		}
		if kept > BatchBytes || a.Sets != nil { // charge early: a few rows can exhaust the budget
			if err := a.chargeMemory(kept); err != nil {
				return err
			}
			kept = 0
		}
	}
	return a.chargeMemory(kept)
}

// chargeMemory charges the budget for new groups and for kept more bytes retained by their states.
func (a *Aggregate) chargeMemory(kept int) error {
	size := a.groups.bytes() + len(a.states)*stateBytes
	d := size - a.tables + kept
	a.tables = size
	a.charged += d
	return a.Memory.Use(d, "aggregation")
}

// findOrCreateGroup returns the group number for the row's key. It creates the states of a new group.
func (a *Aggregate) findOrCreateGroup(keys *value.Batch, row int) (int, error) {
	g, fresh := a.groups.add(keys, row)
	if !fresh {
		return g, nil
	}
	for i := range a.calls {
		s, err := expr.NewAggregate(&a.calls[i].call)
		if err != nil {
			return 0, err
		}
		a.states = append(a.states, s)
	}
	return g, nil
}

// appendGroup appends the row of group g to b.
func (a *Aggregate) appendGroup(b *value.Batch, g int) error {
	col := 0
	for ; col < len(a.groupBy); col++ {
		b.Cols[col].Append(a.groups.keys.Cols[col].At(g))
	}
	for i := range a.calls {
		s := a.states[g*len(a.calls)+i]
		if a.mode == Partial {
			a.args = s.AppendPartial(a.args[:0])
			for _, v := range a.args {
				b.Cols[col].Append(v)
				col++
			}
			continue
		}
		v, err := s.Final(a.C)
		if err != nil {
			return err
		}
		b.Cols[col].Append(v)
		col++
	}
	b.N++
	return nil
}
