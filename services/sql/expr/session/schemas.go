package session

import (
	"slices"
	"strings"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/text"
	"nodedb.internal/services/sql/value"
)

// Temporary is implemented by a Session that may have a temporary schema, which is searched
// implicitly.
type Temporary interface {
	TempSchema() string  // empty if there is none
	NamedPath() []string // the part of SearchPath listed in search_path
}

func currentSchema(c *fn.Ctx) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_schema()")
	}
	path := existingSchemas(c, false)
	if len(path) == 0 {
		return null, nil
	}
	return path[0], nil
}

func currentSchemas(c *fn.Ctx, implicit value.Value) (value.Value, error) {
	if c.Session == nil {
		return null, fn.ErrNoSession("current_schemas()")
	}
	return value.NewArray(value.Of(value.Name), existingSchemas(c, implicit.Bool())), nil
}

// existingSchemas returns the schemas in the search path that exist.
func existingSchemas(c *fn.Ctx, implicit bool) (names []value.Value) {
	path := c.Session.SearchPath()
	if t, ok := c.Session.(Temporary); ok && !implicit {
		path = t.NamedPath()
	}
	if implicit && !slices.Contains(path, "pg_catalog") {
		names = append(names, fn.Name("pg_catalog"))
	}
	for _, s := range path {
		if c.Catalog != nil {
			if _, err := c.Catalog.RegOID(value.Regnamespace, text.QuoteIdent(s)); err != nil {
				continue
			}
		}
		names = append(names, fn.Name(s))
	}
	return names
}

func myTempSchema(c *fn.Ctx) (value.Value, error) {
	t, ok := c.Session.(Temporary)
	if !ok || c.Catalog == nil || t.TempSchema() == "" {
		return value.NewInt(value.OID, 0), nil
	}
	oid, err := c.Catalog.RegOID(value.Regnamespace, t.TempSchema())
	return value.NewInt(value.OID, int64(oid)), err
}

func isOtherTempSchema(c *fn.Ctx, oid value.Value) (value.Value, error) {
	t, ok := c.Session.(Temporary)
	if !ok || c.Catalog == nil {
		return falseVal, nil
	}
	name := c.Catalog.RegName(value.Regnamespace, uint32(oid.Int()))
	return value.NewBool(strings.HasPrefix(name, "pg_temp_") && name != t.TempSchema()), nil
}
