package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// resolveRole resolves a role specification to the name of an existing role. An empty name means the
// current user.
func (b *binder) resolveRole(name string) (string, error) {
	if name = cmp.Or(b.roleName(name), b.User); name != b.User && b.Snapshot.User(name) == nil {
		return "", b.errorf(-1, dberr.UndefinedObject, "role \"%s\" does not exist", name)
	}
	return name, nil
}

// planCreateSchema plans CREATE SCHEMA, but not the statements nested in it.
func (b *binder) planCreateSchema(p *physical.Prepared, q *ast.CreateSchema) error {
	p.Command, p.Changes = "CREATE SCHEMA", []*catalog.Change{}
	owner, err := b.resolveRole(q.Authorization)
	if err != nil {
		return err
	}
	if err := b.authorizer().MayCreateSchema(owner); err != nil {
		return err
	}
	s := catalog.Schema{Name: cmp.Or(q.Name, owner), Owner: owner}
	if err = b.checkNewSchemaName(s.Name); q.IfNotExists && dberr.CodeOf(err) == dberr.DuplicateSchema {
		addNotice(p, dberr.DuplicateSchema, "schema \"%s\" already exists, skipping", s.Name)
		return nil
	}
	p.Changes = append(p.Changes, &catalog.Change{CreateSchema: &catalog.CreateSchema{Schema: s, IfNotExists: q.IfNotExists}})
	return err
}

func (b *binder) checkNewSchemaName(name string) error {
	switch me := b.Snapshot.User(b.User); {
	case strings.HasPrefix(name, "pg_") && !(b.Internal && name == catalog.EventSchema):
		return b.errorf(-1, dberr.ReservedName, "unacceptable schema name \"%s\"", name).
			WithDetail("The prefix \"pg_\" is reserved for system schemas.")
	case name == wire.OwnSchema && (me == nil || !me.Superuser):
		return b.errorf(-1, dberr.ReservedName, "unacceptable schema name \"%s\"", name).
			WithDetail("The server uses this schema to store responses to HTTP requests.")
	case b.hasSchema(name):
		return b.errorf(-1, dberr.DuplicateSchema, "schema \"%s\" already exists", name)
	}
	return nil
}

// planAlterSchema plans ALTER SCHEMA.
func (b *binder) planAlterSchema(p *physical.Prepared, q *ast.AlterSchema) (err error) {
	p.Command = "ALTER SCHEMA"
	x := &catalog.AlterSchema{Name: q.Name, RenameTo: q.RenameTo}
	if err := b.alterSchema(p, x); err != nil {
		return err
	}
	if q.RenameTo != "" {
		return b.checkNewSchemaName(q.RenameTo)
	}
	x.Owner, err = b.resolveRole(q.Owner)
	return err
}

func (b *binder) alterSchema(p *physical.Prepared, x *catalog.AlterSchema) error {
	switch {
	case b.systemSchema(x.Name) || catalog.IsTemp(x.Name):
		return b.errorf(-1, dberr.InsufficientPrivilege, "permission denied: \"%s\" is a system schema", x.Name)
	case b.Snapshot.SchemaNamed(x.Name) == nil:
		return b.noSchema(x.Name, -1)
	}
	p.Changes = []*catalog.Change{{AlterSchema: x}}
	return nil
}

// checkSetSchema checks that SET SCHEMA may move an object from one schema to another.
func (b *binder) checkSetSchema(from, to string) error {
	switch {
	case to != TempAlias && !b.hasSchema(to):
		return b.noSchema(to, -1)
	case catalog.IsTemp(from) || catalog.IsTemp(b.schemaOf(to)):
		return b.unsupportedError(-1, "cannot move objects into or out of temporary schemas")
	case b.systemSchema(to):
		return b.errorf(-1, dberr.InsufficientPrivilege, "permission denied for schema %s", to)
	}
	return nil
}

