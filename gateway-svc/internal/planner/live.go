package planner

import (
	"fmt"
	"hash/fnv"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// SelectLive plans what the current user sees of a live query, which was parsed from text. The selection
// has one table, whose Log is nil if its changes are not being captured. paramTypes is as in Plan.
func SelectLive(c *Context, text string, q *ast.Select, paramTypes []value.Type) (*physical.ChangeSelection, error) {
	b := newSelectionBinder(newBinder(c, text))
	b.params = slices.Clone(paramTypes)
	from, err := b.liveTable(q)
	if err != nil {
		return nil, err
	}
	table, err := b.findRelation(&from.Name)
	if err != nil {
		return nil, err
	}
	if err := table.CheckCapture(); err != nil {
		return nil, err
	}
	t := &physical.SelectedTable{Table: table}
	if table.Log != 0 {
		if t.Log = b.Snapshot.ChangeLogOf(table.Object().ID); t.Log != nil {
			t.Start = t.Log.StartedAt()
		}
	}
	row, use, err := b.describeTable(t)
	if err != nil {
		return nil, err
	}
	it := rowItem(table, table.Name, row)
	it.table = table.Name
	it.requireSelectOn(use)
	if err := b.applyAlias(it, &from.Alias, table.Name); err != nil {
		return nil, err
	}
	if err := b.bindLiveClauses(&scope{items: []*scopeItem{it}, clause: clauseLive}, q, row, t); err != nil {
		return nil, err
	}
	b.sel.Live, b.sel.Tables, b.sel.Start, b.sel.Operations = true, []*physical.SelectedTable{t}, t.Start, catalog.AllEvents
	// The digest covers the names in the query too, because a column can be replaced by another of its name.
	digest := fnv.New64a()
	fmt.Fprint(digest, table.ID, b.Privileges.PolicyDigest(b.Privileges.Role(b.User), table), t.Names, exec.Types(t.Targets))
	for _, ref := range b.refs {
		if at := slices.IndexFunc(row, func(col logical.Column) bool { return col.ID == ref.c.Index }); at >= 0 {
			fmt.Fprint(digest, " ", row[at].Attr)
		}
	}
	b.sel.Fingerprint = digest.Sum64()
	return b.finish()
}

// liveTable returns the table of a live query, after checking that the query has no other clauses.
func (b *selectionBinder) liveTable(q *ast.Select) (*ast.Table, error) {
	plain := q.With == nil && !q.Distinct && q.Into == nil && q.AsOf == nil && q.GroupBy == nil && q.Having == nil && q.Windows == nil &&
		q.OrderBy == nil && q.Limit == nil && q.Offset == nil && q.Locking == nil && q.Wait == nil && len(q.From) == 1
	if plain {
		if t, ok := q.From[0].(*ast.Table); ok && t.Sample == nil {
			return t, nil
		}
	}
	return nil, b.unsupportedError(q.Pos(), "LIVE SELECT supports only a select list and a WHERE clause over one table").
		WithHint("For joins and aggregates, run LIVE SELECT on a streaming materialized view.")
}

func (b *selectionBinder) bindLiveClauses(s *scope, q *ast.Select, row []logical.Column, t *physical.SelectedTable) error {
	compile := func(x expr.Expr, offset int) (*exec.Compiled, error) {
		if logical.HasSubquery(x) || expr.DeclaredVolatility(x) != expr.Immutable {
			return nil, b.unsupportedError(offset, "LIVE SELECT cannot use subqueries or functions that are not immutable")
		}
		return b.compileOver(row, x)
	}
	targets, err := b.bindTargets(s, q.Targets)
	if err != nil {
		return err
	}
	for _, target := range targets {
		if slices.Contains(t.Names, target.name) {
			return b.errorf(target.offset, dberr.DuplicateColumn, "column \"%s\" specified more than once", target.name).
				WithHint("The rows of LIVE SELECT are JSON objects, so give each column its own name.")
		}
		x, err := b.defaultToText(target.x, target.offset)
		if err != nil {
			return err
		}
		compiled, err := compile(x, target.offset)
		if err != nil {
			return err
		}
		t.Targets, t.Names = append(t.Targets, *compiled), append(t.Names, target.name)
	}
	if q.Where == nil {
		return nil
	}
	cond, err := b.bindCondition(s, q.Where, "WHERE")
	if err == nil {
		t.Where, err = compile(cond, startOffset(q.Where))
	}
	return err
}
