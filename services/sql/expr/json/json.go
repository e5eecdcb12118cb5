package json

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/jsonb"
)

// The functions that read documents work on both json and jsonb. See jsonDoc.

func jsonField(_ *fn.Ctx, v, key value.Value) (value.Value, error) {
	d, err := openJSONDoc(v)
	return d.field(key.Str()).value(), err
}

func jsonFieldText(_ *fn.Ctx, v, key value.Value) (value.Value, error) {
	d, err := openJSONDoc(v)
	return d.field(key.Str()).asText(), err
}

func jsonElement(_ *fn.Ctx, v, i value.Value) (value.Value, error) {
	d, err := openJSONDoc(v)
	return d.elem(i.Int()).value(), err
}

func jsonElementText(_ *fn.Ctx, v, i value.Value) (value.Value, error) {
	d, err := openJSONDoc(v)
	return d.elem(i.Int()).asText(), err
}

// textPath returns the strings of a text[]; ok is false if one is NULL.
func textPath(a value.Value) (path []string, ok bool) {
	for i := range value.ArrayLen(a) {
		e := value.ArrayElem(a, i)
		if e.IsNull() {
			return nil, false
		}
		path = append(path, e.Str())
	}
	return path, true
}

func jsonPath(_ *fn.Ctx, v, path value.Value) (value.Value, error) {
	p, ok := textPath(path)
	if !ok {
		return null, nil
	}
	d, err := openJSONDoc(v)
	return d.followPath(p).value(), err
}

func jsonPathText(_ *fn.Ctx, v, path value.Value) (value.Value, error) {
	p, ok := textPath(path)
	if !ok {
		return null, nil
	}
	d, err := openJSONDoc(v)
	return d.followPath(p).asText(), err
}

func jsonArrayLength(v value.Value) (value.Value, error) {
	d := newJSONDoc(v)
	switch d.kind() {
	case value.NodeArray:
		return fn.Int4(d.length()), nil
	case value.NodeObject:
		return null, dberr.New(dberr.InvalidParameterValue, "cannot get array length of a non-array")
	}
	return null, dberr.New(dberr.InvalidParameterValue, "cannot get array length of a scalar")
}

func jsonTypeOf(v value.Value) value.Value { return value.NewText(newJSONDoc(v).typeName()) }

func jsonStripNulls(v value.Value) (value.Value, error) {
	if v.Kind() == value.JSONB {
		return jsonb.StripNulls(v), nil
	}
	d, err := openJSONDoc(v)
	if err != nil {
		return null, err
	}
	var b strings.Builder
	stripNulls(&b, d)
	return value.NewString(value.JSON, b.String()), nil
}

func stripNulls(b *strings.Builder, d jsonDoc) {
	first := true
	switch d.kind() {
	case value.NodeObject:
		b.WriteByte('{')
		d.forEachMember(func(key string, x jsonDoc) bool {
			if x.kind() == value.NodeNull {
				return true
			}
			if !first {
				b.WriteByte(',')
			}
			first = false
			b.Write(value.AppendJSONString(nil, key))
			b.WriteByte(':')
			stripNulls(b, x)
			return true
		})
		b.WriteByte('}')
	case value.NodeArray:
		b.WriteByte('[')
		d.forEachMember(func(_ string, x jsonDoc) bool {
			if !first {
				b.WriteByte(',')
			}
			first = false
			stripNulls(b, x)
			return true
		})
		b.WriteByte(']')
	case value.NodeString:
		if v, err := value.ParseJSON(d.text); err == nil { // re-encode the string to normalize its escapes
			b.Write(value.AppendText(nil, v, nil))
			break
		}
		fallthrough
	default:
		b.WriteString(d.text)
	}
}

// collectMembers visits the members of d for a caller that keeps them all. It stops when the execution ends
// or has no memory for more.
func (d jsonDoc) collectMembers(c *fn.Ctx, keep func(key string, x jsonDoc)) (err error) {
	count := 0
	d.forEachMember(func(key string, x jsonDoc) bool {
		keep(key, x)
		if count++; count%1024 == 0 {
			err = c.More(count)
		}
		return err == nil
	})
	return err
}

// pairRows yields keys and values.
type pairRows struct {
	keys, vals []value.Value
	i          int
}

func (r *pairRows) Next(_ *fn.Ctx, dst []value.Value) (bool, error) {
	if r.i >= len(r.keys) {
		return false, nil
	}
	dst[0], dst[1] = r.keys[r.i], r.vals[r.i]
	r.i++
	return true, nil
}

