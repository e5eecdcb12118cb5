package model

// Rule is one rule of the protocol. A model that is made with one breaks it; the
// zero Rule breaks none.
type Rule int

const (
	None Rule = iota

	// The oracle.
	OracleAboveBound    // issues at or above the persisted bound
	OracleStartsAtClock // a new leader starts at its clock, not above the bound
	FetchUnconfirmed    // a deposed leader answers

	// A shard's timestamps.
	FetchBeforeRequest    // a timestamp in stock, fetched before the request came
	AssignBelowMaxRead    // not above maxRead
	AssignAboveIssued     // above what the oracle issues next
	WriteSeesMaxReadFirst // a write reads maxRead, and is in flight later
	ReadLeavesNoTrace     // a read at T does not raise maxRead
	LooksBeforeMaxRead    // a read looks at what is in flight, and raises maxRead later
	InFlightIgnored       // a read at T does not wait for what is in flight
	LearnedNotRead        // a learned commit timestamp does not raise maxRead
	LeaderWithoutFetch    // a new leader starts without a fresh timestamp
	ReadsTheFuture        // a read above anything issued is served
	CheckIsNoRead         // a failed check does not raise maxRead (tikv#11315)

	// Leadership, runs and entries.
	ReadUnconfirmed    // a deposed leader answers reads
	CheckUnconfirmed   // a deposed leader answers failed checks
	ApplyIgnoresTerm   // an entry of an earlier term's evaluation is applied
	ApplyIgnoresGaps   // an entry is applied without its predecessor
	ApplyIgnoresEpoch  // an entry is applied after the hand-over
	RunNotSettled      // a run begins while entries of the last are under way
	FailedRunIsSafe    // one entry that was not proposed proves it for those before it
	PendingKept        // the pending writes of a dropped run are evaluated over
	AnswerBeforeApply  // an answer goes out before its entry is applied
	CheckOverPending   // a check that failed over pending writes is answered before they are applied
	OwnReadOverPending // a transaction reads what it wrote over pending writes before they are applied
	LateLockKept       // a lock that is granted after the Release stays

	// Several replicas.
	AckBeforeQuorum   // a leader commits what only it has
	AckBeforeSync     // a follower acknowledges what it has not synced
	OldLogElected     // a vote for who lacks what the voter has
	VotesTwice        // a replica votes for two in one term
	ServesUnproven    // a leader serves before an entry of its own term is applied
	ReadsByLease      // a read takes a confirmation from before it came
	UnknownIsSafe     // a write whose leader was deposed counts as not proposed
	OvertakenAccepted // a write that a later term has overtaken counts as carried out
	InstallProvesLoss // a received state that does not tell of a write proves that it failed
	LocksOutliveRun   // locks and overlays outlive the lead that they were taken under
	MarksNotLoaded    // a new leader knows nothing of what is prepared
	OutcomesNotLoaded // a new leader knows no outcomes
	// A received state lacks a part.
	InstalledWithoutMarks
	InstalledWithoutRecords
	InstalledWithoutOutcomes
	InstalledWithoutDenials
	InstalledWithoutAreas
	InstalledWithoutRun

	// Prepare, Commit and Decide.
	OverlayNotWhole         // statement numbers are not compared
	SnapshotIgnored         // REPEATABLE READ writes over what came after the snapshot
	MinCommitBelowMaxRead   // minCommit is not above maxRead
	PrepareSeesMaxReadFirst // a Prepare reads maxRead, and is visible later
	LastOutcomeWins         // a Decide replaces the record
	AbortNotRecorded        // an abort leaves no record for those who ask, and for the late Commit
	PresumedAbort           // who asks for an undecided transaction is told that it aborted
	CommitUnconfirmed       // a deposed leader that lacks the overlay says that nothing was committed
	CommitTwice             // two Commits at the same time carry the transaction out twice
	UnknownForgotten        // the coordinator takes a refused retry for a refused Commit
	ResolveBeforeDecide     // participants are told before the record is there

	// The anchor, which does not prepare.
	CommitWithoutFetch        // it commits at a timestamp that it had before the Commit came
	CommitWithoutPrepare      // it gets the Commit although a Prepare was not answered
	LockingAnchorUnrecorded   // where it has only locked it writes no record
	RecordWithoutParticipants // its record does not say who has to be told
	AbortAnswerIgnored        // after a Commit without an answer, to ask for the abort is to have it

	// Statements that bring their Prepare.
	BundleWaits   // one waits for a lock, while another shard may have prepared
	BundleKeepsID // what was given up is tried again under the same ID

	// Intents.
	NewestOverlooksIntents  // a read of the newest overlooks intents (tikv#8589)
	NewestMixes             // an intent that turns out committed is laid over the older view
	DecidedIntentOverlooked // a decided intent that is no version yet is overlooked
	InquireUnconfirmed      // a deposed anchor says that nothing is decided
	IntentNotAsked          // a read at T >= minCommit does not ask the anchor
	WriterPassesIntent      // an intent does not hold its row's lock

	// What large transactions write out early.
	EarlySeen              // a reader sees what nobody has decided
	EarlyNotLocked         // what is written out holds no lock
	EarlyLeftBehind        // what was written out by who cannot commit any more stays
	PreparedAreaDropped    // a new leader takes what is prepared for garbage
	CommittedAreaForgotten // a new leader knows nothing of what is committed and no version yet
	CommittedAreaMissed    // a reader overlooks it
	EvaluatedBelowArea     // a writer does
	MoveTornApart          // it leaves its area in one entry, and becomes a version in the next
	HorizonPassesArea      // the horizon passes it

	// Recovery and memory.
	RenewalIgnored    // recovery aborts what was renewed
	NeverRecovered    // nobody goes after intents
	ForgetsUntold     // a record is forgotten before its participants were told
	HorizonPassesMark // the horizon passes a minCommit
	ReadsBelowHorizon // a read below the horizon is served

	// Keyed statements.
	KeyNotChecked         // what was settled is evaluated
	KeyOutsideLatch       // the key is looked at before the evaluation
	CommitIgnoresKey      // a Commit with participants is carried out that was settled
	OutcomeNotRemembered  // the outcome is not in the entry
	OutcomesOfADroppedRun // what a leader remembers outlives its run
	SettleUnconfirmed     // what a deposed leader says of an outcome counts
	SettleNotRecorded     // what was not carried out is not refused afterwards
	SettlesOneShard       // a try looks for the outcome of those before it at one shard only
	ResentUnsettled       // a statement whose answer was lost is sent again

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
	"ResentUnsettled",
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
