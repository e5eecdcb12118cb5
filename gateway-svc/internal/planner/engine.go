package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// engineBinder implements engine.Binder.
type engineBinder struct{ b *binder }

func (e engineBinder) Errorf(offset int, code dberr.Code, format string, args ...any) *dberr.Error {
	return e.b.errorf(offset, code, format, args...)
}

func (e engineBinder) RepeatedKey(c *catalog.Collection, k *ast.Constraint) ([]catalog.Action, bool) {
	return e.b.repeatedPrimaryKey(c, k)
}

// checkEngineRules refuses catalog changes that would give a collection what its engine does not allow.
func (b *binder) checkEngineRules(changes []*catalog.Change) error {
	for _, x := range changes {
		if x.CreateCollection != nil {
			if err := x.CreateCollection.Collection.CheckDefinition(); err != nil {
				return err
			}
		}
		if x.AlterCollection == nil {
			continue
		}
		c := b.Snapshot.Collection(x.AlterCollection.ID)
		for i := 0; c != nil && i < len(x.AlterCollection.Actions); i++ {
			if err := c.CheckAction(&x.AlterCollection.Actions[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkEnginePolicy refuses a policy that an engine.Selector cannot evaluate for whole groups of
// rows. The catalog's rules check the columns that a policy names, but they cannot see a reference
// to the whole row.
func (b *binder) checkEnginePolicy(c *catalog.Collection, row []logical.Column, cond expr.Expr) error {
	e, ok := engines.Of(c).(engine.Selector)
	if !ok {
		return nil
	}
	var used logical.ColumnSet
	b.opt.AddUsedColumns(&used, cond)
	for _, col := range row {
		if def := c.Column(col.Attr); def != nil && used.Has(col.ID) && e.ColumnKind(def) != engine.GroupColumn {
			return b.unsupportedError(-1, "a policy on %s collection \"%s\" cannot refer to column \"%s\"", c.Engine.Noun(), c.Name, def.Name).
				WithHint("Refer only to tag columns.")
		}
	}
	return nil
}

// checkEngineUpdate calls engine.Writer.CheckUpdate.
func (b *binder) checkEngineUpdate(c *catalog.Collection, set []assignment) (partial bool, err error) {
	targets := make([]engine.Assignment, len(set))
	for i, a := range set {
		targets[i] = engine.Assignment{Column: a.col.ID, Offset: a.offset}
	}
	return engines.Of(c).CheckUpdate(engineBinder{b}, c, targets)
}

// planEngineDelete plans a DELETE for an engine that deletes without reading and locking rows.
func (b *binder) planEngineDelete(lo *optimize.Lowerer, p *physical.Prepared, e engine.Deleter, w *writeState, m *physical.RowMaker, returning []ast.Target) error {
	d := &engine.Delete{Coll: w.coll, Simple: w.direct && w.in == logical.Rel(w.scan) && returning == nil}
	policy := logical.Conjunction(w.scan.Policy)
	if d.Simple {
		w.scan.Policy = nil
		access, path, err := lo.ChooseAccess(w.scan)
		if err != nil {
			return err
		}
		d.Access, d.Exact, d.Rows = access, len(path.ExactConds()) == len(w.scan.Conds), m
		if d.Policy, err = compileRowCheck(lo, m, policy, w.scan.Out); err != nil {
			return err
		}
	}
	root, shape, err := e.PlanDelete(d)
	if err != nil {
		return err
	}
	p.Root = root
	if policy != nil {
		b.security.AtGateway = true
	}
	if policy == nil || !logical.HasSubquery(policy) { // For a subquery, compileRowCheck has chosen the shape.
		p.Shape = shape
	}
	return nil
}

// planSelectorDelete plans a DELETE for an engine whose shards delete the rows of an engine.Selection.
func planSelectorDelete(lo *optimize.Lowerer, p *physical.Prepared, e engine.Selector, w *writeState, returning bool) error {
	d := &engine.SelectionDelete{Coll: w.coll, Returning: returning}
	if w.direct && w.in == logical.Rel(w.scan) {
		l, err := lo.LowerScan(w.scan, nil)
		if err != nil {
			return err
		}
		lo.Reads-- // The scan itself is not run. Only the subqueries of its bounds read.
		if o := l.Open; len(o.GatewayConds) == 0 && o.Read.Source.Filter == nil {
			d.Selection, d.Source = o.Selection, o.Read.Source
		}
	}
	root, err := e.PlanSelectionDelete(d)
	p.Root, p.Shape = root, physical.Shape{Reads: requestCount(lo.Reads), Writes: physical.One}
	return err
}

// planEngineCopyOut plans COPY TO for a collection that no query can scan.
func (b *binder) planEngineCopyOut(p *physical.Prepared, e engine.KeyAccess, c *catalog.Collection, cols []*catalog.Column) error {
	if t, err := b.applicablePolicies(c, b.as); t != nil || err != nil {
		return cmp.Or(err, engine.ErrListUnderPolicy(c))
	}
	var ids []uint32
	var types []value.Type
	for _, col := range cols {
		ids, types = append(ids, col.ID), append(types, col.Type)
		p.Columns = append(p.Columns, rpcclient.Column{Name: col.Name, Type: col.Type})
	}
	if !slices.IsSorted(ids) {
		return b.unsupportedError(-1, "columns of %s collection \"%s\" must be listed in table order in COPY", c.Engine.Noun(), c.Name)
	}
	if c.TTL > 0 {
		addWarning(p, dberr.Warning, "entries of \"%s\" are copied without their expiration times", c.Name)
	}
	b.addDependency(c)
	b.requirePrivilege(b.newRelationUse(c), catalog.SelectPrivilege, ids...)
	p.Command, p.Counted, p.ReadOnly = "COPY", true, true
	p.Root, p.Shape.Reads = e.PlanList(c, ids, types), physical.Many
	return nil
}
