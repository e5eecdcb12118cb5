package executor

import (
	"context"
	"slices"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// alterSequence runs ALTER SEQUENCE. The statement is not planned, because its checks depend on the
// current value of the sequence.
func (x *execution) alterSequence(ctx context.Context, s *ast.AlterSequence) error {
	const command = "ALTER SEQUENCE"
	c, err := x.view.resolveTable(ctx, s.Name)
	if s.IfExists && dberr.CodeOf(err) == dberr.UndefinedTable {
		x.res.Notices = append(x.res.Notices, rpcclient.Notice{
			Severity: "NOTICE", SQLState: dberr.SuccessfulCompletion.SQLState(), Message: "relation \"" + s.Name.Name + "\" does not exist, skipping",
		})
		return x.setTag(command)
	}
	if err != nil {
		return err
	}
	if err := x.authorizer().Owns(c); err != nil {
		return err
	}
	if !c.IsSequence() {
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a sequence", c.Name)
	}
	change, at, err := sequence.Read(s.Options, false)
	if err != nil {
		if e, ok := dberr.As(err); ok && at >= 0 {
			return e.At(utf8.RuneCountInString(x.text[:at]) + 1)
		}
		return err
	}
	return x.setSequence(ctx, command, c, change)
}

// setSequence changes the options and the current value of a sequence.
func (x *execution) setSequence(ctx context.Context, command string, c *catalog.Collection, change sequence.Change) error {
	by, err := x.authorize([]plan.RequiredPrivilege{needOn(c, 0)})
	if err != nil {
		return err
	}
	p := &physical.Prepared{Command: command}
	a := &catalog.AlterCollection{ID: c.ID, Version: c.Version}
	owner, err := change.Owner(func(n *ast.Name) (*catalog.Collection, error) { return x.view.resolveTable(ctx, *n) })
	if err != nil {
		return err
	}
	if owner != nil {
		a.Actions = append(a.Actions, catalog.Action{SetOwnedBy: owner})
	}
	last, called, err := sequenceFuncs{x}.Read(ctx, uint32(c.ID))
	if err != nil {
		return err
	}
	o, last, err := change.Alter(*c.Sequence, last)
	if err != nil {
		return err
	}
	changed := o != *c.Sequence
	if changed {
		a.Actions = append(a.Actions, catalog.Action{SetOptions: &o})
	}
	if len(a.Actions) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{AlterCollection: a})
	}
	if changed && !called { // Otherwise an unused sequence would begin at its new START.
		if err := x.g.deps.Sequences.Keep(ctx, c.ID); err != nil {
			return err
		}
	}
	if err := x.applyPlanChanges(ctx, p); err != nil {
		return err
	}
	switch {
	case change["restart"] != nil && x.block != nil:
		return x.block.countFrom(c.ID, counter{}.Set(last, false))
	case change["restart"] != nil:
		return x.moveSequence(ctx, by, c.ID, last, false)
	case changed:
		return x.g.deps.Sequences.Keep(ctx, c.ID)
	}
	return nil
}

// suspendRestartedSequences stops this gateway from issuing values of the sequences that restart with the plan's
// tables, until the caller runs the release functions in held. The change then does not have to
// wait for the values that this gateway has cached.
func (x *execution) suspendRestartedSequences(ctx context.Context, p *physical.Prepared, held map[catalog.ID]func()) error {
	for _, c := range p.Changes {
		e := c.EmptyCollections
		if e == nil {
			continue
		}
		e.Gateway = x.g.deps.Sequences.Storage.Gateway
		for _, q := range x.view.snap.Collections() {
			if q.OwnedBy == nil || !slices.Contains(e.IDs, q.OwnedBy.Collection) || held[q.ID] != nil {
				continue
			}
			release, err := x.g.deps.Sequences.Cache.Hold(ctx, q.ID)
			if err != nil {
				return err
			}
			held[q.ID] = release
		}
	}
	return nil
}
