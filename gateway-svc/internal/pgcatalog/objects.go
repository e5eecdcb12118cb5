package pgcatalog

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Objects implements the SQL functions that report on schema objects, for one snapshot and one
// session.
type Objects struct {
	schema *Schema
	snap   *catalog.Snapshot
	s      expr.Session
	// found indexes the objects that the snapshot has no maps for. It is built on first use.
	found *objectIndex
	roles map[catalog.ID]string // role names by ID, also built on first use
	// parents caches the answers of hasChildren.
	parents map[catalog.ID]bool
}

// objectIndex holds the indexes and constraints of a snapshot. The indexes map also contains composite
// types, which are relations too.
type objectIndex struct {
	indexes    map[uint32]relationName
	indexNames map[[2]string]uint32  // keyed by schema and name
	keys       map[uint32]*indexView // keyed by the OID of the index's constraint
	checks     map[uint32]checkView
	foreigns   map[uint32]catalog.Reference
	triggers   map[uint32]catalog.TableTrigger // also keyed by the OID of a trigger's constraint
}

// checkView is a CHECK constraint together with its table.
type checkView struct {
	table *catalog.Collection
	*catalog.Check
}

func (o *Objects) objectIndex() *objectIndex {
	if o.found != nil {
		return o.found
	}
	f := &objectIndex{
		indexes: map[uint32]relationName{}, indexNames: map[[2]string]uint32{},
		keys: map[uint32]*indexView{}, checks: map[uint32]checkView{}, foreigns: map[uint32]catalog.Reference{},
		triggers: map[uint32]catalog.TableTrigger{},
	}
	for _, c := range o.snap.Collections() {
		all := indexesOf(c)
		for i := range all {
			x := &all[i]
			f.indexes[uint32(x.id)] = relationName{schema: c.Schema, name: x.name, table: c, index: x}
			f.indexNames[[2]string{c.Schema, x.name}] = uint32(x.id)
			if x.constraint != 0 {
				f.keys[uint32(x.constraint)] = x
			}
		}
		for i := range c.ForeignKeys {
			f.foreigns[uint32(c.ForeignKeys[i].ID)] = catalog.Reference{Child: c, Key: &c.ForeignKeys[i]}
		}
		for i := range c.Triggers {
			t := catalog.TableTrigger{Table: c, Trigger: &c.Triggers[i]}
			if f.triggers[uint32(t.ID)] = t; t.Constraint {
				f.triggers[uint32(t.ConstraintID)] = t
			}
		}
		for _, k := range checksOf(c) {
			f.checks[uint32(k.ID)] = checkView{c, &k}
		}
	}
	for _, t := range catalog.Types.All(o.snap) {
		for i := range t.Checks {
			f.checks[uint32(t.Checks[i].ID)] = checkView{t.AsTable(), &t.Checks[i]}
		}
		if id := uint32(t.Relation()); id != 0 {
			f.indexes[id] = relationName{schema: t.Schema, name: t.Name, table: t.AsTable()}
			f.indexNames[[2]string{t.Schema, t.Name}] = id
		}
	}
	o.found = f
	return f
}

var _ expr.Catalog = (*Objects)(nil)

// NewObjects returns the Objects for a snapshot and a session.
func NewObjects(snap *catalog.Snapshot, s expr.Session) expr.Catalog {
	return &Objects{schema: New(), snap: snap, s: s}
}

// relationName holds the name of a relation and the object that it denotes.
type relationName struct {
	schema, name string
	table        *catalog.Collection
	index        *indexView // nil if the relation is the table itself
}

func (o *Objects) findRelationByOID(oid uint32) (relationName, bool) {
	if c := o.snap.Collection(catalog.ID(oid)); c != nil && c.Life == catalog.InUse {
		return relationName{schema: c.Schema, name: c.Name, table: c}, true
	}
	if t := o.schema.byID[catalog.ID(oid)]; t != nil {
		return relationName{schema: t.schema, name: t.name}, true
	}
	r, ok := o.objectIndex().indexes[oid]
	return r, ok
}

