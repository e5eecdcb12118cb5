package catalog

import (
	"reflect"
	"slices"
)

// Policy says which rows of a table some roles may see or write.
type Policy struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	// Command is the privilege of the statement type that the policy applies to, or 0 for all
	// statements.
	Command     Privileges `json:"command,omitempty"`
	Restrictive bool       `json:"restrictive,omitempty"`
	Roles       []ID       `json:"roles"`
	// Using applies to existing rows and Check to new rows. Either may be nil. Each is stored as a
	// query for the rows that satisfy it, whose first source is the table.
	Using   *View  `json:"using,omitempty"`
	Check   *View  `json:"check,omitempty"`
	Comment string `json:"comment,omitempty"`
}

// Conditions returns those of Using and Check that are not nil.
func (p *Policy) Conditions() []*View {
	return slices.DeleteFunc([]*View{p.Using, p.Check}, func(v *View) bool { return v == nil })
}

// Uses reports whether the policy refers to the given column of a collection. If column is 0, it
// reports whether the policy refers to the collection at all.
func (p *Policy) Uses(id ID, column uint32) bool {
	return p.Using.Uses(id, column) || p.Check.Uses(id, column)
}

// PolicyNamed returns the policy of that name, nil if there is none.
func (c *Collection) PolicyNamed(name string) *Policy {
	if i := slices.IndexFunc(c.Policies, func(p Policy) bool { return p.Name == name }); i >= 0 {
		return &c.Policies[i]
	}
	return nil
}

// securedAs reports whether two descriptors show the same rows to every role.
func (c *Collection) securedAs(o *Collection) bool {
	return c.RowSecurity == o.RowSecurity &&
		(!c.RowSecurity || c.ForceRowSecurity == o.ForceRowSecurity && c.Owner == o.Owner && reflect.DeepEqual(c.Policies, o.Policies))
}

// TablePolicy is a policy and its table.
type TablePolicy struct {
	Table *Collection
	*Policy
}

// Policies returns the policies of all tables for which f is true.
func (s *Snapshot) Policies(f func(*Policy) bool) (all []TablePolicy) {
	for _, c := range s.AllCollections() {
		for i := 0; i < len(c.Policies) && (c.Life == InUse || c.Life == Rewriting); i++ {
			if f(&c.Policies[i]) {
				all = append(all, TablePolicy{c, &c.Policies[i]})
			}
		}
	}
	return all
}

// Without returns the action that removes some roles from the policy, or drops the policy if no
// role remains.
func (p *Policy) Without(role func(ID) bool) Action {
	rest := *p
	if rest.Roles = slices.DeleteFunc(slices.Clone(p.Roles), role); len(rest.Roles) == 0 {
		return Action{DropPolicy: p.ID}
	}
	return Action{PutPolicy: &rest}
}
