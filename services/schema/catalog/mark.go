package catalog

import (
	"strings"
)

const schemalessMark = "nodedb_schemaless"

// Mark is how a collection that is no plain table tells tools for PostgreSQL what it is: as the
// name of a check which says that its key is not NULL. They keep that in dumps, PostgreSQL takes
// it, and a table that is created with it here is such a collection again. Tables have none.
func (c *Collection) Mark() string {
	if c.Schemaless {
		return schemalessMark
	}
	r := c.Engine.row()
	if r.rules.formatOptions == nil {
		return r.mark
	}
	return r.mark + r.rules.formatOptions(c)
}

// SetMark makes a table that is being defined what a Mark says; it is false for other names.
func (c *Collection) SetMark(name string) bool {
	if name == schemalessMark {
		c.Schemaless = true
		return true
	}
	for _, r := range engines {
		suffix, found := strings.CutPrefix(name, r.mark)
		if !found || r.mark == "" {
			continue
		}
		if parse := r.rules.parseOptions; parse == nil && suffix == "" || parse != nil && parse(c, suffix) {
			c.Engine = r.engine
			return true
		}
	}
	return false
}
