package pgcatalog

import (
	_ "embed"
	"fmt"
	"strings"

	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// constants holds the catalog rows of PostgreSQL 15 that are the same in every database. A line "@
// table column..." begins a table. Each following line is a row in COPY's text format.
//
//go:embed data/rows.txt
var constants string

type rowLines struct {
	columns, lines []string
}

func readRows() map[string]*rowLines {
	all := map[string]*rowLines{}
	addRows(all, constants)
	for _, k := range index.Kinds {
		addRows(all, k.Catalog())
	}
	return all
}

// addRows parses a text in the format of data/rows.txt. If it continues a table that an earlier
// text began, it must have the same columns.
func addRows(all map[string]*rowLines, text string) {
	var t *rowLines
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if head, ok := strings.CutPrefix(line, "@ "); ok {
			f := strings.Fields(head)
			if t = all[f[0]]; t == nil {
				t = &rowLines{columns: f[1:]}
				all[f[0]] = t
			}
			continue
		}
		t.lines = append(t.lines, line)
	}
}

// commonColumns holds, for each table, the column values that are the same in all of its rows in
// data/rows.txt.
var commonColumns = map[string]cols{
	"pg_type":       {"typnamespace": pgCatalogOID, "typowner": firstSuperuser, "typisdefined": true, "typtypmod": -1},
	"pg_collation":  {"collnamespace": pgCatalogOID, "collowner": firstSuperuser},
	"pg_language":   {"lanowner": firstSuperuser},
	"pg_tablespace": {"spcowner": firstSuperuser},
	"pg_opclass":    {"opcnamespace": pgCatalogOID, "opcowner": firstSuperuser},
	"pg_opfamily":   {"opfnamespace": pgCatalogOID, "opfowner": firstSuperuser},
	"pg_proc": {"pronamespace": pgCatalogOID, "proowner": firstSuperuser, "prolang": internalLanguage,
		"procost": 1.0, "prokind": "f", "proparallel": "s"},
}

// emitStaticRows emits the table's rows from data/rows.txt and from the index kinds.
func (m *rowGenerator) emitStaticRows() error {
	for _, line := range m.t.lines {
		c := cols{}
		for name, v := range commonColumns[m.t.name] {
			c[name] = v
		}
		texts := strings.Split(line, "\t")
		if len(texts) != len(m.t.lineColumns) {
			return fmt.Errorf("table %s: unexpected number of columns (%d) in line %q", m.t.name, len(texts), line)
		}
		for i, text := range texts {
			name := m.t.lineColumns[i]
			if text == `\N` {
				c[name] = nil
				continue
			}
			v, err := value.Parse(m.t.columns[m.t.index[name]].Type, text, nil)
			if err != nil {
				return fmt.Errorf("table %s, column %s: %w", m.t.name, name, err)
			}
			c[name] = v
		}
		if m.t.name == "pg_proc" {
			if expr.Lookup(expr.FuncID(c["oid"].(value.Value).Int())) != nil {
				continue // the row source functions generates this row
			}
			c["prosrc"] = c["proname"].(value.Value).As(value.Text)
		}
		if err := m.emitRow(c); err != nil {
			return err
		}
	}
	return nil
}
