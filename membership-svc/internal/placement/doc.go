// Package placement decides which nodes hold the replicas of each shard, and which replica should
// be the leader.
//
// The package is pure: First and Next inspect the catalog and return what should change, and the
// membership service executes that. A replica is moved in steps. Each step is recorded in the
// catalog before the next one begins, so that a new metadata leader can resume the move:
//
//   - Shard.Learner names the new node, which opens an empty replica without a vote. Shard.Leaving
//     names the replica to be removed, if there is one.
//   - The shard's Raft group adds the node as a learner, and the learner catches up.
//   - The group promotes the learner to a voter, and the catalog lists it in Shard.Replicas.
//   - The leaving replica transfers leadership. It is then removed from the group, and finally from
//     the catalog.
//
// If a learner dies before its promotion, the move is abandoned: the learner is removed from the
// group and then from the catalog, and the leaving replica stays. A learner that makes no progress
// for minutes, for example because its disk is full, is also abandoned once another node can take
// the replica. Its node then receives no replicas for a while. CopyTracker tracks such learners.
//
// While a shard is being split, Shard.Split holds the IDs of the new shards. They replace it in the
// shard map once they have its rows.
//
// The order of priority is: moves and splits in progress; shards with too few replicas; leaders and
// replicas on nodes that are being decommissioned or have been dead long enough to be replaced; and
// finally balancing, until the counts per node differ by at most one. No move is started that lacks
// the quorum to finish or that would cost a shard its quorum.
package placement
