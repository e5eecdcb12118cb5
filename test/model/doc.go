// Package model is a deterministic simulation of the transaction protocol
// (docs/internals/transactions.md) on top of replication (docs/internals/replication.md). It models
// the timestamp oracle, shards with three replicas (one, for some seeds), coordinators, recovery
// and clients. A simulation is single-threaded, uses virtual time, and is fully determined by one
// seed.
//
// Messages, including those between replicas, can be delayed, lost or delivered twice. Processes
// pause, or crash and lose unsynced data. Leaders can change at any step, and a deposed leader may
// find out late. Lagging followers receive a Raft snapshot instead of log entries. At the end all
// faults are healed. No transaction may then remain undecided, and all client observations must fit
// a single history.
//
// Some seeds change leaders at random times. Others force a change at the most dangerous moments;
// see direct.go.
//
// The model reimplements the rules of the real code instead of importing it. Its files correspond
// to the real code as follows, so that the two can be read side by side:
//
//	oracle.go     membership-svc/internal/oracle and services/base/tso.Client
//	raft.go       hashicorp/raft: votes, log entries, quorum commit, durable state
//	raftgroup.go  services/cluster/raftgroup: Propose, Confirm, Leadership, Transfer,
//	              Snapshot, and sending and installing Raft snapshots
//	state.go      storage-svc/internal/shard: applying entries, garbage collection
//	shard.go      leadership, timestamp assignment, proposals, the lock table
//	orphan.go     entries that were in flight when their leader epoch ended
//	write.go      write statements, in autocommit mode and in transactions
//	keyed.go      idempotency keys, at the shard and in gateway-svc/internal/txn
//	commit.go     commit, prepare, abort, and the resolution of intents
//	read.go       reads at a timestamp and reads of the newest state
//	early.go      spill areas of large transactions
//	changes.go    change logs, their resolved timestamps, and the gateway's frontier
//	janitor.go    lease renewal, recovery, record cleanup, the GC horizon
//	gateway.go    gateway-svc/internal/txn and router: leader hints, retries, and
//	              the coordinator's side of the commit protocol
//
// In the model's identifiers, the anchor is a transaction's primary shard, which holds the commit
// record. A mark is a prepare record, an overlay is a write buffer, an area is a spill area, a lane
// is an idempotency session, and the type run is a leader epoch.
//
// Each statement appends its transaction ID to the lists stored at some keys, so every value
// records its complete history. A statement may also have a condition: the list at one key (its
// claim) must have a given length, or the statement fails on all of its shards. The following
// invariants are checked, in check.go and state.go:
//
//   - Every version extends its predecessor by one ID, at a later timestamp. No update is lost,
//     applied twice, or written below the GC horizon.
//   - An acknowledged transaction is present at all of its keys with one timestamp, and an aborted
//     one is absent. A transaction with an unknown outcome is one or the other.
//   - A read at T sees exactly the commits at or below T, including every commit acknowledged
//     before the read began. A failed condition also sees those acknowledged commits.
//   - A read of the newest state includes every commit acknowledged before it began. If it includes
//     a transaction, it also includes all that were acknowledged before that transaction was
//     decided.
//   - A write that begins after a response has a later timestamp than that response.
//   - A REPEATABLE READ transaction never overwrites a version newer than its snapshot.
//   - An autocommit statement takes effect at most once, however often it is evaluated.
//   - No transaction waits for a lock while it is prepared on any shard.
//   - Recovery never aborts a transaction that was renewed in time.
//   - A reader of the change log receives every version once, in timestamp order (changes.go).
//   - Replicas apply the same entry at each index and end in the same state.
//
// The model differs from the real code in a few ways. A shard split is only the entry that
// increments the shard's epoch; test/isolation covers the rest. Oracle timestamps are 1 to 3 apart
// instead of 4096, so that shards run out of the values in between. Raft has no pre-vote and no
// leader stickiness, so that there are more elections. The metadata group does not run Raft: its
// leader is known, and it reaches agreement instantly.
//
// The model omits Raft membership changes, unversioned collections, non-exclusive locks, deadlock
// detection (lock waits time out), savepoints, minimum schema versions, and the splitting of large
// entries. A read of the newest state may omit an undecided transaction that later commits at an
// earlier timestamp than something the read saw. The protocol allows this, and so does the checker.
//
// Each Rule is a bug that can be injected into the model. A test shows that the checker detects
// every one of them.
package model
