package planner

import (
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
)

// planDropTypes plans DROP TYPE and DROP DOMAIN.
func (b *binder) planDropTypes(p *physical.Prepared, q *ast.Drop) error {
	var types []*catalog.Type
	var names []string
	for i := range q.Names {
		n := &q.Names[i]
		if t, _ := b.typeNamed(n.Schema, n.Name); t != nil && catalog.IsRowType(t.ID) && q.Type == "TYPE" {
			name := expr.QuoteIdent(t.Name)
			return b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop type %s because table %[1]s requires it", name).
				WithHint("You can drop table %s instead.", name)
		}
		t, err := b.findUserType(n, q.Type)
		if err == nil {
			err = b.authorizer().MayDrop(t.Owner, t.Schema, "type", b.displayName(t.Schema, t.Name))
		}
		switch code := dberr.CodeOf(err); {
		case err == nil:
			types, names = append(types, t), append(names, b.displayName(t.Schema, t.Name))
		case q.IfExists && (code == dberr.UndefinedObject || code == dberr.InvalidSchemaName):
			addNotice(p, dberr.SuccessfulCompletion, "%s, skipping", err)
		default:
			return err
		}
	}
	d := b.typeDropOf(types, nil)
	if len(d.dropped) > 0 && !q.Cascade {
		return b.dependentsError("type", names, d.why)
	}
	noticeCascades(p, d.dropped)
	return b.dropTypes(p, d)
}

// dropTypesAfter drops types and their dependents. It runs after the collections in gone have been
// dropped.
func (b *binder) dropTypesAfter(p *physical.Prepared, types []*catalog.Type, gone []catalog.ID) error {
	if len(types) == 0 {
		return nil
	}
	for _, v := range b.Snapshot.Dependents(gone...) {
		gone = append(gone, v.ID)
	}
	d := b.typeDropOf(types, gone)
	noticeCascades(p, d.dropped)
	return b.dropTypes(p, d)
}

// typeDrop lists the objects that are dropped together with some types.
type typeDrop struct {
	types        []catalog.ID // each type precedes the types that it depends on
	views        []catalog.ID
	entities     []catalog.Entity // dependents that are not collections
	parts        []usertype.Use   // the dependent parts of tables and types that are not dropped themselves
	dropped, why []string
}

// typeDropOf finds the objects that must be dropped with types. It ignores the collections in gone,
// which are dropped earlier.
func (b *binder) typeDropOf(types []*catalog.Type, gone []catalog.ID) *typeDrop {
	d, uses, seen := &typeDrop{}, usertype.All(b.Snapshot), map[catalog.ID]bool{}
	var found []usertype.Use
	var visit func(catalog.ID)
	named := func(t *catalog.Type) bool {
		return slices.ContainsFunc(types, func(o *catalog.Type) bool { return o.ID == t.ID })
	}
	visit = func(id catalog.ID) {
		if seen[id] {
			return
		}
		seen[id] = true
		for _, u := range uses {
			if u.Of != id || slices.Contains(gone, u.Table.ID) {
				continue
			}
			if u.Type == nil || !named(u.Type) {
				found = append(found, u)
			}
			if u.Type != nil && (u.Whole() || named(u.Type)) {
				visit(u.Type.ID)
			}
		}
		d.types = append(d.types, id)
	}
	for _, t := range types {
		visit(t.ID)
	}
	columns, told := map[*catalog.Column]bool{}, map[[2]string]bool{}
	for _, u := range found {
		columns[u.Column] = columns[u.Column] || u.Column != nil && !u.Default
	}
	for _, u := range found {
		name := [2]string{u.Table.Schema + "." + u.Table.Name, u.String()}
		if told[name] || dependsOnColumns(u, columns) {
			continue
		}
		told[name] = true
		on := "type " + expr.QuoteIdent(b.Snapshot.Type(u.Of).Name)
		if u.Array {
			on += "[]"
		}
		d.addDependent(u.String(), on)
		if !u.Whole() {
			d.parts = append(d.parts, u)
		} else if u.Type == nil {
			d.views = append(d.views, u.Table.ID)
		}
	}
	b.addDependentViews(d, gone)
	return d
}

func (d *typeDrop) addDependent(what, on string) {
	d.dropped, d.why = append(d.dropped, what), append(d.why, what+" depends on "+on)
}

// addDependentViews adds to d the views and other entities that depend on its columns, views and types.
func (b *binder) addDependentViews(d *typeDrop, gone []catalog.ID) {
	add := func(v *catalog.Collection, on string) {
		if !slices.Contains(d.views, v.ID) && !slices.Contains(gone, v.ID) {
			d.views = append(d.views, v.ID)
			d.addDependent(v.Kind()+" "+expr.QuoteIdent(v.Name), on)
		}
	}
	for _, u := range d.parts {
		if u.Column != nil && !u.Default {
			for _, v := range b.Snapshot.Viewing(u.Table.ID, u.Column.ID) {
				add(v, u.String())
			}
			for _, e := range b.routinesUsingColumn(u.Table, u.Column) {
				d.entities = append(d.entities, e)
				d.addDependent(b.displayEntity(e), u.String())
			}
		}
	}
	for _, e := range b.Snapshot.Dependents(slices.Concat(d.views, d.types)...) {
		switch on := e.On.Type + " " + expr.QuoteIdent(e.On.Name) + b.revealTypes(e.On.InputTypes()); {
		case e.Collection != nil:
			add(e.Collection, on)
		case !slices.Contains(gone, e.ID):
			d.entities = append(d.entities, e.Entity)
			d.addDependent(b.displayEntity(e.Entity), on)
		}
	}
}

