package jobs

import (
	"context"
	"slices"
	"strings"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// checkReferences searches one snapshot for rows whose parent row is missing. Concurrent writers
// already enforce the foreign key.
func (e *Engine) checkReferences(ctx context.Context, w *schema.CheckReferences) error {
	c, err := e.findCollection(w.Collection)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(c.ForeignKeys, func(k catalog.ForeignKey) bool { return k.ID == w.Key })
	if at < 0 {
		return dberr.New(dberr.Internal, "foreign key %d of table %q is gone while it is checked", w.Key, c.Name)
	}
	k := &c.ForeignKeys[at]
	parent, err := e.findCollection(k.Parent)
	if err != nil {
		return err
	}
	ts, err := e.deps.Timestamp(ctx, 0)
	if err != nil {
		return err
	}
	r := catalog.Reference{Child: c, Key: k}
	src := plan.SourceOf(c, slices.Concat(c.PrimaryKey, k.Columns))
	src.Limit = rowsAtOnce
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		for span := (plan.Span{}); ; {
			keys := map[string]plan.Key{}
			var last []byte
			rows := 0
			err := e.executeOnShard(ctx, sh, &plan.RangeScan{Source: src, Span: span}, ts, func() { clear(keys); last, rows = nil, 0 }, func(b *value.Batch) error {
				var row []value.Value
				for i := range b.Len() {
					row = b.Row(row[:0], i)
					last = c.AppendKey(nil, row[:len(c.PrimaryKey)])
					of := row[len(c.PrimaryKey):]
					if slices.ContainsFunc(of, value.Value.IsNull) {
						if k.MatchFull && slices.ContainsFunc(of, func(v value.Value) bool { return !v.IsNull() }) {
							return r.MixedNulls()
						}
						continue
					}
					vals, ok := k.ParentKey(parent, of)
					if !ok {
						return r.NoParent(parent, of)
					}
					key := parent.AppendKey(nil, vals)
					keys[string(key)] = plan.Key{VShard: k.ParentVShard(parent, vals), Key: key}
				}
				rows += b.Len()
				return nil
			})
			if err == nil {
				err = e.parentsAt(ctx, r, parent, keys, ts)
			}
			if err != nil || rows < rowsAtOnce {
				return err
			}
			span.Lower = append(last, 0)
			if _, err := e.deps.Timestamp(ctx, ts); err != nil { // Report that ts is still in use.
				return err
			}
		}
	})
}

// parentsAt fails if any of the keys has no parent row at timestamp ts.
func (e *Engine) parentsAt(ctx context.Context, r catalog.Reference, parent *catalog.Collection, keys map[string]plan.Key, ts uint64) error {
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		var here plan.Keys
		for _, key := range keys {
			if sh.First <= key.VShard && key.VShard <= sh.Last {
				here = append(here, key)
			}
		}
		if len(here) == 0 {
			return nil
		}
		var op plan.Op = &plan.PointGet{Source: plan.SourceOf(parent, parent.PrimaryKey), Keys: here}
		keyOf := func(row []value.Value) string { return string(parent.AppendKey(nil, row)) }
		if r.Key.Index != 0 {
			op = &plan.Owners{Table: planTable(parent), Index: r.Key.Index, Keys: here}
			keyOf = func(row []value.Value) string { return strings.Clone(row[0].Str()) }
		}
		found := map[string]bool{}
		err := e.executeOnShard(ctx, sh, op, ts, func() { clear(found) }, func(b *value.Batch) error {
			for i := range b.Len() {
				found[keyOf(b.Row(nil, i))] = true
			}
			return nil
		})
		at := slices.IndexFunc(here, func(k plan.Key) bool { return !found[string(k.Key)] })
		if err != nil || at < 0 {
			return err
		}
		vals, err := parent.DecodeKey(r.Key.ParentColumns(parent), here[at].Key)
		if err != nil {
			return err
		}
		return r.NoParent(parent, vals)
	})
}
