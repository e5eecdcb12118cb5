package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// TriggerOnly returns the Impl for the declaration of a built-in trigger function, which fails when a
// query calls it. The gateway's package trigger has the code that runs when a trigger fires.
func TriggerOnly(name string) F0 {
	return func(*Ctx) (value.Value, error) {
		return value.Value{}, dberr.New(dberr.TriggerProtocolViolated, "%s: must be called as trigger", name)
	}
}
