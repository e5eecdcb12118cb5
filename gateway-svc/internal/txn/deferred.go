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

// deferred is a parent key that a deferred foreign key must check. At the end of the transaction,
// either the key exists or no row refers to it. The check does not depend on the order in which
// parent and child rows were added or removed, so ROLLBACK TO does not have to undo these entries.
type deferred struct {
	key    catalog.ID
	parent string
}

// maxDeferred limits the keys whose check is deferred to the end of a transaction.
const maxDeferred = 1 << 20

// deferrals is the state of deferred constraints that ROLLBACK TO restores. Savepoints share its
// memory, so its contents are never modified in place.
type deferrals struct {
	// constraints holds the modes from SET CONSTRAINTS, where true means deferred. The key 0 stands
	// for ALL.
	constraints map[catalog.ID]bool
	// unclaimed holds the changes to the keys of deferred unique indexes, in the order in which they
	// were made.
	unclaimed []unclaimed
	// events holds the events of deferred constraint triggers, which need eventBytes of memory.
	events     []DeferredEvent
	eventBytes int64
}

type unclaimed struct {
	table catalog.ID
	plan.OwnedKey
}

// isDeferred reports whether a constraint's check is currently deferred to the end of the transaction.
func (t *Txn) isDeferred(constraint catalog.ID, deferrable, initially bool) bool {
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

// deferKeys defers the check of a foreign key's parent keys. lost is true if the keys were removed
// from the parent, and false if child rows now refer to them.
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

// deferClaims defers the keys that rows acquire in deferred unique indexes, and returns the other
// keys. Keys are released immediately, so that another transaction that wants one waits for this
// one.
func (t *Txn) deferClaims(c *catalog.Collection, keys plan.OwnedKeys) (now plan.OwnedKeys, err error) {
	var later []unclaimed
	now = keys[:0]
	for _, k := range keys {
		x := c.Index(k.Index)
		waits := t.isDeferred(x.ID, x.Deferrable, x.Deferred)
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

// withinLimit fails if too many checks are deferred. The caller holds t.mu.
func (t *Txn) withinLimit() error {
	if max(len(t.deferred), len(t.unclaimed)) <= maxDeferred {
		return nil
	}
	return dberr.New(dberr.ProgramLimitExceeded, "the transaction defers the checks of more than %d keys", maxDeferred).
		WithHint("Begin it with SET CONSTRAINTS ALL IMMEDIATE, or commit in smaller batches.")
}

// WaitAtMost limits how long SetConstraints and Commit wait for the lock on a deferred key. Zero
// means no limit.
func (t *Txn) WaitAtMost(d time.Duration) { t.lockTimeout = d }

// SetConstraints implements SET CONSTRAINTS. It makes the listed constraints, or all if keys is
// empty, deferred if wait is true and immediate otherwise. Making a constraint immediate runs its
// pending checks.
func (t *Txn) SetConstraints(ctx context.Context, keys []catalog.ID, wait bool) error {
	t.mu.Lock()
	said := map[catalog.ID]bool{} // Use a new map, because savepoints share the old one.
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

// CheckNow runs the pending checks of a deferred constraint.
func (t *Txn) CheckNow(ctx context.Context, constraint catalog.ID) error {
	return t.checkDeferred(ctx, []catalog.ID{constraint})
}

// ConstrainLike copies the SET CONSTRAINTS modes from the transaction that t replaces.
func (t *Txn) ConstrainLike(old *Txn) {
	old.mu.Lock()
	said := old.constraints
	old.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.constraints = said
}

// epoch is the origin of SQL timestamps.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// checkDeferred runs the pending checks of the listed constraints, or of all if the list is empty.
// The parent keys remain pending, because ROLLBACK TO may undo the writes that satisfied them.
func (t *Txn) checkDeferred(ctx context.Context, constraints []catalog.ID) (err error) {
	defer panics.Recover(&err) // Commit must still roll back.
	due := func(id catalog.ID) bool { return len(constraints) == 0 || slices.Contains(constraints, id) }
	t.mu.Lock()
	if len(t.deferred)+len(t.unclaimed) == 0 {
		t.mu.Unlock()
		return nil
	}
	parents, claims := map[catalog.ID][][]byte{}, map[catalog.ID]plan.OwnedKeys{} // by foreign key and by table, respectively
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
	x := &Stmt{t: t, s: Statement{Snapshot: snap, By: t.maintenancePrincipal(), Now: clock.Now().Sub(epoch).Microseconds(), LockTimeout: t.lockTimeout}}
	for _, id := range slices.Sorted(maps.Keys(claims)) {
		if err := x.claimDeferred(ctx, x.s.Snapshot.Collection(id), claims[id]); err != nil {
			return asSerializationFailure(err)
		}
	}
	s := constraintWork{x: x}
	for _, id := range slices.Sorted(maps.Keys(parents)) {
		if err := s.checkDeferred(ctx, findForeignKey(x.s.Snapshot, id), parents[id]); err != nil {
			return asSerializationFailure(err)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unclaimed = rest
	return nil
}

// claimDeferred writes the unique-key entries for the keys that rows still have after a series of
// changes.
func (x *Stmt) claimDeferred(ctx context.Context, c *catalog.Collection, keys plan.OwnedKeys) error {
	if c == nil || c.Life != catalog.InUse {
		return catalog.ErrRewriting
	}
	keys = slices.DeleteFunc(netKeyChanges(keys), func(k plan.OwnedKey) bool { return len(k.To) == 0 || c.Index(k.Index) == nil })
	return x.writeUniqueKeys(ctx, tableOf(c), keys)
}

// checkDeferred checks that each of the parent keys either exists or has no referencing rows.
func (s *constraintWork) checkDeferred(ctx context.Context, r catalog.Reference, parents [][]byte) error {
	if r.Child == nil {
		return nil // The foreign key was dropped.
	}
	t, l := s.x.t, link{r, s.x.s.Snapshot.Collection(r.Key.Parent)}
	if l.parent == nil {
		return nil
	}
	slices.SortFunc(parents, bytes.Compare) // Sort so that the error always names the same key.
	missing, err := s.x.lockParents(ctx, l, parents)
	if err != nil {
		return err
	}
	return s.requireNoChildren(ctx, l, missing, func(parent *catalog.Collection, vals []value.Value) error {
		key, _ := r.Key.ParentKey(parent, vals)
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.deferred[deferred{r.Key.ID, string(parent.AppendKey(nil, key))}] {
			return r.StillReferenced(parent, vals)
		}
		return r.NoParent(parent, vals)
	})
}

// findForeignKey finds a foreign key and its table by the key's ID. The table may have been replaced by
// a rewrite since the check was deferred.
func findForeignKey(s *catalog.Snapshot, key catalog.ID) catalog.Reference {
	for _, c := range s.AllCollections() {
		for i := range c.ForeignKeys {
			if (c.Life == catalog.InUse || c.Life == catalog.Rewriting) && c.ForeignKeys[i].ID == key {
				return catalog.Reference{Child: c, Key: &c.ForeignKeys[i]}
			}
		}
	}
	return catalog.Reference{}
}
