package txn

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// deferred is a key of a parent that a deferred foreign key is about: at the end of the
// transaction it is there, or no row refers to it. Whether rows or the parent came first,
// or went, does not matter, so that savepoints leave nothing to be undone.
type deferred struct {
	key    catalog.ID
	parent string
}

// maxDeferred is how many keys wait for the end of a transaction.
const maxDeferred = 1 << 20

// deferrals is what ROLLBACK TO puts back. Savepoints share it: nothing in it is overwritten.
type deferrals struct {
	// constraints is what SET CONSTRAINTS said, under 0 of all.
	constraints map[catalog.ID]bool
	// unclaimed are the changes to keys of deferred unique indexes, in order.
	unclaimed []unclaimed
}

type unclaimed struct {
	table catalog.ID
	plan.OwnedKey
}

// defers reports whether a constraint is looked at when the transaction ends.
func (t *Txn) defers(constraint catalog.ID, deferrable, initially bool) bool {
	if t.auto || !deferrable {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range []catalog.ID{constraint, 0} {
		if wait, ok := t.constraints[id]; ok {
			return wait
		}
	}
	return initially
}

// deferKeys leaves keys of a foreign key to the end: parents have lost them, or rows want them.
func (t *Txn) deferKeys(key catalog.ID, parents [][]byte, lost bool) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.deferred == nil {
		t.deferred = map[deferred]bool{}
	}
	for _, p := range parents {
		d := deferred{key, string(p)}
		if _, ok := t.deferred[d]; !ok {
			t.deferred[d] = lost
		}
	}
	return t.withinLimit()
}

