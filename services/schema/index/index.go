// Package index lists the kinds of indexes, and computes a row's index entry from the values of the
// indexed columns and expressions. Gateways and storage use the same code.
//
// To add a kind, create a subpackage with a type that implements kind.Kind, and list it in
// kinds.go. No other code refers to a specific kind.
package index

import (
	"fmt"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Of returns the index kind that implements an access method. An empty method selects the default
// kind.
func Of(method string) (kind.Kind, error) {
	if method == "" {
		return Kinds[0], nil
	}
	for _, k := range Kinds {
		if slices.Contains(k.Names(), method) {
			return k, nil
		}
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "access method \"%s\" is not supported", method)
}

// As returns the kind of an index as the optional interface K. It returns false if the kind does
// not implement K, or if only newer versions know the index's access method.
func As[K kind.Kind](x *catalog.Index) (K, bool) {
	k, _ := Of(x.Method)
	as, ok := k.(K)
	return as, ok
}

// ExtensionOf returns the extension that provides the operator class of a part of x, or "".
func ExtensionOf(x *catalog.Index, p *catalog.IndexPart) string {
	if k, ok := As[kind.Extended](x); ok {
		return k.ExtensionOf(p)
	}
	return ""
}

// Settings returns the session parameters that the kinds declare.
func Settings() (all []kind.Setting) {
	for _, k := range Kinds {
		if c, ok := k.(kind.Configurable); ok {
			all = append(all, c.Settings()...)
		}
	}
	return all
}

// Define validates a new index and removes the attributes that its kind ignores.
func Define(x *catalog.Index) error {
	k, err := Of(x.Method)
	if err != nil {
		return err
	}
	if x.Method == Kinds[0].Names()[0] {
		x.Method = "" // Descriptors store the default method as "".
	}
	if _, ranged := k.(kind.Ranged); !ranged {
		if err := checkUnordered(x); err != nil {
			return err
		}
	}
	return k.Define(x)
}

// checkUnordered rejects the attributes that need entries in the order of the indexed values.
func checkUnordered(x *catalog.Index) error {
	unsupported := func(what string) error {
		return dberr.New(dberr.FeatureNotSupported, "access method \"%s\" does not support %s", x.Method, what)
	}
	switch {
	case x.Unique:
		return unsupported("unique indexes")
	case slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool { return p.Desc }):
		return unsupported("ASC/DESC options")
	case slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool { return p.NullsFirst }):
		return unsupported("NULLS FIRST/LAST options")
	}
	return nil
}

// Primary describes the primary key as an index of the default kind, in which the rows themselves
// are the entries.
func Primary(c *catalog.Collection) *catalog.Index {
	x := &catalog.Index{ID: c.PrimaryKeyID, Name: c.PrimaryKeyName, State: catalog.Public, Comment: c.PrimaryKeyIndexComment}
	for _, id := range c.PrimaryKey {
		x.Parts = append(x.Parts, catalog.IndexPart{Column: id, Type: c.KeyType(id)})
	}
	return x
}

// Index is a compiled index descriptor. It is immutable.
type Index struct {
	Desc *catalog.Index
	// ranged or inverted builds the entries. Both are nil if the kind does neither.
	ranged   kind.Ranged
	inverted kind.Inverted
	shadowed kind.Shadowed // set instead of them if the index has a shadow
	inputs   []int         // for a shadowed index, the positions of the columns that it uses
	parts    []part
	where    *exec.Compiled
	// columns and types hold each column's position in a row and its type, indexed by column ID, for
	// stored expressions. They are nil if the index has no expressions.
	columns   []int
	types     []value.Type
	colocated bool // unique-key entries are in the same vshard as their rows
}

type part struct {
	column int // the position in the row, or -1 if expr is used
	expr   exec.Compiled
}

// New compiles an index of c.
func New(c *catalog.Collection, d *catalog.Index) (*Index, error) {
	k, err := Of(d.Method)
	if err != nil {
		return nil, err
	}
	x := &Index{Desc: d, parts: make([]part, len(d.Parts))}
	x.ranged, _ = k.(kind.Ranged)
	if inverted, ok := k.(kind.Inverted); ok && inverted.StoresItems(d) {
		x.inverted = inverted
	}
	if x.shadowed = kind.ShadowedBy(k, d); x.shadowed != nil {
		if x.inputs, err = inputsOf(c, d); err != nil {
			return nil, err
		}
	}
	stored := d.Where != nil
	for i := range d.Parts {
		p := &d.Parts[i]
		x.parts[i].column = slices.IndexFunc(c.Columns, func(col catalog.Column) bool { return col.ID == p.Column })
		switch {
		case p.Column == 0:
			stored = true
			if x.parts[i].expr, err = compileStoredExpr(p.Expr); err != nil {
				return nil, err
			}
		case x.parts[i].column < 0:
			return nil, fmt.Errorf("there is no column %d", p.Column)
		}
	}
	if d.Where != nil {
		w, err := compileStoredExpr(d.Where)
		if err != nil {
			return nil, err
		}
		x.where = &w
	}
	if stored {
		x.layOut(c)
	}
	x.colocated = !c.HiddenKey
	for _, id := range c.Partition() {
		x.colocated = x.colocated && slices.ContainsFunc(d.Parts, func(p catalog.IndexPart) bool { return p.Column == id })
	}
	return x, nil
}

