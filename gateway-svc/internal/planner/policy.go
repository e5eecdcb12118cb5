package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// A scan never returns a row that its policy hides, so the operators above it need not know about
// policies. The scan's other conditions may be used to find rows by key, because that evaluates
// nothing on any row. As filters, they run after the policy unless they cannot fail.

// tablePolicies is a table whose row policies apply to the role that uses it. A nil *tablePolicies
// means that no policies apply.
type tablePolicies struct {
	table    *catalog.Collection
	as       string            // see plan.RequiredPrivilege.As
	policies []*catalog.Policy // the policies that apply to the role
}

// applicablePolicies returns the row policies of a table that apply to the role as, or to the
// current user if as is empty. It returns nil if row security does not apply.
func (b *binder) applicablePolicies(c *catalog.Collection, as string) (*tablePolicies, error) {
	if !c.RowSecurity || b.defining != nil {
		return nil, nil
	}
	b.security.Privileges = b.Privileges
	role := b.Privileges.Role(cmp.Or(as, b.User))
	all, binding := b.Privileges.Policies(role, c)
	if !binding {
		return nil, nil
	}
	if b.NoRowSecurity {
		e := b.errorf(-1, dberr.InsufficientPrivilege, "query would be affected by row-level security policy for table \"%s\"", c.Name)
		if b.Privileges.Owns(role, c.Owner) {
			e = e.WithHint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.")
		}
		return nil, e
	}
	b.security.Binding = true
	t := &tablePolicies{table: c, as: as}
	for i := range all {
		if security.AppliesTo(&all[i], role) {
			t.policies = append(t.policies, &all[i])
		}
	}
	return t, nil
}

// clauseOf selects one condition of a policy. It returns nil if the policy has no such condition.
type clauseOf func(*catalog.Policy) *catalog.View

func usingCondition(p *catalog.Policy) *catalog.View { return p.Using }
func withCheck(p *catalog.Policy) *catalog.View      { return cmp.Or(p.Check, p.Using) }

// policyCond is the condition of one restrictive policy or, if name is empty, the combined
// condition of all permissive policies.
type policyCond struct {
	name string
	x    expr.Expr
}

// policyConds returns the conditions that the policies for a command impose on row, which has the
// table's columns.
func (b *binder) policyConds(t *tablePolicies, command catalog.Privileges, clause clauseOf, row []logical.Column) ([]policyCond, error) {
	conds := make([]policyCond, 1)
	var permissive []expr.Expr
	for _, p := range t.policies {
		if p.Command != 0 && p.Command != command || clause(p) == nil {
			continue
		}
		switch x, err := b.policyExpr(t, clause(p), row); {
		case err != nil:
			return nil, err
		case p.Restrictive:
			conds = append(conds, policyCond{p.Name, x})
		default:
			permissive = append(permissive, x)
		}
	}
	switch len(permissive) {
	case 0:
		return []policyCond{{x: optimize.FalseConst}}, nil
	case 1:
		conds[0].x = permissive[0]
	default:
		conds[0].x = &expr.Or{Args: permissive}
	}
	return conds, nil
}

// policyExpr binds a stored policy condition over a row. References to the row's columns require no
// privilege. Subqueries are checked against the role that the policy applies to.
func (b *binder) policyExpr(t *tablePolicies, cond *catalog.View, row []logical.Column) (x expr.Expr, err error) {
	if len(cond.Sources) > 1 {
		if slices.Contains(b.inPolicies, t.table.ID) {
			return nil, b.errorf(-1, dberr.InvalidObjectDefinition, "infinite recursion detected in policy for relation \"%s\"", t.table.Name)
		}
		b.inPolicies = append(b.inPolicies, t.table.ID)
		defer func() { b.inPolicies = b.inPolicies[:len(b.inPolicies)-1] }()
	}
	err = b.inView(viewdef.OfPolicy(t.table, cond), func(q *ast.Select) error {
		b.as = t.as
		it := rowItem(t.table, t.table.Name, row)
		if err := b.applyAlias(it, &q.From[0].(*ast.Table).Alias, it.name); err != nil {
			return err
		}
		x, err = b.bindCondition(&scope{items: []*scopeItem{it}, clause: clausePolicy}, q.Where, "POLICY")
		return err
	})
	return x, err
}

// rowItem returns the scope item through which expressions refer to a row of a table.
func rowItem(c *catalog.Collection, name string, row []logical.Column) *scopeItem {
	it := itemOf(name, c.Schema, row)
	if i := indexCol(it, "doc"); c.Schemaless && i >= 0 {
		it.doc = &it.cols[i]
	}
	return it
}

// restrictScan limits a scan to the rows that the policies for all the given commands allow.
func (b *binder) restrictScan(r *logical.Scan, t *tablePolicies, commands ...catalog.Privileges) error {
	for i := 0; t != nil && i < len(commands); i++ {
		if i > 0 && !slices.ContainsFunc(t.policies, func(p *catalog.Policy) bool { return p.Command != 0 }) {
			break // all policies are FOR ALL, so every command has the same conditions
		}
		conds, err := b.policyConds(t, commands[i], usingCondition, r.Out)
		if err != nil {
			return err
		}
		for _, c := range conds {
			for _, x := range logical.Conjuncts(nil, c.x) {
				if !logical.ContainsExpr(r.Policy, x) {
					r.Policy = append(r.Policy, x)
				}
			}
		}
	}
	return nil
}

// restrictRead applies the row policies for a command to a table in FROM.
func (b *binder) restrictRead(r *logical.Scan, command catalog.Privileges) error {
	if !r.Collection.RowSecurity {
		return nil
	}
	t, err := b.applicablePolicies(r.Collection, r.Use.As)
	return cmp.Or(err, b.restrictScan(r, t, command))
}