func jsonEach(text bool) fn.Set {
	return func(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
		d, err := openJSONDoc(args[0])
		if err != nil {
			return nil, err
		}
		if d.kind() != value.NodeObject {
			switch {
			case d.binary && text:
				return nil, dberr.New(dberr.InvalidParameterValue, "cannot call jsonb_each_text on a non-object")
			case d.binary:
				return nil, dberr.New(dberr.InvalidParameterValue, "cannot call jsonb_each on a non-object")
			case d.kind() == value.NodeArray:
				return nil, dberr.New(dberr.InvalidParameterValue, "cannot deconstruct an array as an object")
			}
			return nil, dberr.New(dberr.InvalidParameterValue, "cannot deconstruct a scalar")
		}
		r := &pairRows{}
		err = d.collectMembers(c, func(key string, x jsonDoc) {
			r.keys = append(r.keys, value.NewText(key))
			if text {
				r.vals = append(r.vals, x.asText())
			} else {
				r.vals = append(r.vals, x.value())
			}
		})
		return r, err
	}
}

func jsonElements(text bool) fn.Set {
	return func(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
		d, err := openJSONDoc(args[0])
		if err != nil {
			return nil, err
		}
		if d.kind() != value.NodeArray {
			what := "a scalar"
			switch {
			case d.binary && d.kind() == value.NodeObject:
				what = "an object"
			case d.kind() == value.NodeObject:
				what = "a non-array"
			}
			if d.binary {
				return nil, dberr.New(dberr.InvalidParameterValue, "cannot extract elements from %s", what)
			}
			name := "json_array_elements"
			if text {
				name += "_text"
			}
			return nil, dberr.New(dberr.InvalidParameterValue, "cannot call %s on %s", name, what)
		}
		r := &fn.Values{}
		err = d.collectMembers(c, func(_ string, x jsonDoc) {
			if text {
				r.Vals = append(r.Vals, x.asText())
			} else {
				r.Vals = append(r.Vals, x.value())
			}
		})
		return r, err
	}
}

func jsonKeys(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
	d, err := openJSONDoc(args[0])
	if err != nil {
		return nil, err
	}
	if d.kind() != value.NodeObject {
		what := "a scalar"
		if d.kind() == value.NodeArray {
			what = "an array"
		}
		return nil, dberr.New(dberr.InvalidParameterValue, "cannot call %s_object_keys on %s", args[0].Kind(), what)
	}
	r := &fn.Values{}
	err = d.collectMembers(c, func(key string, _ jsonDoc) {
		r.Vals = append(r.Vals, value.NewText(key))
	})
	return r, err
}

// keyText converts an argument of any scalar type to an object key.
func keyText(c *fn.Ctx, v value.Value, n int) (string, error) {
	switch v.Kind() {
	case value.Null:
		return "", dberr.New(dberr.InvalidParameterValue, "argument %d: key must not be null", n).
			WithHint("Object keys should be text.")
	case value.Array, value.Record, value.JSON, value.JSONB:
		return "", dberr.New(dberr.InvalidParameterValue, "key value must be scalar, not array, composite, or json")
	}
	return c.Plain(v), nil
}

func jsonBuildObject(binary bool) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		name := "json_build_object()"
		if binary {
			name = "jsonb_build_object()"
		}
		if len(args)%2 != 0 {
			return null, dberr.New(dberr.InvalidParameterValue, "argument list must have even number of elements").
				WithHint("The arguments of %s must consist of alternating keys and values.", name)
		}
		var b value.JSONBuilder
		text := []byte{'{'}
		if binary {
			b.BeginObject()
		}
		for i := 0; i < len(args); i += 2 {
			key, err := keyText(c, args[i], i+1)
			if err != nil {
				return null, err
			}
			if binary {
				b.Key(key)
				err = buildJSON(&b, args[i+1], c)
			} else {
				if i > 0 {
					text = append(text, ", "...)
				}
				text = append(value.AppendJSONString(text, key), " : "...)
				text, err = appendJSON(text, args[i+1], c)
			}
			if err != nil {
				return null, err
			}
		}
		if binary {
			b.End()
			return b.Done()
		}
		return value.NewString(value.JSON, string(append(text, '}'))), nil
	}
}

func jsonBuildArray(binary bool) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		var b value.JSONBuilder
		text := []byte{'['}
		if binary {
			b.BeginArray()
		}
		for i, a := range args {
			var err error
			if binary {
				err = buildJSON(&b, a, c)
			} else {
				if i > 0 {
					text = append(text, ", "...)
				}
				text, err = appendJSON(text, a, c)
			}
			if err != nil {
				return null, err
			}
		}
		if binary {
			b.End()
			return b.Done()
		}
		return value.NewString(value.JSON, string(append(text, ']'))), nil
	}
}

