package catalog

import (
	"strconv"
	"strings"
)

const (
	schemalessMark = "nodedb_schemaless"
	ttlMark        = "_ttl_" // between an engine's mark and seconds
	spreadMark     = "_spread"
	eventsMark     = "_events_" // before their letters
)

// Mark is how a collection that is no plain table tells tools for PostgreSQL what it is: as the
// name of a check which says that its key is not NULL. They keep that in dumps, PostgreSQL takes
// it, and a table that is created with it here is such a collection again. Tables have none.
func (c *Collection) Mark() string {
	switch {
	case c.Schemaless:
		return schemalessMark
	case c.TTL > 0 && c.Engine.Has(Expiry):
		return c.Engine.row().mark + ttlMark + strconv.FormatInt(c.TTL, 10)
	}
	mark := c.Engine.row().mark
	if c.Spread {
		mark += spreadMark
	}
	if c.Events != "" {
		mark += eventsMark + c.Events
	}
	return mark
}

// SetMark makes a table that is being defined what a Mark says; it is false for other names.
func (c *Collection) SetMark(name string) bool {
	if name == schemalessMark {
		c.Schemaless = true
		return true
	}
	mark, digits, timed := strings.Cut(name, ttlMark)
	ttl, err := strconv.ParseUint(digits, 10, 40)
	whole, events, _ := strings.Cut(name, eventsMark)
	whole, spread := strings.CutSuffix(whole, spreadMark)
	for _, r := range engines {
		if r.engine.Has(Objects) && r.mark == whole {
			c.Engine, c.Spread, c.Events = r.engine, spread, events
			return true
		}
		if r.mark != "" && r.mark == mark && (!timed || err == nil && r.engine.Has(Expiry)) {
			c.Engine, c.TTL = r.engine, int64(ttl)
			return true
		}
	}
	return false
}
