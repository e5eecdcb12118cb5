package catalog

// This file declares what the records of each kind refer to. Owners and schemas are referred to by
// name, and are declared in the kind's header. Package usertype finds the uses of user-defined types,
// because most of them are inside stored expressions.

func (c *Collection) references(w walker) {
	if c.OwnedBy != nil { // The schema change that drops the table or the column also drops the sequence.
		w.entity(&c.OwnedBy.Collection, PartDependency, "owning table")
	}
	for i := range c.Columns {
		col := &c.Columns[i]
		w.entity(&col.Sequence, WeakDependency, "sequence")
		w.expr(col.Default)
		w.expr(col.Generated)
	}
	for i := range c.Checks {
		w.expr(&c.Checks[i].Expr)
	}
	for i := range c.ForeignKeys {
		k := &c.ForeignKeys[i]
		w.within("foreign key", k.Name).entity(&k.Parent, PartDependency, "parent table")
	}
	for i := range c.Indexes {
		x := &c.Indexes[i]
		w.expr(x.Where)
		for j := range x.Parts {
			w.expr(x.Parts[j].Expr)
		}
	}
	w.query(c.View, WholeDependency)
	for i := range c.Policies {
		p := &c.Policies[i]
		policy := w.within("policy", p.Name)
		policy.query(p.Using, PartDependency)
		policy.query(p.Check, PartDependency)
		for j := range p.Roles {
			policy.role(&p.Roles[j], PartDependency)
		}
	}
}

// query reports the relations that a stored query reads. v may be nil.
func (w walker) query(v *View, mode DependencyMode) {
	for i := 0; v != nil && i < len(v.Sources); i++ {
		w.entity(&v.Sources[i].ID, mode, "source relation")
	}
}

func (m *Membership) references(w walker) {
	w.role(&m.Member, AutoDependency)
	w.role(&m.Role, AutoDependency)
	w.role(&m.Grantor, WeakDependency)
}

func (a *ACL) references(w walker) {
	w.refer(objectTarget(a.Object), &a.Object.ID, AutoDependency, "object")
	w.grants(a.Grants)
}

func (d *DefaultACL) references(w walker) {
	w.refer(objectTarget(Object{Kind: SchemaObject, ID: d.Schema}), &d.Schema, AutoDependency, "schema")
	w.role(&d.Role, WholeDependency)
	w.grants(d.Grants)
}

func (w walker) grants(grants []Grant) {
	for i := range grants {
		w.role(&grants[i].Grantee, PartDependency)
		w.role(&grants[i].Grantor, PartDependency)
	}
}

func (k *APIKey) references(w walker) { w.role(&k.Role, AutoDependency) }

func (d *Denial) references(w walker) {
	w.role(&d.Role, AutoDependency)
	w.refer(Target{Class: APIKeyTarget, Name: d.APIKey}, nil, AutoDependency, "API key")
}

func (u *User) target() Target   { return roleTarget(u.ID) }
func (k *APIKey) target() Target { return Target{Class: APIKeyTarget, Name: k.Name} }
