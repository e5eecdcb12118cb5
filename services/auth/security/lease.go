package security

import (
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Lease says for how long a process may go by the rights that it knows. A nil Lease is for ever.
type Lease struct {
	length time.Duration
	since  time.Time    // what until counts from, by the monotonic clock
	until  atomic.Int64 // nanoseconds
}

// NewLease returns one that has run out.
func NewLease(length time.Duration) *Lease { return &Lease{length: length, since: time.Now()} }

// Renew notes that the process has the rights as they were at some moment after that one.
func (l *Lease) Renew(asked time.Time) { l.until.Store(int64(asked.Sub(l.since) + l.length)) }

// ErrLeaseOver is why a process whose lease has run out refuses.
var ErrLeaseOver = dberr.New(dberr.CannotConnectNow, "this process does not know whether its rights are current: its lease has run out").
	WithHint("It has not heard from the leader of the metadata group for --privilege-lease. Try again, or ask another one.")

// Check fails once the lease has run out.
func (l *Lease) Check() error {
	if l != nil && int64(time.Since(l.since)) >= l.until.Load() {
		return ErrLeaseOver
	}
	return nil
}
