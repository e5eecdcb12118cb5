package json

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// jsonAgg collects values as the text of a JSON array or object, or as JSONB.
type jsonAgg struct {
	fn.Whole
	binary, object bool
	b              []byte
	jb             value.JSONBuilder
	n              int
}

func newJSONAgg(fn.Aggregation) fn.Aggregate { return &jsonAgg{} }

func newJSONObjectAgg(fn.Aggregation) fn.Aggregate { return &jsonAgg{object: true} }

func newJSONBAgg(fn.Aggregation) fn.Aggregate { return &jsonAgg{binary: true} }

func newJSONBObjectAgg(fn.Aggregation) fn.Aggregate { return &jsonAgg{binary: true, object: true} }

func (a *jsonAgg) Add(c *fn.Ctx, args []value.Value) error {
	if a.object && args[0].IsNull() {
		return dberr.New(dberr.InvalidParameterValue, "field name must not be null")
	}
	v := args[len(args)-1]
	a.n++
	if a.binary {
		return a.addBinary(c, args, v)
	}
	switch {
	case a.n > 1:
		a.b = append(a.b, ", "...)
		if k := v.Kind(); !a.object && (k == value.Array || k == value.Record) {
			a.b = append(a.b, "\n "...)
		}
	case a.object:
		a.b = append(a.b, "{ "...)
	default:
		a.b = append(a.b, '[')
	}
	if a.object {
		a.b = value.AppendJSONString(a.b, c.Text(args[0]))
		a.b = append(a.b, " : "...)
	}
	var err error
	if a.b, err = appendJSON(a.b, v, c); err != nil {
		return err
	}
	if len(a.b) > fn.MaxString {
		return fn.ErrTooLong()
	}
	return nil
}

func (a *jsonAgg) addBinary(c *fn.Ctx, args []value.Value, v value.Value) error {
	if a.n == 1 {
		if a.object {
			a.jb.BeginObject()
		} else {
			a.jb.BeginArray()
		}
	}
	if a.object {
		a.jb.Key(c.Text(args[0]))
	}
	return buildJSON(&a.jb, v, c)
}

func (a *jsonAgg) Final(*fn.Ctx) (value.Value, error) {
	switch {
	case a.n == 0:
		return null, nil
	case a.binary:
		a.jb.End()
		return a.jb.Done()
	case a.object:
		return value.NewString(value.JSON, string(a.b)+" }"), nil
	}
	return value.NewString(value.JSON, string(a.b)+"]"), nil
}

func (a *jsonAgg) Size() int { return 96 + cap(a.b) + 32*a.n }
