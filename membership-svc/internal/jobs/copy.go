package jobs

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// errFound stops a search at its first match.
var errFound = errors.New("found")

func isFound(err error) bool { return errors.Is(err, errFound) }

const (
	rowsAtOnce   = 4096      // rows read per request
	keysAtOnce   = 16384     // keys sorted in memory at a time
	insertRows   = 512       // maximum rows written per request
	insertBytes  = 256 << 10 // approximate maximum size of a write request
	copyAttempts = 5
)

// copier copies the rows of a table to its replacement.
type copier struct {
	e              *Engine
	source, target *catalog.Collection
	from, to       wholeRows // row layouts of source and target
	kept           []int     // position in from of each value of to; -1 if fill computes it
	fill           *filler
	ts             uint64
	span           plan.Span // key range that is being copied
	// rowID generates hidden keys for a table that loses its primary key. Gateways derive their row
	// IDs from the time, so those are far larger.
	rowID atomic.Int64

	mu    sync.Mutex
	begun []catalog.Shard // shards whose copy has started; guarded by mu
}

// copyRows copies all rows from the source to the target. The source accepts no writes, because its
// minimum schema version has been raised. If a scan is interrupted, the copy starts over.
//
// Each attempt publishes a new version of the target and truncates the target at that version,
// after which the shards reject older versions. Only the leader can publish a version, so a deposed
// leader can neither truncate the target nor insert into it.
func (e *Engine) copyRows(ctx context.Context, j *metagroup.Job, w *schema.CopyRows) error {
	source, err := e.findCollection(w.Source)
	if err != nil {
		return err
	}
	target, err := e.findCollection(w.Target)
	if err != nil {
		return err
	}
	c := &copier{e: e, source: source, from: rowsOf(source), to: rowsOf(target)}
	for _, id := range c.to.Columns {
		c.kept = append(c.kept, slices.Index(c.from.Columns, id))
	}
	if c.fill, err = newFiller(e, j, &c.from, &c.to, w); err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		if c.target, err = e.newTargetVersion(ctx, j, w); err != nil {
			return err
		}
		if err := e.removeAllRows(ctx, c.target); err != nil {
			return err
		}
		if c.ts, err = e.deps.Timestamp(ctx, 0); err != nil {
			return err
		}
		err := c.copyAll(ctx)
		if err == nil || isPermanent(err) || ctx.Err() != nil || attempt == copyAttempts {
			return err
		}
		e.deps.Logger.Info("restarting the table copy", "table", source.Name, "attempt", attempt, "error", err)
	}
}

// newTargetVersion publishes and returns a version of the target that no earlier attempt has used.
func (e *Engine) newTargetVersion(ctx context.Context, j *metagroup.Job, w *schema.CopyRows) (*catalog.Collection, error) {
	s, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
		if now := s.Jobs[j.ID]; now == nil || now.Step != j.Step || now.Undo != j.Undo {
			return nil, errElsewhere // Another member has advanced the job.
		}
		return w.BeginAttempt(s), nil
	})
	if err != nil {
		return nil, err
	}
	return s.Catalog.Collection(w.Target), nil
}

// copyAll copies all rows. If new columns take values from sequences, the values are assigned in key
// order across all shards, so the rows are copied one key range at a time.
func (c *copier) copyAll(ctx context.Context) error {
	for c.span = (plan.Span{}); ; c.span = (plan.Span{Lower: c.span.Upper}) {
		if c.fill.usesSequences() {
			keys, err := c.limitSpan(ctx)
			if err != nil {
				return err
			}
			if err := c.fill.allocateSequenceValues(ctx, keys); err != nil {
				return err
			}
		}
		c.begun = nil
		if err := c.e.eachShard(ctx, c.copyShard); err != nil || c.span.Upper == nil {
			return err
		}
		if _, err := c.e.deps.Timestamp(ctx, c.ts); err != nil { // Report that ts is still in use.
			return err
		}
	}
}

