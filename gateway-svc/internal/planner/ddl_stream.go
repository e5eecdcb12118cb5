package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// lookupStream returns the change stream that a name refers to, or nil if there is none.
func (b *binder) lookupStream(n *ast.Name) (*catalog.Stream, error) {
	if n.Catalog != "" && n.Catalog != b.Database {
		return nil, b.unsupportedError(n.Pos(), "cross-database references are not implemented: \"%s.%s.%s\"", n.Catalog, n.Schema, n.Name)
	}
	if err := b.needSchema(b.schemaOf(n.Schema), n.Pos()); err != nil {
		return nil, err
	}
	for _, schema := range b.searchedSchemas(n.Schema) {
		if s := b.Snapshot.StreamNamed(schema, n.Name); s != nil {
			return s, nil
		}
	}
	return nil, nil
}

// findStream is like lookupStream, but fails if there is no such stream.
func (b *binder) findStream(n *ast.Name) (*catalog.Stream, error) {
	s, err := b.lookupStream(n)
	if s == nil && err == nil {
		err = b.errorf(-1, dberr.UndefinedObject, "change stream \"%s\" does not exist", joinSchemaName(n.Schema, n.Name))
	}
	return s, err
}

// findStreamOrSkip is findStream for a statement that can have IF EXISTS, in which case it may return nil.
func (b *binder) findStreamOrSkip(p *physical.Prepared, n *ast.Name, ifExists bool) (*catalog.Stream, error) {
	s, err := b.findStream(n)
	if ifExists && dberr.CodeOf(err) == dberr.UndefinedObject {
		addNotice(p, dberr.SuccessfulCompletion, "change stream \"%s\" does not exist, skipping", n.Name)
		return nil, nil
	}
	return s, err
}

// streamToAlter returns a copy of a stream that the current role owns. With ifExists it may return nil.
func (b *binder) streamToAlter(p *physical.Prepared, n *ast.Name, ifExists bool) (*catalog.Stream, error) {
	s, err := b.findStreamOrSkip(p, n, ifExists)
	if s == nil || err != nil {
		return nil, err
	}
	next := *s
	next.Tables = slices.Clone(s.Tables)
	return &next, b.authorizer().OwnsStream(s)
}

func putStream(p *physical.Prepared, s *catalog.Stream) {
	p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Streams.Put(s))})
}

// planCreateStream plans CREATE CHANGE STREAM.
func (b *binder) planCreateStream(p *physical.Prepared, q *ast.CreateStream) error {
	p.Command, p.Changes = "CREATE CHANGE STREAM", []*catalog.Change{}
	schema, err := b.schemaForNewObject(&q.Name)
	if err != nil {
		return err
	}
	if q.IfNotExists && b.Snapshot.StreamNamed(schema, q.Name.Name) != nil {
		addNotice(p, dberr.DuplicateObject, "change stream \"%s\" already exists, skipping", q.Name.Name)
		return nil
	}
	if err := b.Snapshot.CheckStreamName(schema, q.Name.Name); err != nil {
		return err
	}
	s := &catalog.Stream{Schema: schema, Name: q.Name.Name, Owner: b.User, Operations: catalog.AllEvents, Retention: catalog.DefaultStreamRetention}
	if err := b.addStreamTables(s, q.Tables); err != nil {
		return err
	}
	putStream(p, s)
	return b.setStreamOptions(s, q.Options)
}

