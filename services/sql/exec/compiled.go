package exec

import (
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Compiled is an expression ready to run. It is immutable.
type Compiled struct {
	Eval expr.Func
	Type value.Type
	// Column is the index of the input column if the expression is a plain column reference, and -1
	// otherwise. Operators move such columns instead of copying values.
	Column int
	// Const is set if the value is the same in every row.
	Const bool
	locks bool // see Locks
}

// Compile makes e ready to run.
func Compile(e expr.Expr) (Compiled, error) {
	f, err := expr.Compile(e)
	if err != nil {
		return Compiled{}, err
	}
	c := Compiled{Eval: f, Type: e.Type(), Column: -1, locks: Locks(e)}
	switch e := e.(type) {
	case *expr.Column:
		c.Column = e.Index
	case *expr.Const, *expr.Param:
		c.Const = true
	}
	return c, nil
}

// CompileAll compiles each expression in es.
func CompileAll(es []expr.Expr) ([]Compiled, error) {
	if len(es) == 0 {
		return nil, nil
	}
	cs := make([]Compiled, len(es))
	for i, e := range es {
		c, err := Compile(e)
		if err != nil {
			return nil, err
		}
		cs[i] = c
	}
	return cs, nil
}

// Types returns the result types of the compiled expressions.
func Types(cs []Compiled) []value.Type {
	ts := make([]value.Type, len(cs))
	for i := range cs {
		ts[i] = cs[i].Type
	}
	return ts
}

// evalRow returns the value of c in one row of b.
func (c *Compiled) evalRow(x *expr.Ctx, b *value.Batch, row int) (value.Value, error) {
	if c.Column >= 0 {
		return b.Cols[c.Column].At(row), nil
	}
	return c.Eval(x, b, row)
}

// evalBatch appends the value of c in every row of b to v.
func (c *Compiled) evalBatch(x *expr.Ctx, b *value.Batch, v *value.Vec) error {
	if c.Column >= 0 {
		v.AppendVec(&b.Cols[c.Column])
		return nil
	}
	if c.Const && b.N > 0 {
		val, err := c.Eval(x, b, 0)
		if err != nil {
			return err
		}
		for range b.N {
			v.Append(val)
		}
		return nil
	}
	for i := range b.N {
		val, err := c.Eval(x, b, i)
		if err != nil {
			return err
		}
		v.Append(val)
	}
	return nil
}

// evalAll resets dst and fills it with one column per expression.
func evalAll(x *expr.Ctx, cs []Compiled, types []value.Type, in, dst *value.Batch) error {
	dst.Reset(types)
	for i := range cs {
		if err := cs[i].evalBatch(x, in, &dst.Cols[i]); err != nil {
			return err
		}
	}
	dst.N = in.N
	return nil
}

// Key is one column to sort by.
type Key struct {
	Compiled
	Desc, NullsFirst bool
}

// CompileKeys compiles sort keys.
func CompileKeys(keys []expr.SortKey) ([]Key, error) {
	ks := make([]Key, len(keys))
	for i, k := range keys {
		c, err := Compile(k.X)
		if err != nil {
			return nil, err
		}
		ks[i] = Key{c, k.Desc, k.NullsFirst}
	}
	return ks, nil
}

func keyTypes(keys []Key) []value.Type {
	ts := make([]value.Type, len(keys))
	for i := range keys {
		ts[i] = keys[i].Type
	}
	return ts
}

// evalKeys resets dst and fills it with one column per key.
func evalKeys(x *expr.Ctx, keys []Key, types []value.Type, in, dst *value.Batch) error {
	dst.Reset(types)
	for i := range keys {
		if err := keys[i].evalBatch(x, in, &dst.Cols[i]); err != nil {
			return err
		}
	}
	dst.N = in.N
	return nil
}

// compareKeys orders two rows of key columns.
func compareKeys(keys []Key, a *value.Batch, i int, b *value.Batch, j int) int {
	for k := range keys {
		if c := keys[k].compare(&a.Cols[k], i, &b.Cols[k], j); c != 0 {
			return c
		}
	}
	return 0
}

func (k *Key) compare(a *value.Vec, i int, b *value.Vec, j int) int {
	switch an, bn := a.IsNull(i), b.IsNull(j); {
	case an && bn:
		return 0
	case an || bn:
		if an == k.NullsFirst {
			return -1
		}
		return 1
	}
	var c int
	switch k.Type.Kind {
	case value.Int2, value.Int4, value.Int8, value.Date, value.Timestamp, value.Timestamptz, value.Time, value.Bool:
		x, y := a.Fixed()[i], b.Fixed()[j]
		if x < y {
			c = -1
		} else if x > y {
			c = 1
		}
	default:
		c = value.Compare(a.At(i), b.At(j))
	}
	if k.Desc {
		return -c
	}
	return c
}
