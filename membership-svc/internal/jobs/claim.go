package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// claimKeys creates the unique-key entries for the existing rows of a table, while concurrent
// writers create the entries for their own rows. It can be repeated after a crash, because an entry
// that already points to the same row is accepted.
func (e *Engine) claimKeys(ctx context.Context, w *schema.ClaimKeys) error {
	c, err := e.findCollection(w.Collection)
	if err != nil {
		return err
	}
	for i := range c.Indexes {
		if d := &c.Indexes[i]; d.Unique && (w.Index == 0 || d.ID == w.Index) {
			if err := e.claimIndex(ctx, c, d); err != nil {
				return err
			}
		}
	}
	return nil
}

// claimer creates the unique-key entries of one index.
type claimer struct {
	e     *Engine
	table *catalog.Collection
	index *index.Index
	rows  wholeRows
}

func (e *Engine) claimIndex(ctx context.Context, c *catalog.Collection, d *catalog.Index) error {
	x, err := index.New(c, d)
	if err != nil {
		return err
	}
	return e.eachShard(ctx, (&claimer{e: e, table: c, index: x, rows: rowsOf(c)}).claimShard)
}

// claimShard processes the rows of one shard in portions, reading each portion at a fresh timestamp.
func (c *claimer) claimShard(ctx context.Context, sh catalog.Shard) error {
	for span := (plan.Span{}); ; {
		p, err := c.readUniqueKeys(ctx, sh, &plan.RangeScan{Source: c.rows.Source, Span: span})
		if err != nil {
			return err
		}
		again, err := c.sendClaims(ctx, p)
		for _, row := range again {
			if err == nil {
				err = c.claimRow(ctx, sh, row)
			}
		}
		if err != nil || p.rows < rowsAtOnce {
			return err
		}
		span.Lower = append(p.last, 0)
	}
}

// claimRow creates the unique-key entry of one row. It retries until no writer changes the row between
// the read and the write.
func (c *claimer) claimRow(ctx context.Context, sh catalog.Shard, row plan.Owner) error {
	for {
		p, err := c.readUniqueKeys(ctx, sh, &plan.PointGet{Source: c.rows.Source, Keys: []plan.Key{row.Row()}})
		if err != nil {
			return err
		}
		if again, err := c.sendClaims(ctx, p); err != nil || len(again) == 0 {
			return err
		}
	}
}

// portion holds the unique keys of a group of rows, as read at one timestamp.
type portion struct {
	at   uint64
	keys plan.OwnedKeys
	rows int    // includes rows that have no unique key
	last []byte // primary key of the last row
}

// readUniqueKeys executes op at a fresh timestamp and returns the unique keys of the resulting rows.
func (c *claimer) readUniqueKeys(ctx context.Context, sh catalog.Shard, op plan.Op) (p portion, err error) {
	ts, err := c.e.deps.Timestamp(ctx, 0)
	if err != nil {
		return p, err
	}
	var row index.Row
	var vals []value.Value
	ec := &expr.Ctx{Context: ctx}
	err = c.e.executeOnShard(ctx, sh, op, ts, func() { p = portion{at: ts} }, func(b *value.Batch) error {
		for i := range b.Len() {
			vals = b.Row(vals[:0], i)
			pk := c.rows.key(vals)
			p.rows, p.last = p.rows+1, pk.Key
			row.Set(vals[c.rows.first:], pk.VShard, pk.Key)
			vshard, k, ok, err := c.index.UniqueKey(ec, &row)
			if err != nil {
				return err
			}
			if ok {
				p.keys = append(p.keys, plan.OwnedKey{Index: c.index.Desc.ID, VShard: vshard, Key: k, To: plan.OwnerOf(pk.VShard, pk.Key)})
			}
		}
		return nil
	})
	return p, err
}

// sendClaims sends unique keys to the shards that own them, and returns the rows that must be read
// again.
func (c *claimer) sendClaims(ctx context.Context, p portion) (again []plan.Owner, err error) {
	keys := p.keys
	slices.SortFunc(keys, func(a, b plan.OwnedKey) int { return int(a.VShard) - int(b.VShard) })
	for len(keys) > 0 {
		sh := c.e.deps.Group.State().Catalog.ShardOf(keys[0].VShard)
		if sh == nil {
			return nil, dberr.New(dberr.NoLeader, "no shard owns vshard %d", keys[0].VShard)
		}
		n := 0
		for size := 0; n < min(len(keys), insertRows) && size < insertBytes && keys[n].VShard <= sh.Last; n++ {
			size += len(keys[n].Key) + len(keys[n].To)
		}
		op, before := &plan.BackfillKeys{Table: planTable(c.table), Keys: keys[:n], At: p.at}, len(again)
		err := c.e.executeOnShard(ctx, *sh, op, 0, func() { again = again[:before] }, func(b *value.Batch) error {
			for i := range b.Len() {
				again = append(again, plan.Owner(b.Cols[0].At(i).Str()))
			}
			return nil
		})
		switch {
		case err == nil:
			keys = keys[n:]
		case errors.Is(err, dberr.UniqueViolation):
			return nil, duplicateKeysError(err)
		case !errors.Is(err, dberr.ShardMoved): // After a split, retry with the new shards.
			return nil, err
		}
	}
	return again, nil
}

// duplicateKeysError converts a unique violation into the error for a unique index that cannot be built.
func duplicateKeysError(err error) error {
	e, _ := dberr.As(err)
	found := dberr.New(dberr.UniqueViolation, "could not create unique index %q", e.Constraint).On(e.Schema, e.Table).WithConstraint(e.Constraint)
	if key, ok := strings.CutSuffix(e.Detail, " already exists."); ok {
		found = found.WithDetail("%s is duplicated.", key)
	}
	return found
}
