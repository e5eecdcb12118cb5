package rpcclient

import (
	"hash/fnv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// ErrLocksLost ends a session that cannot be sure of its advisory locks any more.
var ErrLocksLost = dberr.New(dberr.AdminShutdown, "terminating connection because its advisory locks could not be renewed").
	WithHint("Other sessions may get them now. Connect again, and take them anew.")

// WatchID is the ID of the claim by which the gateway on a node hears of LOCK TABLE.
func WatchID(node string) uint64 {
	id := fnv.New64a()
	id.Write([]byte(node))
	return id.Sum64()
}

// TakesLocks tells whether a statement names a function that takes an advisory lock for its session.
// Its rows may tell the client of one that only its Result tells the frontend of.
func TakesLocks(sql string) bool { return strings.Contains(strings.ToLower(sql), "advisory_lock") }
