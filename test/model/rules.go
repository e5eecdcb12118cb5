package model

// Rule is one rule of the protocol, named after the bug that breaks it. A model created with a Rule
// has that bug. The zero Rule injects no bug.
type Rule int

const (
	None Rule = iota

	// Rules of the timestamp oracle.
	OracleAboveBound    // issues timestamps at or above the persisted bound
	OracleStartsAtClock // a new leader starts at its clock, not above the bound
	FetchUnconfirmed    // a deposed leader issues timestamps

	// Rules for the timestamps of a shard.
	FetchBeforeRequest    // uses a timestamp that was fetched before the request arrived
	AssignBelowMaxRead    // assigns a timestamp that is not above maxRead
	AssignAboveIssued     // assigns a timestamp that the oracle has yet to issue
	WriteSeesMaxReadFirst // a write reads maxRead, but becomes in flight only later
	ReadLeavesNoTrace     // a read at T does not raise maxRead
	LooksBeforeMaxRead    // a read checks in-flight writes before it raises maxRead
	InFlightIgnored       // a read at T does not wait for in-flight writes
	LearnedNotRead        // a learned commit timestamp does not raise maxRead
	LeaderWithoutFetch    // a new leader starts without a fresh timestamp
	ReadsTheFuture        // a read above every issued timestamp is served
	CheckIsNoRead         // a failed check does not raise maxRead (tikv#11315)

	// Leadership, leader epochs and entries.
	ReadUnconfirmed    // a deposed leader serves reads
	CheckUnconfirmed   // a deposed leader reports failed checks
	ApplyIgnoresTerm   // an entry evaluated in an earlier term is applied
	ApplyIgnoresGaps   // an entry is applied without its predecessor
	ApplyIgnoresEpoch  // an entry is applied after the shard's epoch has changed
	RunNotSettled      // a leader epoch starts while the previous one's entries are in flight
	FailedRunIsSafe    // one rejected proposal is taken as proof that earlier ones failed
	PendingKept        // the pending writes of an ended leader epoch stay visible
	AnswerBeforeApply  // a response is sent before its entry is applied
	CheckOverPending   // a check that failed on pending writes is reported before they are applied
	OwnReadOverPending // a transaction reads own writes that depend on unapplied pending writes
	LateLockKept       // a lock granted after the Release is never released

	// Replication.
	AckBeforeQuorum   // a leader commits entries that only it has
	AckBeforeSync     // a follower acknowledges entries before syncing them
	OldLogElected     // a replica votes for a candidate whose log is behind its own
	VotesTwice        // a replica votes twice in one term
	ServesUnproven    // a leader serves before an entry of its own term is applied
	ReadsByLease      // a read reuses a leadership confirmation from before it arrived
	UnknownIsSafe     // a write whose leader was deposed counts as not proposed
	OvertakenAccepted // a write superseded by a later term counts as executed
	InstallProvesLoss // a Raft snapshot that does not mention a write is taken as proof that it failed
	LocksOutliveRun   // locks and write buffers survive the end of their leader epoch
	MarksNotLoaded    // a new leader does not load prepare records
	OutcomesNotLoaded // a new leader does not load statement outcomes
	// An installed Raft snapshot lacks one part of the state.
	InstalledWithoutMarks
	InstalledWithoutRecords
	InstalledWithoutOutcomes
	InstalledWithoutDenials
	InstalledWithoutAreas
	InstalledWithoutRun

	// Rules for Prepare, Commit and Decide.
	OverlayNotWhole         // statement numbers are not compared
	SnapshotIgnored         // REPEATABLE READ overwrites versions newer than its snapshot
	MinCommitBelowMaxRead   // minCommit is not above maxRead
	PrepareSeesMaxReadFirst // a Prepare reads maxRead, but becomes visible only later
	LastOutcomeWins         // a Decide overwrites an existing transaction record
	AbortNotRecorded        // an abort leaves no record for inquiries or for a late Commit
	PresumedAbort           // an inquiry about an undecided transaction reports an abort
	CommitUnconfirmed       // a deposed leader without the write buffer reports that nothing committed
	CommitTwice             // two concurrent Commits execute the transaction twice
	UnknownForgotten        // the coordinator treats a rejected retry as a rejected Commit
	ResolveBeforeDecide     // participants receive the outcome before the record is written

	// The primary shard, which does not prepare.
	CommitWithoutFetch        // it commits at a timestamp obtained before the Commit arrived
	CommitWithoutPrepare      // it receives the Commit although a Prepare got no response
	LockingAnchorUnrecorded   // it writes no record if it holds only locks
	RecordWithoutParticipants // its record does not list the participants
	AbortAnswerIgnored        // after an unanswered Commit, requesting an abort is assumed to succeed

	// Statements that are sent together with their Prepare.
	BundleWaits   // such a statement waits for a lock while another shard may have prepared
	BundleKeepsID // an abandoned attempt is retried with the same transaction ID

	// Intents.
	NewestOverlooksIntents  // a read of the newest state ignores intents (tikv#8589)
	NewestMixes             // an intent that turns out to be committed is overlaid on the older view
	DecidedIntentOverlooked // a decided intent that is not yet a version is overlooked
	InquireUnconfirmed      // a deposed primary shard leader reports that nothing is decided
	IntentNotAsked          // a read at T >= minCommit does not ask the primary shard
	WriterPassesIntent      // an intent does not hold its row's lock

	// Spill areas of large transactions.
	EarlySeen              // a reader sees undecided spilled writes
	EarlyNotLocked         // spilled writes hold no locks
	EarlyLeftBehind        // the spill area of a transaction that can no longer commit is not deleted
	PreparedAreaDropped    // a new leader deletes a prepared spill area as garbage
	CommittedAreaForgotten // a new leader forgets committed writes that are not yet versions
	CommittedAreaMissed    // a reader overlooks a committed spill area
	EvaluatedBelowArea     // a writer overlooks a committed spill area
	MoveTornApart          // a write leaves its area in one entry and becomes a version in the next
	HorizonPassesArea      // the GC horizon passes a committed spill area

	// Recovery and garbage collection.
	RenewalIgnored    // recovery aborts a transaction that was renewed
	NeverRecovered    // abandoned intents are never resolved
	ForgetsUntold     // a record is deleted before its participants have the outcome
	HorizonPassesMark // the GC horizon advances past a minCommit
	ReadsBelowHorizon // a read below the GC horizon is served

	// Statements with an idempotency key.
	KeyNotChecked         // a statement whose key already has an outcome is evaluated
	KeyOutsideLatch       // the key is checked before the evaluation, not atomically with it
	CommitIgnoresKey      // a Commit with participants executes although its key has an outcome
	OutcomeNotRemembered  // the outcome is not stored in the log entry
	OutcomesOfADroppedRun // a leader's cached outcomes survive the end of its leader epoch
	SettleUnconfirmed     // an outcome reported by a deposed leader is trusted
	SettleNotRecorded     // a statement reported as not executed is not rejected afterwards
	SettlesOneShard       // a retry looks for earlier attempts on only one shard
	ResentUnsettled       // a statement whose response was lost is simply sent again

	// The frontier of the change log. Only a simulation with a reader detects these bugs.
	FrontierUnconfirmed    // a deposed leader reports a resolved timestamp
	FrontierLeavesNoTrace  // a read of changes does not raise maxRead
	FrontierPassesInFlight // the resolved timestamp passes entries that are not applied yet
	FrontierPassesPrepared // it passes the minCommit of a prepared transaction
	FrontierPassesArea     // it passes a committed spill area that is not converted yet
	CutEndsTimestamp       // a response that is cut inside a timestamp claims all of it

	ruleCount
)

