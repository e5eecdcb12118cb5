package large

import (
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/embedded"
)

func repeatList(item string, n int) string { return strings.Repeat(item+",", n-1) + item }

// Statements that need more memory to parse, plan or decode than the process has for queries fail,
// and release what they were charged.
func TestPlanningCountsAgainstQueryMemory(t *testing.T) {
	c := connect(t, start(t, embedded.Config{QueryMemory: 16 << 20}))
	wants(t, c, "CREATE TABLE", "CREATE TABLE t (id int PRIMARY KEY, n numeric, s text)")
	for name, statement := range map[string]string{
		"long list":                   "SELECT FROM t WHERE id IN (" + repeatList("1", 100_000) + ")",
		"jsonb cast":                  "SELECT jsonb_array_length(('[' || repeat('0,', 3000000) || '0]')::jsonb)",
		"nested BETWEEN":              "SELECT " + strings.Repeat("(", 40) + "(id > 0)" + strings.Repeat(" BETWEEN false AND true)", 40) + " FROM t",
		"long operand of IN":          "SELECT (id" + strings.Repeat("+id", 500) + ") IN (" + repeatList("id", 1000) + ") FROM t",
		"long operand of CASE":        "SELECT CASE id" + strings.Repeat("+id", 500) + strings.Repeat(" WHEN 1 THEN 1", 1000) + " END FROM t",
		"folded constants in filters": "SELECT FROM t WHERE true" + strings.Repeat(" AND s > repeat('x', 500000)", 200),
		"folded constants in rows":    "VALUES " + repeatList("(repeat('x', 500000))", 200),
		"padded literals":             "VALUES " + repeatList("('x'::char(500000))", 200),
		"array cast":                  "SELECT cardinality(('{' || repeat('0,', 3000000) || '0}')::int8[])",
	} {
		t.Run(name, func(t *testing.T) {
			wants(t, c, "53200", statement)
			wants(t, c, "SELECT 0", "SELECT FROM t WHERE id IN ("+repeatList("1", 20_000)+")")
		})
	}
	t.Run("prepared statement", func(t *testing.T) {
		wants(t, c, "53200", "SELECT FROM t WHERE id IN ($1,"+repeatList("1", 100_000)+")", 1)
	})
	t.Run("script that is charged for its longest statement", func(t *testing.T) {
		var script strings.Builder
		for i := range 20 {
			fmt.Fprintf(&script, "SELECT FROM t WHERE id IN (%s);", repeatList(fmt.Sprint(i), 5_000))
		}
		wants(t, c, "SELECT 0", script.String())
	})
}
