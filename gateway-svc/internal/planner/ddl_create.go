package planner

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// addNotice adds a NOTICE that is sent when the statement runs.
func addNotice(p *physical.Prepared, c dberr.Code, format string, args ...any) {
	e := dberr.New(c, format, args...)
	p.Notices = append(p.Notices, rpcclient.Notice{Severity: "NOTICE", SQLState: c.SQLState(), Message: e.Message})
}

// addWarning adds a WARNING.
func addWarning(p *physical.Prepared, c dberr.Code, format string, args ...any) {
	addNotice(p, c, format, args...)
	p.Notices[len(p.Notices)-1].Severity = "WARNING"
}

// tableBuilder holds the state of a CREATE TABLE or CREATE COLLECTION while it is bound.
type tableBuilder struct {
	stmt        *ast.CreateTable
	coll        *catalog.Collection
	keyName     string
	keyAt       int // byte offset of the primary key clause, or -1
	checks      []pendingCheck
	uniques     []ast.Constraint
	foreignKeys []ast.Constraint
	names       map[string]bool // the constraint names in use
	// given holds the columns that come from a query or from a LIKE clause, by column ID.
	given map[uint32]catalog.Column
	likes []*likeClause
}

// planCreateTable plans CREATE TABLE and CREATE COLLECTION.
func (b *binder) planCreateTable(p *physical.Prepared, q *ast.CreateTable) error {
	return b.defineTable(p, q, map[uint32]catalog.Column{})
}

func (b *binder) defineTable(p *physical.Prepared, q *ast.CreateTable, given map[uint32]catalog.Column) error {
	p.Command = "CREATE TABLE"
	if q.Type == ast.Topic {
		p.Command = "CREATE TOPIC"
	} else if q.Collection {
		p.Command = "CREATE COLLECTION"
	}
	schema, err := b.schemaForNewRelation(&q.Name, q.Persistence)
	if err != nil {
		return err
	}
	if err := b.refuseTable(q, schema); err != nil {
		return err
	}
	if b.lookupIn(schema, q.Name.Name) != nil {
		if !q.IfNotExists {
			return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", q.Name.Name)
		}
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", q.Name.Name)
		p.Changes = []*catalog.Change{}
		return nil
	}
	c := &tableBuilder{stmt: q, given: given, keyAt: -1, names: map[string]bool{}, coll: &catalog.Collection{
		Schema: schema, Name: q.Name.Name, Owner: b.User, Engine: catalog.Document, Columns: []catalog.Column{}, OnCommit: onCommits[q.OnCommit],
	}}
	if err := b.expandLikeClauses(c); err != nil {
		return err
	}
	if err := b.setEngine(c); err != nil {
		return err
	}
	if !c.coll.Schemaless {
		if err := b.addColumns(c); err != nil {
			return err
		}
	}
	c.mergeDuplicateKeys()
	if err := b.completePrimaryKey(c); err != nil {
		return err
	}
	if err := placeWith(b, c.coll, q.PlacedWith); err != nil {
		return err
	}
	if err := b.storedColumns(c); err != nil {
		return err
	}
	if err := b.addUniqueConstraints(c); err != nil {
		return err
	}
	if err := b.addForeignKeys(c); err != nil {
		return err
	}
	if err := b.bindChecks(c); err != nil {
		return err
	}
	if err := b.tableOptions(c); err != nil {
		return err
	}
	engines.Of(c.coll).Complete(c.coll)
	p.Changes = []*catalog.Change{{CreateCollection: &catalog.CreateCollection{Collection: *c.coll, IfNotExists: q.IfNotExists}}}
	return nil
}

var onCommits = map[string]catalog.OnCommit{"DROP": catalog.DropTable, "DELETE ROWS": catalog.DeleteRows}

