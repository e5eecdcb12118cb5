package sequence

import "time"

// Lease is how long a gateway may use its ranges after sending the request that confirmed their
// epoch.
const Lease = time.Second

// Leases tracks until when each gateway may use its values of one sequence. The shard's leader
// keeps it in memory. It is not safe for concurrent use.
type Leases struct {
	before time.Time            // expiry of leases granted by earlier leaders
	until  map[string]time.Time // lease expiry for each gateway
}

// NewLeases returns the Leases of a leader whose term began at start.
func NewLeases(start time.Time) *Leases {
	return &Leases{before: start.Add(Lease), until: map[string]time.Time{}}
}

// Grant grants a lease to a gateway. Call it before reading the State for the response.
func (l *Leases) Grant(gateway string, now time.Time) { l.until[gateway] = now.Add(Lease) }

// Left returns how long to delay the response after a new epoch has been applied: until the leases
// of all gateways except the requesting one have expired. Leases granted later already belong to
// the new epoch.
func (l *Leases) Left(gateway string, now time.Time) time.Duration {
	last := l.before
	for g, until := range l.until {
		if g != gateway && until.After(last) {
			last = until
		}
	}
	return max(0, last.Sub(now))
}
