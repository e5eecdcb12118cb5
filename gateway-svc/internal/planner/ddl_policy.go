package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

var policyCommands = map[string]catalog.Privileges{
	"SELECT": catalog.SelectPrivilege, "INSERT": catalog.InsertPrivilege, "UPDATE": catalog.UpdatePrivilege, "DELETE": catalog.DeletePrivilege,
}

// planCreatePolicy plans CREATE POLICY.
func (b *binder) planCreatePolicy(p *physical.Prepared, q *ast.CreatePolicy) error {
	p.Command = "CREATE POLICY"
	policy := &catalog.Policy{Name: q.Name, Command: policyCommands[q.Command], Restrictive: q.Restrictive, Roles: []catalog.ID{catalog.Everybody}}
	if err := b.checkPolicyClauses(policy, &q.PolicyClauses); err != nil {
		return err
	}
	c, err := b.policyTable(&q.Table)
	if err != nil {
		return err
	}
	return b.putPolicy(p, c, policy, &q.PolicyClauses)
}

// planAlterPolicy plans ALTER POLICY.
func (b *binder) planAlterPolicy(p *physical.Prepared, q *ast.AlterPolicy) error {
	p.Command = "ALTER POLICY"
	c, policy, err := b.namedPolicy(&q.Table, q.Name)
	if err != nil {
		return err
	}
	if err := b.checkPolicyClauses(policy, &q.PolicyClauses); err != nil {
		return err
	}
	if q.RenameTo != "" {
		if policy.Name = q.RenameTo; c.PolicyNamed(q.RenameTo) != nil {
			return b.errorf(-1, dberr.DuplicateObject, "policy \"%s\" for table \"%s\" already exists", q.RenameTo, c.Name)
		}
	}
	return b.putPolicy(p, c, policy, &q.PolicyClauses)
}

