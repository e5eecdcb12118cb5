// Package model is the transaction protocol of docs/internals/transactions.md, over the
// replication of docs/internals/replication.md, in virtual time: the oracle, shards of three
// replicas (of one, in some seeds), coordinators, recovery and clients,
// single-threaded, from one seed. Messages are late, lost or delivered twice,
// between replicas as well, processes crash and lose what they had not synced, or
// pause, leaders change at any step, and a deposed leader learns of it late.
// Followers that lag behind get a state instead of the log. A run ends with
// everything healed; then nothing may be undecided, and what clients saw must fit
// to one history.
//
// Some seeds leave it to chance when a leader changes; others see to it that it
// does where that hurts most: direct.go.
//
// The model restates the rules of the real code rather than importing it, with
// its names as far as one type allows, so that both can be read side by side:
//
//	oracle.go    membership-svc/internal/oracle (fetch, lead, take, raise) and
//	             services/base/tso.Client
//	raft.go      hashicorp/raft: votes, entries, commit by quorum, what is on disk
//	raftgroup.go services/cluster/raftgroup: Propose, Confirm, Leadership, Transfer,
//	             Snapshot, the states that are sent and installed
//	state.go     storage-svc/internal/shard: header.follows, fsm.apply, Collect
//	shard.go     leadership, lead, begins, adopt, assign, open, set, stamp, settled,
//	             propose, endRun, complete, eval.newest, lockTable
//	orphan.go    answerOrphan, settleOrphans, settleInstalled
//	write.go     statement.autocommit, evaluate, run, begin, keyed
//	keyed.go     admit, remember, settle; gateway-svc/internal/txn: alone, spread, Settle
//	commit.go    commit, prepare, decide, resolve, inquire, learn, pursue
//	read.go      view, pin, captured, inFlightBelow, checkIssued
//	early.go     writeOut, commitArea, removeArea, move, adopt; locate
//	janitor.go   tidy, renew, forget, RaiseHorizon
//	gateway.go   gateway-svc/internal/txn and router: hints, settle, prepare,
//	             decide, abort, tell, release, renew
//
// A statement appends its transaction's ID to the lists at some keys, so that
// every value tells its whole past. A claim is a key whose list must have a certain
// length, or the statement fails at all its shards. Checked are (check.go, state.go):
//
//   - every version extends its predecessor by one ID, at a later timestamp: no
//     update is lost, none is applied twice, and none comes below the horizon;
//   - what was acknowledged is there at all its keys at one timestamp, what was
//     reported as aborted is not, and what is unknown is one or the other;
//   - a view at T is the state of all commits at or below T, and has what was
//     acknowledged before it began; so has a failed check;
//   - a view of the newest has what was acknowledged before it began, and lacks
//     nobody who was acknowledged before something that it has was decided;
//   - a write that begins after an answer has a later timestamp;
//   - REPEATABLE READ writes over nothing that came after its snapshot;
//   - a statement in autocommit is carried out once, however often it is evaluated;
//   - nobody waits for a lock while he is prepared somewhere;
//   - recovery aborts nobody who was renewed in time;
//   - replicas apply the same entry at each index, and have the same state in the
//     end.
//
// What differs from the real code: of a split of shards there is only the entry that
// raises the epoch; test/isolation looks at the rest. Timestamps lie 1 to 3 apart
// instead of 4096, so that shards run out of those between. Votes need no round
// before them, and voters have no loyalty to their leader, so that there are more
// elections. The oracle's own group is told, not modelled: who leads it is known,
// and it agrees in an instant.
//
// Not modelled: changes of a group's members, collections that keep no versions, locks other than exclusive
// ones, deadlock detection (waits end by timeout), savepoints, schema floors,
// and entries that are cut because they are large. A view of the newest may lack
// an undecided transaction that then commits at an earlier timestamp than
// something in the view: the protocol allows it, and so does the check.
//
// Each Rule is a bug that a model can be made with; a test shows for each that it
// is noticed.
package model
