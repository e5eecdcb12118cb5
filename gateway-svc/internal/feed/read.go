package feed

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// Request describes a read of typed changes.
type Request struct {
	// Logs are the logs of tables, time series or topics.
	Logs []catalog.ID
	// After is the position to continue from, or change.Beginning for the oldest changes that exist.
	After change.Position
	// UpTo is the last timestamp to read. The read waits until all transactions that can commit up to it
	// have ended. If it is 0, a fresh timestamp is used.
	UpTo uint64
	// Limit is the maximum number of changes, or 0 for a default. A batch also ends at about 4 MiB.
	Limit int
	// WholeCommits makes the batch exceed Limit to end with a complete commit. A commit that is larger than
	// a batch is split nonetheless.
	WholeCommits bool
}

// Batch is the result of Read.
type Batch struct {
	Changes []Change
	// Next is the position to continue from.
	Next change.Position
	// Whole is set if Next is at the end of a commit, and CaughtUp if no change up to UpTo follows it.
	Whole, CaughtUp bool
}

// Read returns the next changes of some logs, without regard to privileges and row policies. It fails
// with SnapshotTooOld if some of them have been removed. When it returns, this gateway's committed
// catalog has all DDL that affects the logs up to Batch.Next.
func (f *Feed) Read(ctx context.Context, req Request) (*Batch, error) {
	upTo, err := f.beginRead(ctx, req.After, req.UpTo)
	if err != nil {
		return nil, err
	}
	req.UpTo, req.Limit = upTo, cmp.Or(req.Limit, defaultLimit)
	b, err := retryFromEarliest(req.After, func() (*Batch, error) { return f.readBatch(ctx, req) })
	f.metrics.countFailure(err)
	return b, err
}

func (f *Feed) readBatch(ctx context.Context, req Request) (_ *Batch, err error) {
	if req.After == change.Beginning {
		if req.After, err = f.earliest(ctx, req.Logs, req.UpTo); err != nil {
			return nil, err
		}
	}
	budget := f.newBudget()
	defer budget.Close()
	s, err := f.newLogScan(req.Logs, req.After, req.UpTo, req.Limit, budget)
	if err != nil {
		return nil, err
	}
	var all []Change
	var slab valueSlab
	for size := 0; !s.done(); {
		changes, err := s.next(ctx)
		if err != nil {
			return nil, err
		}
		for _, c := range changes {
			inCommit := len(all) > 0 && all[len(all)-1].Position.Timestamp() == c.Position.Timestamp()
			if size >= batchBytes || len(all) >= req.Limit && !(inCommit && req.WholeCommits) {
				return endBatch(all, inCommit, req.WholeCommits), nil
			}
			if err := c.decode(&slab); err != nil {
				return nil, err
			}
			all, size = append(all, c), size+sizeOf(c.Record)
		}
	}
	return &Batch{Changes: all, Next: s.position(), Whole: s.position().IsEnd(), CaughtUp: true}, nil
}

// endBatch returns a batch that further changes follow. inCommit says that the next one belongs to the
// same commit as the last of these.
func endBatch(changes []Change, inCommit, wholeCommits bool) *Batch {
	last := changes[len(changes)-1].Position
	if !inCommit {
		return &Batch{Changes: changes, Next: change.End(last.Timestamp()), Whole: true}
	}
	first := slices.IndexFunc(changes, func(c Change) bool { return c.Position.Timestamp() == last.Timestamp() })
	if wholeCommits && first > 0 {
		return endBatch(changes[:first], false, true)
	}
	return &Batch{Changes: changes, Next: last}
}
