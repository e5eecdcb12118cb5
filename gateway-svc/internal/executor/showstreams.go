package executor

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

var streamListColumns = []string{"schema", "name", "owner", "tables", "operations", "retention"}

// listStreams adds the rows of SHOW CHANGE STREAMS to t.
func (x *execution) listStreams(t *table) {
	streams := x.privileges().Streams()
	slices.SortFunc(streams, func(a, b *catalog.Stream) int {
		return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
	})
	for _, s := range streams {
		if !x.privileges().MayListStream(x.currentRole(), s) {
			continue
		}
		var tables []string
		for i := range s.Tables {
			if c := x.view.snap.TableByObject(s.Tables[i].Table); c != nil {
				tables = append(tables, c.Schema+"."+c.Name)
			}
		}
		operations := strings.ToLower(strings.Join(s.Operations.Names(), ", "))
		t.add(s.Schema, s.Name, s.Owner, strings.Join(tables, ", "), operations, value.TextOf(s.RetentionInterval(), nil))
	}
}
