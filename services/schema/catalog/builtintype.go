package catalog

import "nodedb.internal/services/sql/value"

// ExtensionOfType returns the extension that a built-in type or its element type belongs to, or nil.
// The vector types always exist. They are in pg_catalog until their extension is created, and then
// in its schema, where clients and dumps expect them.
func (s *Snapshot) ExtensionOfType(t value.Type) *Extension {
	if s == nil || !t.Kind.IsVector() && !t.Elem.IsVector() {
		return nil
	}
	return Extensions.Get(s, "vector")
}

// SchemaOfBuiltInType returns the name of the schema that contains a built-in type.
func (s *Snapshot) SchemaOfBuiltInType(t value.Type) string {
	if e := s.ExtensionOfType(t); e != nil {
		return e.Schema
	}
	return "pg_catalog"
}
