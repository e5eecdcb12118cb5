package session

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

func nextval(c *fn.Ctx, seq value.Value) (value.Value, error) {
	if c.Sequences == nil {
		return null, fn.ErrNoSession("nextval()")
	}
	v, err := c.Sequences.Next(c.Context, uint32(seq.Int()))
	return value.NewInt(value.Int8, v), err
}

func currval(c *fn.Ctx, seq value.Value) (value.Value, error) {
	if c.Sequences == nil {
		return null, fn.ErrNoSession("currval()")
	}
	v, err := c.Sequences.Current(uint32(seq.Int()))
	return value.NewInt(value.Int8, v), err
}

func lastval(c *fn.Ctx) (value.Value, error) {
	if c.Sequences == nil {
		return null, fn.ErrNoSession("lastval()")
	}
	v, err := c.Sequences.Last()
	return value.NewInt(value.Int8, v), err
}

func setval(c *fn.Ctx, seq, v value.Value) (value.Value, error) {
	return setvalCalled(c, seq, v, value.NewBool(true))
}

func setvalCalled(c *fn.Ctx, seq, v, called value.Value) (value.Value, error) {
	if c.Sequences == nil {
		return null, fn.ErrNoSession("setval()")
	}
	return v, c.Sequences.Set(c.Context, uint32(seq.Int()), v.Int(), called.Bool())
}

func sequenceLastValue(c *fn.Ctx, seq value.Value) (value.Value, error) {
	if c.Sequences == nil {
		return null, fn.ErrNoSession("pg_sequence_last_value()")
	}
	v, ok, err := c.Sequences.LastAllocated(c.Context, uint32(seq.Int()))
	if err != nil || !ok {
		return null, err
	}
	return value.NewInt(value.Int8, v), nil
}
