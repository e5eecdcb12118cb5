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

// claims are the keys that a statement's writes have changed, of unique indexes and
// foreign keys, until SettleKeys has seen to them. Of an UPDATE all wait for its end: one
// row's old key may be another's new one.
type claims struct {
	table plan.Table
	keys  plan.OwnedKeys
	later int // how many of the first keys claimNow has left for the statement's end
}

// maxClaims is how many keys wait for the end of their statement; soonClaims from how
// many on those are claimed at once that need not wait.
const (
	maxClaims  = 1 << 20
	soonClaims = 4096
)

// heed passes on what a write returns, and keeps the keys that follow it.
func (x *Stmt) heed(sink func(*value.Batch) error) func(*value.Batch) error {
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

// expect makes room for the keys of a write to a table.
func (x *Stmt) expect(t plan.Table) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if n := len(x.claims); n == 0 || x.claims[n-1].table != t {
		x.claims = append(x.claims, claims{table: t})
	}
}

// claimSoon claims the keys of an operation that only adds rows, or only removes them,
// once they are many; those of an ON CONFLICT on a unique index at once.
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
	if x.settling.Load() || x.s.Shape.Parts || (a.Write == nil || x.s.Shape.Moves) && x.s.Snapshot.Collection(a.Table.ID).Referenced { // by rows that the statement may yet remove
		return nil
	}
	if n < soonClaims+2*waiting || a.Update != nil || a.Write != nil && (a.Write.Overwrite || a.Write.Conflict != nil) {
		return nil
	}
	return x.settleKeys(ctx, true)
}

// claimNow claims the unique keys that the rows so far have changed: the next row of an ON CONFLICT
// asks whose they are.
func (x *Stmt) claimNow(ctx context.Context) error {
	for i := range x.claims {
		if err := x.claimOf(ctx, &x.claims[i]); err != nil {
			return err
		}
	}
	return nil
}

func (x *Stmt) claimOf(ctx context.Context, c *claims) error {
	x.mu.Lock()
	t := x.s.Snapshot.Collection(c.table.ID)
	var now plan.OwnedKeys
	later := slices.DeleteFunc(c.keys[c.later:], func(k plan.OwnedKey) bool {
		ix := t.Index(k.Index)
		if ix == nil || ix.Deferrable {
			return false
		}
		now = append(now, k)
		return true
	})
	c.later += len(later)
	c.keys = c.keys[:c.later]
	x.mu.Unlock()
	return x.claim(ctx, c.table, now)
}

// claim makes keys the rows' that the statement has written. It waits for one shard after
// the other, in the order of vshards, so that two statements never wait for each other.
func (x *Stmt) claim(ctx context.Context, t plan.Table, keys plan.OwnedKeys) error {
	return x.inTurn(ctx, &plan.Claim{Table: t, Keys: netted(keys)}, nil)
}

// netted keeps the last of what each row did about a key, and orders keys by their vshards. Rows
// that give a key up come before those that take it: the second of these will fail.
func netted(keys plan.OwnedKeys) plan.OwnedKeys {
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
