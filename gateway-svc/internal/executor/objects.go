package executor

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// objectColumns returns the result columns of a SHOW command that lists objects.
func objectColumns(s *ast.ShowObjects) []rpcclient.Column {
	names := loginLists[s.What].columns
	switch s.What {
	case "COLLECTIONS", "TABLES":
		names = []string{"schema", "name", "type", "owner"}
	case "INDEXES":
		names = []string{"schema", "table", "name", "columns", "unique", "state"}
	case "TOPICS":
		names = []string{"schema", "name", "owner", "retention"}
	case "CONSUMER GROUPS":
		names = []string{"schema", "source", "name", "owner", "partitions", "lease"}
	case "USERS", "ROLES":
		names = []string{"name", "superuser"}
	case "GRANTS":
		names = grantColumns
	case "CHANGE STREAMS":
		names = streamListColumns
	case "SHARDS":
		names = []string{"shard", "first", "last", "epoch", "replicas"}
	case "DATABASES", "SCHEMAS":
		names = []string{"name"}
	}
	return textColumns(names...)
}

// showObjects runs SHOW COLLECTIONS and the related commands.
func (x *execution) showObjects(ctx context.Context, s *ast.ShowObjects) error {
	cols := objectColumns(s)
	if len(cols) == 0 {
		return unsupportedError("SHOW " + s.What)
	}
	t := newTable(cols...)
	if _, ok := loginLists[s.What]; ok {
		return x.showLogins(t, s.What)
	}
	snap := x.view.snap
	switch s.What {
	case "COLLECTIONS", "TABLES":
		for _, c := range x.visibleCollections() {
			if c.Kind() == "table" {
				t.add(c.Schema, c.Name, engineName(c), c.Owner)
			}
		}
	case "INDEXES":
		list := x.visibleCollections()
		if s.On != nil {
			c, err := x.view.resolveTable(ctx, *s.On)
			if err == nil {
				err = x.mayKnow(c)
			}
			if err != nil {
				return err
			}
			list = []*catalog.Collection{c}
		}
		for _, c := range list {
			addIndexRows(t, c)
		}
	case "TOPICS":
		x.showTopics(t)
	case "CONSUMER GROUPS":
		if err := x.showGroups(ctx, t, s.On); err != nil {
			return err
		}
	case "USERS", "ROLES":
		for _, u := range snap.Users() {
			t.add(u.Name, strconv.FormatBool(u.Superuser))
		}
	case "GRANTS":
		if s.On != nil {
			return unsupportedError("SHOW GRANTS ON")
		}
		if err := x.showGrants(t, s.For); err != nil {
			return err
		}
	case "SHARDS":
		if !x.hasPredefinedRole(catalog.Monitor) {
			return dberr.New(dberr.InsufficientPrivilege, "must be superuser or have privileges of pg_monitor to look at the cluster")
		}
		for _, d := range snap.Shards() {
			t.add(strconv.Itoa(int(d.ID)), strconv.Itoa(int(d.First)), strconv.Itoa(int(d.Last)),
				strconv.FormatUint(d.Epoch, 10), strings.Join(d.Replicas, ", "))
		}
	case "CHANGE STREAMS":
		x.listStreams(t)
	case "DATABASES":
		t.add(x.view.Database())
	case "SCHEMAS":
		for _, n := range snap.Schemas() {
			if !catalog.IsTemp(n.Name) {
				t.add(n.Name)
			}
		}
	}
	return x.sendTable(t, "SHOW")
}

// engineName returns the collection's type as CREATE COLLECTION spells it.
func engineName(c *catalog.Collection) string {
	switch {
	case c.Engine.Word() != "":
		return c.Engine.Word()
	case c.Schemaless:
		return "document"
	}
	return "document strict"
}

func addIndexRows(t *table, c *catalog.Collection) {
	names := func(ids []uint32) string {
		var all []string
		for _, id := range ids {
			if col := c.Column(id); col != nil {
				all = append(all, col.Name)
			}
		}
		return strings.Join(all, ", ")
	}
	if !c.HiddenKey {
		t.add(c.Schema, c.Name, c.PrimaryKeyName, names(c.PrimaryKey), "yes", string(catalog.Public))
	}
	for i := range c.Indexes {
		x := &c.Indexes[i]
		var parts []string
		for _, p := range x.Parts {
			if p.Expr != nil {
				parts = append(parts, "("+p.Expr.SQL+")")
			} else {
				parts = append(parts, names([]uint32{p.Column}))
			}
		}
		unique := "no"
		if x.Unique {
			unique = "yes"
		}
		t.add(c.Schema, c.Name, x.Name, strings.Join(parts, ", "), unique, string(x.State))
	}
}

var describeColumns = []rpcclient.Column{
	textColumn("column"), textColumn("type"), textColumn("nullable"), textColumn("default"), textColumn("key"),
}

// enforcesUnique reports whether an index enforces that a single column is unique across all rows.
func enforcesUnique(x *catalog.Index, column uint32) bool {
	return x.Enforced() && x.Where == nil && len(x.Parts) == 1 && x.Parts[0].Column == column
}

// describeTable runs DESCRIBE.
func (x *execution) describeTable(ctx context.Context, s *ast.Describe) error {
	c, err := x.view.resolveTable(ctx, s.Name)
	if err == nil {
		err = x.mayKnow(c)
	}
	if err != nil {
		return err
	}
	t := newTable(describeColumns...)
	if c.IsSequence() {
		for _, col := range physical.SequenceColumns {
			t.add(col.Name, value.FormatType(col.Type), "no", "", "")
		}
	}
	objects := x.objects()
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.State != catalog.Public {
			continue
		}
		nullable, def, key := "yes", "", ""
		if col.NotNull {
			nullable = "no"
		}
		if objects != nil {
			def, _ = objects.Definition("pg_get_expr", uint32(c.ID), int(col.ID), true)
		}
		switch col.Identity {
		case catalog.Always:
			def = "generated always as identity"
		case catalog.ByDefault:
			def = "generated by default as identity"
		}
		switch {
		case !c.HiddenKey && c.IsKey(col.ID):
			key = "primary key"
		case col.SeriesRole != catalog.FieldRole:
			key = string(col.SeriesRole)
		case slices.ContainsFunc(c.Indexes, func(x catalog.Index) bool { return enforcesUnique(&x, col.ID) }):
			key = "unique"
		}
		typ := value.FormatType(col.Type)
		if col.Domain != 0 || col.Type.Ref != 0 {
			typ = shownTypes{x.view.snap, objects}.TypeName(uint32(col.TypeOID()))
		}
		t.add(col.Name, typ, nullable, def, key)
	}
	return x.sendTable(t, "DESCRIBE")
}
