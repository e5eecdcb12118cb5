package expr

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// serialSequence implements pg_get_serial_sequence(table, column).
func serialSequence(c *Ctx, table, column value.Value) (value.Value, error) {
	k, ok := c.Catalog.(fn.SequenceCatalog)
	if !ok {
		return null, fn.ErrNoSession("pg_get_serial_sequence()")
	}
	oid, err := c.Catalog.RegOID(value.Regclass, table.Str())
	if err != nil {
		return null, err
	}
	name, err := k.SerialSequence(oid, column.Str())
	if err != nil || name == "" {
		return null, err
	}
	return value.NewText(name), nil
}

// sequenceParameters implements pg_sequence_parameters, which returns one row.
func sequenceParameters(c *Ctx, args []value.Value) (Rows, error) {
	k, ok := c.Catalog.(fn.SequenceCatalog)
	if !ok {
		return nil, fn.ErrNoSession("pg_sequence_parameters()")
	}
	o, err := k.SequenceOptions(uint32(args[0].Int()))
	if err != nil {
		return nil, err
	}
	number := func(n int64) value.Value { return value.NewInt(value.Int8, n) }
	return &listedRows{[][]value.Value{{
		number(o.Start), number(o.Min), number(o.Max), number(o.Increment), value.NewBool(o.Cycle), number(o.Cache),
		value.NewInt(value.OID, int64(value.Of(o.Type).OID())),
	}}}, nil
}

// listedRows yields precomputed rows.
type listedRows struct{ rows [][]value.Value }

func (r *listedRows) Next(_ *Ctx, dst []value.Value) (bool, error) {
	if len(r.rows) == 0 {
		return false, nil
	}
	copy(dst, r.rows[0])
	r.rows = r.rows[1:]
	return true, nil
}
