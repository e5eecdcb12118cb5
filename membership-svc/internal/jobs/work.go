package jobs

import (
	"context"
	"fmt"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// executeWork executes one work item of a step. Removing the rows of a collection that no longer exists
// does nothing.
func (e *Engine) executeWork(ctx context.Context, j *metagroup.Job, w schema.Work) error {
	switch w := w.(type) {
	case *schema.Backfill:
		return e.backfillIndex(ctx, j, w)
	case *schema.AwaitShadow:
		return e.awaitShadow(ctx, w)
	case *schema.CheckRows:
		return e.checkRows(ctx, w)
	case *schema.RemoveRows:
		return e.removeRows(ctx, w.Collection)
	case *schema.RemoveEntries:
		if err := e.dropKeys(ctx, w.Keys); err != nil {
			return err
		}
		return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
			return e.executeOnShard(ctx, sh, &plan.DropIndex{Collection: w.Collection, Index: w.Index}, 0, nil, nil)
		})
	case *schema.CheckReferences:
		return e.checkReferences(ctx, w)
	case *schema.ClaimKeys:
		return e.claimKeys(ctx, w)
	case *schema.CopyRows:
		return e.copyRows(ctx, j, w)
	case *schema.RestartSequences:
		return e.restartSequences(ctx, w)
	}
	return dberr.New(dberr.Internal, "unknown kind of schema job work %T", w)
}

func (e *Engine) findCollection(id catalog.ID) (*catalog.Collection, error) {
	if c := e.deps.Group.State().Catalog.Collection(id); c != nil {
		return c, nil
	}
	return nil, dberr.New(dberr.Internal, "collection %d is gone while a schema change works on it", id)
}

func planTable(c *catalog.Collection) plan.Table { return plan.Table{ID: c.ID, Version: c.Version} }

func (e *Engine) removeRows(ctx context.Context, id catalog.ID) error {
	c := e.deps.Group.State().Catalog.Collection(id)
	if c == nil {
		return nil
	}
	for i := range c.Indexes {
		if err := e.dropKeys(ctx, c.Indexes[i].Keys); err != nil {
			return err
		}
	}
	return e.removeAllRows(ctx, c)
}

// dropKeys removes the unique-key entries of an index. keys is 0 if the index has none.
func (e *Engine) dropKeys(ctx context.Context, keys catalog.ID) error {
	if keys == 0 {
		return nil
	}
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		return e.executeOnShard(ctx, sh, &plan.DropKeys{Keys: keys}, 0, nil, nil)
	})
}

// restartSequences resets a table's sequences to their START values. A shard responds once no other
// gateway can use values that it allocated earlier.
func (e *Engine) restartSequences(ctx context.Context, w *schema.RestartSequences) error {
	s := e.deps.Group.State().Catalog
	for _, c := range s.Collections() {
		if c.OwnedBy == nil || c.OwnedBy.Collection != w.Collection {
			continue
		}
		sh := s.ShardOf(plan.SequenceVShard(c.ID))
		if sh == nil {
			return dberr.New(dberr.NoLeader, "there is no shard map yet")
		}
		if err := e.executeOnShard(ctx, *sh, &plan.SetSequence{Table: planTable(c), Last: c.Sequence.Start, Gateway: w.Gateway}, 0, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

func (e *Engine) removeAllRows(ctx context.Context, c *catalog.Collection) error {
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		return e.executeOnShard(ctx, sh, &plan.Truncate{Table: planTable(c)}, 0, nil, nil)
	})
}

// backfillRows is the number of rows that one request processes. keepEvery is the number of
// requests to a shard after which the progress is stored.
const (
	backfillRows = 1000
	keepEvery    = 64
)

// backfillIndex builds index entries for the rows of every shard. It fetches its read timestamp after
// the minimum schema version was raised, so every transaction that prepared with an older version
// is either decided or waited for.
func (e *Engine) backfillIndex(ctx context.Context, j *metagroup.Job, w *schema.Backfill) error {
	c, err := e.findCollection(w.Collection)
	if err != nil {
		return err
	}
	ts, err := e.deps.Timestamp(ctx, 0)
	if err != nil {
		return err
	}
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		p := e.deps.Group.State().Jobs[j.ID].ProgressIn(sh.ID)
		for requests := 1; !p.Done; requests++ {
			var last []byte
			var seen int64
			rows := 0
			err := e.executeOnShard(ctx, sh, &plan.BackfillIndex{Table: planTable(c), Index: w.Index, After: p.After, Rows: backfillRows}, ts,
				func() { rows = 0 },
				func(b *value.Batch) error {
					if len(b.Cols) < 2 {
						return dberr.New(dberr.Internal, "backfill returned %d columns instead of 2", len(b.Cols))
					}
					for i := range b.Len() {
						last = nil
						if v := b.Cols[0].At(i); !v.IsNull() {
							last = []byte(v.Str())
						}
						seen = b.Cols[1].At(i).Int()
						rows++
					}
					return nil
				})
			if err != nil {
				return err
			}
			if rows != 1 {
				return dberr.New(dberr.Internal, "backfill returned %d rows instead of 1", rows)
			}
			p.After, p.Rows, p.Done = last, p.Rows+seen, last == nil
			if p.Done && requests < keepEvery && p.Rows <= keepEvery*backfillRows {
				return nil // Repeating this little work is cheaper than a Raft entry.
			}
			if p.Done || requests%keepEvery == 0 {
				if err := e.saveProgress(ctx, j, sh.ID, p); err != nil {
					return err
				}
				if _, err := e.deps.Timestamp(ctx, ts); err != nil { // Report that ts is still in use.
					return err
				}
			}
		}
		return nil
	})
}

