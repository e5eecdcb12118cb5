package sqldiff

import "testing"

// TestWrites runs random UPDATE FROM, DELETE USING, INSERT and locking statements, on tables and through
// views, with the plans that TestJoins tries. It compares their answers and the rows that they leave.
// Seeds are chosen as for TestGenerated.
func TestWrites(t *testing.T) {
	postgres, nodedb := servers(t)
	h := &joinHunt{t: t, p: connectPair(t, postgres, nodedb)}
	viewUpserts := serverVersion(t, postgres) >= checksViewsOnConflict
	first, count := subject{count: 3*perTables - 1}.seeds(t)
	var joins *Joins
	var dropViews []string
	for i := first; i < first+count && h.different < maxDifferences; i++ {
		if i == first || i%perTables == 0 {
			h.mustBoth(dropViews)
			g := NewGenerator(i / perTables)
			var createViews []string
			h.tables, joins = g.JoinTables()
			createViews, dropViews = joins.CreateViews(g)
			h.tables = append(h.tables, createViews...)
			h.mustBoth(h.tables)
		}
		var statement *Node
		statement, h.written = joins.Write(NewGenerator(i), viewUpserts)
		h.compare(i, statement, Mode(i%numModes), nil)
	}
	t.Logf("%d statements: %d with rows, %d that PostgreSQL refuses", h.compared, h.withRows, h.refused)
	if h.compared >= 200 && (h.withRows < h.compared/5 || h.refused > h.compared/20) {
		t.Error("too many statements do not test anything")
	}
}
