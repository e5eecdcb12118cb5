package executor

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// definerCall is the innermost running call of a SECURITY DEFINER routine.
type definerCall struct {
	routine *catalog.Routine
	// needs lists the EXECUTE privileges through which the session has reached the routine.
	needs []plan.RequiredPrivilege
}

// becomeDefiner makes the owner of a routine the current user, until the caller calls restore.
func (x *execution) becomeDefiner(routine *catalog.Routine) (restore func()) {
	v, as, outer := &x.view, x.view.as, x.definer
	need := plan.RequiredPrivilege{As: v.User(), Function: routine.ID, Privileges: catalog.ExecutePrivilege}
	listed := slices.ContainsFunc(outer.needs, func(n plan.RequiredPrivilege) bool { return n.Function == need.Function && n.As == need.As })
	// Triggers and the steps of an aggregate run without the privilege.
	if x.definer.routine = routine; !listed && routine.Result.Type.Kind != value.Trigger && x.requirePrivilege(need) == nil {
		x.definer.needs = append(slices.Clip(outer.needs), need)
	}
	v.as, v.path = routine.Owner, nil
	return func() { v.as, v.path, x.definer = as, nil, outer }
}

// addDefiner adds what storage must check about the running SECURITY DEFINER routine, so that a
// gateway with an outdated catalog cannot act as its owner.
func (x *execution) addDefiner(by *wire.Principal) {
	if d := &x.definer; d.routine != nil && d.routine.Owner == x.view.as {
		by.Definer, by.RequiredPrivileges = d.routine.ID, slices.Concat(by.RequiredPrivileges, d.needs)
	}
}

// applySetClauses applies the SET clauses of a routine. The caller must call restore, even after an
// error.
func (x *execution) applySetClauses(clauses []catalog.Setting) (restore func(), err error) {
	v, b, since := &x.view, x.block, 0
	if x.inStableRoutine() {
		b = nil // The session's next statement may be using the block.
	} else if b != nil {
		b.mu.Lock()
		since = len(b.changes)
		b.mu.Unlock()
	}
	var before []settingChange
	restore = func() {
		for _, c := range slices.Backward(before) {
			v.storeSetting(c.name, b.leaveSetClause(c, since))
		}
	}
	for _, s := range clauses {
		name, val := strings.ToLower(s.Name), s.Value
		if !isIdentity(name) {
			if err = x.maySet(name); err == nil {
				val, err = settings.Check(name, v.getSetting(name), val)
			}
		} else if v.as != "" {
			err = x.identityIsFixed(name)
		}
		if err != nil {
			return restore, err
		}
		before = append(before, settingChange{name: name, old: v.sessionValue(name)})
		v.storeSetting(name, &val)
	}
	return restore, x.requireRole()
}

// leaveSetClause returns the value that a setting has after the routine whose SET clause changed it.
// That is the old value, unless the body has used SET without LOCAL. The changes of the body begin at
// the index since. b may be nil.
func (b *block) leaveSetClause(clause settingChange, since int) *string {
	if b == nil {
		return clause.old
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	after, lasts := clause.old, false
	since = min(since, len(b.changes))
	kept := slices.DeleteFunc(b.changes[since:], func(c settingChange) bool {
		if c.name == clause.name && !c.local {
			after, lasts = c.value, true
		}
		return c.name == clause.name
	})
	if b.changes = b.changes[:since+len(kept)]; lasts {
		b.changes = append(b.changes, settingChange{name: clause.name, old: clause.old, value: after})
	}
	return after
}

// identityIsFixed returns the error for a change of the role while the statement runs as an owner.
func (x *execution) identityIsFixed(setting string) error {
	if d := x.definer.routine; d != nil && d.Owner == x.view.as {
		return dberr.New(dberr.InsufficientPrivilege, "cannot set parameter \"%s\" within security-definer function", setting)
	}
	return dberr.New(dberr.InsufficientPrivilege, "cannot set parameter \"%s\" within security-restricted operation", setting)
}