// checkRows searches for existing rows that violate constraints which writers already enforce. Like
// backfill, it fetches its read timestamp after the minimum schema version was raised.
func (e *Engine) checkRows(ctx context.Context, w *schema.CheckRows) error {
	c, err := e.findCollection(w.Collection)
	if err != nil {
		return err
	}
	ts, err := e.deps.Timestamp(ctx, 0)
	if err != nil {
		return err
	}
	for _, id := range w.NotNull {
		col := c.Column(id)
		if col == nil {
			return dberr.New(dberr.Internal, "column %d of %q is gone while it is checked", id, c.Name)
		}
		found, err := e.anyRow(ctx, c, &expr.IsNull{X: &expr.Column{Index: int(id), Typ: col.Type, Name: col.Name}}, ts)
		if err != nil {
			return err
		}
		if found {
			return nullsIn(c, col)
		}
	}
	for _, id := range w.Checks {
		k := findCheck(c, id)
		if k == nil {
			return dberr.New(dberr.UndefinedColumn, "a new check constraint of relation %q refers to a dropped column", c.Name)
		}
		x, _, err := expr.Decode(k.Expr.Bound)
		if err != nil {
			return fmt.Errorf("read check constraint %q: %w", k.Name, err)
		}
		if expr.HasInvoke(x) { // Shards cannot call user-defined functions, so the gateway checks the rows.
			continue
		}
		found, err := e.anyRow(ctx, c, &expr.Not{X: x}, ts)
		if err != nil {
			return err
		}
		if found {
			for _, t := range w.Types {
				if t.Fits.ID == id {
					return schema.NeedsRewrite(c.Column(t.Column))
				}
			}
			err := dberr.New(dberr.CheckViolation, "check constraint %q of relation %q is violated by some row", k.Name, c.Name).On(c.Schema, c.Name)
			err.Constraint = k.Name
			return err
		}
	}
	return nil
}

func nullsIn(c *catalog.Collection, col *catalog.Column) error {
	err := dberr.New(dberr.NotNullViolation, "column %q of relation %q contains null values", col.Name, c.Name).On(c.Schema, c.Name)
	err.Column = col.Name
	return err
}

func findCheck(c *catalog.Collection, id catalog.ID) *catalog.Check {
	for i := range c.Checks {
		if c.Checks[i].ID == id {
			return &c.Checks[i]
		}
	}
	return nil
}

// conditionSource returns a source that yields each row's primary key, followed by the value of a condition.
// The condition refers to columns by ID.
func conditionSource(c *catalog.Collection, cond expr.Expr) (plan.Source, error) {
	used := map[uint32]bool{}
	for _, id := range c.PrimaryKey {
		used[id] = true
	}
	expr.Columns(cond, func(col *expr.Column) { used[uint32(col.Index)] = true })
	src := plan.Source{Table: planTable(c)}
	place := map[int]int{}
	add := func(id uint32, t value.Type) {
		place[int(id)] = len(src.Columns)
		src.Columns = append(src.Columns, id)
		src.Types = append(src.Types, t)
	}
	if c.HiddenKey {
		add(catalog.RowID, value.Of(value.Int8))
	}
	for i := range c.Columns { // IDs ascend, because columns are in creation order.
		if used[c.Columns[i].ID] {
			add(c.Columns[i].ID, c.Columns[i].Type)
		}
	}
	if len(src.Columns) != len(used) {
		return src, dberr.New(dberr.Internal, "a check uses a column that %q does not have", c.Name)
	}
	for _, id := range c.PrimaryKey {
		at := place[int(id)]
		src.Project = append(src.Project, &expr.Column{Index: at, Typ: src.Types[at]})
	}
	src.Project = append(src.Project, expr.MapColumns(cond, func(i int) int { return place[i] }))
	return src, nil
}

// anyRow reports whether a condition holds for a row in any shard. Each request examines a bounded
// number of rows, so that it does not time out.
func (e *Engine) anyRow(ctx context.Context, c *catalog.Collection, cond expr.Expr, ts uint64) (bool, error) {
	src, err := conditionSource(c, cond)
	if err != nil {
		return false, err
	}
	src.Limit = rowsAtOnce
	err = e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		span := plan.Span{}
		for {
			var last []byte
			rows, found := 0, false
			err := e.executeOnShard(ctx, sh, &plan.RangeScan{Source: src, Span: span}, ts, func() { rows, found = 0, false }, func(b *value.Batch) error {
				for i := range b.Len() {
					found = found || b.Cols[len(c.PrimaryKey)].At(i).IsTrue()
				}
				if rows += b.Len(); b.Len() > 0 {
					last = c.AppendKey(nil, b.Row(nil, b.Len()-1)[:len(c.PrimaryKey)])
				}
				return nil
			})
			switch {
			case err != nil:
				return err
			case found:
				return errFound
			case rows < rowsAtOnce:
				return nil
			}
			span.Lower = append(last, 0)
			if _, err := e.deps.Timestamp(ctx, ts); err != nil { // Report that ts is still in use.
				return err
			}
		}
	})
	if isFound(err) {
		return true, nil
	}
	return false, err
}
