package pgcatalog

import (
	"maps"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

const typeClassOID = 1247 // pg_type

// typeSources returns the sources of the rows for user-defined types, by table name.
func typeSources() map[string]source {
	return map[string]source{
		"pg_type":        pgTypes,
		"pg_enum":        eachType(catalog.Enum, enumLabels),
		"pg_class":       eachType(catalog.Composite, compositeClass),
		"pg_attribute":   eachType(catalog.Composite, compositeAttributes),
		"pg_constraint":  eachType(catalog.Domain, domainConstraints),
		"pg_description": eachType("", typeDescriptions),
		"pg_depend":      typeDependencies,

		"information_schema.attributes":          eachType(catalog.Composite, infoAttributes),
		"information_schema.check_constraints":   eachType(catalog.Domain, infoDomainChecks),
		"information_schema.column_domain_usage": infoDomainUsage,
		"information_schema.domain_constraints":  eachType(catalog.Domain, infoDomainConstraints),
		"information_schema.domains":             eachType(catalog.Domain, infoDomain),
		"information_schema.user_defined_types":  eachType(catalog.Composite, infoComposite),
	}
}

// withSources adds more sources to all. In each table, they run after the existing source.
func withSources(all, more map[string]source) map[string]source {
	for name, then := range more {
		first := all[name]
		all[name] = func(m *rowGenerator) error {
			if first != nil {
				if err := first(m); err != nil {
					return err
				}
			}
			return then(m)
		}
	}
	return all
}

// eachType returns a source that emits the result of rows for each type of the given form, or for
// every type if form is empty.
func eachType(form catalog.Form, rows func(*rowGenerator, *catalog.Type) []cols) source {
	return func(m *rowGenerator) error {
		for _, t := range catalog.Types.All(m.v.Snapshot) {
			if form != "" && t.Form != form || m.t.schema == information && !m.canSee(typeSecurable(t), anyRight) {
				continue
			}
			if err := m.emitEach(rows(m, t)...); err != nil {
				return err
			}
		}
		return nil
	}
}

func (m *rowGenerator) emitEach(rows ...cols) error {
	for _, r := range rows {
		if err := m.emitRow(r); err != nil {
			return err
		}
	}
	return nil
}

func arrayName(t *catalog.Type) string { return value.TruncateName("_" + t.Name) }

// pgTypes generates the rows of pg_type for vectors, user-defined types, table row types and their
// array types.
func pgTypes(m *rowGenerator) error {
	if err := vectorTypes(m); err != nil {
		return err
	}
	var all []*catalog.Type
	if v, ok := m.requiredValue("oid"); ok && v.Kind() == value.OID {
		id, _ := catalog.ElemOID(catalog.ID(v.Int()))
		all = append(all, m.v.Snapshot.Type(id))
	} else {
		all = catalog.Types.All(m.v.Snapshot)
		for _, c := range m.v.Snapshot.Collections() {
			all = append(all, c.RowType())
		}
	}
	for _, t := range all {
		if t != nil && (m.mayMatch("typname", t.Name) || m.mayMatch("typname", arrayName(t))) {
			if err := m.emitEach(m.typeRows(t)); err != nil {
				return err
			}
		}
	}
	return nil
}

// typeFunctions holds the OIDs of typinput, typoutput, typreceive and typsend for each typcategory.
var typeFunctions = map[byte][4]uint32{'E': {3506, 3507, 3532, 3533}, 'C': {2290, 2291, 2402, 2403}, 'A': {750, 751, 2400, 2401}}

const domainIn, domainRecv, arraySubscripts = 2597, 2598, 6179

func (m *rowGenerator) typeRows(t *catalog.Type) (self, array cols) {
	row := func(oid catalog.ID, name, typtype string, of value.Type) cols {
		p := m.t.of.physicalOf(of)
		io, ok := typeFunctions[of.Category()]
		if !ok {
			io[1], io[3] = p.output, p.send
		}
		return cols{
			"oid": oid, "typname": name, "typnamespace": namespaceOID(m.v.Snapshot, t.Schema), "typowner": ownerOID(m.v.Snapshot, t.Owner),
			"typlen": int(of.Size()), "typbyval": p.byValue, "typtype": typtype, "typcategory": string(of.Category()),
			"typisdefined": true, "typdelim": ",", "typalign": p.align, "typstorage": p.storage, "typtypmod": -1,
			"typinput": io[0], "typoutput": io[1], "typreceive": io[2], "typsend": io[3],
		}
	}
	col, _ := t.Column(false)
	self, array = row(t.ID, t.Name, string(t.Form[:1]), col.Type), row(t.ID+1, arrayName(t), "b", col.Type.ArrayType())
	self["typarray"], self["typrelid"] = t.ID+1, t.Relation()
	self["typacl"] = m.objects().aclOf(typeSecurable(t))
	array["typelem"], array["typsubscript"] = t.ID, arraySubscripts
	if t.Form == catalog.Domain {
		base := &t.Columns[0]
		a := m.declaredAttribute(0, base)
		maps.Copy(self, cols{
			"typinput": domainIn, "typreceive": domainRecv, "typnotnull": base.NotNull, "typbasetype": a["atttypid"],
			"typtypmod": a["atttypmod"], "typndims": a["attndims"], "typcollation": a["attcollation"],
		})
		array["typcollation"] = a["attcollation"]
		if defaultOf(base) != nil {
			self["typdefaultbin"], self["typdefault"] = m.nodeTree(t.AsTable(), base), m.defaultText(t.AsTable(), base, false)
		}
	}
	return self, array
}

// declaredAttribute is like attribute for a column that may have a domain type or a collation.
func (m *rowGenerator) declaredAttribute(rel catalog.ID, col *catalog.Column) cols {
	a := m.attributeRow(rel, int(col.ID), col.Name, col.Type)
	a["attcollation"] = m.t.of.collationOf(col.Type, col.Collation)
	if id, array := catalog.ElemOID(col.Domain); id != 0 {
		a["atttypid"], a["atttypmod"] = col.Domain, -1
		if !array {
			a["attndims"] = 0
		}
		if t := m.v.Snapshot.Type(id); t != nil && col.Collation == "" {
			a["attcollation"] = m.t.of.collationOf(col.Type, t.Columns[0].Collation)
		}
	}
	return a
}

func enumLabels(_ *rowGenerator, t *catalog.Type) (rows []cols) {
	for _, l := range t.Labels {
		rows = append(rows, cols{"oid": l.ID, "enumtypid": t.ID, "enumsortorder": float64(l.Order), "enumlabel": l.Text})
	}
	return rows
}

func compositeClass(m *rowGenerator, t *catalog.Type) []cols {
	r := classRow(t.Relation(), t.Name, "c", namespaceOID(m.v.Snapshot, t.Schema), ownerOID(m.v.Snapshot, t.Owner))
	r["reltype"], r["relnatts"], r["relfilenode"] = t.ID, len(t.Columns), 0
	return []cols{r}
}

func compositeAttributes(m *rowGenerator, t *catalog.Type) (rows []cols) {
	for i := range t.Columns {
		rows = append(rows, m.declaredAttribute(t.Relation(), &t.Columns[i]))
	}
	return rows
}

func domainConstraints(m *rowGenerator, t *catalog.Type) (rows []cols) {
	for _, k := range t.Checks {
		text := func(pretty bool) string { return deparse(m.objects(), t.AsTable(), &k.Expr, pretty) }
		rows = append(rows, cols{
			"oid": k.ID, "conname": k.Name, "connamespace": namespaceOID(m.v.Snapshot, t.Schema), "contype": "c", "contypid": t.ID,
			"convalidated": k.Valid(), "confupdtype": " ", "confdeltype": " ", "confmatchtype": " ", "conislocal": true,
			"conbin": expr.NodeTree(inParens(text(false), false), text(true)),
		})
	}
	return rows
}

func typeDescriptions(_ *rowGenerator, t *catalog.Type) (rows []cols) {
	add := func(class int, oid catalog.ID, sub uint32, text string) {
		if text != "" {
			rows = append(rows, cols{"objoid": oid, "classoid": class, "objsubid": sub, "description": text})
		}
	}
	add(typeClassOID, t.ID, 0, t.Comment)
	for _, c := range t.Columns {
		add(classOID, t.Relation(), c.ID, c.Comment)
	}
	for _, k := range t.Checks {
		add(constraintOID, k.ID, 0, k.Comment)
	}
	return rows
}

// typeDependencies generates the rows of pg_depend by which pg_dump orders types and the objects
// that use them.
func typeDependencies(m *rowGenerator) error {
	rows := vectorDependencies(m.v.Snapshot)
	add := func(class int, oid any, sub uint32, on catalog.ID, kind string) {
		rows = append(rows, cols{"classid": class, "objid": oid, "objsubid": sub, "refclassid": typeClassOID, "refobjid": on, "deptype": kind})
	}
	for _, t := range catalog.Types.All(m.v.Snapshot) {
		const namespaceClass = 2615
		add(typeClassOID, t.ID, 0, catalog.ID(namespaceOID(m.v.Snapshot, t.Schema)), "n")
		rows[len(rows)-1]["refclassid"] = namespaceClass
		add(typeClassOID, t.ID+1, 0, t.ID, "i")
		if t.Form == catalog.Composite {
			add(classOID, t.Relation(), 0, t.ID, "i")
		}
		for _, k := range t.Checks {
			add(constraintOID, k.ID, 0, t.ID, "a")
		}
	}
	for _, u := range usertype.All(m.v.Snapshot) {
		if u.Array {
			u.Of++
		}
		switch {
		case u.Check != nil:
			add(constraintOID, u.Check.ID, 0, u.Of, "n")
		case u.Index != nil:
			add(classOID, u.Index.ID, 0, u.Of, "n")
		case u.Trigger != nil:
			add(triggerOID, u.Trigger.ID, 0, u.Of, "n")
		case u.Column == nil: // the view's rule or the policy records the dependency
		case u.Type != nil && u.Whole():
			add(typeClassOID, u.Type.ID, 0, u.Of, "n")
		case u.Default:
			add(attrdefOID, defaultOID(u.Table, u.Column.ID), 0, u.Of, "n")
		default:
			add(classOID, u.Table.ID, u.Column.ID, u.Of, "n")
		}
	}
	return m.emitEach(rows...)
}

// userType returns the name of a user-defined type or its array type as the session sees it, and
// whether the name needs no schema. The name is empty if there is no such type.
func (o *Objects) userType(oid uint32) (name string, visible bool) {
	id, array := catalog.ElemOID(catalog.ID(oid))
	t := o.snap.Type(id)
	if t == nil {
		return "", false
	}
	_, builtin := value.TypeByName(t.Name)
	name, visible = expr.QuoteIdent(t.Name), !builtin && o.userTypeNamed([]string{t.Name}, false) == uint32(id)
	if !visible {
		name = expr.QuoteIdent(t.Schema) + "." + name
	}
	if array {
		name += "[]"
	}
	return name, visible
}

// userTypeNamed returns the OID of a user-defined type or its array type, or 0 if there is none.
func (o *Objects) userTypeNamed(parts []string, array bool) uint32 {
	path, name := o.effectiveSearchPath(), parts[len(parts)-1]
	if len(parts) > 1 {
		path = parts[len(parts)-2:][:1]
	}
	for _, schema := range path {
		if t := o.snap.TypeNamed(schema, name); t != nil && !array {
			return uint32(t.ID)
		} else if t != nil {
			return uint32(t.ID) + 1
		}
		if t := o.snap.TypeNamed(schema, strings.TrimPrefix(name, "_")); t != nil && !array {
			return uint32(t.ID) + 1
		}
	}
	return 0
}
