package json

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/jsonb"
)

// changePath converts the path argument of a function that modifies jsonb. Its elements must not be
// NULL.
func changePath(a value.Value) ([]string, error) {
	if len(value.ArrayDims(a)) > 1 {
		return nil, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts")
	}
	for i := range value.ArrayLen(a) {
		if value.ArrayElem(a, i).IsNull() {
			return nil, dberr.New(dberr.NullValueNotAllowed, "path element at position %d is null", i+1)
		}
	}
	path, _ := textPath(a)
	return path, nil
}

func jsonbSet(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	path, err := changePath(args[1])
	if err != nil {
		return null, err
	}
	return jsonb.Set(args[0], path, args[2], args[3].Bool())
}

// JSONBAssign is the function jsonb_assign(j, path, x), which implements UPDATE ... SET j['a'][1] =
// x.
const JSONBAssign fn.ID = 20071

func jsonbAssign(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	path := make([]string, value.ArrayLen(args[1]))
	for i := range path {
		step := value.ArrayElem(args[1], i)
		if step.IsNull() {
			return null, dberr.New(dberr.NullValueNotAllowed, "jsonb subscript in assignment must not be null")
		}
		path[i] = step.Str()
	}
	return jsonb.Assign(args[0], path, args[2])
}

// jsonbSetLax implements jsonb_set_lax, the variant of jsonb_set whose replacement may be NULL.
func jsonbSetLax(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if args[0].IsNull() || args[1].IsNull() || args[3].IsNull() {
		return null, nil
	}
	if args[4].IsNull() {
		return null, dberr.New(dberr.InvalidParameterValue, "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
	}
	if !args[2].IsNull() {
		return jsonbSet(c, args[:4])
	}
	switch args[4].Str() {
	case "raise_exception":
		return null, dberr.New(dberr.NullValueNotAllowed, "JSON value must not be null").
			WithDetail("Exception was raised because null_value_treatment is \"raise_exception\".").
			WithHint("To avoid, either change the null_value_treatment argument or ensure that an SQL NULL is not passed.")
	case "use_json_null":
		v, err := value.ParseJSON("null")
		if err != nil {
			return null, err
		}
		return jsonbSet(c, []value.Value{args[0], args[1], v, args[3]})
	case "delete_key":
		return jsonbDeletePath(args[0], args[1])
	case "return_target":
		return args[0], nil
	}
	return null, dberr.New(dberr.InvalidParameterValue, "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", or \"raise_exception\"")
}

func jsonbInsert(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	path, err := changePath(args[1])
	if err != nil {
		return null, err
	}
	return jsonb.Insert(args[0], path, args[2], args[3].Bool())
}

func jsonbPretty(v value.Value) value.Value { return value.NewText(value.JSONPretty(v)) }

func jsonbDeleteKey(v, key value.Value) (value.Value, error) {
	return jsonb.DeleteKeys(v, key.Str())
}

func jsonbDeleteKeys(v, keys value.Value) (value.Value, error) {
	if len(value.ArrayDims(keys)) > 1 {
		return null, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts")
	}
	var ks []string
	for i := range value.ArrayLen(keys) {
		if k := value.ArrayElem(keys, i); !k.IsNull() {
			ks = append(ks, k.Str())
		}
	}
	return jsonb.DeleteKeys(v, ks...)
}

func jsonbDeleteIndex(v, i value.Value) (value.Value, error) {
	return jsonb.DeleteIndex(v, int(i.Int()))
}

func jsonbDeletePath(v, path value.Value) (value.Value, error) {
	p, err := changePath(path)
	if err != nil {
		return null, err
	}
	return jsonb.DeletePath(v, p)
}

func jsonbContains(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	ok, err := jsonb.Contains(c.Context, value.JSONRoot(a), value.JSONRoot(b))
	if err != nil {
		return null, c.More(0)
	}
	return value.NewBool(ok), nil
}

func jsonbContained(c *fn.Ctx, a, b value.Value) (value.Value, error) { return jsonbContains(c, b, a) }

func jsonbExists(a, key value.Value) bool { return jsonb.Exists(value.JSONRoot(a), key.Str()) }

func jsonbExistsAny(a, keys value.Value) bool {
	for i := range value.ArrayLen(keys) {
		if k := value.ArrayElem(keys, i); !k.IsNull() && jsonbExists(a, k) {
			return true
		}
	}
	return false
}

func jsonbExistsAll(a, keys value.Value) bool {
	for i := range value.ArrayLen(keys) {
		if k := value.ArrayElem(keys, i); !k.IsNull() && !jsonbExists(a, k) {
			return false
		}
	}
	return true
}
