// Package shard runs one replica of a shard: its Raft group, the state machine that applies the log
// and, while the replica is the leader, the evaluation of operations.
//
// The leader evaluates writes one at a time, under one mutex, against the applied state plus the
// pending writes (those that are evaluated but not yet applied). It batches the results of many
// commands into one log entry. An entry is a list of keys and values, which every replica applies
// as bytes. A command normally gets its response when the entry that it depends on is applied. A
// sole voter responds to a write as soon as it is durable, and a statement in a transaction does
// not wait at all if its response reveals nothing about pending writes (blind.go).
//
// # Terms
//
//   - A leader epoch is a period in which the leader's in-memory state is valid. It ends when
//     leadership is lost or a proposal fails. A state.LeaderEpoch identifies it. Fields and
//     variables of that type are named run, because "epoch" alone means the version of the shard's
//     placement.
//   - A write buffer holds the uncommitted writes of a transaction in the leader's memory. A large
//     one is moved to a spill area in the store (mvcc.SpillArea).
//   - A prepare record (a mark in the code) durably holds the writes of a prepared transaction,
//     which are called intents.
//   - A transaction's primary shard holds its commit record. It is identified by a vshard, called
//     the anchor.
//   - A floor is the minimum schema version of a collection. The shard rejects plans for older
//     versions.
//
// # Components
//
// An engine (package engine) defines what a read or write means. Shard connects the components
// below and dispatches each operation to one of them (shard.go, execute.go). The components reach
// each other through Shard and share its mutex, so a step that spans several of them is one
// critical section. leaderState.adopt and leaderState.endRun define the order in which they begin
// and end a leader epoch.
//
//	leaderState   leadership and leader epochs              lead.go load.go install.go
//	timestamps    commit timestamp assignment               timestamps.go
//	proposer      log entries, from evaluation to response  propose.go answer.go, package entry
//	orphanSet     entries that outlived their leader epoch  orphan.go
//	fsm           applies entries on every replica          fsm.go behind.go
//	statement     a running write; eval is its engine.Tx    write.go targets.go eval.go
//	openTxns      write buffers, lock waits, commits        open.go txn.go wait.go commit.go
//	locks         row locks and deadlock detection          package locktable
//	lockManager   table locks and advisory locks            lockmanager.go locking.go
//	spillAreas    spilled writes of large transactions      spill.go area.go move.go
//	preparedTxns  prepare records and their resolution      prepare.go resolve.go mark.go
//	records       commit records and recovery               decide.go retain.go
//	outcomes      outcomes by idempotency key               outcome.go
//	floors        minimum schema versions                   floor.go
//	reads         consistent views at a timestamp           read.go query.go view.go follow.go
//	changeLogs    change logs and their resolved timestamps changes.go change*.go
//	shadow.Feed   reports stored rows to search indexes     search.go
//	leases        gateways' leases on sequence values       sequence.go
//	engineStates  state that engines keep at the leader     enginestate.go enginehost.go enginerequest.go engineview.go
//	leaderClock   the time that those engines see           leaderclock.go
//	statistics    table statistics for the planner          statistics.go statscache.go
//	drain         holds back new transactions               drain.go
//	splitter      proposes a split; splitting applies it    split.go splitting.go
//	cleaner       garbage collection and purges             collect.go purge.go
//
// The comment on preparedTxns walks through the commit protocol, the comment on
// statement.evalTargets through row locking, and the comment on splitter through splits. See also
// docs/internals/transactions.md, and docs/internals/decisions/002 for why intents are stored in
// the prepare record and cached by the leader.
package shard
