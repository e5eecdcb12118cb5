// Package host runs the replicas that the catalog places on this node. It opens new replicas,
// removes those that have moved elsewhere, and transfers each shard's leadership to its preferred
// replica.
//
// The catalog describes the desired placement, while a shard's Raft group determines the actual
// membership. A replica without state is opened as the catalog says: as an initial voter, or as a
// learner that the leader then adds. A replica is removed only when the catalog places it elsewhere
// and the shard's leader no longer lists it as a member. This is because a voter that forgets its
// votes and its log could make the group lose acknowledged writes. For the same reason, a node
// whose storage directory has disappeared refuses to start (see Marker).
//
// A Host is not safe for concurrent use.
package host