// effectiveSearchPath returns the effective search path, including pg_catalog.
func (o *Objects) effectiveSearchPath() []string {
	var path []string
	if o.s != nil {
		path = o.s.SearchPath()
	}
	for _, s := range path {
		if s == pgCatalog {
			return path
		}
	}
	return append([]string{pgCatalog}, path...)
}

// findInSchema finds a relation in one schema.
func (o *Objects) findInSchema(schema, name string) (uint32, bool) {
	if t := o.schema.tables[[2]string{schema, name}]; t != nil {
		return uint32(t.id), true
	}
	if c := o.snap.Lookup(schema, name); c != nil {
		return uint32(c.ID), true
	}
	if o.schema.HasSchema(schema) {
		return 0, false
	}
	oid, ok := o.objectIndex().indexNames[[2]string{schema, name}]
	return oid, ok
}

// isVisible reports whether a relation's unqualified name resolves to that relation.
func (o *Objects) isVisible(oid uint32, r relationName) bool {
	for _, s := range o.effectiveSearchPath() {
		if found, ok := o.findInSchema(s, r.name); ok {
			return found == oid
		}
	}
	return false
}

// Visible reports whether an object's unqualified name resolves to it, and whether the object
// exists.
func (o *Objects) Visible(k value.Kind, oid uint32) (visible, exists bool) {
	switch k {
	case value.Regclass:
		r, ok := o.findRelationByOID(oid)
		return ok && o.isVisible(oid, r), ok
	case value.Regtype:
		if name, visible := o.userType(oid); name != "" {
			return visible, true
		}
		t, ok := value.ByOID(oid)
		return ok && o.qualifierOf(o.snap.ExtensionOfType(t)) == "", ok
	case value.Regproc:
		if r := o.snap.Routine(catalog.ID(oid)); r != nil {
			return o.isRoutineVisible(r), true
		}
		ok := allFunctions().byID[oid] != nil
		return ok, ok
	}
	return true, o.RegName(k, oid) != ""
}

// RegName returns the name of an object, qualified with its schema if the unqualified name does not
// resolve to it.
func (o *Objects) RegName(k value.Kind, oid uint32) string {
	if (k == value.Regproc || k == value.Regprocedure) && o.snap.Routine(catalog.ID(oid)) != nil {
		return o.routineRegName(k, o.snap.Routine(catalog.ID(oid)))
	}
	switch k {
	case value.Regclass:
		r, ok := o.findRelationByOID(oid)
		if !ok {
			return ""
		}
		if o.isVisible(oid, r) {
			return expr.QuoteIdent(r.name)
		}
		return expr.QuoteIdent(r.schema) + "." + expr.QuoteIdent(r.name)
	case value.Regtype:
		if t, ok := value.ByOID(oid); ok {
			return o.builtInTypeName(t)
		}
		name, _ := o.userType(oid)
		return name
	case value.Regproc:
		f := allFunctions().byID[oid]
		switch {
		case f == nil:
		case len(allFunctions().byName[f.name]) > 1:
			return pgCatalog + "." + expr.QuoteIdent(f.name)
		default:
			return expr.QuoteIdent(f.name)
		}
	case value.Regprocedure:
		if f := allFunctions().byID[oid]; f != nil {
			return expr.QuoteIdent(f.name) + "(" + typeNames(f.args) + ")"
		}
	case value.Regoper:
		for _, op := range expr.Operators() {
			if op.ID == oid {
				return op.Name
			}
		}
	case value.Regnamespace:
		for _, s := range append([]string{pgCatalog, information}, userSchemaNames(o.snap)...) {
			if namespaceOID(o.snap, s) == oid {
				return expr.QuoteIdent(s)
			}
		}
	case value.Regrole:
		if name := o.RoleName(oid); name != "" {
			return expr.QuoteIdent(name)
		}
	}
	return ""
}

func typeNames(oids []int64) string {
	names := make([]string, len(oids))
	for i, oid := range oids {
		names[i] = "-"
		if t, ok := value.ByOID(uint32(oid)); ok {
			names[i] = value.FormatType(t)
		}
	}
	return strings.Join(names, ",")
}

