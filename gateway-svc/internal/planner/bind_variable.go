package planner

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Variables describes the variables of the routine that runs a statement. Each variable or field that
// the statement refers to becomes a parameter, which Prepared.Variables lists.
type Variables struct {
	// The planner reads only the types and the names of the transition tables.
	*interp.Variables
	// Scope resolves names. It is nil for EXECUTE, where $n is the variable in slot n-1.
	Scope    *syntax.Scope
	Conflict syntax.Conflict
}

// variableUse records the variables that a statement uses.
type variableUse struct {
	// context and text identify the statement itself. Views, policies and inlined functions are bound
	// with others, and do not see the variables.
	context *Context
	text    string
	refs    []physical.VariableRef
	params  map[physical.VariableRef]int
}

func (b *binder) seesVariables() bool {
	return b.Variables != nil && b.Context == b.variables.context && b.text == b.variables.text
}

// variableParam returns the parameter for a variable, or for one of its fields if field is not -1.
func (b *binder) variableParam(slot, field int) expr.Expr {
	u, ref, t := &b.variables, physical.VariableRef{Slot: slot, Field: field}, b.Variables.Types[slot].Type
	if field >= 0 {
		t = b.Variables.Types[slot].Fields[field].Type
	}
	i, known := u.params[ref]
	if !known {
		if u.params == nil {
			u.params = map[physical.VariableRef]int{}
		}
		i, u.refs = len(u.refs), append(u.refs, ref)
		if u.params[ref] = i; i == len(b.params) {
			b.params = append(b.params, t.Bare())
		}
	}
	return &expr.Param{Index: i, Typ: t.Bare()}
}

// bindVariableNumber binds $n in a routine.
func (b *binder) bindVariableNumber(n, offset int) (expr.Expr, error) {
	if scope := b.Variables.Scope; scope == nil && 0 < n && n <= len(b.Variables.Types) {
		return b.variableParam(n-1, -1), nil
	} else if scope != nil {
		if v := scope.Named("$" + strconv.Itoa(n)); v != nil {
			return b.variableParam(v.Slot, -1), nil
		}
	}
	return nil, b.errorf(offset, dberr.UndefinedParameter, "there is no parameter $%d", n)
}

// findVariable returns the variable that a name refers to and the name of the field that it selects,
// if any. It returns nil if the name refers to a column or to nothing.
func (b *binder) findVariable(s *scope, e *ast.ColumnRef) (v *syntax.Var, field string, err error) {
	if !b.seesVariables() || b.Variables.Scope == nil || len(e.Parts) == 0 {
		return nil, "", nil
	}
	parts := e.Parts
	if e.Star {
		parts = append(slices.Clip(parts), "*")
	}
	v, n := b.Variables.Scope.Lookup(parts, func(v *syntax.Var) bool {
		t := b.Variables.Types[v.Slot]
		return t != nil && t.IsRow()
	})
	if v == nil || len(parts) > n+1 || b.Variables.Types[v.Slot] == nil {
		return nil, "", nil
	}
	if n < len(e.Parts) {
		field = parts[n]
	}
	switch {
	case b.Variables.Conflict == syntax.UseVariable || !namesColumn(s, e):
		return v, field, nil
	case b.Variables.Conflict == syntax.UseColumn || field != "" && b.Variables.Types[v.Slot].FieldIndex(field) < 0:
		return nil, "", nil
	}
	return nil, "", b.errorf(e.Pos(), dberr.AmbiguousColumn, "column reference \"%s\" is ambiguous", strings.Join(parts, ".")).
		WithDetail("It could refer to either a PL/pgSQL variable or a table column.")
}

// namesColumn reports whether a name refers to a column or a whole row of a FROM item. The bare name
// of a document's field does not count, because every name is one.
func namesColumn(s *scope, e *ast.ColumnRef) bool {
	last := len(e.Parts) - 1
	for ; s != nil; s = s.parent {
		for _, it := range s.items {
			_, columns := it.findColumn(e.Parts[last])
			switch named := it.byQualifiedName && it.name == e.Parts[last]; {
			case named && (e.Star || last == 0):
				return true
			case e.Star:
			case last == 0 && it.byBareName && columns > 0:
				return true
			case last > 0 && it.byQualifiedName && it.name == e.Parts[last-1] && (columns > 0 || it.doc != nil):
				return true
			}
		}
	}
	return false
}

