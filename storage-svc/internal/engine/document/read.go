package document

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// reader runs one read operation.
type reader struct {
	table  *Table
	about  plan.About // describes the operation
	src    *plan.Source
	now    int64
	ctx    *expr.Ctx
	layout *layout
	filter exec.Compiled
	limit  limit

	shards  []engine.Shard
	small   int            // rows to examine before failing with Spreads; 0 is unlimited
	walk    *engine.Walker // set only for a scan
	entries *entryDecoder  // set if walk returns index entries in place of rows
	source  rowSource      // replaces walk and keys in a search
	score   *value.Value   // the last column of the next row; nil unless reuseScores has added it
	keys    []plan.Key     // keys that remain to be read
	looked  int            // rows examined so far
	batch   int            // rows to examine for the next batch
	err     error          // the error to return after the current rows; io.EOF at the end

	key    []byte
	vals   []value.Value
	passed []int32
	spare  value.Batch
}

// firstBatch is the size of the first batch of a read whose consumer may need only a few rows.
const firstBatch = 32

var errLarge = dberr.New(dberr.Spreads, "the read is too large to batch and must be sent to each shard separately")

// Reader prepares a read of rows.
func (t *Table) Reader(op plan.Op, c *expr.Ctx, now int64) (engine.Reader, error) {
	a := op.About()
	src := a.Source
	if a.Class != plan.Reads || src == nil {
		return nil, dberr.New(dberr.Internal, "operation %T is not a row read", op)
	}
	l, err := t.newLayout(src.Columns, src.Types)
	if err != nil {
		return nil, err
	}
	if a.Access.Index != 0 {
		if err := t.inUse(a.Access.Index); err != nil {
			return nil, err
		}
	}
	r := &reader{table: t, about: a, src: src, ctx: c, now: now, layout: l, keys: a.Keys}
	if src.Filter != nil {
		if r.filter, err = compile(src.Filter); err != nil {
			return nil, err
		}
	}
	if r.limit, err = newLimit(src); err != nil {
		return nil, err
	}
	return r.asSearcher(op)
}

// Open returns an operator that reads the rows of all given shards as if they were one shard.
func (r *reader) Open(shards []engine.Shard, small int, budget *exec.Budget) (_ exec.Operator, err error) {
	r.shards, r.small, r.batch = shards, small, exec.BatchRows
	if r.small == 0 && (r.about.Access.Index != 0 || r.src.Limit > 0 && r.src.Filter != nil) {
		r.batch = firstBatch
	}
	if r.about.Scans {
		if r.walk, err = engine.NewWalker(r.table.desc.ID, shards...); err != nil {
			return nil, err
		}
		if a := &r.about.Access; a.Index != 0 && len(a.Groups) == 0 {
			r.entries = r.table.newEntryDecoder(a.Index, r.src.Columns)
			r.walk.EntriesOnly = r.entries != nil
		}
	}
	return r.buildPipeline(budget)
}

// Close ends the scan, if there is one.
func (r *reader) Close() error {
	if r.walk == nil {
		return nil
	}
	return r.walk.Close()
}

// buildPipeline adds sorting, projection and aggregation on top of the rows.
func (r *reader) buildPipeline(budget *exec.Budget) (exec.Operator, error) {
	var op exec.Operator = exec.SourceFunc(r.fillBatch)
	src := r.src
	if src.Aggregate != nil {
		a, err := exec.NewAggregation(exec.Partial, src.Aggregate.GroupBy, src.Aggregate.Calls)
		if err != nil {
			return nil, err
		}
		return &exec.Aggregate{Input: op, Aggregation: a, C: r.ctx, Memory: budget}, nil
	}
	if needsSort(src) {
		keys, err := exec.CompileKeys(src.OrderBy)
		if err != nil {
			return nil, err
		}
		op = &exec.Sort{Input: op, Keys: keys, Limit: src.Limit, C: r.ctx, Memory: budget}
	}
	return r.project(op)
}

// project adds the source's projection on top of rows.
func (r *reader) project(rows exec.Operator) (exec.Operator, error) {
	if r.src.Project == nil {
		return rows, nil
	}
	p, err := exec.NewProjection(r.src.Project)
	if err != nil {
		return nil, err
	}
	return &exec.Project{Input: rows, Projection: p, C: r.ctx}, nil
}

// fillBatch is the pipeline's source. It produces the next rows that pass the filter and the limits. If
// a row causes an error, the rows before it are returned first.
func (r *reader) fillBatch(ctx context.Context, b *value.Batch) error {
	for r.err == nil {
		r.err = r.gatherRows(ctx, b)
		r.batch = min(4*r.batch, exec.BatchRows)
		if len(r.passed) == 0 || r.err == errLarge {
			continue
		}
		if len(r.passed) < b.N {
			r.spare.Reset(r.layout.all)
			r.spare.Gather(b, r.passed)
			*b, r.spare = r.spare, *b
		}
		return nil
	}
	b.Truncate(0)
	return r.err
}

// gatherRows fills b with the next rows and records which ones have passed. It filters each row as it
// is read, so that it reads no more than the limits need.
func (r *reader) gatherRows(ctx context.Context, b *value.Batch) error {
	b.Reset(r.layout.all)
	r.passed = r.passed[:0]
	if n := min(8*len(r.about.Access.Spans), r.batch); n > 0 {
		for i := range b.Cols {
			b.Cols[i].Grow(n)
		}
		r.passed = slices.Grow(r.passed, n)
	}
	for bytes := 0; b.N < r.batch && bytes < exec.BatchBytes; {
		if r.score != nil {
			*r.score = value.Value{}
		}
		prefix, v, ok, err := r.next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			return io.EOF
		}
		if r.looked++; r.small > 0 && r.looked > r.small {
			return errLarge
		}
		if !v.Live(r.now) {
			continue
		}
		if r.entries != nil {
			r.vals, err = r.entries.decodeRow(r.vals, prefix, v)
			bytes += len(prefix)
		} else {
			r.vals, err = r.layout.decodeRow(r.vals, prefix, v)
		}
		if err != nil {
			return err
		}
		if r.score != nil {
			r.vals = append(r.vals, *r.score)
		}
		b.AppendRow(r.vals)
		bytes += len(v.Value)
		if err := r.filterLastRow(b); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// filterLastRow applies the filter and the limits to the last row of b. It returns io.EOF if no more rows
// are needed.
func (r *reader) filterLastRow(b *value.Batch) error {
	if r.filter.Eval != nil {
		if v, err := r.filter.Eval(r.ctx, b, b.N-1); err != nil || !v.IsTrue() {
			return err
		}
	}
	if r.about.Top > 0 {
		r.walk.Count(r.about.Top)
	}
	needed, more, err := r.limit.countRow(r.ctx, b)
	if needed {
		r.passed = append(r.passed, int32(b.N-1))
	}
	if err == nil && !more {
		return io.EOF
	}
	return err
}

func (r *reader) next(ctx context.Context) (prefix []byte, v mvcc.Version, ok bool, err error) {
	if r.source != nil {
		return r.source(ctx)
	}
	if r.walk != nil {
		return r.walk.Next(ctx)
	}
	for len(r.keys) > 0 {
		k := &r.keys[0]
		r.keys = r.keys[1:]
		for i := range r.shards {
			if s := &r.shards[i]; s.First <= k.VShard && k.VShard <= s.Last {
				r.key = mvcc.AppendRow(r.key[:0], s.ID, r.table.desc.ID, k.Key)
				v, err = s.View.Get(r.key)
				return r.key, v, true, err
			}
		}
	}
	return nil, v, false, nil
}
