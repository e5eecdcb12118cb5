package schema

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// These limits apply to the number of a table's policies, the total size of their conditions in
// bytes, and the roles of one policy.
const (
	maxPolicies    = 256
	maxPolicyText  = maxViewQuery
	maxPolicyRoles = 1024
)

// preparePolicies validates an action against the policies that it affects: those of n and those
// that use n.
func (b *changeBuilder) preparePolicies(n *catalog.Collection, a *catalog.Action) error {
	switch {
	case a.PutPolicy != nil, a.SetRowSecurity != nil, a.ForceRowSecurity != nil:
		if n.Kind() != "table" {
			return dberr.New(dberr.WrongObjectType, "%q is not a table", n.Name)
		}
		if a.PutPolicy != nil {
			a.PutPolicy = new(*a.PutPolicy)
			return b.definePolicy(n, a.PutPolicy)
		}
	case a.DropPolicy != 0:
		if policyAt(n, a.DropPolicy) < 0 {
			return errSchemaChanged("a policy of table %q no longer exists", n.Name)
		}
	case a.DropColumn != 0 && n.Column(a.DropColumn) != nil:
		what := "column " + expr.QuoteIdent(n.Column(a.DropColumn).Name) + " of " + describeCollection(n)
		if lines := b.policiesOn(n.ID, a.DropColumn, what, nil); lines != nil {
			return stillUsed(what+" because other objects depend on it", lines)
		}
	case a.SetType != nil && n.Column(a.SetType.Column) != nil:
		if lines := b.policiesOn(n.ID, a.SetType.Column, `column "`+n.Column(a.SetType.Column).Name+`"`, nil); lines != nil {
			return dberr.New(dberr.FeatureNotSupported, "cannot alter type of a column used in a policy definition").WithDetail("%s", lines[0])
		}
	}
	return nil
}

// definePolicy validates a policy of collection n, and assigns an ID if the policy is new.
func (b *changeBuilder) definePolicy(n *catalog.Collection, p *catalog.Policy) error {
	if err := checkName("policy", p.Name); err != nil {
		return err
	}
	switch same := n.PolicyNamed(p.Name); {
	case same != nil && same.ID != p.ID:
		return dberr.New(dberr.DuplicateObject, "policy %q for table %q already exists", p.Name, n.Name)
	case p.ID == 0:
		p.ID = b.allocateID()
	case policyAt(n, p.ID) < 0:
		return errSchemaChanged("a policy of table %q no longer exists", n.Name)
	}
	if !slices.Contains([]catalog.Privileges{0, catalog.SelectPrivilege, catalog.InsertPrivilege, catalog.UpdatePrivilege, catalog.DeletePrivilege}, p.Command) ||
		len(p.Roles) == 0 || len(p.Roles) > maxPolicyRoles {
		return dberr.New(dberr.InvalidObjectDefinition, "policy %q needs one command, and 1 to %d roles", p.Name, maxPolicyRoles)
	}
	for _, id := range p.Roles {
		if id != catalog.Everybody && b.s.Catalog.RoleByID(id) == nil {
			return errSchemaChanged("a role of policy %q no longer exists", p.Name)
		}
	}
	for _, v := range p.Conditions() {
		if len(v.Sources) == 0 || v.Sources[0].ID != n.ID {
			return dberr.New(dberr.InvalidObjectDefinition, "a condition of policy %q does not refer to table %q", p.Name, n.Name)
		}
		if err := b.checkSources(v); err != nil {
			return err
		}
	}
	return checkPolicyLimits(nextVersion(n, func(n *catalog.Collection) { putPolicy(n, p) }))
}

func checkPolicyLimits(n *catalog.Collection) error {
	size := 0
	for i := range n.Policies {
		for _, v := range n.Policies[i].Conditions() {
			size += len(v.Query)
		}
	}
	if len(n.Policies) > maxPolicies || size > maxPolicyText {
		return dberr.New(dberr.ProgramLimitExceeded, "a table can have at most %d policies, with %d kB of conditions", maxPolicies, maxPolicyText>>10)
	}
	return nil
}

func policyAt(n *catalog.Collection, id catalog.ID) int {
	return slices.IndexFunc(n.Policies, func(p catalog.Policy) bool { return p.ID == id })
}

func dropPolicy(n *catalog.Collection, id catalog.ID) {
	n.Policies = slices.DeleteFunc(slices.Clone(n.Policies), func(p catalog.Policy) bool { return p.ID == id })
}

// putPolicy adds or replaces a policy. Policies are sorted by name, which is the order in which
// they are checked.
func putPolicy(n *catalog.Collection, p *catalog.Policy) {
	dropPolicy(n, p.ID)
	n.Policies = append(n.Policies, *p)
	slices.SortFunc(n.Policies, func(a, b catalog.Policy) int { return strings.Compare(a.Name, b.Name) })
}

// policiesOn returns one line of error detail for each policy that uses a collection or its column,
// which what names. It skips the policies of the tables in gone.
func (b *changeBuilder) policiesOn(id catalog.ID, column uint32, what string, gone []catalog.ID) (lines []string) {
	for _, p := range b.s.Catalog.Policies(func(p *catalog.Policy) bool { return p.Uses(id, column) }) {
		if !slices.Contains(gone, p.Table.ID) {
			lines = append(lines, "policy "+p.Name+" on "+describeCollection(p.Table)+" depends on "+what)
		}
	}
	return lines
}

// retargetPolicies returns a copy of policies in which references to collection from point to collection
// to.
func retargetPolicies(policies []catalog.Policy, from, to catalog.ID) []catalog.Policy {
	policies = slices.Clone(policies)
	for i := range policies {
		p := &policies[i]
		p.Using, p.Check = p.Using.Following(from, to), p.Check.Following(from, to)
	}
	return policies
}
