package pgcatalog

import (
	"cmp"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// ownerOID returns the OID of an owner. If the role no longer exists, it returns that of the first
// superuser.
func ownerOID(snap *catalog.Snapshot, name string) uint32 { return uint32(snap.OwnerID(name)) }

// classRow returns the columns of pg_class that all kinds of relation share.
func classRow(oid catalog.ID, name, kind string, schema, owner uint32) cols {
	return cols{
		"oid": oid, "relname": name, "relnamespace": schema, "relowner": owner, "relkind": kind,
		"relfilenode": oid, "reltuples": -1, "relpersistence": "p", "relispopulated": true, "relreplident": "n",
	}
}

func systemClasses(m *rowGenerator) error {
	for _, t := range m.t.of.list {
		c := classRow(t.id, t.name, t.kind, systemSchemaOID(t.schema), firstSuperuser)
		c["relnatts"] = len(t.columns)
		c["relhasrules"] = t.kind == "v"
		if t.kind == "r" {
			c["relam"] = heapOID
		} else {
			c["relfilenode"] = 0
		}
		if err := m.emitRow(c); err != nil {
			return err
		}
	}
	return nil
}

func systemSchemaOID(schema string) uint32 {
	if schema == information {
		return infoOID
	}
	return pgCatalogOID
}

func generateClasses(m *rowGenerator) error {
	defer m.markTemporary()()
	snap := m.v.Snapshot
	for _, c := range m.relationsWithIndexes("oid") {
		owner, schema := ownerOID(snap, c.Owner), namespaceOID(snap, c.Schema)
		if c.IsSequence() {
			if err := m.sequenceClass(c, schema, owner); err != nil {
				return err
			}
			continue
		}
		if m.mayMatch("relname", c.Name) {
			r := classRow(c.ID, c.Name, "r", schema, owner)
			r["relam"], r["relreplident"] = heapOID, "d"
			r["relnatts"] = int(c.NextColumn) - 1
			r["reltype"], r["relacl"] = c.RowTypeID(), m.objects().aclOf(relationSecurable(c))
			r["relrowsecurity"], r["relforcerowsecurity"] = c.RowSecurity, c.ForceRowSecurity
			r["relchecks"] = len(checksOf(c))
			if m.v.Sizes != nil {
				r["reltuples"] = int(m.v.Sizes.Rows(c.ID))
			}
			r["relhasindex"] = !c.HiddenKey || len(c.Indexes) > 0
			r["relhastriggers"] = len(c.Triggers)+len(c.ForeignKeys) > 0 || m.objects().hasChildren(c.ID) // PostgreSQL implements foreign keys with triggers
			if c.View != nil {
				viewClass(r, c)
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
		for _, x := range indexesOf(c) {
			if !m.mayMatch("relname", x.name) {
				continue
			}
			r := classRow(x.id, x.name, "i", schema, owner)
			r["relam"], r["relnatts"] = m.t.of.methods()[x.method], len(x.parts)
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// systemAttributes generates the rows of pg_attribute for the system tables.
func systemAttributes(m *rowGenerator) error {
	for _, t := range m.t.of.list {
		if err := m.emitAttributes(t.id, t.columns); err != nil {
			return err
		}
	}
	return nil
}

func (m *rowGenerator) emitAttributes(rel catalog.ID, columns []physical.VirtualColumn) error {
	for i, c := range columns {
		a := m.attributeRow(rel, i+1, c.Name, c.Type)
		a["attnotnull"] = c.NotNull
		if err := m.emitRow(a); err != nil {
			return err
		}
	}
	return nil
}

// attributeRow returns the columns of pg_attribute that follow from a column's name and type.
func (m *rowGenerator) attributeRow(rel catalog.ID, number int, name string, t value.Type) cols {
	p := m.t.of.physicalOf(t)
	dims := 0
	if t.Kind == value.Array {
		dims = 1
	}
	return cols{
		"attrelid": rel, "attname": name, "atttypid": t.OID(), "attstattarget": -1, "attlen": int(t.Size()),
		"attnum": number, "attndims": dims, "attcacheoff": -1, "atttypmod": int(t.Typmod()), "attbyval": p.byValue,
		"attalign": p.align, "attstorage": p.storage, "attislocal": true, "attcollation": p.collation,
	}
}

// emitDroppedColumn emits a placeholder for a column that has been dropped or is not public yet,
// because pg_dump does not accept gaps in the column numbers.
func (m *rowGenerator) emitDroppedColumn(rel catalog.ID, number int) error {
	a := m.attributeRow(rel, number, "........pg.dropped."+strconv.Itoa(number)+"........", value.Of(value.Int4))
	a["atttypid"], a["attstattarget"], a["attisdropped"] = 0, 0, true
	return m.emitRow(a)
}

func generateAttributes(m *rowGenerator) error {
	for _, c := range m.relationsWithIndexes("attrelid") {
		if c.IsSequence() {
			if err := m.emitAttributes(c.ID, physical.SequenceColumns); err != nil {
				return err
			}
			continue
		}
		for id := uint32(1); id < c.NextColumn; id++ {
			col := c.Column(id)
			if col == nil || col.State != catalog.Public {
				if err := m.emitDroppedColumn(c.ID, int(id)); err != nil {
					return err
				}
				continue
			}
			a := m.declaredAttribute(c.ID, col)
			a["attnotnull"] = col.NotNull || c.IsKey(col.ID)
			a["atthasdef"] = defaultOf(col) != nil
			a["atthasmissing"] = col.Missing != nil
			a["attacl"] = m.objects().aclOf(relationSecurable(c).withColumn(id))
			if col.Generated != nil {
				a["attgenerated"] = "s"
			}
			switch col.Identity {
			case catalog.Always:
				a["attidentity"] = "a"
			case catalog.ByDefault:
				a["attidentity"] = "d"
			}
			if err := m.emitRow(a); err != nil {
				return err
			}
		}
		for _, x := range indexesOf(c) {
			for i, p := range x.parts {
				if err := m.emitRow(m.attributeRow(x.id, i+1, p.name, p.typ)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// defaultOID returns the OID of a column's default. It has to be unique only within pg_attrdef.
func defaultOID(c *catalog.Collection, column uint32) uint32 {
	return 1<<31 | (uint32(c.ID)<<11|column)&(1<<31-1)
}

func generateDefaults(m *rowGenerator) error {
	for _, c := range m.collections("adrelid") {
		for i := range c.Columns {
			col := &c.Columns[i]
			e := defaultOf(col)
			if e == nil || col.State != catalog.Public {
				continue
			}
			err := m.emitRow(cols{"oid": defaultOID(c, col.ID), "adrelid": c.ID, "adnum": int(col.ID), "adbin": m.nodeTree(c, col)})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// defaultOf returns a column's default as the catalogs show it, or nil if there is none. The
// nextval call of a serial column counts as a default, but that of an identity column does not.
func defaultOf(col *catalog.Column) *catalog.Expr {
	switch {
	case col.Generated != nil:
		return col.Generated
	case col.Default == nil && col.Sequence != 0 && col.Identity == catalog.NoIdentity:
		return serialDefault(col.Sequence)
	case col.Domain == 0 && col.Default != nil && strings.EqualFold(col.Default.SQL, "NULL"):
		return nil
	}
	return col.Default
}

func (m *rowGenerator) nodeTree(c *catalog.Collection, col *catalog.Column) value.Value {
	return expr.NodeTree(m.defaultText(c, col, false), m.defaultText(c, col, true))
}

func (m *rowGenerator) defaultText(c *catalog.Collection, col *catalog.Column, pretty bool) string {
	return defaultText(c, col, m.objects(), pretty)
}

// defaultText returns the text of a column's default.
func defaultText(c *catalog.Collection, col *catalog.Column, names expr.Catalog, pretty bool) string {
	if col.Generated != nil {
		return deparse(names, c, col.Generated, pretty)
	}
	e := defaultOf(col)
	if s, ok := deparseWithCurrentNames(c, e, names, pretty); ok {
		return s
	}
	x, _, err := expr.Decode(e.Bound)
	for k, ok := x.(*expr.Cast); ok && !k.Explicit && e.Collations == nil; k, ok = x.(*expr.Cast) {
		x = k.X // PostgreSQL does not show the implicit cast to the column's type
	}
	if err == nil && (groupOf(x) == arith || groupOf(x) == op || isPlainCall(x, e.SQL)) {
		s := deparse(names, c, &catalog.Expr{SQL: e.SQL, Bound: expr.Append(nil, x), Collations: e.Collations}, pretty)
		for _, cast := range []bool{x.Type().Kind != col.Type.Kind, col.Type.Mod != 0} {
			if cast && pretty && groupOf(x) != atom { // PostgreSQL keeps the parentheses of hidden casts
				s = "(" + s + ")"
			}
		}
		return s
	}
	return literalText(afterDefault(e.SQL), col.Type)
}

// deparseWithCurrentNames renders a default that refers to relations, user-defined types, user-defined
// functions or functions of extensions. The stored SQL text cannot be used, because those objects may have been
// renamed.
func deparseWithCurrentNames(c *catalog.Collection, x *catalog.Expr, names expr.Catalog, pretty bool) (string, bool) {
	e, rest, err := expr.Decode(x.Bound)
	if err != nil || len(rest) > 0 || len(relationsOf(e)) == 0 && !hasDefined(e) && !callsExtension(e) && !expr.HasInvoke(e) {
		return "", false
	}
	var parent expr.Expr
	if k, ok := e.(*expr.Cast); ok && !k.Explicit {
		e, parent = k.X, k // PostgreSQL does not show the implicit cast to the column's type
	}
	d := deparser{table: c, pretty: pretty, names: names}
	d.writeExpr(e, parent)
	return d.b.String(), !d.unknown
}

// literalText returns the text of a default as it was written. As in PostgreSQL, it adds a cast to
// a string literal or a negative number, which clients rely on to recognize them.
func literalText(s string, t value.Type) string {
	if strings.HasPrefix(s, "B'") && strings.Count(s, "'") == 2 && s[len(s)-1] == '\'' {
		return s[1:] + `::"bit"`
	}
	if digits, negative := strings.CutPrefix(s, "-"); negative && digits != "" && strings.Trim(digits, "0123456789.") == "" {
		switch _, err := strconv.ParseInt(s, 10, 32); {
		case strings.Contains(s, "."):
			return "'" + s + "'::numeric"
		case err != nil:
			return "'" + s + "'::bigint"
		}
		return "'" + s + "'::integer"
	}
	if len(s) < 2 || s[0] != '\'' || s[len(s)-1] != '\'' || strings.Contains(strings.ReplaceAll(s[1:len(s)-1], "''", ""), "'") {
		return s
	}
	switch t.Kind {
	case value.Int2, value.Int4, value.Int8, value.Bool:
		v, err := value.Parse(t, s[1:len(s)-1], nil)
		if err != nil {
			return s
		}
		if t.Kind == value.Bool {
			return strconv.FormatBool(v.Bool())
		}
		return value.TextOf(v, nil)
	}
	return s + "::" + new(deparser).typeName(t.Bare())
}

// generateDescriptions generates the rows of pg_description.
func generateDescriptions(m *rowGenerator) error {
	put := func(class int, oid catalog.ID, sub uint32, text string) error {
		if text == "" {
			return nil
		}
		return m.emitRow(cols{"objoid": oid, "classoid": class, "objsubid": sub, "description": text})
	}
	add := func(oid catalog.ID, sub uint32, text string) error { return put(classOID, oid, sub, text) }
	tables := m.relationsWithIndexes("objoid")
	if len(tables) == 0 {
		tables = m.relations("") // The OID may be that of a constraint or a policy.
	}
	for _, c := range tables {
		if err := add(c.ID, 0, c.Comment); err != nil {
			return err
		}
		for i := range c.Columns {
			if c.Columns[i].State != catalog.Public {
				continue
			}
			if err := add(c.ID, c.Columns[i].ID, c.Columns[i].Comment); err != nil {
				return err
			}
		}
		for _, x := range indexesOf(c) {
			if err := add(x.id, 0, x.comment); err != nil {
				return err
			}
			if err := put(constraintOID, x.constraint, 0, x.constraintComment); err != nil {
				return err
			}
		}
		for i := range c.Triggers {
			if err := put(triggerOID, c.Triggers[i].ID, 0, c.Triggers[i].Comment); err != nil {
				return err
			}
		}
		for i := range c.Policies {
			if err := put(policyOID, c.Policies[i].ID, 0, c.Policies[i].Comment); err != nil {
				return err
			}
		}
		for i := range c.ForeignKeys {
			if err := put(constraintOID, c.ForeignKeys[i].ID, 0, c.ForeignKeys[i].Comment); err != nil {
				return err
			}
		}
		for i := range c.Checks {
			if err := put(constraintOID, c.Checks[i].ID, 0, c.Checks[i].Comment); err != nil {
				return err
			}
		}
	}
	return objectCommentRows(m)
}

func generateConstraints(m *rowGenerator) error {
	snap := m.v.Snapshot
	for _, c := range m.collections("conrelid") {
		base := func(oid catalog.ID, name, typ string, key []int64) cols {
			return cols{
				"oid": oid, "conname": name, "connamespace": namespaceOID(snap, c.Schema), "contype": typ,
				"convalidated": true, "conrelid": c.ID, "confupdtype": " ", "confdeltype": " ", "confmatchtype": " ",
				"conislocal": true, "conkey": key,
			}
		}
		for _, x := range indexesOf(c) {
			if x.constraint == 0 {
				continue
			}
			kind := "u"
			if x.primary {
				kind = "p"
			}
			r := base(x.constraint, x.name, kind, x.columnNumbers())
			r["conindid"], r["connoinherit"], r["condeferrable"], r["condeferred"] = x.id, true, x.deferrable, x.deferred
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
		for i := range c.ForeignKeys {
			k := &c.ForeignKeys[i]
			parent := snap.Collection(k.Parent)
			if parent == nil {
				continue
			}
			from, to := foreignKeyColumns(k, parent)
			r := base(k.ID, k.Name, "f", columnNumbers(from))
			r["convalidated"], r["condeferrable"], r["condeferred"] = !k.NotValid, k.Deferrable, k.Deferred
			r["confrelid"], r["conindid"], r["confkey"], r["connoinherit"] = parent.ID, cmp.Or(k.Index, parent.PrimaryKeyID), columnNumbers(to), true
			r["confupdtype"], r["confdeltype"], r["confmatchtype"] = refLetters[k.OnUpdate], refLetters[k.OnDelete], "s"
			if k.MatchFull {
				r["confmatchtype"] = "f"
			}
			if len(k.SetColumns) > 0 {
				r["confdelsetcols"] = columnNumbers(k.SetColumns)
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
		if err := m.triggerConstraints(c, base); err != nil {
			return err
		}
		for _, k := range checksOf(c) {
			r := base(k.ID, k.Name, "c", columnsOf(&k.Expr))
			r["conbin"] = expr.NodeTree(inParens(deparse(m.objects(), c, &k.Expr, false), false), deparse(m.objects(), c, &k.Expr, true))
			r["convalidated"] = k.Valid()
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// columnsOf returns the columns that a stored expression refers to, in order of first appearance.
func columnsOf(x *catalog.Expr) []int64 {
	e, _, err := expr.Decode(x.AsWritten())
	if err != nil {
		return nil
	}
	seen := map[int64]bool{}
	ns := []int64{}
	expr.Columns(e, func(c *expr.Column) {
		if n := int64(c.Index); !seen[n] {
			seen[n] = true
			ns = append(ns, n)
		}
	})
	return ns
}
