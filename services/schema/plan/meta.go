package plan

import "nodedb.internal/services/schema/catalog"

// TxnID identifies one attempt of a transaction. The zero ID means no transaction.
type TxnID [16]byte

// Prepare asks a participant to make the transaction's buffered writes durable as intents. Primary
// is the vshard of the primary shard, which holds the commit record.
type Prepare struct {
	Txn        TxnID
	Primary    uint16
	Statements uint32 // how many write statements this shard must have seen
}

// Decide asks the primary shard to record the outcome: committed at timestamp Commit, or aborted if
// Commit is 0. The first recorded outcome wins and is returned.
type Decide struct {
	Txn          TxnID
	Primary      uint16
	Commit       uint64
	Participants []uint16 // every vshard with a prepare record
	Affected     int64    // result to remember for a statement with an idempotency key
}

// Resolve sends outcomes to a participant. Its intents become row versions at the commit timestamp,
// or are removed if the transaction aborted.
type Resolve struct {
	Outcomes []Outcome
	// Lazy lets the shard respond before the outcomes are in its log. They are written with its next
	// entry. If that entry is lost, the commit records still hold the outcomes.
	Lazy bool
}

// Outcome is how a transaction ended.
type Outcome struct {
	Txn             TxnID
	Primary         uint16
	Commit          uint64   // 0 if the transaction aborted
	PreparedVShards []uint16 // the participant's vshards
}

// Commit commits a transaction at its primary shard, which needs no Prepare: one log entry holds
// both its writes and the commit record. It is sent after all other shards have prepared.
type Commit struct {
	Txn          TxnID
	Primary      uint16
	Statements   uint32
	Affected     int64    // result to remember for a statement with an idempotency key
	Participants []uint16 // every vshard with a prepare record
}

// Inquire asks the primary shard for a transaction's outcome. With Wait, the shard responds once
// the outcome is decided. Otherwise it responds immediately, possibly with a pending outcome.
//
// A request that names another transaction only registers that this other transaction is waiting
// for Txn, for as long as the request lasts. A response to it reports a deadlock.
type Inquire struct {
	Txn     TxnID
	Primary uint16
	Wait    bool
}

// Settle resolves the unknown outcome of a statement with an idempotency key, after its response
// was lost. First to Last are the sequence numbers of its attempts. If one of them was executed
// here, its outcome is returned. Otherwise the result is Aborted, and none of them can execute
// afterwards.
type Settle struct {
	Session     [16]byte
	First, Last uint64
}

// Renew keeps a gateway's open transactions alive.
type Renew struct{ Txns []TxnID }

// Release discards a transaction's write buffer and locks in this shard, before any Prepare. From
// is the first statement to discard, or 0 for all.
type Release struct {
	Txn  TxnID
	From uint32
}

// Cancel stops the request with that ID at this process.
type Cancel struct{ Request uint64 }

// Floor raises the minimum schema version of a collection in this shard. Afterwards, no operation
// with a version below Version is evaluated or applied, except the writes of the request's own
// transaction.
type Floor struct {
	Collection catalog.ID
	Version    uint32
}

func (*Prepare) Kind() Kind { return KindPrepare }
func (*Decide) Kind() Kind  { return KindDecide }
func (*Resolve) Kind() Kind { return KindResolve }
func (*Commit) Kind() Kind  { return KindCommit }
func (*Inquire) Kind() Kind { return KindInquire }
func (*Settle) Kind() Kind  { return KindSettle }
func (*Renew) Kind() Kind   { return KindRenew }
func (*Release) Kind() Kind { return KindRelease }
func (*Cancel) Kind() Kind  { return KindCancel }
func (*Floor) Kind() Kind   { return KindFloor }

func (*Prepare) About() About { return About{Class: Ends} }
func (*Decide) About() About  { return About{Class: Ends} }
func (*Resolve) About() About { return About{Class: Ends} }
func (*Commit) About() About  { return About{Class: Ends} }
func (*Renew) About() About   { return About{Class: Ends} }
func (*Release) About() About { return About{Class: Ends} }
func (*Inquire) About() About { return About{Class: AwaitsOutcome} }
func (*Settle) About() About  { return About{Class: AwaitsOutcome} }
func (*Cancel) About() About  { return About{Class: Maintains} }
func (*Floor) About() About   { return About{Class: Maintains} }
