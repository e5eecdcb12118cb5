package trigger

import (
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Binder binds the expressions of trigger functions for Fold. Its methods return nil if they fail,
// because the interpreter then reports the error.
type Binder interface {
	// BindExpr binds an expression in the body of r, whose text is given. It numbers the references to OLD
	// and NEW as in catalog.Trigger.When. It fails for anything that needs the interpreter, such as
	// a subquery.
	BindExpr(r *catalog.Routine, text string, e ast.Expr) expr.Expr
	// Assign converts x as an assignment to a column does.
	Assign(col *catalog.Column, x expr.Expr) expr.Expr
	// UseCondition records that the plan evaluates a stored WHEN condition.
	UseCondition(x expr.Expr)
	// IsRepeatable reports whether x is small and may be evaluated several times.
	IsRepeatable(x expr.Expr) bool
}

// maxFoldedSource and maxFoldedSteps limit the size of a function that Fold parses, and the number of
// statements that it follows through all branches.
const (
	maxFoldedSource = 16 << 10
	maxFoldedSteps  = 256
)

// Fold tries to express the selected triggers of an INSERT or UPDATE as assignments, so that the write
// needs neither the interpreter nor a transaction around it. That is possible if all of them are BEFORE
// ROW triggers that only assign columns outside the primary key, possibly under IF or WHEN, and
// return NEW.
//
// rows gives the values that the triggers would receive. Its Old is nil for an INSERT. Fold returns the
// final value of each column that a trigger may change, in terms of the expressions in rows. It
// returns false if the triggers must be fired.
func Fold(snap *catalog.Snapshot, c *catalog.Collection, selected []*catalog.Trigger, rows Rows, b Binder) (map[uint32]expr.Expr, bool) {
	f := &folder{Binder: b, snap: snap, table: c, old: rows.Old}
	given := maps.Clone(rows.New)
	for _, col := range visibleColumns(c) {
		if col.Generated != nil {
			given[col.ID] = &expr.Const{Typ: col.Type}
		}
	}
	row := values(given)
	for _, t := range selected {
		if t.Timing != catalog.BeforeTrigger || !t.ForEachRow {
			return nil, false
		}
		if row = f.applyTrigger(t, row); row == nil {
			return nil, false
		}
	}
	changed := maps.Clone(row)
	maps.DeleteFunc(changed, func(id uint32, x expr.Expr) bool { return x == given[id] })
	for _, x := range changed {
		if _, err := expr.Fold(x); err != nil { // The interpreter would fail only if a row reached this expression.
			return nil, false
		}
	}
	return changed, true
}

// values holds an expression for each column of NEW. It is never modified, so branches can share it. The
// methods of folder return nil if they cannot fold.
type values map[uint32]expr.Expr

// folder executes trigger functions symbolically.
type folder struct {
	Binder
	snap  *catalog.Snapshot
	table *catalog.Collection
	old   map[uint32]expr.Expr
	steps int

	routine *catalog.Routine // the function that is being followed
	newVar  *syntax.Var      // its variable NEW
}

func (f *folder) applyTrigger(t *catalog.Trigger, row values) values {
	fired := f.applyFunction(t, row)
	if t.When == nil || fired == nil {
		return fired
	}
	stored, err := decodeCondition(t)
	if err != nil {
		return nil
	}
	f.UseCondition(stored)
	return f.merge([]expr.Expr{f.resolve(stored, row)}, []values{fired, row})
}

func (f *folder) applyFunction(t *catalog.Trigger, row values) values {
	if t.Function == modDateTimeOID {
		return f.applyModDateTime(t, row)
	}
	r := f.snap.Routine(t.Function)
	if r == nil || r.Language != catalog.PLpgSQL || r.SecurityDefiner || len(r.Source) > maxFoldedSource {
		return nil
	}
	body, err := syntax.Parse(r.Source, syntax.Signature{Name: r.Name, Trigger: true})
	if err != nil || len(body.Body.Vars)+len(body.Body.Handlers) > 0 {
		return nil
	}
	f.routine, f.newVar = r, body.Trigger[syntax.New]
	if row, returned := f.applyStatements(body.Body.Body, row); returned {
		return row
	}
	return nil
}

// nowOID is the OID of now().
const nowOID = 1299

func (f *folder) applyModDateTime(t *catalog.Trigger, row values) values {
	if f.old == nil || len(t.Args) != 1 {
		return nil
	}
	if col := f.table.ColumnNamed(t.Args[0]); col != nil && isTimestamp(col.Type) {
		return f.assign(row, col, &expr.Call{Func: nowOID, Typ: value.Of(value.Timestamptz)})
	}
	return nil
}

// applyStatements returns NEW after a list of statements, and whether they end with RETURN NEW.
func (f *folder) applyStatements(list []syntax.Stmt, row values) (_ values, returned bool) {
	for i := 0; i < len(list) && row != nil && !returned; i++ {
		if f.steps++; f.steps > maxFoldedSteps {
			return nil, false
		}
		switch s := list[i].(type) {
		case *syntax.Assign:
			col := f.table.ColumnNamed(s.Target.Field)
			if s.Target.Var != f.newVar || s.Partial || col == nil {
				return nil, false
			}
			row = f.assign(row, col, f.bind(s.Value, row))
		case *syntax.If:
			row, returned = f.applyIf(s, list[i+1:], row)
		case *syntax.Return:
			if returned = s.Value != nil && s.Value.Variable == f.newVar; !returned {
				return nil, false
			}
		default:
			return nil, false
		}
	}
	return row, returned
}

// applyIf is like applyStatements for an IF that is followed by rest. If only some branches return, it
// applies rest to the others, which must then return as well.
func (f *folder) applyIf(s *syntax.If, rest []syntax.Stmt, row values) (values, bool) {
	conds := make([]expr.Expr, len(s.Branches))
	rows, returned := make([]values, len(conds)+1), make([]bool, len(conds)+1)
	for i, b := range s.Branches {
		conds[i] = f.bind(b.Cond, row)
		rows[i], returned[i] = f.applyStatements(b.Body, row)
	}
	rows[len(conds)], returned[len(conds)] = f.applyStatements(s.Else, row)
	returns := slices.Contains(returned, true)
	for i := 0; returns && i < len(rows); i++ {
		if !returned[i] {
			if rows[i], returned[i] = f.applyStatements(rest, rows[i]); !returned[i] {
				return nil, false
			}
		}
	}
	return f.merge(conds, rows), returns
}

// merge returns the row that equals rows[i] for the first condition i that is true, and the last row if
// none is.
func (f *folder) merge(conds []expr.Expr, rows []values) values {
	unusable := func(x expr.Expr) bool { return x == nil || x.Type().Kind != value.Bool || !f.IsRepeatable(x) }
	if slices.ContainsFunc(conds, unusable) || slices.ContainsFunc(rows, func(r values) bool { return r == nil }) {
		return nil
	}
	last := rows[len(conds)]
	merged, differs := maps.Clone(last), false
	for id, x := range last {
		if !slices.ContainsFunc(rows, func(r values) bool { return r[id] != x }) {
			continue
		}
		choice := &expr.Case{Else: x, Typ: f.table.Column(id).Type}
		for i, cond := range conds {
			choice.Whens = append(choice.Whens, expr.When{Cond: cond, Then: rows[i][id]})
		}
		merged[id], differs = choice, true
	}
	if !differs { // Nothing would evaluate the conditions, so their errors would be lost.
		return nil
	}
	return merged
}

// assign returns row with x as the value of a column.
func (f *folder) assign(row values, col *catalog.Column, x expr.Expr) values {
	if x == nil || col.Generated != nil || f.table.IsKey(col.ID) {
		return nil
	}
	lost := row[col.ID]
	if x = f.Assign(col, x); x == nil || needsInterpreter(x) || !f.IsRepeatable(lost) {
		return nil
	}
	if canFail(lost) { // The value is still evaluated, so that the statement fails as it would without folding.
		x = &expr.Case{Whens: []expr.When{{Cond: &expr.IsNull{X: lost}, Then: x}}, Else: x, Typ: col.Type}
	}
	next := maps.Clone(row)
	next[col.ID] = x
	return next
}

func canFail(x expr.Expr) bool {
	switch x := x.(type) {
	case *expr.Column, *expr.Const, *expr.Param:
		return false
	case *expr.Call:
		return len(x.Args) > 0 || x.Invoke != nil
	}
	return true
}

// bind binds a fragment of the function in terms of the current row.
func (f *folder) bind(q *syntax.SQL, row values) expr.Expr {
	if e := q.Expr(); e != nil && row != nil {
		if x := f.BindExpr(f.routine, q.Text, e); x != nil {
			return f.resolve(x, row)
		}
	}
	return nil
}

// resolve replaces the references to OLD and NEW in x by their values.
func (f *folder) resolve(x expr.Expr, row values) expr.Expr {
	ok := !needsInterpreter(x) && (f.old == nil || !requiresSetting(x))
	expr.Columns(x, func(ref *expr.Column) {
		switch {
		case ref.Index >= catalog.OldRow: // An INSERT has no OLD.
			ok = ok && f.old != nil
		case ref.Index == catalog.WholeRow:
			for _, v := range row {
				ok = ok && f.IsRepeatable(v)
			}
		default:
			ok = ok && row[uint32(ref.Index)] != nil && f.IsRepeatable(row[uint32(ref.Index)])
		}
	})
	if !ok {
		return nil
	}
	x, err := Rows{Old: f.old, New: row}.substitute(f.table, x)
	if err != nil {
		return nil
	}
	return x
}

// triggerDepthOID is the OID of pg_trigger_depth().
const triggerDepthOID = 3163

// needsInterpreter reports whether x could notice that no trigger is running, or has an effect that must
// be evaluated exactly as often as the function says.
func needsInterpreter(x expr.Expr) (needs bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		if call, ok := x.(*expr.Call); ok {
			f := expr.Lookup(call.Func)
			needs = needs || f == nil || call.Invoke != nil || call.Func == triggerDepthOID || f.Volatility == expr.Volatile && len(call.Args) > 0
		}
		return !needs
	})
	return needs
}

// requiresSetting reports whether x calls current_setting without missing_ok. An UPDATE evaluates such a
// call before it sends its request, so it would fail even if no row reached the call.
func requiresSetting(x expr.Expr) (requires bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		call, ok := x.(*expr.Call)
		requires = requires || ok && len(call.Args) == 1 && expr.Lookup(call.Func).Name == "current_setting"
		return !requires
	})
	return requires
}
