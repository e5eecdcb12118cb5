// Package gin implements PostgreSQL's generalized inverted index. An operator class splits each value
// into items, and says which items a row needs to satisfy an operator. The condition is always
// checked again on the row, so items may be hashed.
//
// Arrays, jsonb and scalars have a replicated entry for each item. A text has too many words or
// trigrams for that, so an index with such a part keeps all its items in a shadow.
//
// An item begins with the position of its part. The stored items continue as follows, and these
// formats must never change:
//
//	array element, scalar   value.AppendKey, with integers as int8
//	top-level jsonb key     value.AppendKey of the text
//	either, if it is long   0x03 and the 8-byte xxHash of that encoding
//	jsonb scalar            0x04 and the 8-byte FNV-1a hash of the keys above it and its value
package gin

import (
	_ "embed"
	"maps"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/value"
)

// Kind implements kind.Kind for GIN indexes.
type Kind struct{}

var (
	_ kind.Inverted = Kind{}
	_ kind.Extended = Kind{}
	_ kind.Shadowed = Kind{}
)

// names includes "gist", because GIN can replace it for trigrams and for tsvector.
var names = []string{"gin", "gist"}

// Names returns the names of the access method.
func (Kind) Names() []string { return names }

//go:embed pg_catalog.txt
var rows string

// Catalog returns the rows of PostgreSQL 15, and those that its extensions would add.
func (Kind) Catalog() string { return rows }

// ignoredOptions lists PostgreSQL's storage parameters for each method. They have no effect here.
var ignoredOptions = map[string][]string{"gin": {"fastupdate", "gin_pending_list_limit"}, "gist": {"fillfactor", "buffering"}}

// Define resolves the operator classes. It turns a GiST index into the equivalent GIN index.
func (Kind) Define(x *catalog.Index) error {
	for _, name := range slices.Sorted(maps.Keys(x.Options)) {
		if !slices.Contains(ignoredOptions[x.Method], name) {
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", name)
		}
	}
	for i := range x.Parts {
		p := &x.Parts[i]
		if x.Method == "gist" {
			if err := replaceGistClass(p); err != nil {
				return err
			}
		}
		if err := resolveClass(p); err != nil {
			return err
		}
	}
	x.Method, x.Options = "gin", nil
	return nil
}

func replaceGistClass(p *catalog.IndexPart) error {
	switch {
	case p.Class == "gist_trgm_ops":
		p.Class = trigramOps.name
	case p.Type.Kind != value.TSVector:
		return dberr.New(dberr.FeatureNotSupported, "access method \"gist\" is not supported for data type %s", value.FormatType(p.Type.Bare())).
			WithHint("Only tsvector and the operator class gist_trgm_ops can be used with it.")
	}
	return nil
}

// resolveClass checks the class of a part. Index definitions omit a default class.
func resolveClass(p *catalog.IndexPart) error {
	byDefault, typeName := defaultClass(p.Type), value.FormatType(p.Type.Bare())
	switch named := classes[p.Class]; {
	case p.Class == "" && byDefault == nil:
		return dberr.New(dberr.UndefinedObject, "data type %s has no default operator class for access method \"gin\"", typeName).
			WithHint("You must specify an operator class for the index or define a default operator class for the data type.")
	case p.Class == "":
	case named == nil:
		return dberr.New(dberr.UndefinedObject, "operator class \"%s\" does not exist for access method \"gin\"", p.Class)
	case !named.accepts(p.Type):
		return dberr.New(dberr.DatatypeMismatch, "operator class \"%s\" does not accept data type %s", p.Class, typeName)
	case named == byDefault:
		p.Class = ""
	}
	return nil
}

// ExtensionOf returns pg_trgm for trigrams and btree_gin for scalars.
func (Kind) ExtensionOf(p *catalog.IndexPart) string { return classOf(p).extension }

// Filters asks the operator class of the part.
func (Kind) Filters(x *catalog.Index, op kind.Operator) (selectivity float64, ok bool) {
	c := classOf(&x.Parts[op.Part])
	if c.extension == scalarExtension {
		return scalarSelectivity, isScalarEquality(op.Func)
	}
	s, ok := c.operators[use{op.Func, op.Arg}]
	return s.selectivity, ok
}

// StoresItems is true unless the index has a shadow.
func (k Kind) StoresItems(x *catalog.Index) bool { return !k.HasShadow(x) }

// AddItems adds the items of a value.
func (Kind) AddItems(dst *kind.Items, x *catalog.Index, part int, v value.Value) {
	classOf(&x.Parts[part]).addItems(itemWriter{dst, byte(part)}, v)
}

// Required returns the items that an operator of a class with stored items requires.
func (Kind) Required(x *catalog.Index, op kind.Operator, operand value.Value) (groups [][][]byte) {
	var items kind.Items
	c, w := classOf(&x.Parts[op.Part]), itemWriter{&items, byte(op.Part)}
	need := allItems
	if c.extension == scalarExtension {
		w.addScalar(operand)
	} else {
		need = c.operators[use{op.Func, op.Arg}].require(w, operand)
	}
	items.Sort()
	all := make([][]byte, items.Len())
	for i := range all {
		all[i] = items.At(i)
	}
	switch need {
	case impossible:
		return [][][]byte{nil}
	case anyItem:
		return [][][]byte{all}
	}
	return slices.Collect(slices.Chunk(all, 1))
}