func compileStoredExpr(e *catalog.Expr) (exec.Compiled, error) {
	x, _, err := expr.Decode(e.Bound)
	if err != nil {
		return exec.Compiled{}, err
	}
	return exec.Compile(x)
}

// layOut prepares the row layout for stored expressions, which address a column by its ID instead
// of its position.
func (x *Index) layOut(c *catalog.Collection) {
	last := uint32(0)
	for i := range c.Columns {
		last = max(last, c.Columns[i].ID)
	}
	x.columns, x.types = make([]int, last+1), make([]value.Type, last+1)
	for i := range x.columns {
		x.columns[i] = -1
	}
	x.types[catalog.RowID] = value.Of(value.Int8)
	for i := range c.Columns {
		x.columns[c.Columns[i].ID], x.types[c.Columns[i].ID] = i, c.Columns[i].Type
	}
}

// Row holds a row of a collection while its index entries are computed. It can be reused for many
// rows, by one goroutine.
type Row struct {
	vals  []value.Value
	entry kind.Row
	byID  value.Batch // vals arranged by column ID, for stored expressions
	laid  bool        // byID is up to date
	one   []value.Value
}

// Set sets the current row: the values of all columns in the collection's order, its vshard and its
// primary key. They are not copied, and must not change while entries are computed.
func (r *Row) Set(vals []value.Value, vshard uint16, key []byte) {
	r.vals, r.laid = vals, false
	r.entry.VShard, r.entry.Key = vshard, key
}

// byColumnID returns the row in the layout that the stored expressions of x expect.
func (r *Row) byColumnID(x *Index) *value.Batch {
	if r.laid || x.columns == nil {
		return &r.byID
	}
	r.one = r.one[:0]
	for _, at := range x.columns {
		v := value.Value{}
		if at >= 0 {
			v = r.vals[at]
		}
		r.one = append(r.one, v)
	}
	r.byID.Reset(x.types)
	r.byID.AppendRow(r.one)
	r.laid = true
	return &r.byID
}

// Parts returns the indexed values of a row, which are valid until the next call. ok is false if
// the index's predicate excludes the row.
func (x *Index) Parts(c *expr.Ctx, r *Row) (vals []value.Value, ok bool, err error) {
	if x.where != nil {
		v, err := x.where.Eval(c, r.byColumnID(x), 0)
		if err != nil || !v.IsTrue() {
			return nil, false, err
		}
	}
	vals = r.entry.Parts[:0]
	for i := range x.parts {
		p := &x.parts[i]
		if p.column >= 0 {
			vals = append(vals, r.vals[p.column])
			continue
		}
		v, err := p.expr.Eval(c, r.byColumnID(x), 0)
		if err != nil {
			return nil, false, err
		}
		vals = append(vals, v)
	}
	r.entry.Parts = vals
	return vals, true, nil
}

// Entry appends the key of a row's index entry to dst, which must end with the header of the index. It
// also returns the entry's value. The key is nil if the row has no entry. The index must be Ranged.
func (x *Index) Entry(dst []byte, c *expr.Ctx, r *Row) (key, val []byte, err error) {
	if _, ok, err := x.Parts(c, r); err != nil || !ok {
		return nil, nil, err
	}
	key, val = x.ranged.Entry(dst, x.Desc, &r.entry)
	return key, val, nil
}

// Ranged reports whether the index has one entry per row, which Entry builds.
func (x *Index) Ranged() bool { return x.ranged != nil }

// Inverted reports whether the index has one entry for each of a row's Items.
func (x *Index) Inverted() bool { return x.inverted != nil }

// Items sets dst to the items of a row, sorted and without duplicates. The index must be Inverted.
func (x *Index) Items(dst *kind.Items, c *expr.Ctx, r *Row) error {
	dst.Reset()
	vals, ok, err := x.Parts(c, r)
	if err != nil || !ok {
		return err
	}
	for part, v := range vals {
		if !v.IsNull() {
			x.inverted.AddItems(dst, x.Desc, part, v)
		}
	}
	dst.Sort()
	return nil
}

// UniqueKey returns a row's key in a unique index, and the vshard of its unique-key entry. ok is
// false if the row needs no entry, because the predicate excludes it or because a part is NULL and
// NULLs are distinct.
func (x *Index) UniqueKey(c *expr.Ctx, r *Row) (vshard uint16, key []byte, ok bool, err error) {
	vals, ok, err := x.Parts(c, r)
	if err != nil || !ok {
		return 0, nil, false, err
	}
	for _, v := range vals {
		if v.IsNull() && !x.Desc.NullsNotDistinct {
			return 0, nil, false, nil
		}
		key = value.AppendKey(key, v, false, false)
	}
	if x.colocated {
		return r.entry.VShard, key, true, nil
	}
	return catalog.VShard(x.Desc.Keys, key), key, true, nil
}
