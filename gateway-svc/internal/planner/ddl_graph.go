package planner

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// planCreateGraph plans CREATE PROPERTY GRAPH.
func planCreateGraph(b *binder, p *physical.Prepared, q *ast.CreateGraph) (err error) {
	p.Command, p.Changes = "CREATE PROPERTY GRAPH", []*catalog.Change{}
	c, how := catalog.Collection{Name: q.Name.Name, Owner: b.User, Engine: catalog.Viewed}, q.Persistence
	if c.View, err = defineGraph(b, c.Name, q.Tables); err != nil {
		return err
	}
	switch {
	case how == ast.Unlogged:
		return b.errorf(-1, dberr.SyntaxError, "property graphs cannot be unlogged because they do not have storage")
	case how == ast.Permanent && b.usesTemp(c.View):
		how = ast.Temporary
		addNotice(p, dberr.SuccessfulCompletion, "property graph \"%s\" will be temporary", c.Name)
	}
	if c.Schema, err = b.schemaForNewRelation(&q.Name, how); err != nil {
		return err
	}
	switch exists := b.relationExists(c.Schema, c.Name); {
	case exists && q.IfNotExists:
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", c.Name)
	case exists:
		return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", c.Name)
	default:
		p.Changes = []*catalog.Change{{CreateCollection: &catalog.CreateCollection{Collection: c, IfNotExists: q.IfNotExists}}}
	}
	return nil
}

// planAlterGraph plans the forms of ALTER PROPERTY GRAPH that change the graph's structure.
func planAlterGraph(b *binder, p *physical.Prepared, q *ast.AlterGraph) error {
	p.Command = "ALTER PROPERTY GRAPH"
	c, err := b.findAlterTarget(p, &q.Name, q.IfExists)
	if c == nil || err != nil {
		return err
	}
	if wrong := checkKind(c, ast.PropertyGraph); wrong != nil {
		return wrong
	}
	g, err := graphdef.Open(b.Snapshot, c, nil)
	if err != nil {
		return err
	}
	tables, err := g.Alter(q)
	if err != nil {
		return err
	}
	next := *c
	if next.View, err = defineGraph(b, c.Name, tables); err != nil {
		return clearPosition(err) // The expressions that the graph already had are not in the statement's text.
	}
	if b.usesTemp(next.View) && !catalog.IsTemp(c.Schema) {
		return b.errorf(-1, dberr.InvalidTableDefinition, "cannot add a temporary table to permanent property graph \"%s\"", c.Name)
	}
	b.addAlterActions(p, c, []catalog.Action{{SetView: &catalog.SetView{View: next.View}}})
	return checkGraphReaders(b, &next)
}

// defineGraph returns the stored form of a graph with the given element tables. See catalog.Graph.
func defineGraph(b *binder, name string, tables []ast.ElementTable) (*catalog.View, error) {
	g, err := graphdef.Define(name, tables, b.findRelation)
	if err != nil {
		return nil, err
	}
	stored, q, owners := g.Store()
	d, s := b.beginDefinition(), &scope{}
	if _, err := b.bindFrom(s, q.From); err != nil {
		return nil, err
	}
	values := &logical.Project{Input: logical.OneRow{}}
	for i, t := range q.Targets {
		x, err := bindProperty(b, s.items[owners[i]], t.X)
		if err != nil {
			return nil, err
		}
		values.Exprs = append(values.Exprs, x)
	}
	if b.noParams != nil {
		return nil, b.noParams
	}
	if err := cmp.Or(checkPropertyTypes(stored, values.Exprs), b.readLiterals(values)); err != nil {
		return nil, err
	}
	d.view.Query, d.view.Graph, d.view.Fixed = format.Query(q, d.replaceNode), stored, "A property graph has no rows of its own."
	clear(d.pinned) // A pinned name would give a table a list of column aliases, which element tables cannot have.
	d.columnsUsed(b.refs)
	return &d.view, nil
}

