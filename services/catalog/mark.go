package catalog

import (
	"strconv"
	"strings"
)

const (
	schemalessMark = "nodedb_schemaless"
	keyValueMark   = "nodedb_key_value"
	ttlMark        = keyValueMark + "_ttl_" // and seconds
)

// Mark is how a collection that is no plain table tells tools for PostgreSQL what it is: as the
// name of a check which says that its key is not NULL. They keep that in dumps, PostgreSQL takes
// it, and a table that is created with it here is such a collection again. Tables have none.
func (c *Collection) Mark() string {
	switch {
	case c.Schemaless:
		return schemalessMark
	case c.Engine != KeyValue:
		return ""
	case c.TTL > 0:
		return ttlMark + strconv.FormatInt(c.TTL, 10)
	}
	return keyValueMark
}

// SetMark makes a table that is being defined what a Mark says; it is false for other names.
func (c *Collection) SetMark(name string) bool {
	digits, timed := strings.CutPrefix(name, ttlMark)
	switch ttl, err := strconv.ParseUint(digits, 10, 40); {
	case name == schemalessMark:
		c.Schemaless = true
	case name == keyValueMark || timed && err == nil:
		c.Engine, c.TTL = KeyValue, int64(ttl)
	default:
		return false
	}
	return true
}
