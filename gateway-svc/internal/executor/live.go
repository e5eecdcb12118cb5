package executor

import (
	"context"
	"math"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
)

// planLive plans the request's LIVE SELECT.
func (x *execution) planLive(c *planner.Context, s *ast.LiveSelect) (*physical.ChangeSelection, error) {
	types, err := x.view.paramTypes(x.req.ParamTypes)
	if err != nil {
		return nil, err
	}
	return planner.SelectLive(c, x.text, s.Query, types)
}

func (x *execution) describeLive(ctx context.Context, s *ast.LiveSelect) (*rpcclient.Description, error) {
	p, _, err := x.view.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		sel, err := x.planLive(c, s)
		if err != nil {
			return nil, err
		}
		return sel.Plan, nil
	})
	if err != nil {
		return nil, x.resolveTypeNames(err)
	}
	return &rpcclient.Description{Params: p.Params, Columns: physical.LiveColumns}, nil
}

// runLive returns the next rows of a live query. The frontend keeps the position, and repeats the statement
// whenever there may be more.
func (x *execution) runLive(ctx context.Context, s *ast.LiveSelect) error {
	live := x.req.Live
	switch {
	case live == nil || x.nested != nil:
		return dberr.New(dberr.FeatureNotSupported, "LIVE SELECT must be a statement of its own that a client sends")
	case x.block != nil:
		return dberr.New(dberr.ActiveTransaction, "LIVE SELECT cannot run inside a transaction block")
	}
	r := &eventRows{x: x, memory: x.g.deps.Memory.Budget(x.view.memorySetting("work_mem")), left: math.MaxInt64, req: feed.EventRequest{Strict: true}}
	defer r.memory.Close()
	if live.Limit > 0 {
		r.left = int64(live.Limit)
	}
	var fingerprint uint64
	var err error
	if live.After == "" {
		r.startAt = feed.SnapshotAt
		fingerprint, err = x.startLive(ctx, s)
	} else {
		r.req.After, fingerprint, err = feed.ParseLivePosition(live.After)
	}
	if err != nil {
		return err
	}
	r.selector = &changeSelector{x: x, params: x.req.Params, plan: func(c *planner.Context) (*physical.ChangeSelection, error) {
		sel, err := x.planLive(c, s)
		if err == nil {
			err = checkLiveSelection(sel, fingerprint)
		}
		return sel, err
	}}
	return x.sendLiveRows(ctx, r)
}

// startLive makes sure that the changes of a live query's table are captured, and returns the query's
// fingerprint. The table's owner turns capture on by running the query.
func (x *execution) startLive(ctx context.Context, s *ast.LiveSelect) (fingerprint uint64, _ error) {
	first := &changeSelector{x: x, logged: true, plan: func(c *planner.Context) (*physical.ChangeSelection, error) { return x.planLive(c, s) }}
	sel, err := first.Select(ctx)
	if err != nil {
		return 0, err
	}
	table := sel.Tables[0].Table
	if table.Log != 0 || !x.privileges().Owns(x.currentRole(), table.Owner) {
		return sel.Fingerprint, nil
	}
	if err := x.requireWritable("the first LIVE SELECT of a table"); err != nil {
		return 0, err
	}
	alter := &catalog.AlterCollection{ID: table.ID, Version: table.Version, Actions: []catalog.Action{{SetChanges: new(true)}}}
	err = x.applyCatalogChanges(ctx, &catalog.Change{AlterCollection: alter})
	if dberr.CodeOf(err) == dberr.SchemaChanged { // Another session may have been faster.
		if now := x.g.deps.Catalog.Current().Committed().Collection(table.ID); now != nil && now.Log != 0 {
			err = nil
		}
	}
	return sel.Fingerprint, err
}

// checkLiveSelection fails if a live query cannot continue from a position with the given fingerprint.
func checkLiveSelection(sel *physical.ChangeSelection, fingerprint uint64) error {
	switch t := sel.Tables[0]; {
	case t.Log == nil:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the changes of table \"%s\" are not being captured", t.Table.Name).
			WithHint("Its owner can turn capture on with ALTER TABLE ... SET (changes = on).")
	case sel.Fingerprint != fingerprint:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the live query on table \"%s\" cannot continue", t.Table.Name).
			WithDetail("The table was truncated or rewritten, or its columns or row policies have changed.").
			WithHint("Run the LIVE SELECT again to get its current rows.")
	}
	return nil
}

func (x *execution) sendLiveRows(ctx context.Context, r *eventRows) error {
	for _, c := range physical.LiveColumns {
		r.types = append(r.types, c.Type)
	}
	if err := x.sendColumns(physical.LiveColumns); err != nil {
		return err
	}
	send := x.rowSender(ctx, physical.LiveColumns, x.evalContext(ctx, nil))
	if err := exec.Drain(ctx, r, send); err != nil {
		return err
	}
	return x.setTag("LIVE SELECT")
}
