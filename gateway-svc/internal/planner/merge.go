package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// mergeState holds the state of a MERGE while it is planned.
type mergeState struct {
	*writeState
	source  *scope // the scope of WHEN NOT MATCHED
	join    *logical.Join
	on      expr.Expr
	cols    []logical.Column // the columns of the target and the source
	secured *tablePolicies
	// assigned lists the columns that any UPDATE action sets, and fired holds the triggers of each kind
	// of action.
	assigned []uint32
	fired    map[ast.MergeAction]*trigger.Set
}

// planMerge plans MERGE. The plan joins the source with the target, locks the matched target rows,
// and tags each row with the number of the WHEN clause that applies to it. These rows are
// materialized. Each WHEN clause then becomes a separate write, which reads the rows with its
// number.
func (b *binder) planMerge(p *physical.Prepared, q *ast.Merge) error {
	m, err := b.mergeJoin(q)
	if err != nil {
		return err
	}
	choice, err := b.mergeChoice(m, q.Whens)
	if err != nil {
		return err
	}
	var in logical.Rel = m.join
	if logical.IsRepeatable(choice) { // do not lock rows that no clause acts on
		in = &logical.Filter{Input: in, Conds: []expr.Expr{&expr.IsNull{X: choice, Negate: true}}, Planned: true}
	}
	rows := &logical.Project{Input: &logical.Lock{Input: in, Scan: m.scan, Mode: plan.ForNoKeyUpdate, On: m.on}}
	for _, c := range m.cols {
		rows.PassThrough(c)
	}
	chosen := b.opt.NewColumn("action", int4Type)
	rows.Exprs, rows.Out = append(rows.Exprs, choice), append(rows.Out, chosen)
	kept := &logical.CTE{Name: "merge", Rel: rows, Materialized: true, Number: -1}
	if _, err := b.opt.NewLowerer(p).LowerCTE(&logical.CTERead{CTE: kept}, nil); err != nil {
		return err
	}
	for i := range q.Whens {
		m.assigned = append(m.assigned, b.assignedColumns(m.coll, q.Whens[i].Set)...)
	}
	m.fired = map[ast.MergeAction]*trigger.Set{}
	byAction := map[ast.MergeAction][]int{}
	for i := range q.Whens {
		when := &q.Whens[i]
		if when.Action == ast.MergeDoNothing {
			continue
		}
		own, err := b.bindInfix("=", chosen.Ref(), whenNumber(i), -1)
		if err == nil {
			own, err = b.secureMerge(m, when.Action, own)
		}
		if err != nil {
			return err
		}
		m.in, m.alreadyLocked = &logical.Filter{Input: &logical.CTERead{CTE: kept, Out: rows.Out}, Conds: []expr.Expr{own}}, true
		if err := b.mergeAction(p, m, when); err != nil {
			return err
		}
		byAction[when.Action] = append(byAction[when.Action], moveRootToCTE(p))
	}
	if len(byAction[ast.MergeDelete])+len(byAction[ast.MergeUpdate]) == 0 {
		b.needToWrite(m.coll, catalog.SelectPrivilege, nil)
	}
	// Delete and update before inserting, so that keys are freed before they are reused.
	order := slices.Concat([]int{kept.Number}, byAction[ast.MergeDelete], byAction[ast.MergeUpdate], byAction[ast.MergeInsert])
	p.Command, p.Counted, p.Shape = "MERGE", true, partsShape
	p.Root = withStatementTriggers(&physical.Parts{Before: order}, m.fired[ast.MergeInsert], m.fired[ast.MergeUpdate], m.fired[ast.MergeDelete])
	return nil
}

func whenNumber(i int) expr.Expr {
	return &expr.Const{Value: value.NewInt(value.Int4, int64(i)), Typ: int4Type}
}

// mergeJoin binds the target, the source and the ON condition of MERGE.
func (b *binder) mergeJoin(q *ast.Merge) (*mergeState, error) {
	if q.With != nil && q.With.Recursive {
		return nil, b.errorf(-1, dberr.SyntaxError, "WITH RECURSIVE is not supported for MERGE statement")
	}
	if c, err := b.findRelation(&q.Table.Name); err == nil && c.View != nil {
		return nil, b.unsupportedError(-1, "cannot execute MERGE on relation \"%s\"", c.Name).WithDetail("This operation is not supported for %ss.", c.Kind())
	}
	w, err := b.bindWriteTarget(updating, q.With, &q.Table, nil, nil)
	if err != nil {
		return nil, err
	}
	if w.coll.Engine.Lacks(catalog.Updates) {
		return nil, b.unsupportedError(-1, "MERGE into %s collections is not supported; use UPSERT", w.coll.Engine.Noun())
	}
	m := &mergeState{writeState: w, source: &scope{clause: clauseFrom, ctes: w.s.ctes, unseen: []*scopeItem{w.item}}}
	if m.secured, err = b.securedTarget(w.coll); err == nil {
		err = b.restrictScan(w.scan, m.secured, catalog.SelectPrivilege)
	}
	if err != nil {
		return nil, err
	}
	source, err := b.bindFrom(m.source, []ast.TableExpr{q.Source})
	if err != nil {
		return nil, err
	}
	if b.checkDistinctNames(w.s.items, m.source.items, -1) != nil {
		return nil, b.errorf(-1, dberr.DuplicateAlias, "name \"%s\" specified more than once", w.item.name).
			WithDetail("The name is used both as MERGE target table and data source.")
	}
	b.fromColumns(m.source.items) // adds the presence columns for whole-row references to outer joins
	if m.cols = slices.Concat(w.scan.Out, source.Columns()); w.coll.HiddenKey {
		m.cols = append(m.cols, w.scan.Key()...)
	}
	w.s.items, w.s.clause = append(w.s.items, m.source.items...), clauseOn
	if m.on, err = b.bindCondition(w.s, q.On, "JOIN/ON"); err != nil {
		return nil, err
	}
	m.join = &logical.Join{Left: source, Right: w.scan, On: logical.Conjuncts(nil, m.on)}
	if slices.ContainsFunc(q.Whens, func(w ast.MergeWhen) bool { return w.Action == ast.MergeInsert }) {
		m.join.Kind = exec.LeftJoin
	}
	b.opt.PushJoinConds(m.join)
	return m, nil
}

