package feed

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// The columns of events.
var (
	StreamColumns = physical.StreamColumns
	TopicColumns  = physical.TopicColumns
)

// PartitionColumn is the index of the column "partition" in StreamColumns and TopicColumns.
const PartitionColumn = 1

// EventRequest describes a read of the events that a role may see.
type EventRequest struct {
	// Source is the change stream or topic from which the caller makes the Selector.
	Source catalog.ID
	// After is the position to continue from. It is change.Beginning for the oldest events that exist,
	// and may be inside a snapshot.
	After change.Position
	// UpTo and Limit are as in Request.
	UpTo  uint64
	Limit int
	// Keep selects rows and messages by their position and the hash of their partition key, unless it is
	// nil. It is also called for each marker, which is returned regardless of the result.
	Keep func(p change.Position, hash uint32) bool
	// Strict makes the read fail if After is before the start of the source. A client that presents such a
	// position has missed the changes in between.
	Strict bool
}

// Events is the result of ReadEvents.
type Events struct {
	List []Event
	// Bytes is the approximate memory that List uses.
	Bytes int
	// Next is the position to continue from. It is the position of an event or a bare timestamp, so it
	// does not reveal the key of a hidden row.
	Next change.Position
	// CaughtUp is set if no event up to UpTo follows Next. List is empty only then.
	CaughtUp bool
	// Logs are the logs to wait on for further events.
	Logs []catalog.ID
}

// Event is a change, a marker or a message as a client sees it.
type Event struct {
	Position change.Position
	Hash     uint32
	Marker   bool
	// Row has StreamColumns, TopicColumns or physical.LiveColumns. Its partition is 0.
	Row []value.Value
}

// Selector tells ReadEvents what one role may see. The executor implements it.
type Selector interface {
	// Select checks the role's privileges in the current catalog, and returns what it may see. The result
	// is the same pointer as long as nothing has changed.
	Select(ctx context.Context) (*physical.ChangeSelection, error)
	// Evaluate calls do with the context in which the expressions of the last selection run.
	Evaluate(ctx context.Context, do func(*expr.Ctx) error) error
}

// ReadEvents returns the next events of a source. It does not wait for new ones. It fails with
// SnapshotTooOld if it cannot continue without a gap.
func (f *Feed) ReadEvents(ctx context.Context, selector Selector, req EventRequest) (*Events, error) {
	upTo, err := f.beginRead(ctx, req.After, req.UpTo)
	if err != nil {
		return nil, err
	}
	req.UpTo, req.Limit = upTo, cmp.Or(req.Limit, defaultLimit)
	events, err := retryFromEarliest(req.After, func() (*Events, error) {
		r := &eventRead{f: f, selector: selector, req: req, budget: f.newBudget()}
		defer r.budget.Close()
		return r.run(ctx)
	})
	f.metrics.countFailure(err)
	return events, err
}

// Earliest returns the position before the oldest event that a change stream or a topic has now.
func (f *Feed) Earliest(ctx context.Context, source catalog.ID) (change.Position, error) {
	now, err := f.beginRead(ctx, change.Beginning, 0)
	if err != nil {
		return "", err
	}
	snap := f.deps.Catalog.Current().Committed()
	stream := snap.Stream(source)
	if stream == nil {
		return f.earliest(ctx, []catalog.ID{source}, now)
	}
	logs := logsByStart{}
	for _, t := range stream.Tables {
		if l := snap.ChangeLogOf(t.Table); l != nil {
			logs[t.Start] = append(logs[t.Start], l.ID)
		}
	}
	return f.earliestOfSource(ctx, logs, max(stream.Start, 1)-1, now)
}

// eventRead is the state of one call of ReadEvents.
type eventRead struct {
	f        *Feed
	selector Selector
	req      EventRequest
	budget   *exec.Budget

	presenter presenter
	// scanned is the position up to which all changes have been examined. It may be that of a hidden row.
	scanned change.Position
	events  []Event
	size    int
}

// errBatchFull ends a read that has as many events as it may return.
var errBatchFull = errors.New("the batch is full")

