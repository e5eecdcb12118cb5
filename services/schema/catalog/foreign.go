package catalog

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// ForeignKey requires Columns to match the key of a row of Parent, unless one of them is NULL.
// Columns is in the order of that key's columns.
type ForeignKey struct {
	ID      ID       `json:"id"`
	Name    string   `json:"name"`
	Columns []uint32 `json:"columns"`
	Parent  ID       `json:"parent"`
	// To lists the parent's columns if they form a unique index and not the primary key. Index is
	// that index, which the membership service fills in.
	To    []uint32 `json:"to,omitempty"`
	Index ID       `json:"index,omitempty"`
	// Written lists the positions in Columns in the order of the SQL definition. It is empty if the
	// orders are the same.
	Written  []int     `json:"written,omitempty"`
	OnDelete RefAction `json:"on_delete,omitempty"`
	OnUpdate RefAction `json:"on_update,omitempty"`
	// SetColumns lists the columns that ON DELETE SET NULL and SET DEFAULT set. Empty means all.
	SetColumns []uint32 `json:"set_columns,omitempty"`
	MatchFull  bool     `json:"match_full,omitempty"`
	// Deferrable allows the check to be postponed until the transaction commits. Deferred postpones
	// it by default, without SET CONSTRAINTS.
	Deferrable bool   `json:"deferrable,omitempty"`
	Deferred   bool   `json:"deferred,omitempty"`
	NotValid   bool   `json:"not_valid,omitempty"` // existing rows have not been validated
	Comment    string `json:"comment,omitempty"`
}

// RefAction is what happens to rows whose parent row is deleted or changes its key.
type RefAction string

const (
	RefNoAction   RefAction = ""
	RefRestrict   RefAction = "restrict"
	RefCascade    RefAction = "cascade"
	RefSetNull    RefAction = "set_null"
	RefSetDefault RefAction = "set_default"
)

// ParentColumns returns the columns that Columns refer to.
func (k *ForeignKey) ParentColumns(parent *Collection) []uint32 {
	if len(k.To) > 0 {
		return k.To
	}
	return parent.PrimaryKey
}

// ParentKey converts values of Columns to the parent's key. ok is false if the parent's columns
// cannot hold the values.
func (k *ForeignKey) ParentKey(parent *Collection, vals []value.Value) (key []value.Value, ok bool) {
	return parent.AsKey(k.ParentColumns(parent), vals)
}

// ParentVShard returns the vshard in which a parent's key is looked up: that of the row or, for a
// unique index, that of the unique-key entry.
func (k *ForeignKey) ParentVShard(parent *Collection, key []value.Value) uint16 {
	if k.Index == 0 {
		return parent.VShardOf(key)
	}
	var partition []byte
	for _, id := range parent.Partition() {
		at := slices.Index(k.To, id)
		if at < 0 {
			return VShard(parent.Index(k.Index).Keys, parent.AppendKey(nil, key))
		}
		partition = value.AppendKey(partition, key[at], false, false)
	}
	return VShard(parent.PlacementID(), partition)
}

// AsWritten reorders a slice that is parallel to a foreign key's Columns into the order of its SQL
// definition.
func AsWritten[T any](k *ForeignKey, all []T) []T {
	if len(k.Written) == 0 {
		return all
	}
	out := make([]T, len(k.Written))
	for i, at := range k.Written {
		out[i] = all[at]
	}
	return out
}

// Referable returns the columns of the index if it is a unique index that foreign keys may
// reference. Otherwise it returns nil.
func (x *Index) Referable() (columns []uint32) {
	if !x.Unique || x.Deferrable || x.Where != nil {
		return nil
	}
	for i := range x.Parts {
		if x.Parts[i].Expr != nil {
			return nil
		}
		columns = append(columns, x.Parts[i].Column)
	}
	return columns
}

// AsKey converts values from one end of a foreign key to the types of the columns at its other end.
// ok is false if those columns cannot hold the values.
func (c *Collection) AsKey(columns []uint32, vals []value.Value) (key []value.Value, ok bool) {
	key = slices.Clone(vals)
	for i, id := range columns {
		t := c.KeyType(id)
		if vals[i].Kind() == t.Kind {
			continue
		}
		if key[i], ok = convertKey(vals[i], t.Kind); !ok {
			return nil, false
		}
	}
	return key, true
}

