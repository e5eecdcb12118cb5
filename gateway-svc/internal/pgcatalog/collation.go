package pgcatalog

import "nodedb.internal/services/value"

// collations are those of pg_collation that a definition may name. All of them compare bytes.
var collations = map[string]uint32{"C": 950, "POSIX": 951, "ucs_basic": 12340}

// collationOf returns the OID of the collation that was named for a type, else of the type's own.
func (s *Schema) collationOf(t value.Type, name string) uint32 {
	own := s.physicalOf(t).collation
	if oid, ok := collations[name]; ok && own != 0 {
		return oid
	}
	return own
}
