package value

import "nodedb.internal/services/sql/value/tsearch"

// The string of a TSVector is a tsearch.Vector, and that of a TSQuery is a tsearch.Query.

// TextSearchNames resolves the names of regconfig and regdictionary. All objects of those types are
// built in, so unlike other reg* types they need no Env. Package expr/textsearch sets it during
// initialization.
var TextSearchNames Env

// namesOf returns the Env that knows the names of a reg* type.
func namesOf(k Kind, env *Env) *Env {
	if k == Regconfig || k == Regdictionary {
		return &TextSearchNames
	}
	return env.orDefault()
}

func parseTextSearch(k Kind, s string) (Value, error) {
	if err := CheckText(s); err != nil {
		return Value{}, err
	}
	if k == TSVector {
		v, err := tsearch.ParseVector(s)
		return Value{kind: k, s: string(v)}, err
	}
	q, err := tsearch.ParseQuery(s)
	return Value{kind: k, s: string(q)}, err
}

func (r *binaryReader) readTextSearch(k Kind) (Value, error) {
	if k == TSVector {
		v, err := tsearch.ReadVector(&r.Reader)
		return Value{kind: k, s: string(v)}, err
	}
	q, err := tsearch.ReadQuery(&r.Reader)
	return Value{kind: k, s: string(q)}, err
}