// limitSpan ends the current key range at the first key where a shard has returned its share of
// keysAtOnce. It returns the sorted keys in that range.
func (c *copier) limitSpan(ctx context.Context) ([]string, error) {
	src := c.from.Source
	src.Limit = int64(min(keysAtOnce/max(len(c.e.deps.Group.State().Catalog.Shards()), 1), rowsAtOnce))
	for _, at := range c.from.places {
		src.Project = append(src.Project, &expr.Column{Index: at, Typ: src.Types[at]})
	}
	op := &plan.RangeScan{Source: src, Span: c.span}
	var all, ends []string
	err := c.e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		var keys []string
		err := c.e.executeOnShard(ctx, sh, op, c.ts, func() { keys = nil }, func(b *value.Batch) error {
			for i := range b.Len() {
				keys = append(keys, string(c.source.AppendKey(nil, b.Row(nil, i))))
			}
			return nil
		})
		c.mu.Lock()
		defer c.mu.Unlock()
		if all = append(all, keys...); len(keys) == int(src.Limit) {
			ends = append(ends, keys[len(keys)-1])
		}
		return err
	})
	if len(ends) > 0 {
		end := slices.Min(ends)
		all, c.span.Upper = slices.DeleteFunc(all, func(k string) bool { return k > end }), append([]byte(end), 0)
	}
	slices.Sort(all)
	return slices.Compact(all), err // A shard and its successors after a split may return the same keys.
}

// copyShard copies the rows of one shard, with a bounded number of rows per request.
func (c *copier) copyShard(ctx context.Context, sh catalog.Shard) error {
	if err := c.recordCopyStart(&sh); err != nil {
		return err
	}
	span, fill := c.span, c.fill.newRowFiller(ctx)
	var old []value.Value
	row := make([]value.Value, len(c.kept))
	for {
		buffers := map[uint32]*buffer{}
		var last []byte
		rows := 0
		op := &plan.RangeScan{Source: c.from.Source, Span: span}
		// Rows from a failed attempt are already inserted or buffered, and a retry would deliver them
		// again. The retry therefore fails, and the whole copy starts over.
		attempts := 0
		err := c.e.executeOnShard(ctx, sh, op, c.ts, func() { attempts++ }, func(b *value.Batch) error {
			if attempts > 1 && rows > 0 {
				return dberr.New(dberr.StatementCompletionUnknown, "the scan of table %q was interrupted", c.source.Name)
			}
			for i := range b.Len() {
				old = b.Row(old[:0], i)
				last = c.from.key(old).Key
				rows++
				for to, from := range c.kept {
					if row[to] = (value.Value{}); from >= 0 {
						row[to] = old[from]
					}
				}
				if err := fill(last, b, i, row); err != nil {
					return err
				}
				if err := c.bufferRow(ctx, buffers, row); err != nil {
					return err
				}
			}
			return nil
		})
		for _, buf := range buffers {
			if err == nil {
				err = c.flush(ctx, buf)
			}
		}
		if err != nil {
			return err
		}
		if span.Lower = append(last, 0); rows < rowsAtOnce || bytes.Equal(span.Lower, span.Upper) {
			return nil
		}
		if _, err := c.e.deps.Timestamp(ctx, c.ts); err != nil { // Report that ts is still in use.
			return err
		}
	}
}

// recordCopyStart records that the copy of a shard has started. It fails if the rows may already have been
// copied from an ancestor of the shard, before one or more splits. The whole copy then starts over.
func (c *copier) recordCopyStart(sh *catalog.Shard) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.begun {
		if old := &c.begun[i]; old.First <= sh.Last && sh.First <= old.Last {
			return dberr.New(dberr.StatementCompletionUnknown, "shard %d was split while table %q was copied", old.ID, c.source.Name)
		}
	}
	c.begun = append(c.begun, *sh)
	return nil
}

// buffer gathers rows for one shard.
type buffer struct {
	shard catalog.Shard
	rows  []plan.Row
	bytes int
}

