package gin

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// class is an operator class.
type class struct {
	name      string
	extension string
	shadowed  bool // its items are kept in a shadow
	accepts   func(value.Type) bool
	addItems  func(itemWriter, value.Value)
	operators map[use]strategy // the classes for scalars serve all equality functions instead
}

// use is a function and the position of the indexed value among its arguments.
type use struct {
	fn  expr.FuncID
	arg int
}

// strategy says how a class serves an operator.
type strategy struct {
	selectivity float64
	// require adds the items for an operand, and returns which of them a row needs.
	require func(itemWriter, value.Value) requirement
	// condition replaces require in a class with a shadow. No operand is NULL.
	condition func(part byte, operands []value.Value) *postings.Condition
}

type requirement uint8

const (
	allItems requirement = iota
	anyItem
	impossible // no row satisfies the operator
)

// These are the estimated selectivities of conditions that need all of some items, and any of them.
const (
	allSelectivity    = 0.005
	anySelectivity    = 0.01
	scalarSelectivity = 0.01
)

const scalarExtension = "btree_gin"

// scalarClasses has the classes of btree_gin. varchar uses that of text.
var scalarClasses = func() map[value.Kind]*class {
	all := map[value.Kind]*class{}
	for k, name := range map[value.Kind]string{
		value.Bool: "bool", value.Int2: "int2", value.Int4: "int4", value.Int8: "int8", value.Float4: "float4", value.Float8: "float8",
		value.Numeric: "numeric", value.Text: "text", value.Bpchar: "bpchar", value.Char: "char", value.Name: "name", value.Bytea: "bytea",
		value.Date: "date", value.Time: "time", value.TimeTZ: "timetz", value.Timestamp: "timestamp", value.Timestamptz: "timestamptz",
		value.Interval: "interval", value.UUID: "uuid", value.OID: "oid", value.Bit: "bit", value.Varbit: "varbit", value.Enum: "enum",
	} {
		c := &class{name: name + "_ops", extension: scalarExtension, addItems: itemWriter.addScalar}
		c.accepts = func(t value.Type) bool { return all[t.Kind] == c }
		all[k] = c
	}
	all[value.Varchar] = all[value.Text]
	return all
}()

// classes holds all classes by name.
var classes = func() map[string]*class {
	all := map[string]*class{"varchar_ops": scalarClasses[value.Text]}
	for _, c := range []*class{arrayOps, jsonOps, jsonPathOps, lexemeOps, trigramOps} {
		all[c.name] = c
	}
	for _, c := range scalarClasses {
		all[c.name] = c
	}
	return all
}()

// defaultClass returns nil if the type has no default class.
func defaultClass(t value.Type) *class {
	for _, c := range [...]*class{arrayOps, jsonOps, lexemeOps} {
		if c.accepts(t) {
			return c
		}
	}
	return scalarClasses[t.Kind]
}

// classOf returns the class of a part that Define has accepted.
func classOf(p *catalog.IndexPart) *class {
	if p.Class != "" {
		return classes[p.Class]
	}
	return defaultClass(p.Type)
}

// isScalarEquality reports whether a function tests two values for equality that give equal items.
func isScalarEquality(id expr.FuncID) bool {
	if expr.Comparison(id) != expr.EQ {
		return false
	}
	args := expr.Lookup(id).Args
	return args[0].Kind == args[1].Kind || isInteger(args[0].Kind) && isInteger(args[1].Kind)
}

func isInteger(k value.Kind) bool { return k == value.Int2 || k == value.Int4 || k == value.Int8 }

// itemWriter adds the items of one part.
type itemWriter struct {
	*kind.Items
	part byte
}

// These tags follow the part in an item. They differ from the first byte of value.AppendKey.
const (
	hashedTag = 0x03
	pathTag   = 0x04
)

// maxPlainItem is the length above which a value is replaced by its hash.
const maxPlainItem = 48

// addScalar adds the item of a value that is not NULL.
func (w itemWriter) addScalar(v value.Value) {
	if isInteger(v.Kind()) {
		v = value.NewInt(value.Int8, v.Int())
	}
	start := len(w.Buf) + 1
	w.Buf = value.AppendKey(append(w.Buf, w.part), v, false, false)
	if key := w.Buf[start:]; len(key) > maxPlainItem {
		hash := xxhash.Sum64(key)
		w.Buf = binary.BigEndian.AppendUint64(append(w.Buf[:start], hashedTag), hash)
	}
	w.End()
}

// addElements adds the items of the elements of an array, and reports whether one of them is NULL.
func (w itemWriter) addElements(array value.Value) (null bool) {
	for i := range value.ArrayLen(array) {
		if v := value.ArrayElem(array, i); v.IsNull() {
			null = true
		} else {
			w.addScalar(v)
		}
	}
	return null
}

// requireElements returns a strategy function whose operand is an array. It ignores NULL elements.
func requireElements(need requirement) func(itemWriter, value.Value) requirement {
	return func(w itemWriter, array value.Value) requirement {
		w.addElements(array)
		return need
	}
}

func requireContainedElements(w itemWriter, array value.Value) requirement {
	if w.addElements(array) {
		return impossible
	}
	return allItems
}

// These are the functions of the array operators &&, @>, <@ and =.
const (
	arrayOverlap   expr.FuncID = 2747
	arrayContains  expr.FuncID = 2748
	arrayContained expr.FuncID = 2749
	arrayEqual     expr.FuncID = 744
)

var arrayOps = &class{
	name:     "array_ops",
	accepts:  func(t value.Type) bool { return t.Kind == value.Array },
	addItems: func(w itemWriter, v value.Value) { w.addElements(v) },
	operators: map[use]strategy{
		{arrayOverlap, 0}:   {selectivity: anySelectivity, require: requireElements(anyItem)},
		{arrayOverlap, 1}:   {selectivity: anySelectivity, require: requireElements(anyItem)},
		{arrayContains, 0}:  {selectivity: allSelectivity, require: requireContainedElements},
		{arrayContained, 1}: {selectivity: allSelectivity, require: requireContainedElements},
		{arrayEqual, 0}:     {selectivity: allSelectivity, require: requireElements(allItems)},
		{arrayEqual, 1}:     {selectivity: allSelectivity, require: requireElements(allItems)},
	},
}
