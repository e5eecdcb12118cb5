package txn

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// DeferredEvent is the event of a constraint trigger that waits for the end of its transaction.
type DeferredEvent struct {
	trigger.Event
	Role string // the current user when the event was queued
}

// DeferEvent keeps an event if its trigger is currently deferred, and reports whether it did. It fails if
// the deferred events would need more than limit bytes.
func (t *Txn) DeferEvent(e DeferredEvent, limit int64) (bool, error) {
	if !t.defersEvent(&e) {
		return false, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.events, t.eventBytes = append(t.events, e), t.eventBytes+int64(e.Size())
	if t.eventBytes > limit {
		return false, dberr.New(dberr.OutOfMemory, "the deferred trigger events of the transaction need more than work_mem").
			WithHint("Raise work_mem, run SET CONSTRAINTS ALL IMMEDIATE, or commit in smaller batches.")
	}
	return true, nil
}

func (t *Txn) defersEvent(e *DeferredEvent) bool {
	k := e.Trigger()
	return t.isDeferred(k.ConstraintID, k.Deferrable, k.Deferred)
}

// TakeDueEvents removes and returns the events whose triggers are no longer deferred, or all events if
// all is set. They are in the order in which they were queued.
func (t *Txn) TakeDueEvents(all bool) (due []DeferredEvent) {
	t.mu.Lock()
	events := t.events
	t.mu.Unlock()
	var rest []DeferredEvent // This is a new slice, because savepoints share the old one.
	var size int64
	for _, e := range events {
		if all || !t.defersEvent(&e) {
			due = append(due, e)
		} else {
			rest, size = append(rest, e), size+int64(e.Size())
		}
	}
	if len(due) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.events, t.eventBytes = rest, size
	}
	return due
}

// HasDeferredEvents reports whether a write to a table has queued an event that has not fired yet.
func (t *Txn) HasDeferredEvents(table catalog.ID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(t.events, func(e DeferredEvent) bool { return e.Table().ID == table })
}

// SetTriggerDepth sets the number of asynchronous triggers that have led to the transaction's next writes.
// The change log stores it with each change.
func (t *Txn) SetTriggerDepth(depth uint8) { t.depth.Store(uint32(depth)) }

// errCascadeRunsCode means that the statement began before a table that it reaches through foreign keys
// had triggers, and so is not prepared to run nested statements.
var errCascadeRunsCode = dberr.New(dberr.SchemaChanged, "could not serialize access: a referential action reached a new trigger or function")

// runRowByRow performs a referential action that fires triggers or calls user-defined functions.
func (s *constraintWork) runRowByRow(ctx context.Context, l removedKeys, a *physical.Action, next map[string][]value.Value) error {
	if s.x.s.Nesting == nil {
		return errCascadeRunsCode
	}
	s.unheld = append(s.unheld, l) // A trigger may skip a row, or give it the old key again.
	return a.RunRowByRow(ctx, s.newExecution(), s.childReader(ctx, l, a), l.newKeyOf(next))
}

// ClaimKeys writes the unique-key entries of the rows that the statement has written so far, so that a
// nested statement finds them. Deferrable keys normally wait for the end of the statement. They are
// included for the tables for which changes is true, because the entries of a row must be written in
// the order in which the row changes.
func (x *Stmt) ClaimKeys(ctx context.Context, changes func(table catalog.ID) bool) error {
	for i := range x.claims {
		c := &x.claims[i]
		if err := x.claimOf(ctx, c, changes(c.table.ID)); err != nil {
			return x.t.explainUniqueViolation(ctx, err)
		}
	}
	return nil
}