// bindVariable binds a name that refers to a variable. It returns nil for any other name.
func (b *binder) bindVariable(s *scope, e *ast.ColumnRef) (expr.Expr, error) {
	v, field, err := b.findVariable(s, e)
	if v == nil {
		return nil, err
	}
	return b.bindTarget(syntax.Target{Var: v, Field: field})
}

func (b *binder) bindTarget(t syntax.Target) (expr.Expr, error) {
	if t.Field == "" {
		return b.variableParam(t.Var.Slot, -1), nil
	}
	i, err := b.Variables.Types[t.Var.Slot].FieldOf(t.Var.Name, t.Field)
	if err != nil {
		return nil, err
	}
	return b.variableParam(t.Var.Slot, i), nil
}

// expandVariable expands variable.* in a list. It returns nil for any other name.
func (b *binder) expandVariable(s *scope, e *ast.ColumnRef) ([]target, error) {
	v, _, err := b.findVariable(s, e)
	if v == nil {
		return nil, err
	}
	fields := b.Variables.Types[v.Slot].Fields
	if fields == nil {
		return nil, interp.NotAssigned(v.Name)
	}
	out := make([]target, len(fields))
	for i, f := range fields {
		out[i] = target{x: b.variableParam(v.Slot, i), name: f.Name, offset: e.Pos()}
	}
	return out, nil
}

// variableOf returns the type of the variable that a parameter stands for, or nil.
func (b *binder) variableOf(p *expr.Param) *interp.Type {
	u := &b.variables
	if p.Index >= len(u.refs) {
		return nil
	}
	ref := u.refs[p.Index]
	t := u.context.Variables.Types[ref.Slot]
	if ref.Field >= 0 {
		return TypeOf(b.Snapshot, t.Fields[ref.Field].Type, t.Fields[ref.Field].OID)
	}
	return t
}

// variableRow returns the fields of a record variable, or nil if they are not known.
func (b *binder) variableRow(p *expr.Param) *expr.RowCtor {
	t := b.variableOf(p)
	if t == nil || t.Fields == nil {
		return nil
	}
	row := &expr.RowCtor{}
	for i, f := range t.Fields {
		row.Names, row.Fields = append(row.Names, f.Name), append(row.Fields, &expr.Field{X: p, Index: i, Typ: f.Type})
	}
	return row
}

// TriggerSource is implemented by the fn.Routines of a statement that can read transition tables.
type TriggerSource interface {
	// RunningTrigger returns the event of the trigger function that runs the statement.
	RunningTrigger() *fn.TriggerData
}

// transitionTable is the OLD TABLE or NEW TABLE of the running trigger.
type transitionTable struct {
	old     bool
	columns []physical.VirtualColumn
}

func (transitionTable) ID() catalog.ID                      { return 0 }
func (transitionTable) ReadsSessionObjects() bool           { return false }
func (t transitionTable) Columns() []physical.VirtualColumn { return t.columns }

// Rows yields the rows that the trigger's statement has changed.
func (t transitionTable) Rows(_ context.Context, v *physical.VirtualCtx, row func([]value.Value) error) error {
	event := v.C.Routines.(TriggerSource).RunningTrigger()
	table := event.NewTable
	if t.old {
		table = event.OldTable
	}
	for _, r := range table.Rows {
		if err := row(r); err != nil {
			return err
		}
	}
	return nil
}

// findTransitionTable returns the transition table with the given name, or nil.
func (b *binder) findTransitionTable(n *ast.Name) *transitionTable {
	if !b.seesVariables() || b.Variables.Trigger == nil || n.Schema != "" {
		return nil
	}
	event := b.Variables.Trigger
	t := &transitionTable{old: event.OldTable != nil && event.OldTable.Name == n.Name}
	if !t.old && (event.NewTable == nil || event.NewTable.Name != n.Name) {
		return nil
	}
	for _, c := range event.Columns {
		t.columns = append(t.columns, physical.VirtualColumn{Name: c.Name, Type: c.Type})
	}
	return t
}

func (b *binder) bindTransitionTable(table *transitionTable, t *ast.Table) (logical.Rel, *scopeItem, error) {
	r := b.scanVirtual(*table, t.Name.Name)
	it := itemOf(t.Name.Name, "", r.Out[:len(r.Out)-1])
	return r, it, b.applyAlias(it, &t.Alias, t.Name.Name)
}
