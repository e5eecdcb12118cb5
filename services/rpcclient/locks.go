package rpcclient

import (
	"strings"

	"nodedb.internal/services/dberr"
)

// ErrLocksLost ends a session that cannot be sure of its advisory locks any more.
var ErrLocksLost = dberr.New(dberr.AdminShutdown, "terminating connection because its advisory locks could not be renewed").
	WithHint("Other sessions may get them now. Connect again, and take them anew.")

// TakesLocks tells whether a statement names a function that takes an advisory lock for its session.
// Its rows may tell the client of one that only its Result tells the frontend of.
func TakesLocks(sql string) bool { return strings.Contains(strings.ToLower(sql), "advisory_lock") }
