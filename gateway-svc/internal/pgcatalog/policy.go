package pgcatalog

import (
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// policyOID is the OID of pg_policy.
const policyOID = 3256

// policyCommands maps a policy's command to its values in pg_policy.polcmd and pg_policies.cmd.
var policyCommands = map[catalog.Privileges][2]string{
	0: {"*", "ALL"}, catalog.SelectPrivilege: {"r", "SELECT"}, catalog.InsertPrivilege: {"a", "INSERT"},
	catalog.UpdatePrivilege: {"w", "UPDATE"}, catalog.DeletePrivilege: {"d", "DELETE"},
}

// eachPolicy emits a row for each policy of the given tables. conditions names the columns for
// USING and WITH CHECK.
func (m *rowGenerator) eachPolicy(tables []*catalog.Collection, conditions [2]string, as func(string) any, row func(*catalog.Collection, *catalog.Policy) cols) error {
	for _, c := range tables {
		for i := range c.Policies {
			p := &c.Policies[i]
			r := row(c, p)
			for k, cond := range []*catalog.View{p.Using, p.Check} {
				if cond == nil {
					continue
				}
				text, err := viewdef.Condition(m.v.Snapshot, c, cond, visibleTo(m.objects()))
				if err != nil {
					return err
				}
				r[conditions[k]] = as(text)
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// policyRoles returns the OIDs and names of a policy's roles.
func policyRoles(snap *catalog.Snapshot, p *catalog.Policy) (oids []int64, names []string) {
	for _, id := range p.Roles {
		if id == catalog.Everybody {
			return []int64{0}, []string{"public"}
		}
		if u := snap.RoleByID(id); u != nil {
			oids, names = append(oids, int64(id)), append(names, u.Name)
		}
	}
	slices.Sort(names)
	return oids, names
}

func generatePolicies(m *rowGenerator) error {
	tree := func(text string) any { return expr.NodeTree(text, text) }
	return m.eachPolicy(m.relations("polrelid"), [2]string{"polqual", "polwithcheck"}, tree, func(c *catalog.Collection, p *catalog.Policy) cols {
		roles, _ := policyRoles(m.v.Snapshot, p)
		return cols{"oid": p.ID, "polname": p.Name, "polrelid": c.ID, "polcmd": policyCommands[p.Command][0], "polpermissive": !p.Restrictive, "polroles": roles}
	})
}

func policyViews(m *rowGenerator) error {
	plain := func(text string) any { return text }
	return m.eachPolicy(m.relations(""), [2]string{"qual", "with_check"}, plain, func(c *catalog.Collection, p *catalog.Policy) cols {
		_, roles := policyRoles(m.v.Snapshot, p)
		r := cols{"schemaname": c.Schema, "tablename": c.Name, "policyname": p.Name, "permissive": "PERMISSIVE", "roles": roles, "cmd": policyCommands[p.Command][1]}
		if p.Restrictive {
			r["permissive"] = "RESTRICTIVE"
		}
		return r
	})
}

// policyDependencies emits the rows of pg_depend that make pg_dump write a table's policies after
// the objects that they use.
func (m *rowGenerator) policyDependencies(c *catalog.Collection) error {
	var rows []cols
	for i := range c.Policies {
		on := func(class int, id catalog.ID, column uint32, kind string) {
			rows = append(rows, cols{"classid": policyOID, "objid": c.Policies[i].ID, "refclassid": class, "refobjid": id, "refobjsubid": column, "deptype": kind})
		}
		on(classOID, c.ID, 0, "a")
		for _, v := range c.Policies[i].Conditions() {
			for _, u := range usedByView(v, true) {
				if u.Collection != c.ID || u.Column != 0 {
					on(classOID, u.Collection, u.Column, "n")
				}
			}
			for _, id := range slices.Sorted(maps.Values(v.Types)) {
				on(typeClassOID, id, 0, "n")
			}
		}
	}
	return m.emitEach(rows...)
}

// policyComment returns the comment on the policy with the given OID, or "" if there is none.
func (o *Objects) policyComment(oid uint32) string {
	for _, p := range o.snap.Policies(func(p *catalog.Policy) bool { return p.ID == catalog.ID(oid) }) {
		return p.Comment
	}
	return ""
}