// setSchema plans SET SCHEMA of a relation.
func (b *binder) setSchema(p *physical.Prepared, c *catalog.Collection, to string) error {
	if c.OwnedBy != nil {
		e := b.unsupportedError(-1, "cannot move an owned sequence into another schema")
		if t := b.Snapshot.Collection(c.OwnedBy.Collection); t != nil {
			e = e.WithDetail("Sequence \"%s\" is linked to table \"%s\".", c.Name, t.Name)
		}
		return e
	}
	p.Changes = []*catalog.Change{{MoveCollection: &catalog.MoveCollection{ID: c.ID, Schema: to}}}
	return b.checkSetSchema(c.Schema, to)
}

// dropSchemas plans DROP SCHEMA.
func (b *binder) dropSchemas(p *physical.Prepared, q *ast.Drop) error {
	var names []string
	for i := range q.Names {
		switch n := &q.Names[i]; {
		case n.Schema != "":
			return b.errorf(n.Pos()+len(n.Schema), dberr.SyntaxError, "syntax error at or near \".\"")
		case b.systemSchema(n.Name):
			return b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop schema %s because it is required by the database system", n.Name)
		case slices.Contains(names, n.Name):
		case b.Snapshot.SchemaNamed(n.Name) != nil:
			if err := b.authorizer().MayDropSchema(n.Name); err != nil {
				return err
			}
			names = append(names, n.Name)
		case q.IfExists:
			addNotice(p, dberr.SuccessfulCompletion, "schema \"%s\" does not exist, skipping", n.Name)
		default:
			return b.noSchema(n.Name, -1)
		}
	}
	within, err := b.emptySchemas(p, names)
	if err != nil {
		return err
	}
	if len(within) > 0 && !q.Cascade {
		return b.dependentsError("schema", names, within)
	}
	for _, name := range names {
		p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Schemas.Drop(name))})
	}
	return nil
}

// dependentsError returns the error for a DROP without CASCADE that has dependents. why has one line
// for each dependent object.
func (b *binder) dependentsError(kind string, names, why []string) error {
	e := b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop desired object(s) because other objects depend on them")
	if len(names) == 1 {
		e = b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop %s %s because other objects depend on it", kind, names[0])
	}
	return e.WithDetail("%s", strings.Join(why, "\n")).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// emptySchemas drops all objects in the given schemas, and their dependents in other schemas. It
// returns one message line for each object that was in the schemas.
func (b *binder) emptySchemas(p *physical.Prepared, schemas []string) (within []string, _ error) {
	var set dropSet
	var lost []string
	for _, e := range b.droppableEntities(catalog.Extensions.Name(), catalog.Types.Name(), catalog.Collections.Name()) {
		if e.Schema == "" || !slices.Contains(schemas, e.Schema) {
			continue
		}
		set.add(e)
		what := b.displayEntity(e)
		if e.Record.Kind == catalog.Extensions.Name() { // PostgreSQL does not qualify extensions.
			what = "extension " + e.Name
		}
		lost, within = append(lost, what), append(within, what+" depends on schema "+e.Schema)
	}
	if set.rewriting {
		return nil, catalog.ErrRewriting
	}
	noticeCascades(p, lost)
	return within, b.dropAll(p, &set, true)
}

// displayName returns a name as messages show it: qualified unless its schema is on the search path.
func (b *binder) displayName(schema, name string) string {
	if slices.Contains(b.SearchPath, schema) {
		return expr.QuoteIdent(name)
	}
	return expr.QuoteIdent(schema) + "." + expr.QuoteIdent(name)
}

// DiscardTemp plans the dropping of all objects in the session's temporary schema. The schema
// itself remains.
func DiscardTemp(c *Context) (*physical.Prepared, error) {
	b, p := newBinder(c, ""), &physical.Prepared{Command: "DISCARD TEMP"}
	if _, err := b.emptySchemas(p, []string{c.Temp.Name}); err != nil {
		return nil, err
	}
	p.Notices = nil
	return b.finishPlan(p)
}
