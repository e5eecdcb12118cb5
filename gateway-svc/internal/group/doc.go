// Package group implements consumer groups, which share the events of a change stream or a topic among
// several consumers and remember how far those have come.
//
// # Offsets
//
// A group divides the events into partitions by the hash of their key. Each partition has one row in the
// table pg_nodedb_events.offsets, which holds the position of the last event that was processed. Because an
// offset is an ordinary row, a consumer commits it atomically with its own writes.
//
// # Reading and committing
//
// A read looks for events after the offsets of the free partitions. It then locks the rows of those that
// have some, skipping locked ones, and leases them. It returns the events with a Receipt, which says
// for each partition where the read began and where it ended. A commit moves each offset to the end only if
// it is still at the beginning. That comparison alone ensures that events take effect once. Locks and
// leases only keep consumers from doing the same work, so a wrong clock cannot affect the result.
//
// The package does not know sessions or privileges. The executor provides those through Host and Log.
// A Member belongs to one statement and is not safe for concurrent use.
package group