// deferClaims leaves to the end the keys that rows take in deferred unique indexes, and returns
// the others. Keys are given up at once, so that who wants them waits for the transaction.
func (t *Txn) deferClaims(c *catalog.Collection, keys plan.OwnedKeys) (now plan.OwnedKeys, err error) {
	var later []unclaimed
	now = keys[:0]
	for _, k := range keys {
		x := c.Index(k.Index)
		waits := t.defers(x.ID, x.Deferrable, x.Deferred)
		if waits {
			later = append(later, unclaimed{c.ID, k})
		}
		if !waits || len(k.To) == 0 {
			now = append(now, k)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unclaimed = append(t.unclaimed, later...)
	return now, t.withinLimit()
}

// withinLimit bounds what is deferred. Caller holds t.mu.
func (t *Txn) withinLimit() error {
	if max(len(t.deferred), len(t.unclaimed)) <= maxDeferred {
		return nil
	}
	return dberr.New(dberr.ProgramLimitExceeded, "the transaction leaves more than %d keys to its end", maxDeferred).
		WithHint("Begin it with SET CONSTRAINTS ALL IMMEDIATE, or commit in smaller portions.")
}

// WaitAtMost limits how long SetConstraints and Commit wait for the lock of a deferred key; 0: not.
func (t *Txn) WaitAtMost(d time.Duration) { t.lockTimeout = d }

// SetConstraints is SET CONSTRAINTS: whether deferrable constraints, all without a list,
// wait for the end of the transaction from now on. Those that have waited are looked at if
// not.
func (t *Txn) SetConstraints(ctx context.Context, keys []catalog.ID, wait bool) error {
	t.mu.Lock()
	said := map[catalog.ID]bool{} // a new one: savepoints keep the old
	if len(keys) == 0 {
		said[0] = wait
	} else {
		maps.Copy(said, t.constraints)
	}
	for _, id := range keys {
		said[id] = wait
	}
	t.constraints = said
	t.mu.Unlock()
	if wait {
		return nil
	}
	return t.checkDeferred(ctx, keys)
}

// CheckNow looks at what a constraint has deferred so far.
func (t *Txn) CheckNow(ctx context.Context, constraint catalog.ID) error {
	return t.checkDeferred(ctx, []catalog.ID{constraint})
}

// ConstrainLike makes t keep to what SET CONSTRAINTS said in the transaction that it replaces.
func (t *Txn) ConstrainLike(old *Txn) {
	old.mu.Lock()
	said := old.constraints
	old.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.constraints = said
}

// epoch is that of SQL's times.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// checkDeferred looks at what some constraints have deferred, without a list all. The keys of
// parents stay: ROLLBACK TO may take back what they were found with.
func (t *Txn) checkDeferred(ctx context.Context, constraints []catalog.ID) (err error) {
	defer panics.Recover(&err) // Commit must still roll back.
	due := func(id catalog.ID) bool { return len(constraints) == 0 || slices.Contains(constraints, id) }
	t.mu.Lock()
	if len(t.deferred)+len(t.unclaimed) == 0 {
		t.mu.Unlock()
		return nil
	}
	parents, claims := map[catalog.ID][][]byte{}, map[catalog.ID]plan.OwnedKeys{} // by foreign key, by table
	for d := range t.deferred {
		if due(d.key) {
			parents[d.key] = append(parents[d.key], []byte(d.parent))
		}
	}
	var rest []unclaimed
	for _, u := range t.unclaimed {
		if due(u.Index) {
			claims[u.table] = append(claims[u.table], u.OwnedKey)
		} else {
			rest = append(rest, u)
		}
	}
	t.mu.Unlock()
	snap, err := t.catalogFor(ctx, slices.Collect(maps.Keys(parents)))
	if err != nil {
		return err
	}
	x := &Stmt{t: t, s: Statement{Snapshot: snap, By: t.upkeep(), Now: clock.Now().Sub(epoch).Microseconds(), LockTimeout: t.lockTimeout}}
	for _, id := range slices.Sorted(maps.Keys(claims)) {
		if err := x.claimDeferred(ctx, x.s.Snapshot.Collection(id), claims[id]); err != nil {
			return lost(err)
		}
	}
	s := settlement{x: x}
	for _, id := range slices.Sorted(maps.Keys(parents)) {
		if err := s.checkDeferred(ctx, reference(x.s.Snapshot, id), parents[id]); err != nil {
			return lost(err)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unclaimed = rest
	return nil
}

// claimDeferred claims the keys that rows still have after some changes.
func (x *Stmt) claimDeferred(ctx context.Context, c *catalog.Collection, keys plan.OwnedKeys) error {
	if c == nil || c.Life != catalog.InUse {
		return catalog.ErrRewriting
	}
	keys = slices.DeleteFunc(netted(keys), func(k plan.OwnedKey) bool { return len(k.To) == 0 || c.Index(k.Index) == nil })
	return x.claim(ctx, tableOf(c), keys)
}

// checkDeferred looks at parents that the rows of a foreign key refer to, or did.
func (s *settlement) checkDeferred(ctx context.Context, r catalog.Reference, parents [][]byte) error {
	if r.Child == nil {
		return nil // dropped
	}
	t, l := s.x.t, link{r, s.x.s.Snapshot.Collection(r.Key.Parent)}
	if l.parent == nil {
		return nil
	}
	slices.SortFunc(parents, bytes.Compare) // so that the same key is named each time
	missing, err := s.x.lockParents(ctx, l, parents)
	if err != nil {
		return err
	}
	return s.childless(ctx, l, missing, func(parent *catalog.Collection, vals []value.Value) error {
		key, _ := r.Key.ParentKey(parent, vals)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.deferred[deferred{r.Key.ID, string(parent.AppendKey(nil, key))}] {
			return r.StillReferenced(parent, vals)
		}
		return r.NoParent(parent, vals)
	})
}

// reference finds a foreign key with the table that has it, which may have replaced another
// since the key was put off.
func reference(s *catalog.Snapshot, key catalog.ID) catalog.Reference {
	for _, c := range s.AllCollections() {
		for i := range c.ForeignKeys {
			if (c.Life == catalog.InUse || c.Life == catalog.Rewriting) && c.ForeignKeys[i].ID == key {
				return catalog.Reference{Child: c, Key: &c.ForeignKeys[i]}
			}
		}
	}
	return catalog.Reference{}
}