// planAlterStream plans ALTER CHANGE STREAM.
func (b *binder) planAlterStream(p *physical.Prepared, q *ast.AlterStream) error {
	p.Command, p.Changes = "ALTER CHANGE STREAM", []*catalog.Change{}
	s, err := b.streamToAlter(p, &q.Name, q.IfExists)
	if s == nil || err != nil {
		return err
	}
	switch {
	case q.AddTables != nil:
		err = b.addStreamTables(s, q.AddTables)
	case q.SetTables != nil:
		s.Tables = nil
		err = b.addStreamTables(s, q.SetTables)
	case q.DropTables != nil:
		err = b.dropStreamTables(s, q.DropTables)
	case q.RenameTo != "":
		s.Name = q.RenameTo
		err = b.Snapshot.CheckStreamName(s.Schema, s.Name)
	case q.OwnerTo != "":
		s.Owner, err = b.resolveRole(q.OwnerTo)
	case q.ToSchema != "":
		s.Schema, err = b.schemaForNewObject(&ast.Name{At: q.Name.At, Schema: q.ToSchema, Name: s.Name})
	default:
		err = b.setStreamOptions(s, q.Options)
	}
	putStream(p, s)
	return err
}

func (b *binder) addStreamTables(s *catalog.Stream, tables []ast.StreamTable) error {
	for i := range tables {
		q := &tables[i]
		c, err := b.findOwnedObject(&q.Name)
		if err != nil {
			return err
		}
		if err := c.CheckCapture(); err != nil {
			return err
		}
		t := catalog.StreamTable{Table: c.Object().ID}
		if s.Table(t.Table) != nil {
			return b.errorf(q.Name.Pos(), dberr.DuplicateObject, "table \"%s\" is already in change stream \"%s\"", c.Name, s.Name)
		}
		for _, name := range q.Columns {
			switch col := c.ColumnNamed(name); {
			case col == nil:
				return b.noColumn(c, name, -1)
			case slices.Contains(t.Columns, col.ID):
				return b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" specified more than once", name)
			default:
				t.Columns = append(t.Columns, col.ID)
			}
		}
		if q.Where != nil {
			if err := b.bindStreamFilter(c, q.Where, &t); err != nil {
				return err
			}
		}
		s.Tables = append(s.Tables, t)
	}
	return nil
}

// bindStreamFilter binds the row filter of a stream's table. Events can be read repeatedly and long after
// they happened, so the filter must depend on nothing but the row.
func (b *binder) bindStreamFilter(c *catalog.Collection, e ast.Expr, t *catalog.StreamTable) error {
	x, err := b.bindStorable(b.rowScope(c, clauseWhere), e, "the row filter of a change stream")
	if err != nil {
		return err
	}
	if x, err = b.coerceToBool(x, "WHERE", startOffset(e)); err != nil {
		return err
	}
	expr.Columns(x, func(col *expr.Column) { t.WhereColumns = append(t.WhereColumns, uint32(col.Index)) })
	slices.Sort(t.WhereColumns)
	t.WhereColumns = slices.Compact(t.WhereColumns)
	foreignType := false
	expr.DefinedTypes(x, func(oid uint32) { // A column keeps its own type from being dropped.
		foreignType = foreignType || !slices.ContainsFunc(t.WhereColumns, func(id uint32) bool { return hasType(c.Column(id), catalog.ID(oid)) })
	})
	switch {
	case expr.HasInvoke(x):
		return b.unsupportedError(startOffset(e), "the row filter of a change stream cannot call user-defined functions")
	case foreignType:
		return b.unsupportedError(startOffset(e), "the row filter of a change stream can use only the user-defined types of its columns")
	case expr.DeclaredVolatility(x) != expr.Immutable:
		return b.errorf(startOffset(e), dberr.InvalidObjectDefinition, "functions in the row filter of a change stream must be marked IMMUTABLE")
	}
	if x, err = expr.Fold(x); err != nil {
		return err
	}
	t.Where = b.toStoredExpr(x, e)
	return nil
}

// hasType reports whether a user-defined type or its array type is the type of a column or of its elements.
func hasType(col *catalog.Column, oid catalog.ID) bool {
	elem, _ := catalog.ElemOID(oid)
	declared, _ := catalog.ElemOID(col.TypeOID())
	return elem == declared || elem == catalog.ID(col.Type.Ref)
}

