package pgcatalog

import (
	_ "embed"
	"maps"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/calendar"
)

// preparedStatements generates the rows of pg_prepared_statements. Every execution is counted as
// using a generic plan.
func preparedStatements(m *rowGenerator) error {
	for _, s := range m.v.SessionObjects.Statements {
		types := make([]int64, len(s.Params))
		for i, oid := range s.Params {
			types[i] = int64(oid)
		}
		err := m.emitRow(cols{
			"name": s.Name, "statement": s.Text, "prepare_time": timestampFromUnixMicros(s.Since), "parameter_types": types,
			"from_sql": s.FromSQL, "generic_plans": int(s.Runs), "custom_plans": 0,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// generateCursors generates the rows of pg_cursors: the session's cursors and protocol-level portals. None
// of them is scrollable.
func generateCursors(m *rowGenerator) error {
	for _, c := range m.v.SessionObjects.Cursors {
		err := m.emitRow(cols{
			"name": c.Name, "statement": c.Text, "is_holdable": c.Hold, "is_binary": c.Binary, "is_scrollable": false,
			"creation_time": timestampFromUnixMicros(c.Since),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// zones lists the names of the time zones, one per line, because Go cannot enumerate the zones that
// it knows.
//
//go:embed data/zones.txt
var zones string

// zoneAbbreviations generates the rows of pg_timezone_abbrevs: the abbreviations that are accepted
// in times.
func zoneAbbreviations(m *rowGenerator) error {
	for _, abbrev := range slices.Sorted(maps.Keys(calendar.Abbreviations)) {
		err := m.emitRow(cols{
			"abbrev": strings.ToUpper(abbrev), "is_dst": calendar.Summer[abbrev],
			"utc_offset": value.NewInterval(0, 0, int64(calendar.Abbreviations[abbrev])*1e6),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// zoneNames generates the rows of pg_timezone_names, with the offsets at the time of the statement.
func zoneNames(m *rowGenerator) error {
	for name := range strings.FieldsSeq(zones) {
		if !m.mayMatch("name", name) {
			continue
		}
		loc, err := time.LoadLocation(name)
		if err != nil {
			continue // the host's time zone database is older
		}
		now := m.v.C.StmtTime.In(loc)
		abbrev, east := now.Zone()
		err = m.emitRow(cols{
			"name": name, "abbrev": abbrev, "utc_offset": value.NewInterval(0, 0, int64(east)*1e6), "is_dst": now.IsDST(),
		})
		if err != nil {
			return err
		}
	}
	return nil
}
