package plan

import (
	"time"

	"nodedb.internal/services/sql/lock"
)

// Locking asks the shard of vshard 0 about locks on tables and advisory locks. It returns claims:
// rows of one bytea, which has some of them (wire.PackClaims).
type Locking struct {
	Verb   lock.Verb
	Claims []lock.Claim
	IDs    []uint64
	// Wait is when the answer comes at the latest.
	Wait time.Duration
	// Txn is the transaction that waits, for those who wait for its rows; Born is its age.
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
