package catalog

import (
	"slices"

	"nodedb.internal/services/sql/value"
)

// Form is the kind of a user-defined type.
type Form string

const (
	Enum      Form = "enum"
	Domain    Form = "domain"
	Composite Form = "composite"
)

// Type describes a user-defined type or the row type of a table.
type Type struct {
	// ID is the type's OID. Stored values contain it, so a restored type keeps it. The next OID is
	// that of its array type.
	ID      ID     `json:"id"`
	Version uint32 `json:"version"` // incremented by every change
	Schema  string `json:"schema"`
	Name    string `json:"name"`
	Owner   string `json:"owner"`
	Comment string `json:"comment,omitempty"`
	Form    Form   `json:"form"`

	Labels []Label `json:"labels,omitempty"` // an enum's labels, in order
	// Columns holds the fields of a composite type. A domain has a single column with its base type,
	// default and NOT NULL, and Checks refers to that column.
	Columns []Column `json:"columns,omitempty"`
	Checks  []Check  `json:"checks,omitempty"`
	// Validating lists the columns that will be checked against a domain's new constraint. The
	// change fails with SchemaChanged if other columns use the domain. It is never set in a stored
	// type.
	Validating *[]ColumnRef `json:"validating,omitempty"`
}

// Type OIDs have their own ranges, and are derived from IDs below MaxTyped.
const (
	MaxTyped     ID = 1 << 28
	firstRowType ID = 1 << 29
	firstType    ID = 1 << 30
)

// TypeID derives a type's OID from a newly allocated ID.
func TypeID(id ID) ID { return firstType + 4*id }

// Origin returns the ID from which TypeID derived the type's OID.
func (t *Type) Origin() ID { return (t.ID - firstType) / 4 }

// IsRowType reports whether an OID identifies the row type of a table, or its array type.
func IsRowType(oid ID) bool { return firstRowType <= oid && oid < firstType }

// ElemOID takes the OID of a user-defined type or of its array type. It returns the OID of the
// element type, and whether oid was that of the array type.
func ElemOID(oid ID) (elem ID, array bool) { return oid &^ 1, oid&1 != 0 }

// Relation returns the OID of a composite type in pg_class, or 0 for any other type.
func (t *Type) Relation() ID {
	switch {
	case t.Form != Composite:
		return 0
	case IsRowType(t.ID):
		return (t.ID - firstRowType) / 2
	}
	return t.ID + 2
}

// RowTypeID is the OID of the type of the collection's rows, 0 if there is none.
func (c *Collection) RowTypeID() ID {
	if c == nil || c.IsSequence() || c.IsTopic() || c.IsGraph() || c.ID >= MaxTyped {
		return 0
	}
	return firstRowType + 2*c.ID
}

// RowType returns the row type of c. It returns nil if c is nil or has no row type.
func (c *Collection) RowType() *Type {
	if c.RowTypeID() == 0 {
		return nil
	}
	return &Type{
		ID: c.RowTypeID(), Schema: c.Schema, Name: c.Name, Owner: c.Owner, Form: Composite,
		Columns: slices.DeleteFunc(slices.Clone(c.Columns), func(c Column) bool { return c.State != Public }),
	}
}

// AsTable returns a table with the type's columns and checks, for code that binds or displays them.
func (t *Type) AsTable() *Collection {
	return &Collection{ID: t.Relation(), Schema: t.Schema, Name: t.Name, Owner: t.Owner, HiddenKey: true, Columns: t.Columns, Checks: t.Checks}
}

// Column returns a Column whose Type and Domain declare it to be of type t, or an array of t if
// array is set. ok is false for an array of a domain over an array type.
func (t *Type) Column(array bool) (c Column, ok bool) {
	switch t.Form {
	case Enum:
		c.Type = value.Type{Kind: value.Enum, Ref: uint32(t.ID)}
	case Composite:
		c.Type = value.Type{Kind: value.Record, Ref: uint32(t.ID)}
	case Domain:
		c.Type, c.Domain = t.Columns[0].Type, t.ID
	}
	if array {
		c.Type = c.Type.ArrayType().WithMod(c.Type.Typmod())
		if c.Domain != 0 {
			c.Domain++
		}
	}
	return c, c.Type.Elem != value.Array
}

// TypeOID is the OID of the column's type as it was declared.
func (c *Column) TypeOID() ID {
	if c.Domain != 0 {
		return c.Domain
	}
	return ID(c.Type.OID())
}

// Clone returns a copy whose slices may be changed.
func (t *Type) Clone() *Type {
	n := *t
	n.Labels, n.Columns, n.Checks = slices.Clone(t.Labels), slices.Clone(t.Columns), slices.Clone(t.Checks)
	return &n
}

// Type returns the user-defined type or row type with the given OID, or nil if there is none.
func (s *Snapshot) Type(oid ID) *Type {
	if IsRowType(oid) && oid%2 == 0 {
		return s.Collection((oid - firstRowType) / 2).RowType()
	}
	return Types.Get(s, oid.Key())
}

// TypeNamed returns the user-defined type or row type with the given name, or nil if there is none.
func (s *Snapshot) TypeNamed(schema, name string) *Type {
	for _, t := range Types.unsortedValues(s) {
		if t.Name == name && t.Schema == schema {
			return t
		}
	}
	return s.Lookup(schema, name).RowType()
}

// TypesStamp returns a value that is equal for two snapshots if no type has changed between them.
func (s *Snapshot) TypesStamp() any { return s.tables[Types.name] }

var _ value.Types = (*Snapshot)(nil)

// TypeName returns the unqualified name of a type, or "" if the type does not exist.
func (s *Snapshot) TypeName(ref uint32) string {
	if t := s.Type(ID(ref)); t != nil {
		return t.Name
	}
	return ""
}

// Fields returns the fields of a composite type.
func (s *Snapshot) Fields(ref uint32) ([]value.Field, bool) {
	t := s.Type(ID(ref))
	if t == nil {
		return nil, false
	}
	fields := make([]value.Field, len(t.Columns))
	for i := range t.Columns {
		c := &t.Columns[i]
		fields[i] = value.Field{Name: c.Name, Type: c.Type, OID: uint32(c.TypeOID())}
	}
	return fields, true
}
