package plan

import (
	"time"

	"nodedb.internal/services/sql/lock"
)

// Locking is a request about table locks and advisory locks, sent to the shard of vshard 0. It
// returns lock requests, packed into rows of one bytea each (see wire.PackClaims).
type Locking struct {
	Verb   lock.Verb
	Claims []lock.Claim
	IDs    []uint64
	// Wait is the longest time that the shard waits before it responds.
	Wait time.Duration
	// Txn is the waiting transaction, for which others may in turn be waiting on row locks. Born
	// determines its age.
	Txn  TxnID
	Born int64
}

func (*Locking) Kind() Kind { return KindLocking }

func (o *Locking) About() About {
	if o.Verb == lock.Acquire || o.Verb == lock.Try || o.Verb == lock.List {
		return About{Class: Asks}
	}
	return About{Class: Ends}
}