// refuseTable returns an error for table features that NodeDB does not support.
func (b *binder) refuseTable(q *ast.CreateTable, schema string) error {
	switch {
	case len(q.Inherits) > 0:
		return b.unsupportedError(q.Inherits[0].Pos(), "table inheritance is not supported")
	case q.OfType != nil:
		return b.unsupportedError(q.OfType.Pos(), "typed tables are not supported")
	case q.PartitionOf != nil:
		return b.unsupportedError(-1, "PARTITION OF is not supported: tables are sharded automatically")
	case q.PartitionBy != nil && !q.Collection:
		return b.unsupportedError(q.PartitionBy.Pos(), "PARTITION BY %s is not supported: tables are sharded automatically", strings.ToUpper(q.PartitionBy.Strategy)).
			WithHint("Use CREATE COLLECTION ... PARTITION BY (columns) to choose which rows are stored together.")
	case q.OnCommit != "" && !catalog.IsTemp(schema):
		return b.errorf(-1, dberr.InvalidTableDefinition, "ON COMMIT can only be used on temporary tables")
	case q.Using != "" && q.Using != "heap":
		return b.errorf(-1, dberr.UndefinedObject, "access method \"%s\" does not exist", q.Using)
	case q.Tablespace != "" && q.Tablespace != "pg_default":
		return b.errorf(-1, dberr.UndefinedObject, "tablespace \"%s\" does not exist", q.Tablespace)
	}
	return nil
}

// setEngine sets the collection's engine from the TYPE clause.
func (b *binder) setEngine(c *tableBuilder) error {
	q := c.stmt
	if !q.Collection {
		return nil
	}
	switch q.Type {
	case "", "DOCUMENT":
		if !q.HasElements {
			return b.defineSchemaless(c)
		}
	case "DOCUMENT STRICT":
		if !q.HasElements {
			return b.errorf(q.Pos(), dberr.InvalidTableDefinition, "a strict collection requires a column list")
		}
	default:
		e, ok := catalog.EngineOf(q.Type)
		if !ok {
			return b.unsupportedError(q.Pos(), "collections of type %s are not supported", q.Type)
		}
		c.coll.Engine = e
		return engines.Of(c.coll).Define(engineBinder{b}, c.coll, q)
	}
	return nil
}

// defineSchemaless gives a schemaless collection its primary key column, id, and the doc column for all
// other fields.
func (b *binder) defineSchemaless(c *tableBuilder) error {
	id, err := b.implicitCall("gen_random_uuid", nil, -1)
	if err != nil {
		return err
	}
	if id, err = b.coerce(id, textType, expr.Explicit, -1); err != nil {
		return err
	}
	empty, err := value.ParseJSON("{}")
	if err != nil {
		return err
	}
	c.coll.Schemaless = true
	c.coll.Columns = []catalog.Column{
		{ID: 1, Name: "id", Type: textType, NotNull: true, State: catalog.Public, Default: storedExpr(id, "gen_random_uuid()::text")},
		{ID: 2, Name: "doc", Type: jsonbType, NotNull: true, State: catalog.Public, Default: storedExpr(&expr.Const{Value: empty, Typ: jsonbType}, "'{}'::jsonb")},
	}
	c.coll.NextColumn = 3
	c.coll.PrimaryKey = []uint32{1}
	return nil
}

// addColumns adds the declared columns and constraints to the new table.
func (b *binder) addColumns(c *tableBuilder) error {
	q := c.stmt
	if len(q.Columns) > maxColumns {
		return b.errorf(-1, dberr.TooManyColumns, "tables can have at most %d columns", maxColumns)
	}
	for i := range q.Columns {
		d := &q.Columns[i]
		if c.coll.ColumnNamed(d.Name) != nil {
			return b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" specified more than once", d.Name)
		}
		if IsSystemColumn(d.Name) {
			return b.errorf(-1, dberr.DuplicateColumn, "column name \"%s\" conflicts with a system column name", d.Name)
		}
		col, given := c.given[uint32(i+1)]
		if !given {
			var err error
			if col, err = b.columnType(d); err != nil {
				return err
			}
		}
		col.ID = uint32(i + 1)
		c.coll.Columns = append(c.coll.Columns, col)
		c.coll.NextColumn = col.ID + 1
	}
	for i := range q.Columns {
		d := &q.Columns[i]
		for k := range d.Constraints {
			if err := b.columnConstraint(c, d, &c.coll.Columns[i], &d.Constraints[k]); err != nil {
				return err
			}
		}
	}
	for i := range q.Constraints {
		if err := b.tableConstraint(c, &q.Constraints[i]); err != nil {
			return err
		}
	}
	for _, l := range c.likes {
		l.copySeriesRoles(c.coll)
		if err := b.likeConstraints(c, l); err != nil {
			return err
		}
	}
	return nil
}

// IsSystemColumn reports whether a name is reserved for one of PostgreSQL's system columns.
func IsSystemColumn(name string) bool {
	switch name {
	case "tableoid", "cmax", "xmax", "cmin", "xmin", "ctid":
		return true
	}
	return false
}

