package json

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// populateRecord implements json_populate_record.
func populateRecord(_ []value.Type, to value.Type) any {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		if args[1].IsNull() {
			return args[0], nil
		}
		d, err := openJSONDoc(args[1])
		if err != nil {
			return null, err
		}
		return populateComposite(c, args[0], d, to)
	}
}

// populateRecordset implements json_populate_recordset.
func populateRecordset(_ []value.Type, to value.Type) any {
	return fn.Set(func(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
		if err := checkRowType(to); err != nil {
			return nil, err
		}
		rows := &fn.Values{}
		if args[1].IsNull() {
			return rows, nil
		}
		d, err := openJSONDoc(args[1])
		if err != nil {
			return nil, err
		}
		if d.kind() != value.NodeArray {
			return nil, dberr.New(dberr.InvalidParameterValue, "cannot convert a JSON %s to rows", d.typeName())
		}
		size := 0
		d.forEachMember(func(_ string, x jsonDoc) bool {
			var v value.Value
			if v, err = populateComposite(c, args[0], x, to); err == nil {
				rows.Vals, size = append(rows.Vals, v), size+v.Size()
				err = c.Long(size)
			}
			return err == nil
		})
		return rows, err
	})
}

// checkRowType fails unless the fields of the result type are known.
func checkRowType(to value.Type) error {
	switch {
	case to.Kind != value.Record:
		return dberr.New(dberr.DatatypeMismatch, "first argument of json_populate_record must be a row type")
	case to.Ref == 0:
		return dberr.New(dberr.FeatureNotSupported, "could not determine row type for result of json_populate_record").
			WithHint("Cast the first argument to a composite type.")
	}
	return nil
}

// populateComposite converts a JSON object to a composite type. Missing fields are taken from base.
func populateComposite(c *fn.Ctx, base value.Value, d jsonDoc, to value.Type) (value.Value, error) {
	if err := checkRowType(to); err != nil {
		return null, err
	}
	if d.kind() != value.NodeObject {
		return null, errNoObject(d)
	}
	fields, err := c.TextEnv().FieldsOf(to)
	if err != nil {
		return null, err
	}
	vals := make([]value.Value, len(fields))
	for i, f := range fields {
		vals[i] = value.RecordField(base, i)
		switch x := d.field(f.Name); {
		case x.kind() == value.NodeObject && f.Type.Kind == value.Record:
			vals[i], err = populateComposite(c, vals[i], x, f.Type)
		case x.kind() != value.NodeAbsent:
			vals[i], err = jsonTo(c, x, f.Type)
		}
		if err != nil {
			return null, err
		}
	}
	return value.NewComposite(fields, vals), nil
}