// dependsOnColumns reports whether a default, CHECK constraint or index involves one of the dropped
// columns.
func dependsOnColumns(u usertype.Use, columns map[*catalog.Column]bool) bool {
	along := u.Default && columns[u.Column]
	over := func(x *catalog.Expr) {
		if x == nil {
			return
		}
		if e, err := decodeStored(x); err == nil {
			expr.Columns(e, func(c *expr.Column) { along = along || columns[u.Table.Column(uint32(c.Index))] })
		}
	}
	if u.Check != nil {
		over(&u.Check.Expr)
	}
	if u.Index != nil {
		over(u.Index.Where)
		for _, part := range u.Index.Parts {
			over(part.Expr)
			along = along || columns[u.Table.Column(part.Column)]
		}
	}
	return along
}

// dropTypes adds the changes that drop everything in d.
func (b *binder) dropTypes(p *physical.Prepared, d *typeDrop) error {
	dropRecords(p, d.entities)
	first := len(p.Changes)
	if len(d.views) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: d.views}})
	}
	rest := map[catalog.ID]*catalog.Type{} // modified copies of the types that lose a field or constraint
	columns := map[*catalog.Column]bool{}
	var generated, others []usertype.Use // generated columns go first, because they depend on the others
	for _, u := range d.parts {
		if u.Column != nil && u.Column.Generated != nil {
			generated = append(generated, u)
		} else {
			others = append(others, u)
		}
	}
	for _, u := range append(generated, others...) {
		var actions []catalog.Action
		if u.Type != nil && rest[u.Type.ID] == nil {
			rest[u.Type.ID] = u.Type.Clone()
		}
		switch {
		case slices.Contains(d.views, u.Table.ID):
		case u.Trigger != nil:
			b.dropTriggers(nil, func(t *catalog.Trigger) bool { return t.ID == u.Trigger.ID })
		case u.Policy != nil:
			b.dropPolicies(nil, func(p *catalog.Policy) bool { return p.ID == u.Policy.ID })
		case u.Type != nil && u.Check != nil:
			dropDomainCheck(rest[u.Type.ID], u.Check.Name)
		case u.Type != nil && u.Default:
			rest[u.Type.ID].Columns[0].Default = nil
		case u.Type != nil:
			dropField(rest[u.Type.ID], u.Column.Name)
		case u.Index != nil:
			p.Changes = append(p.Changes, &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{u.Index.ID}}})
		case u.Check != nil:
			actions = append(actions, catalog.Action{DropCheck: u.Check.Name})
		case u.Default:
			actions = append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: u.Column.ID}})
		case u.Table.IsKey(u.Column.ID):
			return b.unsupportedError(-1, "cannot drop %s: it is part of the primary key", &u)
		default:
			for i := range u.Table.Checks {
				k := usertype.Use{Table: u.Table, Check: &u.Table.Checks[i]}
				if dependsOnColumns(k, map[*catalog.Column]bool{u.Column: true}) && !dependsOnColumns(k, columns) {
					actions = append(actions, catalog.Action{DropCheck: k.Check.Name})
				}
			}
			b.dropColumnTriggers(p, u.Table, u.Column.ID)
			actions, columns[u.Column] = append(actions, catalog.Action{DropColumn: u.Column.ID}), true
		}
		if actions != nil {
			p.Changes = append(p.Changes, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: u.Table.ID, Actions: actions}})
		}
	}
	noticeCascades(p, b.dropPolicies(nil, func(p *catalog.Policy) bool {
		return slices.ContainsFunc(d.views, func(id catalog.ID) bool { return p.Uses(id, 0) }) ||
			slices.ContainsFunc(d.parts, func(u usertype.Use) bool { return columns[u.Column] && p.Uses(u.Table.ID, u.Column.ID) })
	}))
	keys := &physical.Prepared{} // foreign keys that reference the dropped columns are dropped first
	b.dropForeignKeys(keys, func(r catalog.Reference) bool {
		return slices.ContainsFunc(r.Key.To, func(id uint32) bool { return columns[b.Snapshot.Collection(r.Key.Parent).Column(id)] })
	})
	for _, c := range keys.Changes {
		c.AlterCollection.Version = 0 // skip the version check, because other changes may come earlier
	}
	p.Changes = slices.Insert(p.Changes, first, keys.Changes...)
	for _, id := range slices.Sorted(maps.Keys(rest)) {
		p.Changes = append(p.Changes, putType(rest[id]))
	}
	for _, id := range d.types {
		p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Types.Drop(id.Key()))})
	}
	return nil
}