// planDropPolicy plans DROP POLICY.
func (b *binder) planDropPolicy(p *physical.Prepared, q *ast.DropPolicy) error {
	p.Command = "DROP POLICY"
	c, err := b.findAlterTarget(p, &q.Table, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	switch policy := c.PolicyNamed(q.Name); {
	case policy != nil:
		b.addAlterActions(p, c, []catalog.Action{{DropPolicy: policy.ID}})
	case q.IfExists:
		addNotice(p, dberr.SuccessfulCompletion, "policy \"%s\" for relation \"%s\" does not exist, skipping", q.Name, c.Name)
	default:
		return b.noPolicy(c, q.Name)
	}
	return nil
}

// commentOnPolicy plans COMMENT ON POLICY.
func (b *binder) commentOnPolicy(p *physical.Prepared, q *ast.Comment) error {
	c, policy, err := b.namedPolicy(&q.Name, q.Sub)
	if err != nil {
		return err
	}
	policy.Comment = q.Text
	return b.putPolicy(p, c, policy, &ast.PolicyClauses{})
}

// policyTable finds the table of a policy that is being created or changed. It checks ownership
// first, so that conditions are bound only for the table's owner.
func (b *binder) policyTable(n *ast.Name) (*catalog.Collection, error) {
	c, err := b.findOwnedObject(n)
	if err == nil && c.Kind() != "table" {
		return nil, checkKind(c, "TABLE")
	}
	return c, err
}

// namedPolicy returns a copy of a policy, and its table.
func (b *binder) namedPolicy(table *ast.Name, name string) (*catalog.Collection, *catalog.Policy, error) {
	c, err := b.policyTable(table)
	if err != nil {
		return nil, nil, err
	}
	if policy := c.PolicyNamed(name); policy != nil {
		return c, new(*policy), nil
	}
	return nil, nil, b.noPolicy(c, name)
}

func (b *binder) noPolicy(c *catalog.Collection, name string) error {
	return b.errorf(-1, dberr.UndefinedObject, "policy \"%s\" for table \"%s\" does not exist", name, c.Name)
}

// checkPolicyClauses returns an error for a USING or WITH CHECK clause that does not apply to the
// policy's command.
func (b *binder) checkPolicyClauses(policy *catalog.Policy, q *ast.PolicyClauses) error {
	switch {
	case q.Check != nil && (policy.Command == catalog.SelectPrivilege || policy.Command == catalog.DeletePrivilege):
		return b.errorf(-1, dberr.SyntaxError, "WITH CHECK cannot be applied to SELECT or DELETE")
	case q.Using != nil && policy.Command == catalog.InsertPrivilege:
		return b.errorf(-1, dberr.SyntaxError, "only WITH CHECK expression allowed for INSERT")
	}
	return nil
}

// putPolicy applies the clauses in q to a policy and stores it.
func (b *binder) putPolicy(p *physical.Prepared, c *catalog.Collection, policy *catalog.Policy, q *ast.PolicyClauses) (err error) {
	if q.Roles != nil {
		policy.Roles, err = b.policyRoles(p, q.Roles)
	}
	if q.Using != nil && err == nil {
		policy.Using, err = b.defineCondition(c, q.Using)
	}
	if q.Check != nil && err == nil {
		policy.Check, err = b.defineCondition(c, q.Check)
	}
	b.addAlterActions(p, c, []catalog.Action{{PutPolicy: policy}})
	return clearPosition(err)
}

func (b *binder) policyRoles(p *physical.Prepared, names []string) (ids []catalog.ID, _ error) {
	for _, name := range names {
		if name == "public" {
			if len(names) > 1 {
				addWarning(p, dberr.InvalidParameterValue, "ignoring specified roles other than PUBLIC")
			}
			return []catalog.ID{catalog.Everybody}, nil
		}
		name, err := b.resolveRole(name)
		if err != nil {
			return nil, err
		}
		if id := b.Snapshot.User(name).ID; !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// defineCondition binds the condition of USING or WITH CHECK and returns its stored form.
func (b *binder) defineCondition(c *catalog.Collection, cond ast.Expr) (*catalog.View, error) {
	own := newBinder(b.Context, b.text)
	own.beginDefinition() // no rows are read, so policies are not applied and views are not expanded
	table := &ast.Table{Name: ast.Name{At: -1, Schema: c.Schema, Name: c.Name}}
	s := &scope{parent: &scope{}, clause: clausePolicy}
	rows, err := own.bindFrom(s, []ast.TableExpr{table})
	if err != nil {
		return nil, err
	}
	x, err := own.bindCondition(s, cond, "POLICY") // bound as POLICY first, for the wording of errors
	if err != nil {
		return nil, err
	}
	if err := own.checkEnginePolicy(c, rows.Columns(), x); err != nil {
		return nil, err
	}
	own = newBinder(b.Context, b.text)
	v, _, err := own.defineQuery(&ast.Select{From: []ast.TableExpr{table}, Where: cond})
	if err != nil {
		return nil, err
	}
	if b.usesTemp(v) && !catalog.IsTemp(c.Schema) {
		return nil, b.unsupportedError(-1, "policies of permanent tables must not use temporary tables or views")
	}
	for _, s := range v.Sources {
		b.addDependency(b.Snapshot.Collection(s.ID))
	}
	// Verify that the stored form can be bound again.
	own = newBinder(b.Context, "")
	err = own.inView(viewdef.OfPolicy(c, v), func(q *ast.Select) error {
		_, _, err := own.defineQuery(q)
		return err
	})
	if code := dberr.CodeOf(err); err != nil && code != dberr.StatementTooComplex && code != dberr.SchemaChanged {
		return nil, b.unsupportedError(-1, "this condition is not supported in a policy").WithDetail("The stored form of the condition cannot be read back: %v.", err)
	}
	return v, err
}

// rowSecurityAction returns the action for ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY.
func rowSecurityAction(kind ast.AlterKind) catalog.Action {
	if kind == ast.EnableRowSecurity || kind == ast.DisableRowSecurity {
		return catalog.Action{SetRowSecurity: new(kind == ast.EnableRowSecurity)}
	}
	return catalog.Action{ForceRowSecurity: new(kind == ast.ForceRowSecurity)}
}

// policyChange is a change to a policy that is needed because an object that it refers to is
// dropped.
type policyChange struct {
	catalog.TablePolicy
	action catalog.Action
}

func (b *binder) changesPolicy(p catalog.TablePolicy) bool {
	return slices.ContainsFunc(b.policyChanges, func(c policyChange) bool { return c.ID == p.ID })
}

// dropPolicies makes the statement drop the policies for which goes returns true, and returns their
// descriptions for messages. It skips policies that the statement already changes and policies of
// the tables in gone.
func (b *binder) dropPolicies(gone map[catalog.ID]bool, goes func(*catalog.Policy) bool) (lost []string) {
	for _, p := range b.Snapshot.Policies(goes) {
		if !gone[p.Table.ID] && !b.changesPolicy(p) {
			b.policyChanges = append(b.policyChanges, policyChange{p, catalog.Action{DropPolicy: p.ID}})
			lost = append(lost, "policy "+p.Name+" on table "+b.displayName(p.Table.Schema, p.Table.Name))
		}
	}
	return lost
}

// removeRolesFromPolicies removes roles from the policies of all tables that are not in gone.
func (b *binder) removeRolesFromPolicies(roles []string, gone []catalog.ID) {
	named := func(id catalog.ID) bool {
		u := b.Snapshot.RoleByID(id)
		return u != nil && slices.Contains(roles, u.Name)
	}
	for _, p := range b.Snapshot.Policies(func(p *catalog.Policy) bool { return slices.ContainsFunc(p.Roles, named) }) {
		if !slices.Contains(gone, p.Table.ID) && !b.changesPolicy(p) {
			b.policyChanges = append(b.policyChanges, policyChange{p, p.Without(named)})
		}
	}
}

// changePolicies inserts policyChanges before the plan's other changes.
func (b *binder) changePolicies(p *physical.Prepared) {
	for _, c := range b.policyChanges {
		alterFirst(p, c.Table, c.action)
	}
}

// alterFirst inserts an action on a table before the plan's other changes. Those then skip the version
// check for the same table, because the version will have advanced.
func alterFirst(p *physical.Prepared, c *catalog.Collection, a catalog.Action) {
	for _, later := range p.Changes {
		if x := later.AlterCollection; x != nil && x.ID == c.ID {
			x.Version = 0
		}
	}
	first := &catalog.AlterCollection{ID: c.ID, Version: c.Version, Actions: []catalog.Action{a}}
	p.Changes = slices.Insert(p.Changes, 0, &catalog.Change{AlterCollection: first})
}
