package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// maxGuarded limits the total number of nested user-defined types and constraints in one type.
const maxGuarded = 10_000

// withDomainChecks wraps x, a value for col, in checks of the domain constraints that apply to the
// column's type or to its components. It returns x itself if no domain is involved.
func (b *binder) withDomainChecks(col *catalog.Column, x expr.Expr) (expr.Expr, error) {
	if col.Domain == 0 && col.Type.Ref == 0 {
		return x, nil
	}
	return b.addDomainChecks(col, x, new(maxGuarded))
}

func (b *binder) addDomainChecks(col *catalog.Column, x expr.Expr, budget *int) (expr.Expr, error) {
	id, array := catalog.ElemOID(col.TypeOID())
	t := b.Snapshot.Type(id)
	if t == nil {
		return x, nil
	}
	rules, err := b.typeRules(t, budget)
	if err != nil || len(rules) == 0 && t.Form != catalog.Domain {
		return x, err
	}
	return (&expr.Guard{OID: uint32(col.TypeOID()), Schema: t.Schema, Name: t.Name, Elements: array, Rules: rules}).Over(x), nil
}

// typeRules returns the constraints on values of a type, in the order in which PostgreSQL checks them.
func (b *binder) typeRules(t *catalog.Type, budget *int) (rules []expr.Rule, err error) {
	if *budget -= 1 + len(t.Checks); *budget < 0 {
		return nil, b.errorf(-1, dberr.StatementTooComplex, "type is too complex: it contains more than %d nested types and constraints", maxGuarded)
	}
	self, _ := t.Column(false)
	whole := expr.Guarded(self.Type)
	for i := range t.Columns {
		col, part := &t.Columns[i], whole
		if t.Form == catalog.Composite {
			part = &expr.Field{X: whole, Index: i, Typ: col.Type}
		} else if base := b.Snapshot.Type(col.Domain); base != nil {
			if rules, err = b.typeRules(base, budget); err != nil {
				return nil, err
			}
			continue
		}
		x, err := b.addDomainChecks(col, part, budget)
		if err != nil {
			return nil, err
		}
		if x != part {
			rules = append(rules, expr.Rule{Cond: &expr.Or{Args: []expr.Expr{isNullValue(whole), evalAsTrue(x)}}})
		}
	}
	var checks []*catalog.Check
	for i := range t.Checks {
		checks = append(checks, &t.Checks[i])
	}
	slices.SortFunc(checks, func(a, b *catalog.Check) int { return strings.Compare(a.Name, b.Name) })
	if t.Form == catalog.Domain && t.Columns[0].NotNull {
		checks = slices.Insert(checks, 0, nil)
	}
	for _, k := range checks {
		r, err := domainRule(t, k)
		if err == nil && !b.routines.storing {
			r.Cond, err = b.withCurrentRoutines(r.Cond)
		}
		if err != nil {
			return nil, err
		}
		b.needCalls(r.Cond)
		rules = append(rules, r)
	}
	return rules, nil
}

// domainRule returns the rule for the CHECK constraint k of a domain, or for its NOT NULL
// constraint if k is nil.
func domainRule(t *catalog.Type, k *catalog.Check) (expr.Rule, error) {
	v := expr.Guarded(t.Columns[0].Type)
	if k == nil {
		return expr.Rule{Cond: &expr.Not{X: isNullValue(v)}}, nil
	}
	x, err := decodeStored(&k.Expr)
	if err == nil {
		x, err = expr.Rewrite(x, func(x expr.Expr) (expr.Expr, error) {
			if _, ok := x.(*expr.Column); ok {
				return v, nil
			}
			return x, nil
		})
	}
	return expr.Rule{Name: k.Name, Cond: x}, err
}

// isNullValue returns x IS NULL, except that the result is false for a row whose fields are all NULL.
func isNullValue(x expr.Expr) expr.Expr {
	if x.Type().Kind == value.Record {
		x = &expr.RowCtor{Fields: []expr.Expr{x}}
	}
	return &expr.IsNull{X: x}
}

// evalAsTrue returns a condition that evaluates x and is always true, unless x raises an error.
func evalAsTrue(x expr.Expr) expr.Expr { return &expr.IsNull{X: &expr.IsNull{X: x}, Negate: true} }

