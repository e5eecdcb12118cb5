package value

import (
	"time"

	"nodedb.internal/services/sql/value/timetext"
)

// Env holds the session settings that affect text input and output. A nil *Env means the defaults:
// UTC, ISO dates with the month first, interval style postgres, shortest floats and hex bytea.
type Env struct {
	Zone *time.Location // nil means UTC
	// ZoneName is the zone as spelled in the setting. If it is empty, Zone's name is used.
	ZoneName      string
	DateStyle     timetext.DateStyle
	DateOrder     timetext.DateOrder
	IntervalStyle timetext.IntervalStyle
	// ExtraFloatDigits works as in PostgreSQL. A positive value prints the shortest exact form, and
	// a negative value drops digits. A nil Env means 1.
	ExtraFloatDigits int
	ByteaEscape      bool
	// Now is the current time, used for 'now', 'today' and times without a date. If it is zero,
	// those words are rejected.
	Now time.Time
	// RegName returns an object's name for regclass and related types. If it is nil or returns "",
	// the OID is printed. RegOID looks up an object by name. If it is nil, names are rejected.
	RegName func(k Kind, oid uint32) string
	RegOID  func(k Kind, name string) (uint32, error)
	// Types looks up user-defined types. Without it, their input is rejected and enum labels are
	// printed as placeholders for Reveal.
	Types Types
	// Meter limits the jsonb values and arrays that are decoded. If it is nil, MaxDecoded does.
	Meter Meter
}

var defaultEnv = Env{ExtraFloatDigits: 1}

func (e *Env) orDefault() *Env {
	if e == nil {
		return &defaultEnv
	}
	return e
}

// Location returns the session's zone.
func (e *Env) Location() *time.Location {
	if e == nil || e.Zone == nil {
		return time.UTC
	}
	return e.Zone
}
