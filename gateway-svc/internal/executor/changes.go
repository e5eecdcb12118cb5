package executor

import (
	"context"
	"io"
	"math"
	"time"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

const (
	// maxChangeWait limits the WAIT of a query.
	maxChangeWait = time.Hour
	// The batches of a statement grow from firstEventBatch to largestEventBatch events, so that a query
	// that needs few rows reads few.
	firstEventBatch   = 256
	largestEventBatch = 8192
)

// statementChanges implements physical.ChangeReader.
type statementChanges struct{ x *execution }

// SetProgress implements physical.ChangeReader.
func (s statementChanges) SetProgress(p *wire.Progress) { s.x.res.Progress = p }

// OpenChanges implements physical.ChangeReader.
func (s statementChanges) OpenChanges(n *physical.ChangeRead, args []value.Value, memory *exec.Budget) (_ exec.Operator, err error) {
	x := s.x
	if err := x.requireRole(); err != nil {
		return nil, err
	}
	r := &eventRows{x: x, types: n.Out, memory: memory, left: math.MaxInt64, progress: args[physical.ProgressArg].IsTrue()}
	r.req.Strict = true
	if r.wait, err = changeWait(args[physical.WaitArg]); err != nil {
		return nil, err
	}
	if limit := args[physical.MaxEventsArg]; !limit.IsNull() {
		if r.left = limit.Int(); r.left < 0 {
			return nil, dberr.New(dberr.InvalidParameterValue, "max_events must not be negative")
		}
	}
	switch after := args[physical.AfterArg]; {
	case (after.IsNull() || after.Str() == "now") && args[physical.SnapshotArg].IsTrue():
		r.startAt = feed.SnapshotAt
	case after.IsNull():
	case after.Str() == "now":
		r.startAt = feed.At
	default:
		if r.req.After, err = change.ParsePosition(after.Str()); err != nil {
			return nil, err
		}
	}
	info := *x.req.Session
	info.Settings = x.view.current
	reader := x.g.newReaderExecution(info, x.view.as, x.text)
	source := n.Topic
	if source == 0 {
		if source, err = x.findStream(args[physical.StreamArg]); err != nil {
			return nil, err
		}
	}
	r.selector = selectSource(reader, source)
	return r, nil
}

// findStream returns the ID of the change stream that an argument of CHANGES names.
func (x *execution) findStream(name value.Value) (catalog.ID, error) {
	if name.IsNull() {
		return 0, dberr.New(dberr.NullValueNotAllowed, "the name of the change stream must not be NULL")
	}
	c := &planner.Context{Snapshot: x.view.snap, Privileges: x.privileges(), User: x.view.User(), Database: x.view.Database()}
	x.view.setSearchPath(c)
	stream, err := planner.StreamNamed(c, name.Str())
	if err != nil {
		return 0, err
	}
	return stream.ID, nil
}

// changeWait converts the interval of a WAIT clause.
func changeWait(v value.Value) (time.Duration, error) {
	if v.IsNull() {
		return 0, nil
	}
	months, days, micros := value.IntervalParts(v)
	if months != 0 || days != 0 || micros < 0 || micros > maxChangeWait.Microseconds() {
		return 0, dberr.New(dberr.InvalidParameterValue, "WAIT must be between 0 seconds and 1 hour")
	}
	return time.Duration(micros) * time.Microsecond, nil
}

// eventRows is the operator that returns the events of a change stream, a topic or a live query. It reads
// up to a timestamp that it takes when it starts. If that yields no event and wait is set, it waits for news
// and takes another timestamp.
type eventRows struct {
	x        *execution
	selector *changeSelector
	types    []value.Type
	memory   *exec.Budget
	req      feed.EventRequest
	// startAt, unless it is nil, makes the first position from the first timestamp.
	startAt  func(ts uint64) change.Position
	left     int64 // how many more events may be returned
	wait     time.Duration
	progress bool // a last row reports the position

	pending  []feed.Event // read, but not returned yet
	charged  int          // the bytes of the last batch
	finished bool         // nothing follows pending
}

// Next implements exec.Operator.
func (r *eventRows) Next(ctx context.Context, b *value.Batch) error {
	for len(r.pending) == 0 {
		_ = r.memory.Use(-r.charged, "") // Releasing memory cannot fail.
		if r.pending, r.charged = nil, 0; r.finished {
			b.Truncate(0)
			return io.EOF
		}
		if err := r.read(ctx); err != nil {
			return err
		}
	}
	const batchRows, batchBytes = 1024, 1 << 20
	for b.Reset(r.types); len(r.pending) > 0 && b.N < batchRows && b.Bytes() < batchBytes; r.pending = r.pending[1:] {
		b.AppendRow(r.pending[0].Row)
	}
	return nil
}

// read fills r.pending.
func (r *eventRows) read(ctx context.Context) error {
	if r.left == 0 { // The privileges are checked nonetheless.
		r.finished = true
		_, err := r.selector.Select(ctx)
		return err
	}
	events, err := r.readBatch(ctx)
	if err == nil && len(events.List) == 0 && r.wait > 0 {
		events, err = r.awaitBatch(ctx, events)
	}
	if err != nil {
		return err
	}
	r.charged = events.Bytes
	if err := r.memory.Use(r.charged, "read of changes"); err != nil {
		return err
	}
	r.pending, r.left, r.wait = events.List, r.left-int64(len(events.List)), 0
	if r.finished = events.CaughtUp || r.left == 0; !r.finished {
		return nil
	}
	if r.progress {
		r.pending = append(r.pending, feed.Event{Row: feed.ProgressRow(events.Next)})
	}
	r.x.res.Progress = progressOf(events)
	if sel := r.selector.sel; sel.Live {
		r.x.res.Progress.Position = feed.LivePosition(sel, events.Next)
	}
	return nil
}

func (r *eventRows) readBatch(ctx context.Context) (_ *feed.Events, err error) {
	f := r.x.g.deps.Feed
	if r.req.UpTo == 0 {
		if r.req.UpTo, err = f.Now(ctx); err != nil {
			return nil, err
		}
		if err := feed.CheckPast(r.req.After, r.req.UpTo); err != nil {
			return nil, err
		}
	}
	if r.startAt != nil {
		r.req.After, r.startAt = r.startAt(r.req.UpTo), nil
	}
	r.req.Limit = int(min(r.left, max(firstEventBatch, min(2*int64(r.req.Limit), largestEventBatch))))
	events, err := f.ReadEvents(ctx, r.selector, r.req)
	if err == nil {
		r.req.After = events.Next
	}
	return events, err
}

// awaitBatch continues a read that has found no events, until there are some or r.wait has passed.
func (r *eventRows) awaitBatch(ctx context.Context, events *feed.Events) (_ *feed.Events, err error) {
	if err := capacity.Release(ctx); err != nil {
		return nil, err
	}
	waiting, stop := r.x.g.limitWait(ctx, r.wait)
	defer stop()
	for err == nil && len(events.List) == 0 {
		if r.x.g.deps.Feed.Await(waiting, events.Logs, events.Next.Completed()) != nil {
			return events, ctx.Err()
		}
		r.req.UpTo, r.req.Limit = 0, 0
		if events, err = r.readBatch(ctx); waiting.Err() != nil {
			break
		}
	}
	return events, err
}

// progressOf returns what a subscriber must know to continue after some events.
func progressOf(events *feed.Events) *wire.Progress {
	p := &wire.Progress{Position: events.Next.String()}
	for _, log := range events.Logs {
		p.Logs = append(p.Logs, uint32(log))
	}
	if events.CaughtUp {
		p.Frontier = events.Next.Completed()
	}
	return p
}
