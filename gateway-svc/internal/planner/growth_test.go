package planner

import (
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

// Planning must terminate for statements whose expressions or subqueries double in size with each
// nesting level.
func TestPlansDoNotDouble(t *testing.T) {
	s := newServer()
	for _, ddl := range []string{`CREATE TABLE t (a int PRIMARY KEY, b int)`, `CREATE INDEX ON t (b)`} {
		if _, _, err := s.run(ddl); err != nil {
			t.Fatal(err)
		}
	}
	nest := func(before, in, after string) string {
		return strings.Repeat(before, 40) + in + strings.Repeat(after, 40)
	}
	sums := nest(`SELECT a + a AS a FROM (`, `TABLE t`, `) s`)
	for _, form := range []string{
		`@`, `@ WHERE a = 1`, `@ ORDER BY a LIMIT 1`, `WITH c AS (@) SELECT FROM c JOIN t USING (a) WHERE a = 1`,
		`SELECT FROM t WHERE a NOT IN (@)`,
	} {
		if _, err := s.plan(strings.Replace(form, "@", sums, 1)); err != nil {
			t.Errorf("%s: %v", form, err)
		}
	}
	_, err := s.plan(`SELECT ` + nest(`(SELECT a FROM t WHERE b IN (o.a, `, `1`, `))`) + ` FROM t o`)
	if dberr.CodeOf(err) != dberr.StatementTooComplex {
		t.Errorf("subqueries in lists: %v", err)
	}
}
