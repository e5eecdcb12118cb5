package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// TempAlias is the name by which every session can refer to its own temporary schema.
const TempAlias = "pg_temp"

// schemaOf returns the schema that a qualifier refers to. It resolves TempAlias.
func (b *binder) schemaOf(written string) string {
	if written == TempAlias && b.Temp.Name != "" {
		return b.Temp.Name
	}
	return written
}

// searchedSchemas returns the schemas in which to look for a name with the given qualifier, which
// may be empty. The result includes schemas that do not exist, because a plan also depends on names
// that were not found.
func (b *binder) searchedSchemas(qualifier string) []string {
	if qualifier == "" {
		return b.SearchPath
	}
	return []string{b.schemaOf(qualifier)}
}

// willFind reports whether the name n will resolve to the table c once c has been created.
func (b *binder) willFind(n *ast.Name, c *catalog.Collection) bool {
	schemas := b.searchedSchemas(n.Schema)
	first := slices.IndexFunc(schemas, func(s string) bool { return s == c.Schema || b.lookupIn(s, n.Name) != nil })
	return n.Name == c.Name && (first >= 0 && schemas[first] == c.Schema || n.Schema == "" && b.needsTemp)
}

// hasSchema reports whether the schema exists.
func (b *binder) hasSchema(name string) bool {
	return b.systemSchema(name) || b.Snapshot.SchemaNamed(b.schemaOf(name)) != nil
}

// systemSchema reports whether statements must not change a schema or create objects in it.
func (b *binder) systemSchema(name string) bool {
	return b.Virtual != nil && b.Virtual.HasSchema(name) || name == catalog.EventSchema && !b.Internal
}

// isOtherSessionsTemp reports whether schema is the temporary schema of another session.
func (b *binder) isOtherSessionsTemp(schema string) bool {
	return catalog.IsTemp(schema) && schema != b.Temp.Name
}

func (b *binder) noSchema(name string, offset int) error {
	return b.errorf(offset, dberr.InvalidSchemaName, "schema \"%s\" does not exist", name)
}

// schemaForNewObject returns the schema for a new object, and checks the CREATE privilege on it.
func (b *binder) schemaForNewObject(n *ast.Name) (string, error) {
	schema, err := b.creationSchema(n)
	if err != nil {
		return "", err
	}
	return schema, b.withPosition(b.authorizer().MayCreateIn(schema), n.Pos())
}

// creationSchema returns the schema for a new object. The session's temporary schema is created
// together with the first object in it.
func (b *binder) creationSchema(n *ast.Name) (string, error) {
	schema := b.schemaOf(n.Schema)
	if schema == "" {
		named := b.SearchPath[b.Implied:]
		i := slices.IndexFunc(named, func(s string) bool { return b.hasSchema(s) || catalog.IsTemp(s) })
		if i < 0 {
			return "", b.errorf(n.Pos(), dberr.InvalidSchemaName, "no schema has been selected to create in")
		}
		schema = named[i]
	}
	switch {
	case schema == b.Temp.Name && b.Restricted:
		return "", b.errorf(-1, dberr.InsufficientPrivilege, "cannot create temporary table within security-restricted operation")
	case schema == b.Temp.Name:
		b.needsTemp = !b.hasSchema(schema)
	case !b.hasSchema(schema):
		return "", b.noSchema(schema, n.Pos())
	case b.isOtherSessionsTemp(schema):
		return "", b.errorf(n.Pos(), dberr.InvalidTableDefinition, "cannot create relations in temporary schemas of other sessions")
	case b.systemSchema(schema):
		return "", b.errorf(-1, dberr.InsufficientPrivilege, "permission denied to create \"%s.%s\"", schema, n.Name).
			WithDetail("System catalog modifications are currently disallowed.")
	}
	return schema, nil
}

// schemaForNewRelation is like schemaForNewObject for a relation that may be declared TEMPORARY.
func (b *binder) schemaForNewRelation(n *ast.Name, how ast.Persistence) (string, error) {
	if how == ast.Temporary && n.Schema == "" {
		n = &ast.Name{At: n.At, Schema: TempAlias, Name: n.Name}
	}
	schema, err := b.schemaForNewObject(n)
	switch {
	case err != nil:
	case how == ast.Temporary && !catalog.IsTemp(schema):
		err = b.errorf(n.Pos(), dberr.InvalidTableDefinition, "cannot create temporary relation in non-temporary schema")
	case how == ast.Unlogged && catalog.IsTemp(schema):
		err = b.errorf(n.Pos(), dberr.InvalidTableDefinition, "only temporary relations may be created in temporary schemas")
	}
	return schema, err
}
