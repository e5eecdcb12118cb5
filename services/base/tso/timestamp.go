package tso

import "time"

// Step is the distance between two timestamps from the oracle. Shards use the values in between to
// move a write just past a timestamp at which they have served a read.
const Step = 4096

// epoch is PostgreSQL's epoch, 2000-01-01 UTC, in microseconds since 1970.
const epoch = 946_684_800_000_000

// FromTime returns the first timestamp of t's microsecond, or 0 for times before 2000. It is used
// for AS OF SYSTEM TIME, and the oracle may never have issued the result.
func FromTime(t time.Time) uint64 {
	us := t.UnixMicro() - epoch
	if us < 0 {
		return 0
	}
	return uint64(us) * Step
}

// Time returns the wall-clock time that a timestamp contains. It may be ahead of the real clock, by
// several seconds after the oracle restarts.
func Time(ts uint64) time.Time {
	return time.UnixMicro(int64(ts/Step) + epoch).UTC()
}
