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
//	Shard        the parts, leadership, dispatch of operations   shard.go
//	entry, run   what is proposed, and when it may be applied    entry.go propose.go fsm.go
//	eval         a write statement, over locks and pending       eval.go write.go
//	lockTable    row locks and their queues; Detector            lock.go detector.go
//	keeper       locks on tables, advisory locks                 keeper.go locking.go
//	txn          overlays of open transactions                   txn.go
//	prepared     intents, marks, records, recovery               commit.go decide.go janitor.go
//	reads        views at a timestamp, past intents              read.go together.go unchanged.go
//	floors       the oldest descriptors that may write           floor.go
//	leases       who may use what was drawn of a sequence        sequence.go
//	figures      statistics of tables, for planners              figures.go statistics.go
//
// The protocol is that of the transactions page in docs/. Intents lie within
// their transaction's mark, and the leader has them in memory: see
// docs/decisions/002-intents-in-marks.md.
package shard
