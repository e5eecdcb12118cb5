package rpcclient

import "nodedb.internal/services/dberr"

// ErrLocksLost ends a session that cannot be sure of its advisory locks any more.
var ErrLocksLost = dberr.New(dberr.AdminShutdown, "terminating connection because its advisory locks could not be renewed").
	WithHint("Other sessions may get them now. Connect again, and take them anew.")
