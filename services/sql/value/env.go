package value

import (
	"time"

	"nodedb.internal/services/sql/value/timetext"
)

// Env is what text input and output of some types depend on. A nil *Env is the
// default: UTC, ISO dates read month first, interval style postgres, shortest
// floats, hex bytea.
type Env struct {
	Zone *time.Location // nil: UTC
	// ZoneName is the setting's own spelling; empty: Zone's name.
	ZoneName      string
	DateStyle     timetext.DateStyle
	DateOrder     timetext.DateOrder
	IntervalStyle timetext.IntervalStyle
	// ExtraFloatDigits as in PostgreSQL: above 0 is shortest-exact, below drops
	// digits. A nil Env means 1.
	ExtraFloatDigits int
	ByteaEscape      bool
	// Now is the time that 'now', 'today' and zone-less times of the current day
	// refer to; zero: these words are refused.
	Now time.Time
	// RegName names an object for regclass and its kin; nil or an empty answer
	// prints the number. RegOID finds one by name; nil refuses names.
	RegName func(k Kind, oid uint32) string
	RegOID  func(k Kind, name string) (uint32, error)
	// Types knows those of users. Without it they are refused as input, and labels are left for Reveal.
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
