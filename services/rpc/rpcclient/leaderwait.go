package rpcclient

import (
	"time"

	"nodedb.internal/services/base/dberr"
)

// DefaultLeaderTimeout is how long a request waits for a Raft group to have a leader. It is
// far longer than an election, so that clients see neither a failover nor a quick restart of
// a majority.
const DefaultLeaderTimeout = 30 * time.Second

// servedGap is the time between two failed attempts beyond which the second one is assumed
// to have reached a leader. A replica that is not the leader, or is down, fails a request
// sooner. A leader may hold it for as long as it waits for a lock.
const servedGap = 5 * time.Second

// LeaderWait measures for how long the attempts of one request have found no leader of a
// shard. It is not safe for concurrent use.
type LeaderWait struct {
	// Timeout is the longest wait. Zero means no limit.
	Timeout time.Duration

	first, last time.Time // the failures that begin and end the current series
}

// Check records a failed attempt. It returns a LeaderTimeout error once the attempts have
// found no leader for the whole timeout, and nil while the caller should retry. The error
// says that nothing was done, so a caller with an earlier attempt of unknown outcome must
// not pass it on as it is.
func (w *LeaderWait) Check(shard uint32, err error) error {
	if !foundNoLeader(err) {
		w.first = time.Time{}
		return nil
	}
	now := time.Now()
	if w.first.IsZero() || now.Sub(w.last) > servedGap {
		w.first = now
	}
	w.last = now
	if w.Timeout == 0 || now.Sub(w.first) < w.Timeout {
		return nil
	}
	return ErrLeaderTimeout(shard, w.Timeout).WithDetail("The last attempt failed: %v.", err)
}

// ErrLeaderTimeout returns the error of a request that stops waiting for a shard's leader.
func ErrLeaderTimeout(shard uint32, timeout time.Duration) *dberr.Error {
	return dberr.New(dberr.LeaderTimeout, "shard %d has had no reachable leader for %v", shard, timeout)
}

// foundNoLeader reports whether err came from anything but a working leader. An overloaded
// leader is a working one.
func foundNoLeader(err error) bool {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.ShardMoved, dberr.Draining, dberr.CannotConnectNow,
		dberr.ConnectionFailure, dberr.StatementCompletionUnknown:
		return true
	}
	return false
}
