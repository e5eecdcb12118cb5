package sequence

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Options holds the options of CREATE SEQUENCE, with all defaults filled in.
type Options struct {
	Type      value.Kind `json:"type"` // Int2, Int4 or Int8
	Start     int64      `json:"start"`
	Increment int64      `json:"increment"` // never 0; negative for a descending sequence
	Min       int64      `json:"min"`
	Max       int64      `json:"max"`   // greater than Min; Start is in [Min, Max]
	Cache     int64      `json:"cache"` // at least 1
	Cycle     bool       `json:"cycle,omitempty"`
}

// valueAfter returns the value that follows v. ok is false if the sequence is exhausted.
func (o *Options) valueAfter(v int64) (next int64, ok bool) {
	switch {
	case o.stepsLeft(v) > 0:
		return v + o.Increment, true
	case !o.Cycle:
		return 0, false
	case o.Increment > 0:
		return o.Min, true
	}
	return o.Max, true
}

// stepsLeft returns how many increments from v stay within the bounds. The difference of two int64
// values always fits in a uint64.
func (o *Options) stepsLeft(v int64) uint64 {
	switch {
	case o.Increment > 0 && v < o.Max:
		return (uint64(o.Max) - uint64(v)) / uint64(o.Increment)
	case o.Increment < 0 && v > o.Min:
		return (uint64(v) - uint64(o.Min)) / -uint64(o.Increment)
	}
	return 0
}

// Exhausted returns the error for a sequence that has no values left.
func (o *Options) Exhausted(name string) error {
	if o.Increment > 0 {
		return dberr.New(dberr.SequenceLimitExceeded, "nextval: reached maximum value of sequence \"%s\" (%d)", name, o.Max)
	}
	return dberr.New(dberr.SequenceLimitExceeded, "nextval: reached minimum value of sequence \"%s\" (%d)", name, o.Min)
}
