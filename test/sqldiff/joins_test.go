package sqldiff

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/seed"
)

// perTables is the number of consecutive seeds that share the same tables.
const perTables = 100

// TestJoins runs random joins and subqueries over random tables. Lookup joins are in turn chosen by
// cost, disabled, abandoned midway, and forced. A statement with parameters runs with several
// values, to exercise cached plans. Seeds are chosen as for TestGenerated.
func TestJoins(t *testing.T) {
	postgres, nodedb := servers(t)
	p, err := Connect(t.Context(), postgres, nodedb)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	h := &joinHunt{t: t, p: p}
	h.must(p.Want, "SET jit = off")
	first, count := subject{count: 3*perTables - 1}.seeds(t)
	var joins *Joins
	for i := first; i < first+count && h.different < maxDifferences; i++ {
		if i == first || i%perTables == 0 {
			h.tables, joins = NewGenerator(i / perTables).JoinTables()
			h.mustBoth(h.tables)
		}
		g, mode := NewGenerator(i), Mode(i%numModes)
		if mode == Simple || g.oneIn(2) {
			h.compare(i, joins.Statement(g, false), mode, nil)
			continue
		}
		q := joins.Statement(g, true)
		for range 3 {
			params := []Param{
				{Type: "int4", Text: fmt.Sprint(g.r.IntN(9)), Null: g.oneIn(15)},
				{Type: "int8", Text: g.pick("0", "1", "2", "3", "4", "5", "6", "7", "4294967297")},
			}
			if !h.compare(i, q, mode, params) || !strings.Contains(q.String(), "$") {
				break
			}
		}
	}
	t.Logf("%d statements: %d with rows, %d that PostgreSQL refuses", h.compared, h.withRows, h.refused)
	if h.compared >= 200 && (h.withRows < h.compared/3 || h.refused > h.compared/20) {
		t.Error("too many statements do not test anything")
	}
}

type joinHunt struct {
	t      *testing.T
	p      *Pair
	tables []string // the statements that created the tables; nil once a failure has logged them
	// written is a table whose rows are compared after each statement, or empty.
	written string

	compared, withRows, refused, different int
}

func (h *joinHunt) must(c *Client, sql string) {
	if o := c.Run(h.t.Context(), &Statement{SQL: sql}, Simple); o.Err != nil || o.Lost != nil {
		h.t.Fatalf("%s: %v", sql, o)
	}
}

func (h *joinHunt) mustBoth(statements []string) {
	for _, sql := range statements {
		h.must(h.p.Want, sql)
		h.must(h.p.Got, sql)
	}
}

// run runs a statement and rolls back its writes.
func (h *joinHunt) run(c *Client, s *Statement, m Mode) *Outcome {
	if !strings.HasPrefix(s.SQL, "SELECT") {
		h.must(c, "BEGIN")
		defer h.must(c, "ROLLBACK")
	}
	o := c.Run(h.t.Context(), s, m)
	if h.written != "" && o.Err == nil && !strings.HasPrefix(s.SQL, "SELECT") {
		o.Results = append(o.Results, c.Run(h.t.Context(), &Statement{SQL: "TABLE " + h.written}, m).Results...)
	}
	return o
}

// rejectsRow reports whether a write failed because of a row's values, so that every plan must fail too.
func rejectsRow(o *Outcome) bool {
	return o.Err != nil && slices.Contains([]string{"22", "23", "44", "55"}, o.Err.Code[:2])
}

// compare reports whether every plan for q returns the same result as PostgreSQL.
func (h *joinHunt) compare(i uint64, q *Node, m Mode, params []Param) bool {
	s := &Statement{File: "joins", Line: int(i), SQL: q.String(), Params: params}
	want := h.run(h.p.Want, s, m)
	h.compared++
	if want.Err != nil && (h.written == "" || !rejectsRow(want)) { // for example a FULL JOIN whose equality PostgreSQL has folded away
		h.refused++
		return true
	}
	if len(want.Results) > 0 && len(want.Results[0].Rows) > 0 {
		h.withRows++
	}
	for _, keys := range [...]int{0, -1, 2, 1000000} {
		set := fmt.Sprint("SET lookup_join_keys = ", keys)
		h.must(h.p.Got, set)
		got := h.run(h.p.Got, s, m)
		found := generatedDifference(s, want, got)
		if found.Equal() {
			continue
		}
		Minimise(q, func(sql string) bool {
			less := &Statement{File: s.File, Line: s.Line, SQL: sql, Params: params}
			w := h.run(h.p.Want, less, m)
			if (w.Err == nil) != (want.Err == nil) || w.Err != nil && !rejectsRow(w) || got.Lost != nil {
				return false
			}
			g := h.run(h.p.Got, less, m)
			same := slices.Equal(generatedDifference(less, w, g).Kinds, found.Kinds)
			if same {
				s, want, got = less, w, g
			}
			return same
		}, 300)
		if h.tables != nil {
			h.t.Log(strings.Join(h.tables, ";\n") + ";")
			h.tables = nil
		}
		h.different++
		h.t.Errorf("%s\n  after %s, with parameters %v:\n%s%s", describeDifference(s, m, found, want, got), set, params, h.plan(s),
			seed.Repeat(h.t, i, "NODEDB_TEST_COUNT=1"))
		return false
	}
	return true
}

func (h *joinHunt) plan(s *Statement) (text string) {
	o := h.p.Got.Run(h.t.Context(), &Statement{SQL: "EXPLAIN (COSTS OFF) " + s.SQL, Params: s.Params}, Text)
	for _, r := range o.Results {
		for _, row := range r.Rows {
			text += fmt.Sprintf("    %s\n", row[0])
		}
	}
	return text
}
