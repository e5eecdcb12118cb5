package json

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/jsonpath"
	"nodedb.internal/services/sql/value"
)

// jsonRows yields a row for each object.
type jsonRows struct {
	cols []fn.SetColumn
	docs []jsonDoc
}

func (r *jsonRows) Next(c *fn.Ctx, dst []value.Value) (bool, error) {
	if len(r.docs) == 0 {
		return false, nil
	}
	d := r.docs[0]
	r.docs = r.docs[1:]
	var err error
	for i, col := range r.cols {
		if dst[i], err = jsonTo(c, d.field(col.Name), col.Type); err != nil {
			return false, err
		}
	}
	return true, nil
}

// jsonToRecord implements json_to_record. It and related functions receive the statement's column
// definition list as their last argument, a row of NULLs with the column names and types (see
// fn.DefinedColumns).
func jsonToRecord(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	r := &jsonRows{cols: fn.DefinedColumns(args[1]), docs: []jsonDoc{{}}}
	if args[0].IsNull() {
		return r, nil
	}
	var err error
	if r.docs[0], err = openJSONDoc(args[0]); err != nil {
		return nil, err
	}
	if r.docs[0].kind() != value.NodeObject {
		return nil, errNoObject(r.docs[0])
	}
	return r, nil
}

func errNoObject(d jsonDoc) error {
	return dberr.New(dberr.InvalidParameterValue, "cannot convert a JSON %s to a row", d.typeName())
}

func jsonToRecordset(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	r := &jsonRows{cols: fn.DefinedColumns(args[1])}
	if args[0].IsNull() {
		return r, nil
	}
	d, err := openJSONDoc(args[0])
	if err != nil {
		return nil, err
	}
	if d.kind() != value.NodeArray {
		return nil, dberr.New(dberr.InvalidParameterValue, "cannot convert a JSON %s to rows", d.typeName())
	}
	d.forEachMember(func(_ string, x jsonDoc) bool {
		if x.kind() != value.NodeObject {
			err = errNoObject(x)
		}
		r.docs = append(r.docs, x)
		return err == nil
	})
	return r, err
}

// jsonTo converts a JSON value to a type. Scalars are converted through their text form.
func jsonTo(c *fn.Ctx, d jsonDoc, to value.Type) (value.Value, error) {
	switch kind := d.kind(); {
	case kind == value.NodeNull || kind == value.NodeAbsent:
		return null, nil
	case to.Kind == value.Array && kind != value.NodeString:
		return jsonToArray(c, d, to)
	case to.Kind == value.Record && kind != value.NodeString:
		return populateComposite(c, null, d, to)
	case to.Kind == value.JSONB && d.binary:
		return d.value(), nil
	case to.Kind == value.JSON || to.Kind == value.JSONB:
		text := c.Text(d.value())
		return jsonpath.ParseText(to, text, c.DecodeEnv(len(text)))
	}
	text := d.asText().Str()
	v, err := jsonpath.ParseText(to.Bare(), text, c.DecodeEnv(len(text)))
	if err != nil || to.Mod == 0 {
		return v, err
	}
	return value.ApplyTypmod(v, to, false)
}

func jsonToArray(c *fn.Ctx, d jsonDoc, to value.Type) (value.Value, error) {
	elem := to.ElemType()
	var dims []value.Dim
	elems := value.NewArrayBuilder(elem.Kind, c.DecodeEnv(len(d.value().Str())))
	var add func(d jsonDoc, depth int) error
	add = func(d jsonDoc, depth int) (err error) {
		inner := depth < len(dims)
		if d.kind() != value.NodeArray {
			if inner {
				return dberr.New(dberr.InvalidTextRepresentation, "expected JSON array")
			}
			v, err := jsonTo(c, d, elem)
			if err != nil {
				return err
			}
			return elems.Add(v)
		}
		n := int32(d.length())
		switch {
		case !inner && elems.Len() > 0, inner && dims[depth].Len != n:
			return dberr.New(dberr.InvalidTextRepresentation, "malformed JSON array").
				WithDetail("Multidimensional arrays must have sub-arrays with matching dimensions.")
		case !inner:
			dims = append(dims, value.Dim{Len: n, Lower: 1})
		}
		d.forEachMember(func(_ string, x jsonDoc) bool {
			err = add(x, depth+1)
			return err == nil
		})
		return err
	}
	if d.kind() != value.NodeArray {
		return null, dberr.New(dberr.InvalidTextRepresentation, "expected JSON array")
	}
	if err := add(d, 0); err != nil {
		return null, err
	}
	return elems.Done(dims)
}
