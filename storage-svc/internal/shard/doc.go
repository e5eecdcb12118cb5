// Package shard runs one shard: a Raft group, the state that it applies, and,
// while this replica leads, the evaluation of operations.
//
// The leader evaluates writes one after the other, under one mutex, over what is
// applied and what is pending (proposed and not yet applied). What they write
// goes into entries, many commands to an entry; an entry is a list of keys and
// values that every replica applies as bytes. A command is answered when the
// entry that it rests on is applied; a sole voter's write when that is durable, and
// a transaction's statement that tells nothing of it at once (blind.go).
//
// What a write or a read means an engine says (package engine). Shard wires the parts, and hands each
// operation to one of them (shard.go, execute.go). They call each other by way of Shard, and share its
// mutex: a step that spans several is one hold of it. lead.adopt and lead.endRun say in which order
// they begin and end a run.
//
//	lead          who leads, and the runs                        lead.go load.go install.go
//	timestamps    what was issued, and read at                   timestamps.go
//	proposer      entries, from evaluation to answer             propose.go answer.go entry.go
//	orphanage     entries that have outlived their run           orphan.go
//	fsm           applies entries, at every replica              fsm.go behind.go
//	statement     a write on its way; eval is its engine.Tx      write.go targets.go eval.go
//	openTxns      overlays, waits for locks, commits             open.go txn.go wait.go commit.go
//	locks         row locks and deadlock detection               package locktable
//	keeper        locks on tables, advisory locks                keeper.go locking.go
//	earlyAreas    what large transactions write out              early.go area.go move.go
//	preparedTxns  intents and marks, and how they end            prepare.go resolve.go mark.go
//	records       an anchor's decisions; recovery                decide.go retain.go
//	outcomes      how keyed statements ended                     outcome.go
//	floors        the oldest descriptors that may write          floor.go
//	reads         views at a timestamp, past intents             read.go query.go view.go follow.go
//	leases        who may use what was drawn of a sequence       sequence.go
//	engineStates  state that engines keep at the leader          enginestate.go enginehost.go enginerequest.go engineview.go
//	leaderClock   the time that those engines see                leaderclock.go
//	statistics    figures of tables, for planners                statistics.go figures.go
//	drain         no new transactions, before the lead goes      drain.go
//	splitter      proposes a split; splitting carries it out     split.go splitting.go
//	cleaner       old versions, expired keys, what was dropped   collect.go purge.go
//
// The protocol is that of docs/internals/transactions.md. Intents lie within
// their transaction's mark, and the leader has them in memory: see
// docs/internals/decisions/002.
package shard
