package pgcatalog

import (
	"strings"

	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
)

// changeStreams generates the rows of nodedb_change_streams, one for each table of each stream that the
// current user owns or may read. A stream without tables has one row in which they are NULL.
func changeStreams(m *rowGenerator) error {
	o := m.objects()
	var rows []cols
	for _, s := range o.privilegeSnapshot().Streams() {
		if !o.privilegeSnapshot().MayListStream(o.currentRole(), s) {
			continue
		}
		if len(s.Tables) == 0 {
			rows = append(rows, streamRow(s))
		}
		for i := range s.Tables {
			rows = append(rows, m.streamTableRow(s, &s.Tables[i]))
		}
	}
	return m.emitEach(rows...)
}

func streamRow(s *catalog.Stream) cols {
	row := cols{
		"oid": s.ID, "schema": s.Schema, "name": s.Name, "owner": s.Owner,
		"operations": strings.ToLower(strings.Join(s.Operations.Names(), ", ")), "retention": s.RetentionInterval(),
	}
	if s.Comment != "" {
		row["comment"] = s.Comment
	}
	return row
}

func (m *rowGenerator) streamTableRow(s *catalog.Stream, t *catalog.StreamTable) cols {
	row, c := streamRow(s), m.v.Snapshot.LastLayout(t.Table)
	if t.Start != 0 {
		row["started_at"] = timestampFromUnixMicros(tso.Time(t.Start).UnixMicro())
	}
	if c == nil {
		return row
	}
	row["table_schema"], row["table_name"], row["table_dropped"] = c.Schema, c.Name, m.v.Snapshot.TableByObject(t.Table) == nil
	if len(t.Columns) > 0 {
		names := []string{}
		for _, id := range t.Columns {
			if col := c.Column(id); col != nil {
				names = append(names, col.Name)
			}
		}
		row["columns"] = names
	}
	if t.Where != nil {
		table := *c
		table.ID = t.Table // Without an ID, deparse would take the layout for a domain.
		row["row_filter"] = deparse(m.objects(), &table, t.Where, true)
	}
	return row
}
