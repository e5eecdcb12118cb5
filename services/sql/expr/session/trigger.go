package session

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// triggerDepth implements pg_trigger_depth.
func triggerDepth(c *fn.Ctx) (value.Value, error) {
	if c.Routines == nil {
		return fn.Int4(0), nil
	}
	return value.NewInt(value.Int4, int64(c.Routines.TriggerDepth())), nil
}