// columnType creates a column from the name and type in a column definition.
func (b *binder) columnType(d *ast.ColumnDef) (catalog.Column, error) {
	col := catalog.Column{Name: d.Name, State: catalog.Public}
	if d.Tag {
		col.SeriesRole = catalog.TagRole
	}
	if d.Type == nil {
		return col, b.errorf(d.Pos(), dberr.SyntaxError, "column \"%s\" has no type", d.Name)
	}
	if ok, err := b.serialColumn(d, &col); ok {
		return col, err
	}
	declared, err := b.declaredType(d.Type)
	if err != nil {
		return col, err
	}
	if err := b.checkStorable(d.Name, declared.Type, d.Pos(), d.Type.Pos()); err != nil {
		return col, err
	}
	if d.Collation != nil {
		if _, err := b.bindCollate(&scope{}, &ast.Collate{At: d.Collation.At, X: &ast.Literal{Kind: ast.StringLiteral}, Name: *d.Collation}); err != nil {
			return col, err
		}
		if t := declared.Type; t.Category() != 'S' && (t.Kind != value.Array || t.ElemType().Category() != 'S') {
			return col, b.errorf(d.Collation.Pos(), dberr.DatatypeMismatch, "collations are not supported by type %s", value.FormatType(t.Bare()))
		}
		col.Collation = d.Collation.Name
	}
	col.Type, col.Domain = declared.Type, declared.Domain
	return col, checkColumnStorage(d, col.Type)
}

// checkStorable returns an error if columns cannot have type t.
func (b *binder) checkStorable(column string, t value.Type, columnAt, typeAt int) error {
	switch t.Kind {
	case value.Unknown, value.Record, value.Void, value.AnyElement, value.AnyArray, value.Any, value.Trigger, value.Internal, value.CString:
		if t.Ref == 0 {
			return b.errorf(columnAt, dberr.InvalidTableDefinition, "column \"%s\" has pseudo-type %s", column, value.FormatType(t))
		}
	case value.Inet:
		return b.unsupportedError(typeAt, "columns of type %s are not supported", value.FormatType(t))
	}
	return nil
}

// completePrimaryKey completes the primary key and the partition key. A table without a primary key
// gets a hidden one.
func (b *binder) completePrimaryKey(c *tableBuilder) error {
	coll := c.coll
	if len(coll.PrimaryKey) == 0 {
		if err := engines.Of(coll).CheckUse(coll, engine.NoPrimaryKey); err != nil {
			return b.withPosition(err, c.stmt.Pos())
		}
		coll.HiddenKey, coll.PrimaryKey = true, []uint32{catalog.RowID}
	} else {
		for _, id := range coll.PrimaryKey {
			coll.Column(id).NotNull = true
		}
		coll.PrimaryKeyName = c.keyName
		if c.keyName == "" {
			coll.PrimaryKeyName = chooseName(coll.Name, "", "pkey", func(n string) bool { return b.relationExists(coll.Schema, n) })
		}
		c.names[coll.PrimaryKeyName] = true
	}
	if c.stmt.PartitionBy == nil {
		return nil
	}
	for i := range c.stmt.PartitionBy.Parts {
		part := &c.stmt.PartitionBy.Parts[i]
		col := coll.ColumnNamed(part.Column)
		if part.Expr != nil || col == nil {
			return b.errorf(part.Pos(), dberr.UndefinedColumn, "column \"%s\" named in partition key does not exist", part.Column)
		}
		if coll.HiddenKey || !coll.IsKey(col.ID) {
			return b.errorf(part.Pos(), dberr.InvalidTableDefinition, "partition column \"%s\" must be part of the primary key", col.Name)
		}
		coll.PartitionBy = append(coll.PartitionBy, col.ID)
	}
	return nil
}

// tableOptions processes the WITH (...) clause. PostgreSQL's storage parameters are accepted and
// ignored.
func (b *binder) tableOptions(c *tableBuilder) error {
	for i := range c.stmt.With {
		o := &c.stmt.With[i]
		switch known, err := engines.Of(c.coll).SetOption(engineBinder{b}, c.coll, o); {
		case err != nil:
			return err
		case known:
		default:
			if err := checkTableParameter(o); err != nil {
				return err
			}
		}
	}
	return nil
}
