package rpcclient

import (
	"hash/fnv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// ErrLocksLost terminates a session that may no longer hold its advisory locks.
var ErrLocksLost = dberr.New(dberr.AdminShutdown, "terminating connection because its advisory locks could not be renewed").
	WithHint("Other sessions may acquire them now. Reconnect and acquire the locks again.")

// WatchID returns the ID of the lock request through which a node's gateway is notified of LOCK
// TABLE.
func WatchID(node string) uint64 {
	id := fnv.New64a()
	id.Write([]byte(node))
	return id.Sum64()
}

// TakesLocks reports whether a statement mentions a function that takes a session-level advisory
// lock. Its rows could show the client a lock that the frontend learns about only from the Result.
func TakesLocks(sql string) bool { return strings.Contains(strings.ToLower(sql), "advisory_lock") }
