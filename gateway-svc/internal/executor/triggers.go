package executor

import (
	"context"
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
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
	return s.txn().DeferEvent(txn.DeferredEvent{Event: e, Role: s.view.User()}, s.view.memorySetting("work_mem"))
}

func (s triggerSession) CountFiring(t *catalog.Trigger) { s.g.deps.Metrics.countFiring(t) }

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
	if c := v.snap.Collection(e.Table().ID); c != nil && c.Trigger(e.Trigger().ID) == nil {
		return nil // The transaction has dropped the trigger.
	}
	if before := v.as; e.Role != v.User() {
		v.as, v.path = e.Role, nil
		defer func() { v.as, v.path = before, nil }()
	}
	return queue.Fire(e.Event)
}