func (r *eventRead) run(ctx context.Context) (*Events, error) {
	err := r.refreshSelection(ctx)
	if err == nil {
		err = r.findStart(ctx)
	}
	start, end := r.scanned, change.End(r.req.UpTo)
	if err == nil && IsSnapshot(start) {
		r.f.holdAfterRead(start.Timestamp())
	}
	for err == nil && r.scanned < end {
		if err = r.readSegment(ctx); dberr.CodeOf(err) == dberr.SchemaChanged && IsSnapshot(r.scanned) {
			if err = r.f.awaitNewerCatalog(ctx, r.presenter.sel.Snapshot, err); err == nil {
				err = r.refreshSelection(ctx)
			}
		}
	}
	finished := !IsSnapshot(r.scanned) && r.req.Keep == nil // With Keep, other partitions may still need the snapshot.
	if IsSnapshot(start) && (finished || dberr.CodeOf(err) == dberr.SnapshotTooOld) {
		r.f.releaseAfterRead(start.Timestamp())
	}
	if err != nil && !errors.Is(err, errBatchFull) {
		return nil, err
	}
	out := &Events{List: r.events, Bytes: r.size, Next: max(start, change.End(r.scanned.Completed())), CaughtUp: err == nil, Logs: r.presenter.sel.Logs()}
	if n := len(r.events); n > 0 {
		out.Next = max(out.Next, r.events[n-1].Position)
	}
	return out, nil
}

// refreshSelection checks the reader's privileges again.
func (r *eventRead) refreshSelection(ctx context.Context) error {
	sel, err := r.selector.Select(ctx)
	if err == nil && sel != r.presenter.sel {
		r.presenter.use(sel)
	}
	return err
}

// findStart sets r.scanned to the position after which the read begins.
func (r *eventRead) findStart(ctx context.Context) (err error) {
	sel, after := r.presenter.sel, r.req.After
	start := max(sel.Start, 1) - 1
	switch {
	case after == change.Beginning:
		logs := logsByStart{}
		if sel.Topic != nil {
			logs[0] = sel.Logs()
		}
		for _, t := range sel.Tables {
			logs[t.Start] = append(logs[t.Start], t.Log.ID)
		}
		r.scanned, err = r.f.earliestOfSource(ctx, logs, start, r.req.UpTo)
	case after < change.End(start) && r.req.Strict:
		return errLost("The position is older than the change stream, or than the capture of the table's changes.")
	default:
		r.scanned = max(after, change.End(start))
	}
	return err
}

// openSegment returns the scan of the next part of the read. That is one table of a snapshot, or the logs
// up to the time at which the next table joined the stream. A table's log is not read before that time,
// so it does not matter if it has been trimmed there.
func (r *eventRead) openSegment() (scan, error) {
	sel := r.presenter.sel
	if IsSnapshot(r.scanned) {
		s, err := r.f.newSnapshotScan(sel, r.scanned, r.req.Limit, r.budget)
		if s != nil || err != nil {
			return s, err
		}
		r.scanned = change.End(r.scanned.Timestamp())
	}
	logs, upTo := make([]catalog.ID, 0, 1), r.req.UpTo
	if sel.Topic != nil {
		logs = append(logs, sel.Topic.ID)
	}
	for _, t := range sel.Tables {
		if before := max(t.Start, 1) - 1; r.scanned < change.End(before) {
			upTo = min(upTo, before)
		} else {
			logs = append(logs, t.Log.ID)
		}
	}
	return r.f.newLogScan(logs, r.scanned, upTo, r.req.Limit, r.budget)
}

func (r *eventRead) readSegment(ctx context.Context) error {
	s, err := r.openSegment()
	if err != nil {
		return err
	}
	for !s.done() {
		changes, err := s.next(ctx)
		if err != nil {
			return err
		}
		if len(changes) > 0 {
			if err := r.presentAll(ctx, changes); err != nil {
				return err
			}
		}
		if r.scanned = s.position(); r.isFull() && r.scanned < change.End(r.req.UpTo) {
			return errBatchFull
		}
	}
	r.scanned = s.position()
	return nil
}

func (r *eventRead) isFull() bool { return len(r.events) >= r.req.Limit || r.size >= batchBytes }

// presentAll adds the events for some changes. The shards may have taken long to send them, so the
// privileges are checked again first.
func (r *eventRead) presentAll(ctx context.Context, changes []Change) error {
	if err := r.refreshSelection(ctx); err != nil {
		return err
	}
	if r.presenter.sel.Live {
		if err := checkLiveAge(changes[0].Position, r.req.UpTo); err != nil {
			return err
		}
	}
	full := false
	err := r.selector.Evaluate(ctx, func(c *expr.Ctx) error {
		for i := range changes {
			ch := &changes[i]
			if full = r.isFull(); full {
				return nil
			}
			if r.req.Keep == nil || r.req.Keep(ch.Position, ch.Hash) || ch.Op.IsMarker() {
				row, err := r.presenter.present(c, ch)
				if err != nil {
					return err
				}
				if row != nil {
					r.events = append(r.events, Event{Position: ch.Position, Hash: ch.Hash, Marker: ch.Op.IsMarker(), Row: row})
				}
				for _, v := range row {
					r.size += v.Size()
				}
			}
			r.scanned = ch.Position
		}
		return nil
	})
	if err == nil && full {
		return errBatchFull
	}
	return err
}
