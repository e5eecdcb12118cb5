package catalog

import (
	"strings"
)

const schemalessMark = "nodedb_schemaless"

// DumpMarker returns the dump marker of a collection, or "" for a plain table. The marker is
// exposed as the name of a check constraint which says that the key is not NULL. PostgreSQL tools
// keep it in dumps, and PostgreSQL accepts it. NodeDB recreates the same kind of collection from a
// CREATE TABLE that contains it.
func (c *Collection) DumpMarker() string {
	if c.Schemaless {
		return schemalessMark
	}
	r := c.Engine.row()
	if r.rules.formatOptions == nil {
		return r.mark
	}
	return r.mark + r.rules.formatOptions(c)
}

// SetDumpMarker applies a dump marker to a table that is being defined. It returns false if name is
// not a marker.
func (c *Collection) SetDumpMarker(name string) bool {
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
