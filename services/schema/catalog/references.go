package catalog

// This file declares what the records of each kind refer to. Owners and schemas are referred to by
// name, and are declared in the kind's header. Package usertype finds the uses of user-defined types,
// because most of them are inside stored expressions.

func (c *Collection) walkReferences(w walker) {
	if c.Changes {
		w.reportCapture(c.ID)
	}
	if c.OwnedBy != nil { // The schema change that drops the table or the column also drops the sequence.
		w.reportEntity(&c.OwnedBy.Collection, PartDependency, "owning table")
	}
	for i := range c.Columns {
		col := &c.Columns[i]
		w.reportEntity(&col.Sequence, WeakDependency, "sequence")
		w.reportExpr(col.Default)
		w.reportExpr(col.Generated)
	}
	for i := range c.Checks {
		w.reportExpr(&c.Checks[i].Expr)
	}
	for i := range c.ForeignKeys {
		k := &c.ForeignKeys[i]
		w.forPart("foreign key", k.Name).reportEntity(&k.Parent, PartDependency, "parent table")
	}
	for i := range c.Indexes {
		x := &c.Indexes[i]
		w.reportExpr(x.Where)
		for j := range x.Parts {
			w.reportExpr(x.Parts[j].Expr)
		}
	}
	w.reportQuery(c.View, WholeDependency)
	if c.IsStreamingView() {
		for _, table := range c.View.Tables() {
			w.reportCapture(table)
		}
	}
	for i := range c.Policies {
		p := &c.Policies[i]
		policy := w.forPart("policy", p.Name)
		policy.reportQuery(p.Using, PartDependency)
		policy.reportQuery(p.Check, PartDependency)
		for j := range p.Roles {
			policy.reportRole(&p.Roles[j], PartDependency)
		}
	}
	for i := range c.Triggers {
		t := &c.Triggers[i]
		trigger := w.forPart("trigger", t.Name)
		if IsRoutineID(t.Function) {
			trigger.reportEntity(&t.Function, PartDependency, "function")
		}
		trigger.reportExpr(t.When)
		if t.Async != nil {
			w.reportCapture(c.ID)
			w.reportStart(&t.Async.Since)
		}
	}
}

// reportQuery reports the relations that a stored query reads, and the functions that it calls. v may be nil.
func (w walker) reportQuery(v *View, mode DependencyMode) {
	for i := 0; v != nil && i < len(v.Sources); i++ {
		w.reportEntity(&v.Sources[i].ID, mode, "source relation")
	}
	for i := 0; v != nil && i < len(v.Routines); i++ {
		w.reportEntity(&v.Routines[i], mode, "function")
	}
}

func (m *Membership) walkReferences(w walker) {
	w.reportRole(&m.Member, AutoDependency)
	w.reportRole(&m.Role, AutoDependency)
	w.reportRole(&m.Grantor, WeakDependency)
}

func (a *ACL) walkReferences(w walker) {
	w.reportReference(objectTarget(a.Object), &a.Object.ID, AutoDependency, "object")
	w.reportGrants(a.Grants)
}

func (d *DefaultACL) walkReferences(w walker) {
	w.reportReference(objectTarget(Object{Kind: SchemaObject, ID: d.Schema}), &d.Schema, AutoDependency, "schema")
	w.reportRole(&d.Role, WholeDependency)
	w.reportGrants(d.Grants)
}

func (w walker) reportGrants(grants []Grant) {
	for i := range grants {
		w.reportRole(&grants[i].Grantee, PartDependency)
		w.reportRole(&grants[i].Grantor, PartDependency)
	}
}

func (k *APIKey) walkReferences(w walker) { w.reportRole(&k.Role, AutoDependency) }

func (d *Denial) walkReferences(w walker) {
	w.reportRole(&d.Role, AutoDependency)
	w.reportReference(Target{Class: APIKeyTarget, Name: d.APIKey}, nil, AutoDependency, "API key")
}

func (u *User) target() Target   { return roleTarget(u.ID) }
func (k *APIKey) target() Target { return Target{Class: APIKeyTarget, Name: k.Name} }