var ruleNames = [ruleCount]string{
	"None", "OracleAboveBound", "OracleStartsAtClock", "FetchUnconfirmed", "FetchBeforeRequest", "AssignBelowMaxRead",
	"AssignAboveIssued", "WriteSeesMaxReadFirst", "ReadLeavesNoTrace", "LooksBeforeMaxRead", "InFlightIgnored", "LearnedNotRead",
	"LeaderWithoutFetch", "ReadsTheFuture", "CheckIsNoRead", "ReadUnconfirmed", "CheckUnconfirmed", "ApplyIgnoresTerm",
	"ApplyIgnoresGaps", "ApplyIgnoresEpoch", "RunNotSettled", "FailedRunIsSafe", "PendingKept", "AnswerBeforeApply",
	"CheckOverPending", "OwnReadOverPending", "LateLockKept", "AckBeforeQuorum", "AckBeforeSync", "OldLogElected", "VotesTwice",
	"ServesUnproven", "ReadsByLease", "UnknownIsSafe", "OvertakenAccepted", "InstallProvesLoss", "LocksOutliveRun",
	"MarksNotLoaded", "OutcomesNotLoaded", "InstalledWithoutMarks", "InstalledWithoutRecords", "InstalledWithoutOutcomes", "InstalledWithoutDenials",
	"InstalledWithoutAreas", "InstalledWithoutRun", "OverlayNotWhole", "SnapshotIgnored", "MinCommitBelowMaxRead", "PrepareSeesMaxReadFirst",
	"LastOutcomeWins", "AbortNotRecorded", "PresumedAbort", "CommitUnconfirmed", "CommitTwice", "UnknownForgotten",
	"ResolveBeforeDecide", "CommitWithoutFetch", "CommitWithoutPrepare", "LockingAnchorUnrecorded",
	"RecordWithoutParticipants", "AbortAnswerIgnored", "BundleWaits", "BundleKeepsID",
	"NewestOverlooksIntents", "NewestMixes", "DecidedIntentOverlooked", "InquireUnconfirmed", "IntentNotAsked",
	"WriterPassesIntent", "EarlySeen", "EarlyNotLocked", "EarlyLeftBehind", "PreparedAreaDropped", "CommittedAreaForgotten",
	"CommittedAreaMissed", "EvaluatedBelowArea", "MoveTornApart", "HorizonPassesArea", "RenewalIgnored", "NeverRecovered",
	"ForgetsUntold", "HorizonPassesMark", "ReadsBelowHorizon", "KeyNotChecked", "KeyOutsideLatch",
	"CommitIgnoresKey", "OutcomeNotRemembered", "OutcomesOfADroppedRun", "SettleUnconfirmed", "SettleNotRecorded", "SettlesOneShard",
	"ResentUnsettled", "FrontierUnconfirmed", "FrontierLeavesNoTrace", "FrontierPassesInFlight", "FrontierPassesPrepared",
	"FrontierPassesArea", "CutEndsTimestamp",
}

// String returns the rule's name.
func (r Rule) String() string { return ruleNames[r] }

// Rules returns all rules.
func Rules() []Rule {
	rs := make([]Rule, 0, ruleCount-1)
	for r := None + 1; r < ruleCount; r++ {
		rs = append(rs, r)
	}
	return rs
}
