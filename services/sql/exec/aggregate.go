package exec

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// AggMode says what an Aggregate reads and yields.
type AggMode uint8

const (
	// Complete reads rows and yields results.
	Complete AggMode = iota
	// Partial reads rows and yields, for each group, its values followed by the
	// partial states of the calls (expr.PartialTypes).
	Partial
	// Final reads what Partial yields, of any number of shards, and yields
	// results.
	Final
)

// Aggregation is a compiled list of aggregates over groups. It is immutable.
type Aggregation struct {
	groupBy  []Compiled
	calls    []aggCall
	mode     AggMode
	keyTypes []value.Type
	types    []value.Type // of what is yielded
}

type aggCall struct {
	call   expr.AggCall
	inputs []Compiled
	filter *Compiled
	// keeps tells that the state grows with its input (array_agg).
	keeps bool
	// grows tells that the state has no fixed size although it is splittable (rate, histogram).
	grows   bool
	partial int // columns of the partial state
}

// measure returns the size of a state that grows, and 0 for all others.
func (c *aggCall) measure(state expr.Aggregate) int {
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
			c.keeps = !expr.Splittable(&c.call)
		}
		a.calls = append(a.calls, c)
	}
	return a, nil
}

// Types returns the types of the columns that the aggregation yields.
func (a *Aggregation) Types() []value.Type { return a.types }

// Aggregate groups its input by hash and yields one row a group, in the order
// in which groups arrived: the group's values, then the columns of each call.
// Without grouping there is exactly one row, even without input.
type Aggregate struct {
	Input Operator
	*Aggregation
	C      *expr.Ctx
	Memory *Budget
	Sets   []GroupingSet // nil: by all grouping values

	groups   *table
	states   []expr.Aggregate // group-major
	at       int
	done     bool
	charged  int // all of it
	tables   int // of it, for groups and states of fixed size
	in, keys value.Batch
	key      value.Batch // of one row in one set
	args     []value.Value
}

// stateBytes is about what a state of fixed size takes.
const stateBytes = 96

var _ Operator = (*Aggregate)(nil)

// Next fills b with the next groups.
func (a *Aggregate) Next(ctx context.Context, b *value.Batch) error {
	if !a.done {
		if err := a.read(ctx); err != nil {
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
	for ; a.at < a.groups.len() && b.N < BatchRows; a.at++ {
		if err := a.yield(b, a.at); err != nil {
			return err
		}
	}
	return nil
}

func (a *Aggregate) read(ctx context.Context) error {
	a.groups = newTable(a.keyTypes)
	if len(a.groupBy) == 0 {
		none := value.Batch{N: 1}
		if _, err := a.group(&none, 0); err != nil {
			return err
		}
	}
	if err := a.totals(); err != nil {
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
		if err := a.add(); err != nil {
			return err
		}
	}
}

// add takes in the rows of a.in.
func (a *Aggregate) add() error {
	grouped := len(a.groupBy) > 0
	if grouped {
		if err := evalAll(a.C, a.groupBy, a.keyTypes, &a.in, &a.keys); err != nil {
			return err
		}
	}
	kept, groups := 0, []int{0} // of the row
	if a.Sets != nil {
		groups = make([]int, len(a.Sets))
	}
	for row := range a.in.N {
		var err error
		if grouped && a.Sets == nil {
			groups[0], err = a.group(&a.keys, row)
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
					before := c.measure(state)
					if err := state.Merge(a.args); err != nil {
						return err
					}
					kept += c.measure(state) - before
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
				v, err := c.inputs[j].at(a.C, &a.in, row)
				if err != nil {
					return err
				}
				if c.keeps {
					kept += v.Size() * len(groups)
				}
				a.args = append(a.args, v)
			}
			for _, g := range groups {
				state := a.states[g*len(a.calls)+i]
				before := c.measure(state)
				if err := state.Add(a.C, a.args); err != nil {
					return err
				}
				kept += c.measure(state) - before
			}
		}
		if kept > BatchBytes || a.Sets != nil { // a few rows may be all that there is memory for
			if err := a.charge(kept); err != nil {
				return err
			}
			kept = 0
		}
	}
	return a.charge(kept)
}

// charge asks for the memory of new groups, and of what their states have kept.
func (a *Aggregate) charge(kept int) error {
	size := a.groups.bytes() + len(a.states)*stateBytes
	d := size - a.tables + kept
	a.tables = size
	a.charged += d
	return a.Memory.Use(d, "aggregation")
}

// group returns the number of the group of that row's key, making its states.
func (a *Aggregate) group(keys *value.Batch, row int) (int, error) {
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

// yield appends the row of group g to b.
func (a *Aggregate) yield(b *value.Batch, g int) error {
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
