package sqldiff

import (
	"fmt"
	"strings"
	"testing"
)

// TestInvertedIndexes compares random queries and writes over arrays and jsonb. Only NodeDB has GIN
// indexes on the table, so PostgreSQL's answers come from scans. Seeds are chosen as for TestGenerated.
func TestInvertedIndexes(t *testing.T) {
	postgres, nodedb := servers(t)
	h := &joinHunt{t: t, p: connectPair(t, postgres, nodedb)}
	h.mustBoth([]string{"CREATE EXTENSION btree_gin"})
	first, count := subject{count: 600}.seeds(t)
	const perTable = 200
	indexed := 0
	for i := first; i < first+count && h.different < maxDifferences; i++ {
		if i == first || i%perTable == 0 {
			h.createInvertedTable(NewGenerator(i / perTable))
		}
		g := NewGenerator(i)
		statement := g.pick("SELECT id FROM items", "SELECT count(*) FROM items", "SELECT id, doc FROM items",
			"DELETE FROM items", "UPDATE items SET ints = ints || n, n = n + 1, doc = path")
		statement += " WHERE " + g.itemCondition(2)
		h.written = "items"
		// Binary results are left out, because PostgreSQL's flag for NULL elements depends on an array's history.
		h.compare(i, newLeaf(statement), [...]Mode{Simple, Text}[i%2], nil)
		if strings.Contains(h.p.Got.Run(t.Context(), &Statement{SQL: "EXPLAIN " + statement}, Simple).String(), "gin") {
			indexed++
		}
	}
	t.Logf("%d statements: %d with rows, %d through an index, %d that PostgreSQL refuses", h.compared, h.withRows, indexed, h.refused)
	if h.compared >= 200 && (h.withRows < h.compared/3 || indexed < h.compared/2 || h.refused > 0) {
		t.Error("too many statements do not test anything")
	}
}

// createInvertedTable fills the table before and after it has indexes, and then changes some rows.
func (h *joinHunt) createInvertedTable(g *Generator) {
	insert := func(from, to int) string {
		var rows []string
		for id := from; id < to; id++ {
			rows = append(rows, fmt.Sprintf("(%d, %s, %s, %s, %s, %s)", id, g.smallNumber(), g.intArray(), g.textArray(), g.document(3), g.document(3)))
		}
		return "INSERT INTO items VALUES " + strings.Join(rows, ", ")
	}
	h.tables = []string{
		"DROP TABLE IF EXISTS items",
		"CREATE TABLE items (id int PRIMARY KEY, n int, ints int[], texts text[], doc jsonb, path jsonb)",
		insert(0, 60), insert(60, 120),
		"UPDATE items SET texts = texts[2:], doc = path, path = doc WHERE id % 3 = 0",
		"DELETE FROM items WHERE id % 10 = 0",
	}
	h.mustBoth(h.tables[:3])
	for _, parts := range []string{"ints", "texts, n", "doc", "path jsonb_path_ops, ints"} {
		h.must(h.p.Got, "CREATE INDEX ON items USING gin ("+parts+")")
	}
	h.mustBoth(h.tables[3:])
}

func (g *Generator) itemCondition(depth int) string {
	if depth > 0 && g.oneIn(3) {
		return "(" + g.itemCondition(depth-1) + g.pick(" AND ", " OR ", " OR ", " AND NOT ") + g.itemCondition(depth-1) + ")"
	}
	column, operand := "ints", g.intArray()
	switch g.r.IntN(7) {
	case 0, 1:
		column, operand = g.pick("doc", "path"), g.document(2)
		return g.pick(column+" @> "+operand, column+" @> "+operand, operand+" <@ "+column, column+" <@ "+operand)
	case 2:
		return g.pick("doc ? "+g.pick("'a'", "'b'", "''", "'1'", "NULL"), "doc ?| "+g.textArray(), "doc ?& "+g.textArray())
	case 3:
		return g.pick("n = "+g.smallNumber(), "n IN ("+g.smallNumber()+", "+g.smallNumber()+"::int8)")
	case 4:
		column, operand = "texts", g.textArray()
	}
	op := g.pick(" @> ", " @> ", " && ", " <@ ", " = ")
	return g.pick(column+op+operand, column+op+operand, operand+op+column)
}

func (g *Generator) smallNumber() string { return g.pick("0", "1", "1", "2", "3", "-1", "256", "NULL") }

func (g *Generator) intArray() string { return g.arrayOf("int", g.smallNumber) }

func (g *Generator) textArray() string {
	long := "'" + strings.Repeat("long", 20)
	return g.arrayOf("text", func() string { return g.pick("'a'", "'a'", "'b'", "'ab'", "''", "'é'", long+"'", long+"er'", "NULL") })
}

func (g *Generator) arrayOf(typ string, element func() string) string {
	if g.oneIn(15) {
		return "NULL::" + typ + "[]"
	}
	return "ARRAY[" + g.listOf(element) + "]::" + typ + "[]"
}

func (g *Generator) listOf(element func() string) string {
	all := make([]string, (g.r.IntN(7)+1)/2)
	for i := range all {
		all[i] = element()
	}
	return strings.Join(all, ", ")
}

func (g *Generator) document(depth int) string {
	if g.oneIn(20) {
		return "NULL::jsonb"
	}
	return "'" + g.jsonText(depth) + "'::jsonb"
}

func (g *Generator) jsonText(depth int) string {
	switch kind := g.r.IntN(depth + 1); {
	case kind == 0:
		return g.pick("1", "1.0", "1e1", "10", `"a"`, `"b"`, `"1"`, `""`, "true", "null")
	case g.oneIn(3):
		return "[" + g.listOf(func() string { return g.jsonText(kind - 1) }) + "]"
	default:
		return "{" + g.listOf(func() string { return g.pick(`"a": `, `"a": `, `"b": `, `"": `) + g.jsonText(kind-1) }) + "}"
	}
}
