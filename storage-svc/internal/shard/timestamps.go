package shard

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
)

// timestamps holds the state needed to give each write a timestamp above all reads that did not see
// it. Guarded by Shard.mu.
type timestamps struct {
	// maxRead is at or above every timestamp that the shard has assigned, learned of, or served a
	// read at.
	maxRead uint64
	issued  uint64 // the highest timestamp known to be issued
}

// recordIssued records that the timestamp oracle has issued ts.
func (t *timestamps) recordIssued(ts uint64) { t.issued = max(t.issued, ts) }

// recordRead ensures that later writes get timestamps above ts.
func (t *timestamps) recordRead(ts uint64) { t.maxRead = max(t.maxRead, ts) }

// assign returns the timestamp for the next write, given a fresh one from the oracle. ok is false
// if the oracle's next timestamp might not be above the result. The caller must then fetch a newer
// one.
func (t *timestamps) assign(fresh uint64) (ts uint64, ok bool) {
	t.recordIssued(fresh)
	ts = max(fresh, t.maxRead+1)
	return ts, ts < t.issued+tso.Step
}

// fetchTimestamp returns a timestamp that was requested from the oracle after the call began.
func (s *Shard) fetchTimestamp(ctx context.Context) (uint64, error) {
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return 0, hideRedirect(err, "cannot get a timestamp")
	}
	return ts, nil
}

// hideRedirect converts a routing error from the oracle or another shard into a Busy error. Otherwise
// the client would mistake it for information about this shard's leader.
func hideRedirect(err error, what string) error {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.ShardMoved, dberr.Draining, dberr.CannotConnectNow:
		return dberr.Wrap(err, dberr.Busy, "%s at the moment", what)
	}
	return err
}
