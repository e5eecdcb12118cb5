package sequence

import "time"

// Lease is how long a gateway may use its ranges after it sent the request whose answer
// told it their epoch.
const Lease = time.Second

// Leases knows until when gateways may use values of one sequence. The leader of its
// shard keeps them in memory. They are not safe for concurrent use.
type Leases struct {
	before time.Time            // when those end that earlier leaders gave
	until  map[string]time.Time // by gateway
}

// NewLeases returns the Leases of a leader that began at start.
func NewLeases(start time.Time) *Leases {
	return &Leases{before: start.Add(Lease), until: map[string]time.Time{}}
}

// Grant gives a gateway a lease. It comes before the State is read for the answer.
func (l *Leases) Grant(gateway string, now time.Time) { l.until[gateway] = now.Add(Lease) }

// Left returns how long the answer to a new epoch has to wait once that is applied:
// until the leases of all but the gateway that asked for it are over. Later ones are of
// the new epoch already.
func (l *Leases) Left(gateway string, now time.Time) time.Duration {
	last := l.before
	for g, until := range l.until {
		if g != gateway && until.After(last) {
			last = until
		}
	}
	return max(0, last.Sub(now))
}
