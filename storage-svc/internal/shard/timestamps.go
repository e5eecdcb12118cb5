package shard

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
)

// timestamps is what a shard knows of time: enough to give a write a timestamp above all reads that
// did not see it. Guarded by Shard.mu.
type timestamps struct {
	// maxRead is at or above every timestamp that was assigned, learned, or
	// served a read at.
	maxRead uint64
	issued  uint64 // the highest timestamp known to be issued
}

// learn notes that the oracle has issued ts.
func (t *timestamps) learn(ts uint64) { t.issued = max(t.issued, ts) }

// use makes later writes come after ts.
func (t *timestamps) use(ts uint64) { t.maxRead = max(t.maxRead, ts) }

// assign returns the next timestamp to give to a write, given a fresh one; ok is
// false if the oracle's next one might lie below it, and a fresher one must be
// fetched.
func (t *timestamps) assign(fresh uint64) (ts uint64, ok bool) {
	t.learn(fresh)
	ts = max(fresh, t.maxRead+1)
	return ts, ts < t.issued+tso.Step
}

// fetch returns a timestamp whose fetch was sent after the call.
func (s *Shard) fetch(ctx context.Context) (uint64, error) {
	ts, err := s.opts.Oracle.Fetch(ctx)
	if err != nil {
		return 0, elsewhere(err, "no timestamp comes")
	}
	return ts, nil
}

// elsewhere is an error of the oracle, or of another shard, as it goes to who asked this
// one: who leads there, or that nobody does, would be taken for news of this shard.
func elsewhere(err error, what string) error {
	switch dberr.CodeOf(err) {
	case dberr.NotLeader, dberr.NoLeader, dberr.ShardMoved, dberr.Draining, dberr.CannotConnectNow:
		return dberr.Wrap(err, dberr.Busy, "%s now", what)
	}
	return err
}
