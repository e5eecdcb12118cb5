package txn

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
)

// claims are the keys that a statement's writes have changed, of unique indexes and
// foreign keys, until SettleKeys has seen to them. Of an UPDATE all wait for its end: one
// row's old key may be another's new one.
type claims struct {
	table plan.Table
	keys  plan.OwnedKeys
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
// once they are many.
func (x *Stmt) claimSoon(ctx context.Context, a *plan.About) error {
	x.mu.Lock()
	n, waiting := 0, x.waiting
	for i := range x.claims {
		n += len(x.claims[i].keys)
	}
	x.mu.Unlock()
	if a.Write == nil && x.s.Snapshot.Collection(a.Table.ID).Referenced { // by rows that the statement may yet remove
		return nil
	}
	if n < soonClaims+2*waiting || a.Update != nil || a.Write != nil && (a.Write.Overwrite || a.Write.Conflict != nil) {
		return nil
	}
	return x.settleKeys(ctx, true)
}

// claim makes keys the rows' that the statement has written. It waits for one shard after
// the other, in the order of vshards, so that two statements never wait for each other.
func (x *Stmt) claim(ctx context.Context, t plan.Table, keys plan.OwnedKeys) error {
	if keys = netted(keys); len(keys) == 0 {
		return nil
	}
	parts, err := router.Split(x.s.Snapshot, &plan.Claim{Table: t, Keys: keys}, nil)
	if err != nil {
		return err
	}
	for i := range parts {
		if _, err := x.writePart(ctx, &parts[i], 0, nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// netted brings changes of one key together, and all in the order of vshards.
func netted(keys plan.OwnedKeys) plan.OwnedKeys {
	slices.SortStableFunc(keys, func(a, b plan.OwnedKey) int {
		return cmp.Or(cmp.Compare(a.VShard, b.VShard), cmp.Compare(a.Index, b.Index), bytes.Compare(a.Key, b.Key))
	})
	out := keys[:0]
	for _, k := range keys {
		last := len(out) - 1
		if last < 0 || out[last].Index != k.Index || out[last].VShard != k.VShard || !bytes.Equal(out[last].Key, k.Key) {
			out = append(out, k)
			continue
		}
		switch o := &out[last]; {
		case len(k.To) == 0 && bytes.Equal(k.From, o.To): // gained and lost
			o.To = nil
		case len(k.To) == 0 && len(o.From) > 0: // two rows had it, in an index that is being built
			*o, k = k, *o
			out = append(out, k)
		case len(k.To) == 0: // lost by its first owner
			o.From = k.From
		case len(o.To) == 0:
			o.To = k.To
		default: // two rows want it: the second claim will fail
			out = append(out, k)
		}
	}
	return out
}
