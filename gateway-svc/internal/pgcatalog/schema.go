package pgcatalog

import (
	_ "embed"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// The OIDs of fixed objects.
const (
	pgCatalogOID = 11
	infoOID      = 13207
	databaseOID  = 5
	heapOID      = 2
	classOID     = 1259 // pg_class
	attrdefOID   = 2604
	// constraintOID is the OID of pg_constraint.
	constraintOID = 2606
	defaultSpace  = 1663

	// firstSuperuser owns all built-in objects.
	firstSuperuser = 10
)

// The names of the system schemas.
const (
	pgCatalog   = "pg_catalog"
	information = "information_schema"
)

// definitions has one line per table, which gives its schema.name, OID, relkind and columns. A
// column is written as name=type, and ! marks it as NOT NULL.
//
//go:embed data/tables.txt
var definitions string

// Schema holds the tables of pg_catalog and information_schema.
type Schema struct {
	tables map[[2]string]*table
	list   []*table // in the order of the definitions
	byID   map[catalog.ID]*table

	layouts   func() map[uint32]typeLayout // by type OID
	methods   func() map[string]uint32     // OIDs of access methods by name
	opclasses func() map[opclass]uint32
	functions func() *functionTable
	castFuncs func() map[[2]uint32]bool // keyed by the OIDs of the source and target types
}

var _ physical.VirtualSchema = (*Schema)(nil)

var (
	schemaOnce sync.Once
	theSchema  *Schema
)

// New returns the system tables. Every call returns the same Schema.
func New() *Schema {
	schemaOnce.Do(func() { theSchema = readSchema() })
	return theSchema
}

// VirtualTable finds a system table. It returns nil if there is none.
func (s *Schema) VirtualTable(schema, name string) physical.VirtualTable {
	if t := s.tables[[2]string{schema, name}]; t != nil {
		return t
	}
	return nil
}

// HasSchema reports whether schema is pg_catalog or information_schema.
func (s *Schema) HasSchema(schema string) bool {
	return schema == pgCatalog || schema == information
}

func readSchema() *Schema {
	s := &Schema{tables: map[[2]string]*table{}, byID: map[catalog.ID]*table{}}
	s.layouts = sync.OnceValue(s.readLayouts)
	s.methods, s.opclasses = sync.OnceValue(s.readMethods), sync.OnceValue(s.readOpclasses)
	s.castFuncs, s.functions = sync.OnceValue(s.readCastFuncs), sync.OnceValue(s.readFunctions)
	for line := range strings.Lines(definitions) {
		t, err := readTable(strings.Fields(line))
		if err != nil {
			panic("pgcatalog: " + err.Error()) // the file is embedded, so this is a bug
		}
		t.of = s
		s.tables[[2]string{t.schema, t.name}] = t
		s.byID[t.id] = t
		if t.schema != catalog.CronExtension { // The planner finds these in the schema of the extension.
			s.list = append(s.list, t)
		}
	}
	for name, rows := range readRows() {
		t := s.mustTable(name)
		t.lines, t.lineColumns = rows.lines, rows.columns
	}
	for _, name := range restricted {
		s.mustTable(name).restricted = true
	}
	for name, f := range fixedSources() {
		s.mustTable(name).fixed = f
	}
	for name, f := range withSources(withSources(liveSources(), typeSources()), routineSources()) {
		s.mustTable(name).live = f
	}
	return s
}

// mustTable returns a system table, which must exist. The name is qualified unless the table is in
// pg_catalog.
func (s *Schema) mustTable(name string) *table {
	schema, rest, found := strings.Cut(name, ".")
	if !found {
		schema, rest = pgCatalog, name
	}
	t := s.tables[[2]string{schema, rest}]
	if t == nil {
		panic("pgcatalog: unknown system table " + name)
	}
	return t
}

func readTable(fields []string) (*table, error) {
	if len(fields) < 4 {
		return nil, fmt.Errorf("definition is too short: %q", fields)
	}
	t := &table{kind: fields[2], index: map[string]int{}}
	t.schema, t.name, _ = strings.Cut(fields[0], ".")
	oid, err := strconv.ParseUint(fields[1], 10, 32)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", t.name, err)
	}
	t.id = catalog.ID(oid)
	for i, f := range fields[3:] {
		name, typ, _ := strings.Cut(f, "=")
		c := physical.VirtualColumn{Name: name}
		typ, c.NotNull = strings.CutSuffix(typ, "!")
		c.Type = columnType(typ)
		t.columns = append(t.columns, c)
		t.index[name] = i
		t.blank = append(t.blank, unsetColumnValue(c))
	}
	return t, nil
}

// columnType parses a type name in data/tables.txt: the name that format_type gives, with
// underscores for spaces. Types that NodeDB does not have become text.
func columnType(name string) value.Type {
	base, array := strings.CutSuffix(name, "[]")
	if base == "char" {
		if array {
			return value.ArrayOf(value.Char)
		}
		return value.Of(value.Char)
	}
	if base == "character_varying(3)" {
		return value.Of(value.Varchar).WithMod(value.CharTypmodOf(3))
	}
	if base == "timestamp(2)_with_time_zone" {
		return value.Of(value.Timestamptz).WithMod(2)
	}
	t, ok := value.TypeByName(base)
	if !ok {
		t, ok = value.TypeByName(strings.ReplaceAll(base, "_", " "))
	}
	if !ok || t.Kind == value.Array || t.Kind == value.AnyArray {
		t = value.Of(value.Text)
	}
	if array {
		return value.ArrayOf(t.Kind)
	}
	return t
}

// unsetColumnValue returns the value of a column that a row does not set: NULL if that is allowed, and
// otherwise the type's zero value.
func unsetColumnValue(c physical.VirtualColumn) value.Value {
	if !c.NotNull {
		return value.Value{}
	}
	switch c.Type.Kind {
	case value.Bool, value.Int2, value.Int4, value.Int8, value.OID, value.Char, value.Regproc, value.Regtype, value.XID:
		return value.NewInt(c.Type.Kind, 0)
	case value.Float4, value.Float8:
		return value.NewFloat(c.Type.Kind, 0)
	case value.Array:
		return value.NewArray(c.Type.ElemType(), nil)
	case value.Int2Vector, value.OIDVector:
		return value.NewIntVector(c.Type.Kind, nil)
	}
	return value.NewString(c.Type.Kind, "")
}