// jsonObject builds an object with text values, either from one array of key-value pairs or from an
// array of keys and an array of values.
func jsonObject(binary bool) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		keys, vals, err := objectPairs(args)
		if err != nil {
			return null, err
		}
		var b value.JSONBuilder
		text := []byte{'{'}
		if binary {
			b.BeginObject()
		}
		for i, k := range keys {
			if k.IsNull() {
				return null, dberr.New(dberr.NullValueNotAllowed, "null value not allowed for object key")
			}
			if binary {
				b.Key(k.Str())
				if vals[i].IsNull() {
					b.Null()
				} else {
					b.Str(vals[i].Str())
				}
				continue
			}
			if i > 0 {
				text = append(text, ", "...)
			}
			text = append(value.AppendJSONString(text, k.Str()), " : "...)
			if text, err = appendJSON(text, vals[i], c); err != nil {
				return null, err
			}
		}
		if binary {
			b.End()
			return b.Done()
		}
		return value.NewString(value.JSON, string(append(text, '}'))), nil
	}
}

func objectPairs(args []value.Value) (keys, vals []value.Value, err error) {
	dims := value.ArrayDims(args[0])
	all := value.ArrayElems(args[0], nil)
	if len(args) == 2 {
		vals = value.ArrayElems(args[1], nil)
		if len(dims) > 1 || len(value.ArrayDims(args[1])) > 1 {
			return nil, nil, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts")
		}
		if len(all) != len(vals) {
			return nil, nil, dberr.New(dberr.ArraySubscriptError, "mismatched array dimensions")
		}
		return all, vals, nil
	}
	switch {
	case len(dims) > 2:
		return nil, nil, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts")
	case len(dims) == 2 && dims[1].Len != 2:
		return nil, nil, dberr.New(dberr.ArraySubscriptError, "array must have two columns")
	case len(all)%2 != 0:
		return nil, nil, dberr.New(dberr.ArraySubscriptError, "array must have even number of elements")
	}
	for i := 0; i < len(all); i += 2 {
		keys, vals = append(keys, all[i]), append(vals, all[i+1])
	}
	return keys, vals, nil
}

func toJSON(c *fn.Ctx, v value.Value) (value.Value, error) {
	b, err := value.AppendJSONText(nil, v, c.TextEnv())
	return value.NewString(value.JSON, string(b)), err
}

func toJSONB(c *fn.Ctx, v value.Value) (value.Value, error) {
	if v.Kind() == value.JSON {
		return value.ParseJSONWithin(v.Str(), c.DecodeEnv(len(v.Str())).Meter)
	}
	return value.ToJSON(v, c.TextEnv())
}

// rowToJSON and arrayToJSON add a line feed between top-level elements if their second argument is
// true.
func rowToJSON(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if len(args) < 2 || !args[1].Bool() {
		return toJSON(c, args[0])
	}
	b := []byte{'{'}
	for i := range value.RecordLen(args[0]) {
		if i > 0 {
			b = append(b, ",\n "...)
		}
		b = append(value.AppendJSONString(b, value.RecordFieldName(args[0], i)), ':')
		var err error
		if b, err = appendJSON(b, value.RecordField(args[0], i), c); err != nil {
			return null, err
		}
	}
	return value.NewString(value.JSON, string(append(b, '}'))), nil
}

func arrayToJSON(c *fn.Ctx, args []value.Value) (value.Value, error) {
	plain, err := toJSON(c, args[0])
	if err != nil || len(args) < 2 || !args[1].Bool() {
		return plain, err
	}
	b := []byte{'['}
	newJSONDoc(plain).forEachMember(func(_ string, x jsonDoc) bool {
		if len(b) > 1 {
			b = append(b, ",\n "...)
		}
		b = append(b, x.text...)
		return true
	})
	return value.NewString(value.JSON, string(append(b, ']'))), nil
}

// appendJSON appends to_json(v) to dst. It writes SQL NULL as JSON null.
func appendJSON(dst []byte, v value.Value, c *fn.Ctx) ([]byte, error) {
	if v.IsNull() {
		return append(dst, "null"...), nil
	}
	return value.AppendJSONText(dst, v, c.TextEnv())
}

// buildJSON adds to_jsonb(v) to b. It adds SQL NULL as JSON null.
func buildJSON(b *value.JSONBuilder, v value.Value, c *fn.Ctx) error {
	if v.IsNull() {
		b.Null()
		return nil
	}
	j, err := value.ToJSON(v, c.TextEnv())
	if err != nil {
		return err
	}
	b.Node(value.JSONRoot(j))
	return nil
}
