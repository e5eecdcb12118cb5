package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func (b *binder) createDomain(q *ast.CreateDomain) (*catalog.Type, error) {
	t, err := b.newType(&q.Name, catalog.Domain)
	if err != nil {
		return nil, err
	}
	if base, err := b.typeName(q.Value.Type); err == nil && (base.Category() == 'P' || isUntyped(base)) {
		return nil, b.errorf(-1, dberr.DatatypeMismatch, "\"%s\" is not a valid base type for a domain", value.FormatType(base))
	}
	col, err := b.memberType(&q.Value, 1)
	if err != nil {
		return nil, err
	}
	col.Name, col.Default = "value", b.domainDefault(&col)
	t.Columns = []catalog.Column{col}
	seen := map[ast.ConstraintKind]bool{}
	for i := 0; i < len(q.Value.Constraints) && err == nil; i++ {
		switch k := &q.Value.Constraints[i]; k.Kind {
		case ast.DefaultConstraint:
			if err = b.setDomainDefault(t, k.Expr); seen[k.Kind] {
				err = b.errorf(-1, dberr.SyntaxError, "multiple default expressions")
			}
			seen[k.Kind] = true
		case ast.NotNullConstraint, ast.NullConstraint:
			if seen[k.Kind] = true; seen[ast.NotNullConstraint] && seen[ast.NullConstraint] {
				err = b.errorf(-1, dberr.SyntaxError, "conflicting NULL/NOT NULL constraints")
			}
		default:
			err = b.addDomainCheck(t, k)
		}
	}
	t.Columns[0].NotNull = seen[ast.NotNullConstraint]
	return t, err
}

func (b *binder) setDomainDefault(t *catalog.Type, e ast.Expr) error {
	d, err := b.defaultExpr(&catalog.Column{Name: t.Name, Type: t.Columns[0].Type}, e)
	if err != nil {
		return err
	}
	t.Columns[0].Default = d
	x, err := decodeStored(d)
	expr.Relations(x, func(uint32) { err = b.unsupportedError(-1, "sequences are not supported in the default of a domain") })
	return err
}

func (b *binder) addDomainCheck(t *catalog.Type, k *ast.Constraint) error {
	c := t.AsTable()
	switch {
	case k.Kind == ast.ForeignKey || keyWords[k.Kind] != "":
		return b.errorf(-1, dberr.SyntaxError, "%s constraints not possible for domains", cmp.Or(keyWords[k.Kind], "foreign key"))
	case k.Kind != ast.CheckConstraint:
		return b.refuseConstraint(k)
	case c.HasConstraint(k.Name):
		return b.errorf(-1, dberr.DuplicateObject, "constraint \"%s\" for domain \"%s\" already exists", k.Name, t.Name)
	}
	name := cmp.Or(k.Name, chooseName(t.Name, "", "check", c.HasConstraint))
	check, err := b.bindCheck(c, pendingCheck{name: name, x: k.Expr}, c.HasConstraint)
	check.NotValid = k.NotValid
	t.Checks = append(t.Checks, check)
	return err
}

func (b *binder) alterDomain(p *physical.Prepared, t *catalog.Type, a *ast.AlterAction) error {
	col, check := &t.Columns[0], t.AsTable().CheckNamed(a.Name)
	switch {
	case a.Kind == ast.SetDefault:
		return b.setDomainDefault(t, a.Expr)
	case a.Kind == ast.DropDefault:
		col.Default = nil
	case a.Kind == ast.DropNotNull:
		col.NotNull = false
	case a.Kind == ast.SetNotNull:
		col.NotNull = true
		return b.validateDomain(p, t, nil)
	case a.Kind == ast.AddConstraint:
		if err := b.addDomainCheck(t, a.Constraint); err != nil || a.Constraint.NotValid {
			return err
		}
		return b.validateDomain(p, t, &t.Checks[len(t.Checks)-1])
	case check == nil && a.IfExists:
		addNotice(p, dberr.SuccessfulCompletion, "constraint \"%s\" of domain \"%s\" does not exist, skipping", a.Name, t.Name)
	case check == nil:
		return b.errorf(-1, dberr.UndefinedObject, "constraint \"%s\" of domain \"%s\" does not exist", a.Name, t.Name)
	case a.Kind == ast.DropConstraint:
		dropDomainCheck(t, a.Name)
	default:
		check.NotValid = false
		return b.validateDomain(p, t, check)
	}
	return nil
}

func dropDomainCheck(t *catalog.Type, name string) {
	t.Checks = slices.DeleteFunc(t.Checks, func(k catalog.Check) bool { return k.Name == name })
}

// validateDomain plans the validation of all table columns that use a domain against its CHECK
// constraint k, or against NOT NULL if k is nil.
func (b *binder) validateDomain(p *physical.Prepared, t *catalog.Type, k *catalog.Check) error {
	rule, err := domainRule(t, k)
	if err != nil {
		return err
	}
	guard := expr.Guard{OID: uint32(t.ID), Schema: t.Schema, Name: t.Name, Rules: []expr.Rule{rule}}
	t.Validating = &[]catalog.ColumnRef{}
	for _, c := range usertype.Columns(b.Snapshot, t.ID) {
		switch {
		case c.Within || !c.Table.Engine.Has(catalog.Scans):
			return b.unsupportedError(-1, "cannot alter type \"%s\" because column \"%s.%s\" uses it", t.Name, c.Table.Name, c.Column.Name)
		case c.Table.Life != catalog.InUse:
			return catalog.ErrRewriting
		}
		changes, err := b.validateRows(t.ID, c.Table, c.Column, guard.Over(storedColumnOf(c.Column)))
		if err != nil {
			return err
		}
		p.Changes, *t.Validating = append(p.Changes, changes...), append(*t.Validating, c.Ref())
	}
	return nil
}

func storedColumnOf(col *catalog.Column) expr.Expr {
	return &expr.Column{Index: int(col.ID), Typ: col.Type}
}

// validateRows returns catalog changes that evaluate x, an expression on col, for every row, and fail
// if x raises an error. They add a temporary CHECK constraint and drop it again, which also waits
// for writers that still use older plans. domain is the domain that is being altered, or 0.
func (b *binder) validateRows(domain catalog.ID, c *catalog.Collection, col *catalog.Column, x expr.Expr) (changes []*catalog.Change, err error) {
	if b.Env != nil { // shards cannot evaluate stable functions such as now()
		env := b.Env()
		if x, err = expr.FoldStable(&expr.Ctx{Env: env, TxnTime: env.Now, StmtTime: env.Now}, x); err != nil {
			return nil, err
		}
	}
	name := chooseName(c.Name, col.Name, "domain", c.HasConstraint)
	for _, a := range []catalog.Action{{AddCheck: &catalog.Check{Name: name, Expr: *storedExpr(evalAsTrue(x), "true"), Domain: domain}}, {DropCheck: name}} {
		changes = append(changes, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: []catalog.Action{a}}})
	}
	return changes, nil
}

// validateNewColumn returns the changes that check the values of existing rows in a new column against
// the column's domain constraints.
func (b *binder) validateNewColumn(c *catalog.Collection, col *catalog.Column) ([]*catalog.Change, error) {
	plain := storedColumnOf(col)
	x, err := b.withDomainChecks(col, plain)
	if err != nil || x == plain {
		return nil, err
	}
	return b.validateRows(0, c, col, x)
}
