package security

import (
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
)

// Lease limits how long a process may rely on its cached privileges. A nil Lease never expires.
type Lease struct {
	length time.Duration
	since  time.Time    // origin of until on the monotonic clock
	until  atomic.Int64 // nanoseconds
}

// NewLease returns a lease that has already expired.
func NewLease(length time.Duration) *Lease { return &Lease{length: length, since: time.Now()} }

// Renew records that the process's privileges were current at some moment after asked.
func (l *Lease) Renew(asked time.Time) { l.until.Store(int64(asked.Sub(l.since) + l.length)) }

// ErrLeaseOver is the error of a process whose privilege lease has expired.
var ErrLeaseOver = dberr.New(dberr.CannotConnectNow, "this process cannot check privileges, because its privilege lease has expired").
	WithHint("It has had no contact with the leader of the metadata group for longer than --privilege-lease. Try again, or connect to another node.")

// Check fails if the lease has expired.
func (l *Lease) Check() error {
	if l != nil && int64(time.Since(l.since)) >= l.until.Load() {
		return ErrLeaseOver
	}
	return nil
}
