package executor

import (
	"context"
	"maps"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

const replicationRoleSetting = "session_replication_role"

// isReplica reports whether the session fires the triggers that are enabled for replicas.
func (v *sessionView) isReplica() bool { return v.getSetting(replicationRoleSetting) == "replica" }

// warnOfForeignKeys warns a session that has set session_replication_role to replica, because in
// PostgreSQL that would also suspend foreign keys.
func (x *execution) warnOfForeignKeys() {
	if x.view.isReplica() && slices.ContainsFunc(x.view.snap.Collections(), func(c *catalog.Collection) bool { return c.Referenced }) {
		x.warn(dberr.Warning, "foreign keys are still enforced while session_replication_role is replica")
	}
}

// searchPathOf returns the schemas that would be searched if search_path had another value.
func (v *sessionView) searchPathOf(setting string) []string {
	other := *v
	other.current, other.path = map[string]string{}, nil
	maps.Copy(other.current, v.current)
	other.current["search_path"] = setting
	return other.SearchPath()
}

// triggerSession implements trigger.Session.
type triggerSession struct{ *execution }

func (s triggerSession) DeferEvent(e trigger.Event) (bool, error) {
	deferred, err := s.txn().DeferEvent(txn.DeferredEvent{Event: e, Role: s.view.User()}, s.view.memorySetting("work_mem"))
	if deferred && s.view.restricted { // The trigger would run when the restrictions have ended.
		return false, errRestrictedTrigger
	}
	return deferred, err
}

var errRestrictedTrigger = dberr.New(dberr.InsufficientPrivilege, "cannot fire deferred trigger within security-restricted operation")

func (s triggerSession) CountFiring(t *catalog.Trigger) { s.g.deps.Metrics.countFiring(t) }

// FireAsync fires an asynchronous trigger for a committed change. The changes that the function makes are
// one level deeper.
func (tx *Tx) FireAsync(t *trigger.Async, depth uint8, old, new []value.Value) error {
	return tx.run(func(c *expr.Ctx) error {
		x := tx.r.x
		x.txn().SetTriggerDepth(depth + 1)
		return trigger.NewQueue(c, nil, triggerSession{x}).FireCommitted(t, depth, old, new) // It keeps no rows.
	})
}

// fireDeferredTriggers fires the events of constraint triggers that wait in the block's transaction. It
// fires all of them before a commit, and otherwise those that SET CONSTRAINTS has made immediate. The
// triggers may queue further events, so it repeats until none is due.
func (x *execution) fireDeferredTriggers(ctx context.Context, b *block, all bool) error {
	t := b.openTxn()
	if t == nil {
		return nil
	}
	due := t.TakeDueEvents(all)
	if due == nil {
		return nil
	}
	if x.view.restricted { // The triggers would run as the session's role, but with the owner's settings.
		return errRestrictedTrigger
	}
	defer func(outer *block) { x.block = outer }(x.block)
	x.block = b
	queue := trigger.NewQueue(x.evalContext(ctx, nil), nil, triggerSession{x}) // It keeps no rows, so it needs no budget.
	for ; due != nil; due = t.TakeDueEvents(all) {
		for i := range due {
			if err := x.fireDeferredEvent(queue, &due[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// fireDeferredEvent fires an event as the role that queued it, so that a role cannot have its code run
// by another one that the session assumes before it commits.
func (x *execution) fireDeferredEvent(queue *trigger.Queue, e *txn.DeferredEvent) error {
	v := &x.view
	if c := v.snap.Collection(e.Table().ID); c == nil || c.Trigger(e.Trigger().ID) == nil {
		return nil // The transaction has dropped the trigger.
	}
	if before := v.as; e.Role != v.User() {
		v.as, v.path = e.Role, nil
		defer func() { v.as, v.path = before, nil }()
	}
	return queue.Fire(e.Event)
}

// checkTablesNotInUse rejects DDL or TRUNCATE on a table that an enclosing statement uses, or that has
// deferred trigger events. Their plans and rows describe the table as it was.
func (x *execution) checkTablesNotInUse(p *physical.Prepared) (err error) {
	if _, truncates := p.Root.(*physical.Truncate); !truncates && len(p.Changes) == 0 {
		return nil
	}
	// These commands change the descriptor of a table, but not its columns or its rows.
	keepsRows := slices.Contains([]string{"CREATE TRIGGER", "ALTER TRIGGER", "DROP TRIGGER", "DROP FUNCTION", "CREATE TABLE", "COMMENT"}, p.Command)
	t, command := x.openTxn(), strings.Replace(p.Command, "TRUNCATE TABLE", "TRUNCATE", 1)
	p.EachAltered(x.view.snap, func(id catalog.ID, _ lock.Mode) {
		switch c := x.view.snap.Collection(id); {
		case err != nil || c == nil:
		case x.running.uses(x.view.snap, id):
			err = dberr.New(dberr.ObjectInUse, "cannot %s \"%s\" because it is being used by active queries in this session", command, c.Name)
		case !keepsRows && t != nil && t.HasDeferredEvents(id):
			err = dberr.New(dberr.ObjectInUse, "cannot %s \"%s\" because it has pending trigger events", command, c.Name)
		}
	})
	return err
}

// uses reports whether one of the enclosing statements uses a table, or can still reach it through
// foreign keys. r may be nil.
func (r *runningPlan) uses(snap *catalog.Snapshot, table catalog.ID) bool {
	for ; r != nil; r = r.outer {
		if slices.ContainsFunc(r.plan.Tables, func(t plan.Table) bool { return t.ID == table }) || reachedByKeys(snap, r.plan)[table] {
			return true
		}
	}
	return false
}

// reachedByKeys returns the tables that enforcing the foreign keys of a plan's writes may use: all
// descendants of the tables whose keys it changes, and the parents of every table that is written.
func reachedByKeys(snap *catalog.Snapshot, p *physical.Prepared) map[catalog.ID]bool {
	reached := map[catalog.ID]bool{}
	var todo []catalog.ID
	for _, c := range p.Cascades {
		todo = append(todo, c.Table)
	}
	for i := 0; i < len(todo); i++ {
		for _, r := range snap.Referring(todo[i]) {
			if !reached[r.Child.ID] {
				reached[r.Child.ID], todo = true, append(todo, r.Child.ID)
			}
		}
	}
	for id, mode := range p.Modes {
		if mode >= lock.RowExclusive {
			todo = append(todo, id)
		}
	}
	for _, id := range todo {
		for i, c := 0, snap.Collection(id); c != nil && i < len(c.ForeignKeys); i++ {
			reached[c.ForeignKeys[i].Parent] = true
		}
	}
	return reached
}
