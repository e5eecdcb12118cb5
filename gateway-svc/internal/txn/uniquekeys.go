package txn

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// claims collects the changes that a statement's writes have made to one table's unique keys and
// foreign keys, until EnforceKeys processes them. The changes of an UPDATE all wait until it ends,
// because one row's old key may be another row's new key.
type claims struct {
	table plan.Table
	keys  plan.OwnedKeys
	later int // number of leading keys that claimNow has left for the end of the statement
	swept int // number of leading keys among which there is no unique key, not even a deferrable one
}

// maxClaims limits the keys that wait for the end of a statement. Once soonClaims keys have
// accumulated, those that do not have to wait are processed early.
const (
	maxClaims  = 1 << 20
	soonClaims = 4096
)

// collectKeys wraps the sink of a write. A shard's response consists of the result rows, a batch without
// columns as a separator, and the changed keys. The wrapper forwards the rows and collects the
// keys.
func (x *Stmt) collectKeys(sink func(*value.Batch) error) func(*value.Batch) error {
	behind := false
	return func(b *value.Batch) error {
		switch {
		case len(b.Cols) == 0 && !behind:
			behind = true
			return nil
		case !behind && sink != nil:
			return sink(b)
		case !behind:
			return nil
		}
		x.mu.Lock()
		defer x.mu.Unlock()
		last := &x.claims[len(x.claims)-1]
		last.keys = plan.ReadClaims(b, last.keys)
		if len(last.keys) > maxClaims {
			return dberr.New(dberr.ProgramLimitExceeded, "the statement changes more than %d unique keys", maxClaims).
				WithHint("Change fewer rows at once.")
		}
		return nil
	}
}

// expectKeyChanges prepares to collect the changed keys of a write to a table.
func (x *Stmt) expectKeyChanges(t plan.Table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if n := len(x.claims); n == 0 || x.claims[n-1].table != t {
		x.claims = append(x.claims, claims{table: t})
	}
}

// claimSoon processes the collected keys early, if there are many and the operation only adds or
// only removes rows. The keys of an ON CONFLICT on a unique index are always processed immediately.
func (x *Stmt) claimSoon(ctx context.Context, a *plan.About) error {
	if w := a.Write; w != nil && w.Conflict != nil && w.Conflict.Arbiter != 0 {
		return x.claimNow(ctx)
	}
	x.mu.Lock()
	n, waiting := 0, x.waiting
	for i := range x.claims {
		n += len(x.claims[i].keys)
	}
	x.mu.Unlock()
	if x.settling.Load() || x.s.Shape.Parts || (a.Write == nil || x.s.Shape.Moves) && x.s.Snapshot.Collection(a.Table.ID).Referenced { // The statement may still remove the referencing rows.
		return nil
	}
	if n < soonClaims+2*waiting || a.Update != nil || a.Write != nil && (a.Write.Overwrite || a.Write.Conflict != nil) {
		return nil
	}
	return x.settleKeys(ctx, true)
}

// claimNow writes the unique-key entries for the rows written so far, because the next row of an ON
// CONFLICT must see which row owns each key.
func (x *Stmt) claimNow(ctx context.Context) error {
	for i := range x.claims {
		if err := x.claimOf(ctx, &x.claims[i], false); err != nil {
			return err
		}
	}
	return nil
}

// claimOf writes the unique-key entries of one table. It skips deferrable keys unless deferrable is set.
func (x *Stmt) claimOf(ctx context.Context, c *claims, deferrable bool) error {
	x.mu.Lock()
	if deferrable {
		c.later = c.swept
	}
	t := x.s.Snapshot.Collection(c.table.ID)
	var now plan.OwnedKeys
	later := slices.DeleteFunc(c.keys[c.later:], func(k plan.OwnedKey) bool {
		ix := t.Index(k.Index)
		if ix == nil || ix.Deferrable && !deferrable {
			return false
		}
		now = append(now, k)
		return true
	})
	c.later += len(later)
	c.keys = c.keys[:c.later]
	if deferrable {
		c.swept = c.later
	}
	x.mu.Unlock()
	if len(now) == 0 {
		return nil
	}
	now, err := x.t.deferClaims(t, now)
	if err != nil {
		return err
	}
	return x.writeUniqueKeys(ctx, c.table, now)
}

// writeUniqueKeys writes the unique-key entries for the statement's rows. It visits one shard at a time in
// vshard order, so that two statements cannot deadlock on the entries.
func (x *Stmt) writeUniqueKeys(ctx context.Context, t plan.Table, keys plan.OwnedKeys) error {
	return x.writeSequentially(ctx, &plan.Claim{Table: t, Keys: netKeyChanges(keys)}, nil)
}

// netKeyChanges keeps only the last change that each row made to a key, and sorts the result by vshard.
// For each key, the rows that release it come before the rows that acquire it. If two rows acquire
// it, the second one fails.
func netKeyChanges(keys plan.OwnedKeys) plan.OwnedKeys {
	byKey := func(a, b plan.OwnedKey) int {
		return cmp.Or(cmp.Compare(a.VShard, b.VShard), cmp.Compare(a.Index, b.Index), bytes.Compare(a.Key, b.Key))
	}
	row := func(k plan.OwnedKey) plan.Owner {
		if len(k.To) > 0 {
			return k.To
		}
		return k.From
	}
	byRow := func(a, b plan.OwnedKey) int { return cmp.Or(byKey(a, b), bytes.Compare(row(a), row(b))) }
	slices.Reverse(keys)
	slices.SortStableFunc(keys, byRow)
	keys = slices.CompactFunc(keys, func(a, b plan.OwnedKey) bool { return byRow(a, b) == 0 })
	slices.SortFunc(keys, func(a, b plan.OwnedKey) int { return cmp.Or(byKey(a, b), cmp.Compare(len(a.To), len(b.To))) })
	return keys
}