// mergeChoice returns an expression for the number of the WHEN clause that acts on a row. It is
// NULL if no clause does.
func (b *binder) mergeChoice(m *mergeState, whens []ast.MergeWhen) (expr.Expr, error) {
	nothing := &expr.Const{Typ: int4Type}
	// These maps are keyed by whether the row is matched.
	scopes := map[bool]*scope{true: m.s, false: m.source}
	cases, closed := map[bool][]expr.When{}, map[bool]bool{}
	for i, w := range whens {
		if closed[w.Matched] {
			return nil, b.errorf(-1, dberr.SyntaxError, "unreachable WHEN clause specified after unconditional WHEN clause")
		}
		when := expr.When{Cond: &expr.Const{Value: value.NewBool(true), Typ: boolType}, Then: whenNumber(i)}
		if w.Action == ast.MergeDoNothing {
			when.Then = nothing
		}
		if closed[w.Matched] = w.Cond == nil; w.Cond != nil {
			var err error
			scopes[w.Matched].clause = clauseMergeWhen
			if when.Cond, err = b.bindCondition(scopes[w.Matched], w.Cond, "WHEN"); err != nil {
				return nil, err
			}
		}
		cases[w.Matched] = append(cases[w.Matched], when)
	}
	choice := &expr.Case{Else: nothing, Typ: int4Type}
	for _, matched := range []bool{true, false} {
		if whens := cases[matched]; whens != nil {
			choice.Whens = append(choice.Whens, expr.When{
				Cond: &expr.IsNull{X: m.scan.Key()[0].Ref(), Negate: matched},
				Then: &expr.Case{Whens: whens, Else: nothing, Typ: int4Type},
			})
		}
	}
	return choice, nil
}

// mergeAction sets the root of p to the write that a WHEN clause performs on the rows of m.in.
func (b *binder) mergeAction(p *physical.Prepared, m *mergeState, when *ast.MergeWhen) error {
	lo := b.opt.NewLowerer(p)
	switch when.Action {
	case ast.MergeDelete:
		b.needToWrite(m.coll, catalog.DeletePrivilege, nil)
		return b.mergeDelete(p, lo, m)
	case ast.MergeUpdate:
		m.s.clause = clauseUpdate
		set, err := b.bindAssignments(m.s, m.coll, when.Set, m.item)
		if err != nil {
			return err
		}
		b.needToAssign(m.coll, when.Set)
		if set, err = b.prepareUpdateTriggers(m.writeState, set, m.assigned); err != nil {
			return err
		}
		m.fired[when.Action] = m.triggers
		return b.planRewrite(p, lo, m.writeState, set, nil)
	}
	ins := &insertion{stmt: &ast.Insert{Columns: when.Columns, Overriding: when.Overriding}, coll: m.coll, input: map[uint32]int{}, in: m.in}
	if err := b.insertColumns(ins); err != nil {
		return err
	}
	if when.Values != nil {
		if err := b.insertValues(m.source, ins, &ast.Select{Values: [][]ast.Expr{when.Values}}); err != nil {
			return err
		}
	}
	b.needToInsert(ins)
	maker, err := b.newRowMaker(m.coll, ins.input)
	if err == nil {
		err = b.applyInsertPolicies(lo, m.secured, maker, false)
	}
	if err != nil {
		return err
	}
	n := &physical.Insert{Maker: maker}
	if err := b.prepareInsertTriggers(n); err != nil {
		return err
	}
	p.Root, m.fired[when.Action] = n, n.Triggers
	n.Input, err = lo.LowerRoot(ins.in)
	return err
}

// mergeDelete is mergeAction for DELETE.
func (b *binder) mergeDelete(p *physical.Prepared, lo *optimize.Lowerer, m *mergeState) (err error) {
	if err := b.prepareDeleteTriggers(m.writeState); err != nil {
		return err
	}
	cols := m.scan.Key()
	n := &physical.DeleteKeys{Coll: m.coll, KeyTypes: logical.TypesOf(cols)}
	if b.goesRowByRow(m.coll, m.triggers) {
		n.RowByRow, n.Triggers, n.Visible, cols = true, m.triggers, len(m.scan.Out), slices.Concat(cols, m.scan.Out)
	}
	rows := &logical.Project{Input: m.in}
	for _, c := range cols {
		rows.Exprs, rows.Out = append(rows.Exprs, c.Ref()), append(rows.Out, b.opt.NewColumn(c.Name, c.Type))
	}
	p.Root, m.fired[ast.MergeDelete] = n, m.triggers
	n.Input, err = lo.LowerRoot(rows)
	return err
}
