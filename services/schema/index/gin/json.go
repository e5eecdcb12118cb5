package gin

import (
	"encoding/binary"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// These are the functions of the jsonb operators @>, ?, ?|, ?& and <@.
const (
	jsonContains  expr.FuncID = 4046
	jsonExists    expr.FuncID = 4047
	jsonExistsAny expr.FuncID = 4048
	jsonExistsAll expr.FuncID = 4049
	jsonContained expr.FuncID = 4050
)

func isJSON(t value.Type) bool { return t.Kind == value.JSONB }

// jsonPathOps has an item for each scalar with the keys that lead to it.
var jsonPathOps = &class{
	name:     "jsonb_path_ops",
	accepts:  isJSON,
	addItems: itemWriter.addPaths,
	operators: map[use]strategy{
		{jsonContains, 0}:  {selectivity: allSelectivity, require: requirePaths},
		{jsonContained, 1}: {selectivity: allSelectivity, require: requirePaths},
	},
}

// jsonOps has the items of jsonPathOps and one for each string that the operator ? finds. PostgreSQL
// indexes all keys and values separately instead, which takes more entries and selects more rows.
var jsonOps = &class{
	name:    "jsonb_ops",
	accepts: isJSON,
	addItems: func(w itemWriter, v value.Value) {
		w.addPaths(v)
		w.addTopKeys(v)
	},
	operators: map[use]strategy{
		{jsonContains, 0}:  {selectivity: allSelectivity, require: requirePathsOrKeys},
		{jsonContained, 1}: {selectivity: allSelectivity, require: requirePathsOrKeys},
		{jsonExists, 0}:    {selectivity: anySelectivity, require: requireKey},
		{jsonExistsAny, 0}: {selectivity: anySelectivity, require: requireElements(anyItem)},
		{jsonExistsAll, 0}: {selectivity: allSelectivity, require: requireElements(allItems)},
	},
}

func requireKey(w itemWriter, key value.Value) requirement {
	w.addScalar(key)
	return allItems
}

func requirePaths(w itemWriter, v value.Value) requirement {
	w.addPaths(v)
	return allItems
}

// requirePathsOrKeys falls back on the keys of a document without scalars, such as {"a": {}}.
func requirePathsOrKeys(w itemWriter, v value.Value) requirement {
	if w.addPaths(v); w.Len() == 0 {
		w.addTopKeys(v)
	}
	return allItems
}

// addTopKeys adds the keys of an object, the strings in an array, or a string itself.
func (w itemWriter) addTopKeys(v value.Value) {
	root := value.JSONRoot(v)
	if root.Kind() == value.NodeString {
		w.addScalar(value.NewText(root.Str()))
	}
	for i := range root.Len() {
		if root.Kind() == value.NodeObject {
			w.addScalar(value.NewText(root.Key(i)))
		} else if e := root.Elem(i); e.Kind() == value.NodeString {
			w.addScalar(value.NewText(e.Str()))
		}
	}
}

// These are the parameters of the 64-bit FNV-1a hash.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

func extendHash[T string | []byte](hash uint64, b T) uint64 {
	for i := range len(b) {
		hash = (hash ^ uint64(b[i])) * fnvPrime
	}
	return hash
}

func (w itemWriter) addPaths(v value.Value) { w.addPathsBelow(fnvOffset, value.JSONRoot(v)) }

// addPathsBelow adds the items of the scalars in n, whose keys have the given hash. Arrays are not part
// of a path, because containment ignores positions, and because an array contains its scalars.
func (w itemWriter) addPathsBelow(path uint64, n value.Node) {
	switch n.Kind() {
	case value.NodeObject:
		for i := range n.Len() {
			w.addPathsBelow(extendHash(extendHash(path, n.Key(i)), "\x00"), n.Val(i))
		}
	case value.NodeArray:
		for i := range n.Len() {
			w.addPathsBelow(path, n.Elem(i))
		}
	default:
		start := len(w.Buf)
		w.Buf = value.AppendKey(w.Buf, n.Value(), false, false) // Equal numbers, such as 1 and 1.0, have equal keys.
		hash := extendHash(path, w.Buf[start:])
		w.Buf = binary.BigEndian.AppendUint64(append(w.Buf[:start], w.part, pathTag), hash)
		w.End()
	}
}