// domainDefault returns the default of the column's domain, or nil if there is none.
func (b *binder) domainDefault(col *catalog.Column) *catalog.Expr {
	if col.Domain != 0 {
		if t := b.Snapshot.Type(col.Domain); t != nil {
			return t.Columns[0].Default
		}
	}
	return nil
}

// declaredCall binds a call of a function that depends on the declared type of its argument:
// pg_typeof, or json_populate_record and its variants. It returns nil for calls that plainCall can
// bind.
func (b *binder) declaredCall(s *scope, e *ast.Func, args []expr.Expr, types []value.Type, shape expr.CallShape) (_ expr.Expr, err error) {
	typeOf := e.Name == "pg_typeof" && len(args) == 1
	if !typeOf && (len(args) == 0 || !populatesRecord(e.Name)) {
		return nil, nil
	}
	switch oid := b.declaredOID(s, args[0]); {
	case typeOf && oid != 0:
		return &expr.Const{Value: value.NewInt(value.Regtype, int64(oid)), Typ: value.Of(value.Regtype)}, nil
	case typeOf:
		return nil, nil
	case catalog.IsRowType(catalog.ID(oid)):
		types[0].Ref = oid
		if args[0], err = b.coerce(args[0], types[0], expr.Implicit, e.Pos()); err != nil {
			return nil, err
		}
	}
	x, err := b.plainCall(s, e, args, types, shape)
	if err != nil || s.clause == clauseFunctionFrom && strings.HasSuffix(e.Name, "set") {
		return x, err // in FROM, expandComposites checks the rows of a set
	}
	return b.withDomainChecks(&catalog.Column{Type: x.Type()}, x)
}

// populatesRecord reports whether a function is json_populate_record or one of its variants. The
// fields that these functions read from JSON must be checked against their domains.
func populatesRecord(function string) bool { return strings.Contains(function, "_populate_record") }

// populatesRecords reports whether r is a call of json_populate_recordset or its variant in FROM.
func populatesRecords(r logical.Rel) bool {
	f, ok := r.(*logical.SetFunc)
	return ok && slices.ContainsFunc(f.Calls, func(c *expr.Call) bool { return populatesRecord(expr.Lookup(c.Func).Name) })
}

// choicesOf returns the expressions among which COALESCE, GREATEST, LEAST or CASE chooses.
func choicesOf(x expr.Expr) []expr.Expr {
	switch x := x.(type) {
	case *expr.Coalesce:
		return x.Args
	case *expr.MinMax:
		return x.Args
	case *expr.Case:
		choices := []expr.Expr{x.Else}
		for _, w := range x.Whens {
			choices = append(choices, w.Then)
		}
		return choices
	}
	return nil
}

// declaredOID returns the type of a cast to a domain, of a table's column of a domain, of a table's
// whole row, or of a choice among values that all have the same such type. Otherwise it returns 0.
func (b *binder) declaredOID(s *scope, x expr.Expr) uint32 {
	if x == nil { // the missing ELSE of a CASE
		return 0
	}
	if choices := choicesOf(x); len(choices) > 0 && b.rowOf(x) == nil {
		oid := b.declaredOID(s, choices[0])
		if slices.ContainsFunc(choices[1:], func(x expr.Expr) bool { return b.declaredOID(s, x) != oid }) {
			return 0
		}
		return oid
	}
	if p, ok := x.(*expr.Param); ok && b.variableOf(p) != nil {
		return b.variableOf(p).Domain
	}
	_, oid := expr.GuardOf(x)
	for _, it := range s.items {
		for _, c := range it.cols {
			table := b.Snapshot.Collection(c.table)
			if table == nil || table.Column(c.attr) == nil {
				continue
			}
			is := func(x expr.Expr) bool { k, ok := x.(*expr.Column); return ok && k.Index == c.id }
			if row := b.rowOf(x); is(x) {
				oid = uint32(table.Column(c.attr).Domain)
			} else if row != nil && row.Names != nil && it.table != "" && is(row.Fields[0]) {
				oid = uint32(table.RowTypeID())
			}
		}
	}
	return oid
}