// checkPropertyTypes returns an error unless all properties with the same name have the same type.
func checkPropertyTypes(g *catalog.Graph, values []expr.Expr) error {
	types := map[string]value.Type{}
	for _, e := range g.Elements {
		for _, l := range e.Labels {
			for _, p := range l.Properties {
				t := values[p.Expr].Type().Bare()
				if other, seen := types[p.Name]; seen && !(logical.IsKeyComparable(other, t) && other.Ref == t.Ref) {
					return dberr.New(dberr.DatatypeMismatch, "property \"%s\" has type %s in element table \"%s\", but type %s in another one",
						p.Name, value.FormatType(t), e.Name, value.FormatType(other)).WithHint("Cast the property or give it another name in PROPERTIES (...).")
				}
				types[p.Name] = t
			}
		}
	}
	return nil
}

// checkGraphReaders returns an error if a view or a policy that reads a graph would be invalid, or
// would return other types, with the graph's next descriptor.
func checkGraphReaders(b *binder, next *catalog.Collection) error {
	after := *b.Context
	after.Snapshot = catalog.Edit(b.Snapshot).PutCollection(next).Snapshot(b.Snapshot.Version)
	check := func(what string, reader *catalog.Collection) error {
		if !reader.View.Uses(next.ID, 0) {
			return nil
		}
		before, _ := resultTypes(b.Context, reader)
		now, err := resultTypes(&after, reader)
		if err == nil && slices.Equal(before, now) {
			return nil
		}
		refusal := dberr.New(dberr.DependentObjectsStillExist, "cannot alter property graph \"%s\" because %s depends on what would change", next.Name, what)
		if err != nil {
			refusal = refusal.WithDetail("Its query would fail: %v.", err)
		}
		return refusal.WithHint("Drop or change the dependent object first.")
	}
	for _, c := range b.Snapshot.Collections() {
		err := check(c.Kind()+" "+c.Name, c)
		for i := range c.Policies {
			for _, cond := range c.Policies[i].Conditions() {
				err = cmp.Or(err, check("policy "+c.Policies[i].Name+" on table "+c.Name, viewdef.OfPolicy(c, cond)))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resultTypes binds the stored query of a view and returns the types of its columns.
func resultTypes(c *Context, view *catalog.Collection) (types []value.Type, err error) {
	b := newBinder(c, "")
	err = b.inView(view, func(q *ast.Select) error {
		_, r, err := b.defineQuery(q)
		if err == nil {
			types = logical.TypesOf(r.Columns())
		}
		return err
	})
	return types, err
}

// placeWith applies PLACED WITH to a new collection: its rows are hashed like those of another table,
// so that rows with equal partition keys share a shard.
func placeWith(b *binder, c *catalog.Collection, name *ast.Name) error {
	if name == nil {
		return nil
	}
	other, err := b.findRelation(name)
	if err != nil {
		return err
	}
	for _, t := range []*catalog.Collection{c, other} {
		if !t.CanSharePlacement() {
			return b.errorf(name.Pos(), dberr.InvalidTableDefinition, "PLACED WITH needs two tables or document collections with primary keys, but \"%s\" is not one", t.Name)
		}
	}
	own, theirs := c.Partition(), other.Partition()
	if len(own) != len(theirs) {
		return b.errorf(name.Pos(), dberr.InvalidTableDefinition, "\"%s\" is partitioned by %d columns, but \"%s\" by %d", c.Name, len(own), other.Name, len(theirs)).
			WithHint("Use PARTITION BY to name the columns that refer to \"%s\".", other.Name)
	}
	isText := func(t value.Type) bool { return t.Kind == value.Text || t.Kind == value.Varchar }
	for i := range own {
		if x, y := c.Column(own[i]), other.Column(theirs[i]); x.Type.Bare() != y.Type.Bare() && !(isText(x.Type) && isText(y.Type)) {
			return b.errorf(name.Pos(), dberr.DatatypeMismatch, "partition column \"%s\" has type %s, but column \"%s\" of \"%s\" has type %s",
				x.Name, value.FormatType(x.Type), y.Name, other.Name, value.FormatType(y.Type)).WithHint("PLACED WITH needs the same types, because each type is hashed differently.")
		}
	}
	c.Placement = other.PlacementID()
	return nil
}
