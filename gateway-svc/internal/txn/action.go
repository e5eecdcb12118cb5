package txn

import (
	"bytes"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// removedKeys is the set of referenced keys that one write removed from the parent table of a foreign key.
type removedKeys struct {
	link
	keys [][]byte
	rows [][]byte // for each key, the tuple that its row has now; nil if the rows were deleted
}

// maxCascades stops keys that update each other in a cycle.
const maxCascades = 1 << 14

// runAction performs a foreign key's referential action on the rows that refer to the lost keys.
func (s *constraintWork) runAction(ctx context.Context, l removedKeys) (err error) {
	action, columns := l.Key.OnDelete, l.Key.SetColumns
	var next map[string][]value.Value
	if l.rows != nil {
		action, columns = l.Key.OnUpdate, nil
		if l.keys, next, err = l.changedKeys(); err != nil || len(l.keys) == 0 {
			return err
		}
	}
	if len(columns) == 0 {
		columns = l.Key.Columns
	}
	switch action {
	case catalog.RefRestrict:
		return s.requireNoChildren(ctx, l.link, l.keys, l.StillReferenced)
	case catalog.RefNoAction:
		if k := l.Key; s.x.t.isDeferred(k.ID, k.Deferrable, k.Deferred) {
			return s.x.t.deferKeys(k.ID, l.keys, true)
		}
		s.unheld = append(s.unheld, l)
		return nil
	case catalog.RefSetDefault: // The default may be the key that was removed.
		s.unheld = append(s.unheld, l)
	case catalog.RefCascade:
		if l.rows != nil && l.needsConversion() { // The new key may be rounded or truncated to the old one.
			s.unheld = append(s.unheld, l)
		}
	}
	s.acted = true
	s.x.expectKeyChanges(tableOf(l.Child))
	if deletes := action == catalog.RefCascade && l.rows == nil; deletes && trigger.Select(l.Child, catalog.DeleteEvent, nil, s.x.s.Replica) != nil {
		columns = nil
	} else if deletes {
		return s.forChildren(ctx, l.link, l.keys, childWork{src: plan.SourceOf(l.Child, columns), op: func(src plan.Source, a plan.Access) plan.Op {
			src.Project = nil
			return &plan.BulkDelete{Source: src, Access: a}
		}})
	}
	if action != catalog.RefCascade || l.rows == nil {
		next = nil
	} else if s.cascades++; s.cascades > maxCascades {
		return dberr.New(dberr.ProgramLimitExceeded, "a key update cascaded more than %d times", maxCascades).
			WithHint("Check for a cycle of foreign keys with ON UPDATE CASCADE.").WithConstraint(l.Key.Name)
	}
	a, err := s.x.t.c.planAction(s.x.s.Snapshot, l.Reference, action, columns, s.x.s.Replica)
	if err != nil {
		return err
	}
	return s.x.asOwner(l.Child, a.RequiredPrivileges, func() error { return s.updateChildren(ctx, l, a, next) })
}

// needsConversion reports whether any referencing column has a different type from the column that it
// references.
func (l removedKeys) needsConversion() bool {
	return !slices.EqualFunc(l.Key.Columns, l.parentColumns(), func(from, to uint32) bool {
		return l.Child.KeyType(from) == l.parent.KeyType(to)
	})
}

// changedKeys returns the keys that were actually changed, and their new values indexed by the old key.
// A row that got a new primary key may have kept its key in a unique index.
func (l removedKeys) changedKeys() (keys [][]byte, next map[string][]value.Value, err error) {
	src := plan.SourceOf(l.parent, l.parentColumns())
	next = make(map[string][]value.Value, len(l.keys))
	for i, old := range l.keys {
		row := make([]value.Value, len(src.Columns))
		if err := value.DecodeTuple(l.rows[i], src.Columns, src.Types, row); err != nil {
			return nil, nil, err
		}
		key := make([]value.Value, len(l.parentColumns()))
		for n, id := range l.parentColumns() {
			key[n] = row[slices.Index(src.Columns, id)]
		}
		if !bytes.Equal(old, l.parent.AppendKey(nil, key)) {
			keys, next[string(old)] = append(keys, old), key
		}
	}
	return keys, next, nil
}

// updateChildren performs a referential action that updates child rows. For ON UPDATE CASCADE, next maps
// each old key to the new one.
func (s *constraintWork) updateChildren(ctx context.Context, l removedKeys, a *physical.Action, next map[string][]value.Value) error {
	x := s.x
	if a.RowByRow {
		return s.runRowByRow(ctx, l, a, next)
	}
	if a.InPlace != nil && len(next) <= 1 {
		var err error
		if a.InPlace.Checks, err = physical.BindChecks(x.s.C, a.InPlace.Checks); err != nil {
			return err
		}
		update := func(src plan.Source, access plan.Access) plan.Op {
			op := &plan.BulkUpdate{Update: *a.InPlace, Access: access}
			op.Source = src
			return op
		}
		return s.forChildren(ctx, l.link, l.keys, childWork{src: a.InPlace.Source, op: update, params: next[string(l.keys[0])]})
	}
	// Read all rows before writing any, because the new key of some rows may be the old key of
	// others.
	return a.Run(ctx, s.newExecution(), s.childReader(ctx, l, a), l.newKeyOf(next))
}

// newExecution returns the Execution in which the gateway computes the rows of a referential action.
func (s *constraintWork) newExecution() *physical.Execution {
	st := &s.x.s
	return &physical.Execution{C: st.C, Remote: s.x, Snapshot: st.Snapshot, Memory: st.Memory, Nesting: st.Nesting}
}

// childReader returns a function that reads and locks the rows that refer to the removed keys.
func (s *constraintWork) childReader(ctx context.Context, l removedKeys, a *physical.Action) func(sink func(*value.Batch) error) error {
	return func(sink func(*value.Batch) error) error {
		return s.forChildren(ctx, l.link, l.keys, childWork{src: a.Source, op: readOf, sink: sink})
	}
}

// newKeyOf returns a function that looks up in next the parent key to which a child row refers.
func (l removedKeys) newKeyOf(next map[string][]value.Value) func(old []value.Value) []value.Value {
	return func(old []value.Value) []value.Value {
		key, _ := l.Key.ParentKey(l.parent, old)
		return next[string(l.parent.AppendKey(nil, key))]
	}
}

// checkLoss fails if a child row refers to a removed key, unless an update or a nested statement
// has given that key to another parent row.
func (s *constraintWork) checkLoss(ctx context.Context, l removedKeys) (err error) {
	if l.rows != nil || s.x.s.Nesting != nil {
		if l.keys, err = s.x.lockParents(ctx, l.link, l.keys); err != nil {
			return err
		}
	}
	return s.requireNoChildren(ctx, l.link, l.keys, l.StillReferenced)
}