// RegOID finds an object by name.
func (o *Objects) RegOID(k value.Kind, name string) (uint32, error) {
	switch k {
	case value.Regtype:
		return o.typeNamed(name)
	case value.Regprocedure:
		return o.resolveProcedure(name)
	case value.Regoper:
		return o.resolveOperator(name)
	}
	parts, err := splitName(name)
	if err != nil {
		return 0, err
	}
	last := parts[len(parts)-1]
	switch k {
	case value.Regclass:
		return o.resolveRelation(parts)
	case value.Regproc:
		list, err := o.functionsNamed(parts)
		if err != nil {
			return 0, err
		}
		switch len(list) {
		case 0:
			return 0, dberr.New(dberr.UndefinedFunction, "function \"%s\" does not exist", name)
		case 1:
			return list[0].oid, nil
		}
		return 0, dberr.New(dberr.AmbiguousFunction, "more than one function named \"%s\"", name)
	case value.Regnamespace:
		if len(parts) > 1 {
			return 0, dberr.New(dberr.InvalidName, "invalid name syntax")
		}
		if oid := namespaceOID(o.snap, last); oid != 0 {
			return oid, nil
		}
		return 0, dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", last)
	case value.Regrole:
		if len(parts) > 1 {
			return 0, dberr.New(dberr.InvalidName, "invalid name syntax")
		}
		if u := o.snap.User(last); u != nil {
			return uint32(u.ID), nil
		}
		return 0, noRole(last)
	}
	return 0, dberr.New(dberr.FeatureNotSupported, "cannot look up a name of type %s in this context", k)
}

func (o *Objects) resolveRelation(parts []string) (uint32, error) {
	if len(parts) == 3 {
		if parts[0] != o.s.Database() {
			return 0, dberr.New(dberr.FeatureNotSupported, "cross-database references are not implemented: \"%s\"", strings.Join(parts, "."))
		}
		parts = parts[1:]
	}
	switch len(parts) {
	case 1:
		for _, s := range o.effectiveSearchPath() {
			if oid, ok := o.findInSchema(s, parts[0]); ok {
				return oid, nil
			}
			if err := o.snap.Rewriting(s, parts[0]); err != nil {
				return 0, err
			}
		}
	case 2:
		if temp := tempSchema(o.s); parts[0] == "pg_temp" && temp != "" {
			parts[0] = temp
		}
		if err := o.checkSchemaUsage(parts[0]); err != nil {
			return 0, err
		}
		if oid, ok := o.findInSchema(parts[0], parts[1]); ok {
			return oid, nil
		}
		if err := o.snap.Rewriting(parts[0], parts[1]); err != nil {
			return 0, err
		}
		if namespaceOID(o.snap, parts[0]) == 0 {
			return 0, dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", parts[0])
		}
	default:
		return 0, dberr.New(dberr.SyntaxError, "improper relation name (too many dotted names): %s", strings.Join(parts, "."))
	}
	return 0, dberr.New(dberr.UndefinedTable, "relation \"%s\" does not exist", strings.Join(parts, "."))
}

