package planner

import (
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// retyping rebinds the indexes and constraints that depend on columns whose values an ALTER TABLE
// rewrites.
type retyping struct {
	*binder
	was, now *catalog.Collection
	types    map[uint32]*catalog.SetType // keyed by column ID
	actions  []catalog.Action
}

// rebindForNewTypes completes the actions that turn the table was into now. CHECK constraints and
// foreign keys on rewritten columns are dropped and added again. The foreign keys are added by the
// returned changes, which must be applied after the actions.
func (b *binder) rebindForNewTypes(p *physical.Prepared, was, now *catalog.Collection, actions []catalog.Action) ([]catalog.Action, []*catalog.Change, error) {
	r := &retyping{binder: b, was: was, now: now, types: map[uint32]*catalog.SetType{}, actions: actions}
	var last *catalog.SetType
	for _, a := range actions {
		if x := a.SetType; x != nil && x.Using != nil {
			r.types[x.Column], last = x, x
		}
	}
	if last == nil {
		return actions, nil, nil
	}
	for _, ix := range was.Indexes {
		if now.Index(ix.ID) == nil {
			continue
		}
		if stays, err := r.rebindIndex(&ix); err != nil {
			return nil, nil, err
		} else if stays {
			last.Indexes = append(last.Indexes, ix)
		}
	}
	if err := r.rebindChecks(); err != nil {
		return nil, nil, err
	}
	followUps, err := r.foreignKeys(p)
	return r.actions, followUps, err
}

// columnsOf returns the sorted IDs of the columns that the stored expressions refer to.
func columnsOf(all ...*catalog.Expr) []uint32 {
	ids := map[uint32]bool{}
	for _, e := range all {
		if e == nil {
			continue
		}
		if x, _, err := expr.Decode(e.AsWritten()); err == nil {
			expr.Columns(x, func(c *expr.Column) { ids[uint32(c.Index)] = true })
		}
	}
	return slices.Sorted(maps.Keys(ids))
}

// indexColumns returns the IDs of the columns that an index refers to.
func indexColumns(ix *catalog.Index) []uint32 {
	columns := columnsOf(ix.Where)
	for _, p := range ix.Parts {
		if columns = append(columns, columnsOf(p.Expr)...); p.Expr == nil {
			columns = append(columns, p.Column)
		}
	}
	return columns
}

// isAffected reports whether at least one of the columns is rewritten and none is dropped.
func (r *retyping) isAffected(columns []uint32) bool {
	return slices.ContainsFunc(columns, func(id uint32) bool { return r.types[id] != nil }) &&
		!slices.ContainsFunc(columns, func(id uint32) bool { return r.now.Column(id) == nil })
}

// rebindExpr binds a stored expression again from its SQL text, if it refers to a rewritten column.
func (r *retyping) rebindExpr(e *catalog.Expr, bind func(ast.Expr) (*catalog.Expr, error)) (*catalog.Expr, error) {
	if !r.isAffected(columnsOf(e)) {
		return e, nil
	}
	text := e.SQL
	if d, ok := r.Objects.(interface {
		Deparse(*catalog.Collection, *catalog.Expr) string
	}); ok {
		text = d.Deparse(r.was, e)
	}
	stmt, err := sql.ParseOne("SELECT " + text)
	q, ok := stmt.(*ast.Select)
	if err != nil || !ok || len(q.Targets) != 1 {
		return nil, dberr.New(dberr.Internal, "stored expression %s cannot be read", text)
	}
	defer func(own *binder) { r.binder = own }(r.binder)
	r.binder = newBinder(r.Context, "SELECT "+text)
	bound, err := bind(q.Targets[0].X)
	if dberr.CodeOf(err) == dberr.UndefinedColumn || err == nil && !slices.Equal(columnsOf(e), columnsOf(bound)) {
		return nil, r.unsupportedError(-1, "cannot convert expression %s to the new column type because its columns were renamed", text)
	}
	if e, ok := dberr.As(err); ok {
		bare := *e
		bare.Position = 0 // the position refers to a text that the client did not send
		return nil, &bare
	}
	return bound, err
}

// rebindIndex updates an index for the new column types. It returns false if the index is not affected.
func (r *retyping) rebindIndex(ix *catalog.Index) (_ bool, err error) {
	if !r.isAffected(indexColumns(ix)) {
		return false, nil
	}
	ix.Parts = slices.Clone(ix.Parts)
	for i := range ix.Parts {
		p := &ix.Parts[i]
		if p.Expr == nil {
			p.Type = r.now.Column(p.Column).Type
		}
		p.Expr, err = r.rebindExpr(p.Expr, func(e ast.Expr) (*catalog.Expr, error) {
			part, _, err := r.indexPart(r.now, &ast.IndexPart{Expr: e})
			p.Type = part.Type
			return part.Expr, err
		})
		if err != nil {
			return false, err
		}
	}
	if ix.Where, err = r.rebindExpr(ix.Where, func(e ast.Expr) (*catalog.Expr, error) { return r.indexPredicate(r.now, e) }); err != nil {
		return false, err
	}
	return true, r.defineIndex(ix)
}

func (r *retyping) rebindChecks() error {
	for _, k := range r.was.Checks {
		if !r.isAffected(columnsOf(&k.Expr)) || slices.Contains(r.actions, catalog.Action{DropCheck: k.Name}) {
			continue
		}
		e, err := r.rebindExpr(&k.Expr, func(e ast.Expr) (*catalog.Expr, error) {
			bound, err := r.bindCheck(r.now, pendingCheck{k.Name, e}, nil)
			return &bound.Expr, err
		})
		if err != nil {
			return err
		}
		k.Expr, k.NotValid = *e, k.NotValid && !slices.Contains(r.actions, catalog.Action{ValidateCheck: k.Name})
		r.actions = slices.DeleteFunc(r.actions, func(a catalog.Action) bool { return a.ValidateCheck == k.Name })
		r.actions = append(r.actions, catalog.Action{DropCheck: k.Name}, catalog.Action{AddCheck: &k})
	}
	return nil
}

// foreignKeys drops the foreign keys whose referencing or referenced columns are rewritten, and
// returns the changes that add them again.
func (r *retyping) foreignKeys(p *physical.Prepared) (followUps []*catalog.Change, err error) {
	table := func(id catalog.ID) *catalog.Collection {
		if id == r.now.ID {
			return r.now
		}
		return r.Snapshot.Collection(id)
	}
	for _, c := range r.Snapshot.AllCollections() {
		for _, k := range c.ForeignKeys {
			child, parent, drop := table(c.ID), table(k.Parent), catalog.Action{DropForeignKey: k.Name}
			switch {
			case c.Life == catalog.Dropping, child == r.now && slices.Contains(r.actions, drop),
				parent == r.now && parent.HiddenKey && k.Index == 0,             // it is dropped with the primary key, or prevents dropping that
				parent == r.now && k.Index != 0 && parent.Index(k.Index) == nil, // the same for a unique index
				!(child == r.now && r.isAffected(k.Columns) || parent == r.now && r.isAffected(k.ParentColumns(parent))):
				continue
			case c.Life != catalog.InUse:
				return nil, catalog.ErrRewriting
			}
			if stays, err := r.checkForeignKeyTypes(&k, child, parent); err != nil {
				return nil, err
			} else if !stays {
				continue
			}
			r.addDependency(c)
			r.addAlterActions(p, c, []catalog.Action{drop})
			followUps = append(followUps, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: []catalog.Action{{AddForeignKey: &k}}}})
		}
	}
	return followUps, nil
}

// checkForeignKeyTypes returns an error if the columns of a foreign key can no longer be compared.
// It returns false if one of them is dropped.
func (r *retyping) checkForeignKeyTypes(k *catalog.ForeignKey, child, parent *catalog.Collection) (bool, error) {
	for i, id := range k.ParentColumns(parent) {
		from, to := child.Column(k.Columns[i]), parent.Column(id)
		if from == nil || to == nil {
			return false, nil
		}
		if err := r.checkKeyTypes(k.Name, from, to); err != nil {
			return false, err
		}
	}
	return true, nil
}