// convertKey returns the value of kind to that is equal to v, or false if there is none.
func convertKey(v value.Value, to value.Kind) (value.Value, bool) {
	switch to {
	case value.Int2, value.Int4, value.Int8:
		n, ok := exactInt(v)
		ok = ok && (to != value.Int2 || n == int64(int16(n))) && (to != value.Int4 || n == int64(int32(n)))
		return value.NewInt(to, n), ok
	case value.Numeric:
		n, err := value.ParseNumeric(strconv.FormatInt(v.Int(), 10))
		return n, err == nil
	}
	if v.Kind() == value.Bpchar { // its padding is not part of the value
		return value.NewString(to, strings.TrimRight(v.Str(), " ")), true
	}
	return value.NewString(to, v.Str()), true
}

// exactInt returns the value of an integer or a numeric, or false if no int64 is equal to it.
func exactInt(v value.Value) (int64, bool) {
	if v.Kind() != value.Numeric {
		return v.Int(), true
	}
	whole, fraction, _ := strings.Cut(value.TextOf(v, nil), ".")
	n, err := strconv.ParseInt(whole, 10, 64)
	return n, err == nil && strings.Trim(fraction, "0") == ""
}

// ChildKey returns the values that the child's columns have in rows that refer to a key of the
// parent, or false if no row can refer to it. Trailing spaces are significant in text and are not in
// character(n), so a text key that ends with a space has no character(n) child.
func (r Reference) ChildKey(key []value.Value) ([]value.Value, bool) {
	for i, id := range r.Key.Columns {
		if r.Child.KeyType(id).Kind == value.Bpchar && key[i].Kind() != value.Bpchar && strings.HasSuffix(key[i].Str(), " ") {
			return nil, false
		}
	}
	return r.Child.AsKey(r.Key.Columns, key)
}

// DecodeKey decodes a key that AppendKey has encoded from the values of the given columns.
func (c *Collection) DecodeKey(columns []uint32, key []byte) (vals []value.Value, err error) {
	vals = make([]value.Value, len(columns))
	for i, id := range columns {
		if vals[i], key, err = value.DecodeKey(c.KeyType(id), key, false, false); err != nil {
			return nil, err
		}
	}
	return vals, nil
}

// Referring returns the foreign keys that refer to a collection, with their tables. It includes
// tables that are being rewritten.
func (s *Snapshot) Referring(parent ID) (all []Reference) {
	for _, c := range s.AllCollections() {
		for i := range c.ForeignKeys {
			if (c.Life == InUse || c.Life == Rewriting) && c.ForeignKeys[i].Parent == parent {
				all = append(all, Reference{c, &c.ForeignKeys[i]})
			}
		}
	}
	return all
}

// Reference is a foreign key and its collection.
type Reference struct {
	Child *Collection
	Key   *ForeignKey
}

// NoParent returns the error for a row that references a key that is missing from the parent table.
func (r Reference) NoParent(parent *Collection, key []value.Value) error {
	return r.badChild().WithDetail("Key %s is not present in table \"%s\".", r.keyText(r.Child, r.Key.Columns, key), parent.Name)
}

// MixedNulls returns the error for a partly NULL key that violates MATCH FULL.
func (r Reference) MixedNulls() error {
	return r.badChild().WithDetail("MATCH FULL does not allow mixing of null and nonnull key values.")
}

func (r Reference) badChild() *dberr.Error {
	return dberr.New(dberr.ForeignKeyViolation, "insert or update on table \"%s\" violates foreign key constraint \"%s\"", r.Child.Name, r.Key.Name).
		On(r.Child.Schema, r.Child.Name).WithConstraint(r.Key.Name)
}

// StillReferenced returns the error for removing a parent key that a row still refers to.
func (r Reference) StillReferenced(parent *Collection, key []value.Value) error {
	return dberr.New(dberr.ForeignKeyViolation, "update or delete on table \"%s\" violates foreign key constraint \"%s\" on table \"%s\"", parent.Name, r.Key.Name, r.Child.Name).
		WithDetail("Key %s is still referenced from table \"%s\".", r.keyText(parent, r.Key.ParentColumns(parent), key), r.Child.Name).
		On(r.Child.Schema, r.Child.Name).WithConstraint(r.Key.Name)
}

// keyText formats a key for an error message as (a, b)=(1, 2), using the column names of c.
func (r Reference) keyText(c *Collection, columns []uint32, key []value.Value) string {
	var names, texts []string
	for i, id := range columns {
		names, texts = append(names, c.Column(id).Name), append(texts, value.TextOf(key[i], nil))
	}
	return "(" + strings.Join(AsWritten(r.Key, names), ", ") + ")=(" + strings.Join(AsWritten(r.Key, texts), ", ") + ")"
}
