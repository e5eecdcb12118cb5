package tso

import "time"

// Step is the distance between two timestamps of the oracle. What lies between
// is for the shards, which step over what they served a read at.
const Step = 4096

// epoch is PostgreSQL's: 2000-01-01 UTC, in microseconds since 1970.
const epoch = 946_684_800_000_000

// FromTime returns the first timestamp of the microsecond in which t lies; 0 for
// times before 2000. It serves AS OF SYSTEM TIME: what it returns may never have
// been issued.
func FromTime(t time.Time) uint64 {
	us := t.UnixMicro() - epoch
	if us < 0 {
		return 0
	}
	return uint64(us) * Step
}

// Time returns the wall clock's time in a timestamp. It may run ahead of the
// clock, by seconds after a restart of the oracle.
func Time(ts uint64) time.Time {
	return time.UnixMicro(int64(ts/Step) + epoch).UTC()
}
