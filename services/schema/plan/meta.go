package plan

import "nodedb.internal/services/schema/catalog"

// TxnID names one evaluation of a transaction. The zero ID is none.
type TxnID [16]byte

// Prepare asks a participant to make what it holds of the transaction durable
// as intents: all its statements, Statements in number, under these vshards.
type Prepare struct {
	Txn        TxnID
	Anchor     uint16
	Statements uint32 // how many write statements this shard must have seen
}

// Decide asks the anchor's shard to record the outcome: committed at Commit, or
// aborted where Commit is 0. The first outcome wins and is the answer.
type Decide struct {
	Txn          TxnID
	Anchor       uint16
	Commit       uint64
	Participants []uint16 // every vshard with a mark
	Affected     int64    // of a keyed statement: what is remembered as its answer
}

// Resolve tells participants an outcome, so that intents become versions at
// Commit or go (0).
type Resolve struct {
	Outcomes []Outcome
	// Lazy: the answer does not say that they are in the log. They go there with the shard's
	// next entry; if that is lost the records still tell.
	Lazy bool
}

// Outcome is how a transaction ended.
type Outcome struct {
	Txn    TxnID
	Anchor uint16
	Commit uint64   // 0: aborted
	Marks  []uint16 // the participant's vshards
}

// Commit commits a transaction at its anchor's shard, which does not prepare: one entry has
// what it wrote there, and the record. All other shards have prepared before it is sent.
type Commit struct {
	Txn          TxnID
	Anchor       uint16
	Statements   uint32
	Affected     int64    // of a keyed statement: what is remembered as its answer
	Participants []uint16 // every vshard with a mark
}

// Inquire asks the anchor's shard how a transaction ended. With Wait the answer
// comes when it is decided, else at once, perhaps pending. A request that names another transaction
// only says that this one waits for it, as long as the request lasts: its answer is a deadlock.
type Inquire struct {
	Txn    TxnID
	Anchor uint16
	Wait   bool
}

// Settle asks how a keyed statement ended whose answer was lost: First to Last are
// the numbers of its evaluations. The answer is the outcome of the one that was
// carried out here; otherwise it is Aborted, and from then on none of them ever
// will be.
type Settle struct {
	Session     [16]byte
	First, Last uint64
}

// Renew keeps a gateway's open transactions alive.
type Renew struct{ Txns []TxnID }

// Release drops what a transaction holds here before any Prepare: overlay and
// locks. From is the first statement to forget; 0 forgets all.
type Release struct {
	Txn  TxnID
	From uint32
}

// Cancel stops the request with that ID at this process.
type Cancel struct{ Request uint64 }

// Floor raises the schema floor of a collection in this shard: nothing below
// Version is evaluated or applied afterwards, but for what the request's transaction has written.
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
func (*Inquire) About() About { return About{Class: Asks} }
func (*Settle) About() About  { return About{Class: Asks} }
func (*Cancel) About() About  { return About{Class: Maintains} }
func (*Floor) About() About   { return About{Class: Maintains} }