// bufferRow adds a row of the target to its shard's buffer.
func (c *copier) bufferRow(ctx context.Context, buffers map[uint32]*buffer, row []value.Value) error {
	vals := row[c.to.first:]
	for i := range vals {
		if col := &c.target.Columns[i]; col.NotNull && vals[i].IsNull() {
			return nullsIn(c.source, col)
		}
	}
	if c.target.HiddenKey && !c.source.HiddenKey {
		row[0] = value.NewInt(value.Int8, c.rowID.Add(1))
	}
	key := c.to.key(row)
	r := plan.Row{VShard: key.VShard, Key: key.Key, Tuple: value.AppendTuple(nil, c.to.Columns[c.to.first:], vals)}
	if err := wire.CheckRow(r.Key, r.Tuple); err != nil {
		return err
	}
	sh := c.e.deps.Group.State().Catalog.ShardOf(r.VShard)
	if sh == nil {
		return dberr.New(dberr.NoLeader, "vshard %d has no shard", r.VShard)
	}
	buf := buffers[sh.ID]
	if buf == nil {
		buf = &buffer{shard: *sh}
		buffers[sh.ID] = buf
	}
	size := len(r.Key) + len(r.Tuple)
	if len(buf.rows) == insertRows || buf.bytes+size > insertBytes {
		if err := c.flush(ctx, buf); err != nil {
			return err
		}
	}
	buf.rows, buf.bytes = append(buf.rows, r), buf.bytes+size
	return nil
}

// flush inserts the buffered rows exactly once. If the outcome of an insert is unknown, it resolves
// the outcome before it sends the rows again.
func (c *copier) flush(ctx context.Context, buf *buffer) error {
	if len(buf.rows) == 0 {
		return nil
	}
	op := &plan.BatchInsert{Write: plan.Write{Table: planTable(c.target), Rows: buf.rows}}
	buf.rows, buf.bytes = nil, 0
	key := c.e.lanes.Take()
	defer func() { c.e.lanes.Free(key) }()
	pause, hint := retryDelay{}, ""
	wait := rpcclient.LeaderWait{Timeout: c.e.deps.LeaderTimeout}
	for attempt := 0; ; attempt++ {
		node, err := chooseReplica(&buf.shard, hint, attempt)
		if err == nil {
			_, err = c.e.deps.Storage(node).Execute(ctx, &wire.ExecuteRequest{
				Shard: buf.shard.ID, Epoch: buf.shard.Epoch, Op: op, TimeoutMS: requestTimeoutMS, Idempotency: key, By: wire.Principal{Job: true},
			}, nil)
		}
		de, _ := dberr.As(err)
		if err != nil && (de == nil || de.Code.Safety() == dberr.Unknown) {
			settle := &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence}
			reply, lost := c.e.executeWithReply(ctx, buf.shard, settle, 0, nil, nil)
			if lost != nil {
				return errors.Join(err, lost)
			}
			if reply.Outcome == wire.Committed {
				err = nil
			} else {
				key = key.Evaluation()
			}
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, dberr.UniqueViolation):
			return c.duplicateKeyError(de)
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case isPermanent(err), errors.Is(err, dberr.ShardMoved), errors.Is(err, dberr.SchemaChanged) && c.e.isOutdated(op.Table):
			return err
		}
		c.e.reportStall(ctx, wait.Check(buf.shard.ID, err))
		hint = ""
		if de != nil && de.Code == dberr.NotLeader {
			hint = de.Leader
		}
		pause.wait(ctx)
	}
}

// duplicateKeyError returns the error that PostgreSQL reports when existing rows violate a new primary key.
func (c *copier) duplicateKeyError(cause *dberr.Error) error {
	err := dberr.New(dberr.UniqueViolation, "could not create unique index %q", c.target.PrimaryKeyName).On(c.source.Schema, c.source.Name)
	err.Constraint = c.target.PrimaryKeyName
	if key, ok := strings.CutSuffix(cause.Detail, " already exists."); ok {
		err.Detail = key + " is duplicated."
	}
	return err
}