// dropStreamTables removes tables from a stream. A table that has been dropped is found by its last name.
func (b *binder) dropStreamTables(s *catalog.Stream, names []ast.Name) error {
	for i := range names {
		n, at := &names[i], -1
		for _, schema := range b.searchedSchemas(n.Schema) {
			if at < 0 {
				at = slices.IndexFunc(s.Tables, func(t catalog.StreamTable) bool {
					c := b.Snapshot.LastLayout(t.Table)
					return c != nil && c.Schema == schema && c.Name == n.Name
				})
			}
		}
		if at < 0 {
			return b.errorf(n.Pos(), dberr.UndefinedObject, "table \"%s\" is not in change stream \"%s\"", n.Name, s.Name)
		}
		s.Tables = slices.Delete(s.Tables, at, at+1)
	}
	return nil
}

func (b *binder) setStreamOptions(s *catalog.Stream, options []ast.Option) (err error) {
	for i := range options {
		o := &options[i]
		switch name := joinSchemaName(o.Namespace, o.Name); {
		case slices.ContainsFunc(options[:i], func(earlier ast.Option) bool { return earlier.Name == o.Name }):
			err = dberr.New(dberr.InvalidParameterValue, "parameter \"%s\" specified more than once", name)
		case name == "retention":
			s.Retention, err = catalog.ParseRetention(optionText(o))
		case name == "operations":
			s.Operations, err = parseOperations(optionText(o))
		default:
			err = dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\" of a change stream", name)
		}
		if err != nil {
			return b.withPosition(err, o.Pos())
		}
	}
	return nil
}

// parseOperations parses a list such as 'insert, delete'.
func parseOperations(list string) (events catalog.TriggerEvents, _ error) {
	for word := range strings.SplitSeq(list, ",") {
		i := slices.Index(catalog.AllEvents.Names(), strings.ToUpper(strings.TrimSpace(word)))
		if i < 0 {
			return 0, dberr.New(dberr.InvalidParameterValue, "unrecognized operation \"%s\"", strings.TrimSpace(word)).
				WithHint("The operations are insert, update, delete and truncate.")
		}
		events |= catalog.InsertEvent << i
	}
	return events, nil
}

// dropStreams plans DROP CHANGE STREAM. The stream's consumer groups are dropped with it.
func (b *binder) dropStreams(p *physical.Prepared, q *ast.Drop) error {
	for i := range q.Names {
		s, err := b.findStreamOrSkip(p, &q.Names[i], q.IfExists)
		if err != nil {
			return err
		}
		if s == nil {
			continue
		}
		e, _ := catalog.Streams.Put(s).Entity()
		if err := b.authorizer().MayDrop(e.Owner, e.Schema, e.Type, e.Name); err != nil {
			return err
		}
		dropRecords(p, []catalog.Entity{e})
	}
	return nil
}

// commentOnStream plans COMMENT ON CHANGE STREAM.
func (b *binder) commentOnStream(p *physical.Prepared, n *ast.Name, text string) error {
	s, err := b.streamToAlter(p, n, false)
	if err != nil {
		return err
	}
	s.Comment = text
	putStream(p, s)
	return nil
}

// changesParameter is the storage parameter that keeps a table captured without a change stream.
const changesParameter = "changes"

// setChangesActions returns the actions for the parameter changes in SET (...) or RESET (...) of ALTER TABLE.
func setChangesActions(c *catalog.Collection, a *ast.AlterAction) (actions []catalog.Action, _ error) {
	for i := range a.Options {
		o := &a.Options[i]
		if o.Namespace != "" || o.Name != changesParameter {
			continue
		}
		on, _ := settings.Bool(optionText(o))
		if on = on && a.Kind == ast.SetOptions; on {
			if err := c.CheckCapture(); err != nil {
				return nil, err
			}
		}
		actions = append(actions, catalog.Action{SetChanges: &on})
	}
	return actions, nil
}
