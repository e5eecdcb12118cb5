package plan

import (
	"time"

	"nodedb.internal/services/sql/lock"
)

// Locking is a request about table locks and advisory locks, sent to the shard of vshard 0. It
// returns lock requests, packed into rows of one bytea each (see wire.PackLockRequests).
type Locking struct {
	Verb     lock.Verb
	Requests []lock.Request
	IDs      []uint64
	// Wait is the longest time that the shard waits before it responds.
	Wait time.Duration
	// Txn is the waiting transaction, for which others may in turn be waiting on row locks. StartTime
	// determines its age.
	Txn       TxnID
	StartTime int64
}

func (*Locking) Kind() Kind { return KindLocking }

func (o *Locking) About() About {
	if o.Verb == lock.Acquire || o.Verb == lock.Try || o.Verb == lock.List {
		return About{Class: AwaitsOutcome}
	}
	return About{Class: Ends}
}