func (o *Objects) typeNamed(name string) (uint32, error) {
	undefined := value.NoType(name)
	bare, array := strings.TrimSpace(name), 0
	for strings.HasSuffix(bare, "]") {
		open := strings.LastIndexByte(bare, '[')
		if open < 0 {
			return 0, dberr.New(dberr.SyntaxError, "syntax error at or near \"]\"")
		}
		bare = strings.TrimSpace(bare[:open])
		array++
	}
	if parts, err := splitName(bare); err == nil {
		if len(parts) > 1 {
			if err := o.checkSchemaUsage(parts[len(parts)-2]); err != nil {
				return 0, err
			}
		}
		if _, builtin := value.TypeByName(parts[0]); !builtin || len(parts) > 1 {
			if oid := o.userTypeNamed(parts, array > 0); oid != 0 {
				return oid, nil
			}
		}
	}
	// Remove type modifiers, as in numeric(10,2) and timestamp(3) with time zone.
	if open := strings.IndexByte(bare, '('); open >= 0 {
		end := strings.IndexByte(bare, ')')
		if end < open {
			return 0, dberr.New(dberr.SyntaxError, "syntax error at end of input")
		}
		bare = strings.TrimSpace(bare[:open]) + bare[end+1:]
	}
	t, ok := value.Type{}, false
	if strings.ContainsAny(bare, `".`) {
		parts, err := splitName(bare)
		if err != nil {
			return 0, err
		}
		// A quoted or qualified name is looked up as a name in pg_type.
		last := parts[len(parts)-1]
		if last == "char" {
			t, ok = value.Of(value.Char), true
		} else {
			t, ok = value.TypeByName(last)
		}
		if len(parts) > 2 || len(parts) == 2 && parts[0] != pgCatalog && parts[0] != o.snap.SchemaOfBuiltInType(t) {
			return 0, undefined
		}
	} else {
		t, ok = value.TypeByName(strings.Join(strings.Fields(strings.ToLower(bare)), " "))
	}
	if !ok && bare == "anyenum" {
		t, ok = value.Of(value.Enum), true
	}
	if !ok {
		return 0, undefined
	}
	if array > 0 && t.Kind != value.Array {
		t = value.ArrayOf(t.Kind)
		if t.OID() == 0 {
			return 0, undefined
		}
	}
	return t.OID(), nil
}

// resolveProcedure finds a function by name and argument types.
func (o *Objects) resolveProcedure(text string) (uint32, error) {
	open := strings.IndexByte(text, '(')
	if open < 0 || !strings.HasSuffix(text, ")") {
		return 0, dberr.New(dberr.InvalidTextRepresentation, "expected a left parenthesis")
	}
	parts, err := splitName(strings.TrimSpace(text[:open]))
	if err != nil {
		return 0, err
	}
	var args []int64
	if list := strings.TrimSpace(text[open+1 : len(text)-1]); list != "" {
		for a := range strings.SplitSeq(list, ",") {
			oid, err := o.typeNamed(strings.TrimSpace(a))
			if err != nil {
				return 0, err
			}
			args = append(args, int64(oid))
		}
	}
	named, err := o.functionsNamed(parts)
	if err != nil {
		return 0, err
	}
	for _, f := range named {
		if slices.Equal(f.args, args) {
			return f.oid, nil
		}
	}
	return 0, dberr.New(dberr.UndefinedFunction, "function \"%s\" does not exist", text)
}

func (o *Objects) resolveOperator(name string) (uint32, error) {
	bare := strings.TrimPrefix(name, pgCatalog+".")
	var found []uint32
	for _, op := range expr.Operators() {
		if op.Name == bare {
			found = append(found, op.ID)
		}
	}
	switch len(found) {
	case 0:
		return 0, dberr.New(dberr.UndefinedFunction, "operator does not exist: %s", name)
	case 1:
		return found[0], nil
	}
	return 0, dberr.New(dberr.AmbiguousFunction, "more than one operator named %s", name)
}

// splitName splits a qualified name into its parts, and folds unquoted parts to lower case.
func splitName(s string) ([]string, error) {
	bad := func() ([]string, error) { return nil, dberr.New(dberr.InvalidName, "invalid name syntax") }
	var parts []string
	for i := 0; ; {
		for i < len(s) && s[i] == ' ' {
			i++
		}
		var part string
		if i < len(s) && s[i] == '"' {
			var b strings.Builder
			for i++; ; i++ {
				if i >= len(s) {
					return bad()
				}
				if s[i] == '"' {
					if i+1 >= len(s) || s[i+1] != '"' {
						break
					}
					i++
				}
				b.WriteByte(s[i])
			}
			i++
			part = b.String()
		} else {
			begin := i
			for i < len(s) && s[i] != '.' && s[i] != ' ' && s[i] != '"' {
				i++
			}
			part = strings.ToLower(s[begin:i])
		}
		if part == "" {
			return bad()
		}
		parts = append(parts, value.TruncateName(part))
		for i < len(s) && s[i] == ' ' {
			i++
		}
		if i == len(s) {
			return parts, nil
		}
		if s[i] != '.' {
			return bad()
		}
		i++
	}
}
