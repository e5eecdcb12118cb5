package sqldiff

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Joins generates random statements over the tables of JoinTables. No statement can fail, and no
// result depends on the plan, because every query with a LIMIT is ordered by all of its output
// columns.
type Joins struct {
	keys [joinTables][][]string // the columns of each table's indexes, which statements prefer
	// primaryKeys has the columns of each table's primary key, or "" if it has none.
	primaryKeys [joinTables]string
	views       []source // views that occasionally replace tables; see CreateViews
}

// joinQuery is a statement that is being generated.
type joinQuery struct {
	*Generator
	*Joins
	left   int  // the number of tables that it may still reference
	params bool // $1 and $2 may stand for integers
	loose  bool // it already has its one permitted non-equi-join
}

// source is an item in FROM. It has the columns of a table, usually those of the table with this
// number.
type source struct {
	alias string
	table int
	view  string // if it is not empty, the table is used through this view
}

func (s source) name() string        { return cmp.Or(s.view, fmt.Sprint("j", s.table)) }
func (s source) String() string      { return s.name() + " " + s.alias }
func (s source) col(c string) string { return s.alias + "." + c }

// Statement returns a query over up to 8 tables, or occasionally an UPDATE or a DELETE.
func (j *Joins) Statement(g *Generator, params bool) *Node {
	q := &joinQuery{Generator: g, Joins: j, left: 2 + min(g.r.IntN(7), g.r.IntN(10)), params: params}
	if q.oneIn(12) {
		return q.writeStatement()
	}
	from, in := q.joinTree(max(1, q.left-q.r.IntN(3)))
	body := newNode("FROM %s WHERE %s", from, q.conditions(in, q.r.IntN(3)))
	s := q.pickSource(in)
	by := q.qualifyColumns(s, q.pickKeyColumns(s))
	list := strings.Join(by, ", ")
	switch q.r.IntN(9) {
	case 0:
		return newNode("SELECT min("+by[len(by)-1]+"), max("+by[0]+") %s", body)
	case 1:
		return newNode("SELECT "+list+", "+q.aggregateCall(in)+" %s GROUP BY "+list+q.pick("", "", " HAVING count(*) > 1")+q.orderByWithLimit(by), body)
	case 2:
		return newNode("SELECT DISTINCT "+list+" %s"+q.orderByWithLimit(by), body)
	case 3:
		return newNode("SELECT "+list+" %s"+q.orderByWithLimit(by), body)
	}
	for _, s := range in {
		if !q.oneIn(5) {
			by = append(by, s.col("id"))
		}
	}
	list = strings.Join(by, ", ")
	extra := newLeaf(q.pickNumericColumn(in))
	if q.left > 0 {
		extra = q.scalarSubquery(in)
	}
	if q.oneIn(3) {
		return newNode("SELECT "+list+", %s AS x %s"+q.orderByWithLimit(append(by, "x")), extra, body)
	}
	return newNode("SELECT "+list+", %s AS x %s", extra, body)
}

func (q *joinQuery) writeStatement() *Node {
	t := q.pickTable()
	in := []source{t}
	returning := " RETURNING " + t.col("*")
	if q.oneIn(2) {
		return newNode("DELETE FROM "+t.String()+" WHERE %s AND %s"+returning, q.sublinkCondition(in), q.conditions(in, q.r.IntN(2)))
	}
	from, others := q.joinTree(min(q.left, 2))
	return newNode("UPDATE "+t.String()+" SET c = "+t.col("c")+" + 1 FROM %s WHERE %s AND %s"+returning,
		from, q.joinCondition(t, others), q.conditions(append(in, others...), q.r.IntN(2)))
}

func (q *joinQuery) pickTable() source {
	q.left--
	if len(q.views) > 0 && q.oneIn(5) {
		return q.someView()
	}
	return q.aliasTable(q.r.IntN(joinTables))
}

func (q *joinQuery) aliasTable(table int) source {
	q.alias++
	return source{alias: fmt.Sprint("t", q.alias), table: table}
}

func (q *joinQuery) pickSource(in []source) source { return in[q.r.IntN(len(in))] }

// pickKeyColumns returns some columns of s, usually a prefix of an index.
func (q *joinQuery) pickKeyColumns(s source) []string {
	keys := q.keys[s.table]
	if len(keys) == 0 || q.oneIn(5) {
		return q.someColumns(1 + q.r.IntN(2))
	}
	k := keys[q.r.IntN(len(keys))]
	return k[:1+q.r.IntN(len(k))]
}

func (q *joinQuery) qualifyColumns(s source, cols []string) (out []string) {
	for _, c := range cols {
		out = append(out, s.col(c))
	}
	return out
}

func (q *joinQuery) pickNumericColumn(in []source) string {
	return q.pickSource(in).col(q.pick("id", "a", "b", "c"))
}

// comparableExpr returns a column or expression that can be compared with c.
func (q *joinQuery) comparableExpr(c string, in []source) string {
	if c == "s" {
		return q.pickSource(in).col("s")
	}
	if q.oneIn(12) {
		return fmt.Sprintf(q.pick("%s + 1", "coalesce(%s, 1)", "%s::int8", "%s / 2.0"), q.pickNumericColumn(in))
	}
	return q.pickNumericColumn(in)
}

// comparableLiteral returns a value that can be compared with c.
func (q *joinQuery) comparableLiteral(c string) string {
	switch {
	case q.oneIn(30):
		return "NULL"
	case c == "s":
		return fmt.Sprintf("'k%d'", q.r.IntN(8))
	case q.params && !q.oneIn(3):
		return q.pick("$1", "$2")
	case q.oneIn(15):
		return q.pick("4294967297", "-4294967297", "2.5", "3::int8")
	}
	return strconv.Itoa(q.r.IntN(8))
}

func (q *joinQuery) aggregateCall(in []source) string {
	return strings.ReplaceAll(q.pick("count(*)", "count(?)", "min(?)", "max(?)", "sum(?)::int8", "count(*) + 1",
		"coalesce(max(?), 2)", "count(DISTINCT ?)"), "?", q.pickNumericColumn(in))
}

// orderByClause returns an ORDER BY clause for cols, usually with a single direction.
func (q *joinQuery) orderByClause(cols []string) string {
	var keys []string
	d := q.sortDirection()
	for _, c := range cols {
		if q.oneIn(5) {
			d = q.sortDirection()
		}
		keys = append(keys, c+d)
	}
	return " ORDER BY " + strings.Join(keys, ", ")
}

func (q *joinQuery) orderByWithLimit(cols []string) string {
	return q.orderByClause(cols) + q.pick("", " LIMIT 1", " LIMIT 2", " LIMIT 3", " LIMIT 7", " LIMIT 2 OFFSET 1")
}

// totalOrderColumns returns columns that define a total order on the rows of a table.
func (q *joinQuery) totalOrderColumns(s source) []string {
	cols := q.pickKeyColumns(s)
	return append(q.qualifyColumns(s, cols[q.r.IntN(len(cols)):]), s.col("id"))
}

// joinTree returns a FROM clause with about n tables.
func (q *joinQuery) joinTree(n int) (*Node, []source) {
	until := q.left - n
	from, first := q.fromItem()
	in := []source{first}
	for q.left > until {
		kind := q.pick("JOIN", "JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
		var right, on *Node
		added := make([]source, 1)
		switch {
		case q.oneIn(6):
			kind, on = q.pick("JOIN", "LEFT JOIN"), newLeaf("true")
			right, added[0] = q.lateralSubquery(in)
		case q.left-until >= 2 && q.oneIn(5):
			if right, added = q.joinTree(2); len(added) > 1 {
				right = newNode("(%s)", right)
			}
		default:
			right, added[0] = q.fromItem()
		}
		if on == nil && kind != "FULL JOIN" && !q.loose && n <= 3 && q.oneIn(10) {
			q.loose, on = true, newLeaf(q.pickNumericColumn(in)+q.pick(" < ", " >= ")+q.pickNumericColumn(added))
		} else if on == nil {
			on = q.joinCondition(q.pickSource(added), in)
		}
		in = append(in, added...)
		if q.oneIn(4) {
			on = combineConditions(on, "AND", q.predicate(in, q.left > until))
		}
		next := newNode("%s "+kind+" %s ON %s", from, right, on)
		next.Alt = []*Node{from, right}
		from = next
	}
	return from, in
}

func combineConditions(a *Node, op string, b *Node) *Node {
	n := newNode("(%s "+op+" %s)", a, b)
	n.Alt = []*Node{a, b}
	return n
}

// fromItem returns a table, or a subquery with the same columns.
func (q *joinQuery) fromItem() (*Node, source) {
	t := q.pickTable()
	if !q.oneIn(5) {
		return newLeaf(t.String()), t
	}
	return q.derivedTable("", t, q.conditions([]source{t}, q.r.IntN(2)))
}

func (q *joinQuery) lateralSubquery(outer []source) (*Node, source) {
	t := q.pickTable()
	if q.oneIn(8) {
		return newLeaf(fmt.Sprintf("LATERAL (VALUES (%s, %s, %s, 1, %s)) %s (id, a, b, c, s)", q.pickNumericColumn(outer), q.pickNumericColumn(outer),
			q.pickNumericColumn(outer), q.comparableExpr("s", outer), t.alias)), t
	}
	return q.derivedTable("LATERAL ", t, q.correlationCondition(t, outer))
}

// derivedTable returns a subquery in FROM over the rows of t that meet a condition.
func (q *joinQuery) derivedTable(lateral string, t source, where *Node) (*Node, source) {
	list, tail := "*", ""
	switch q.r.IntN(9) {
	case 0:
		list = "id, a, coalesce(b, 0) AS b, 1 AS c, s" // b and c are NULL only through an outer join
	case 1:
		list, tail = "min(id) AS id, a, max(b) AS b, count(*) AS c, min(s) AS s", " GROUP BY a"
	case 2:
		list = "min(id) AS id, min(a) AS a, max(b) AS b, count(*) AS c, max(s) AS s"
	case 3:
		list = "DISTINCT a AS id, a, b, b AS c, 'k1'::text AS s"
	case 4, 5, 6, 7:
		tail = q.orderByWithLimit(q.totalOrderColumns(t))
	}
	s := q.aliasTable(t.table)
	n := newNode(lateral+"(SELECT "+list+" FROM "+t.String()+" WHERE %s"+tail+") "+s.alias, where)
	n.Alt = []*Node{newLeaf(s.String())}
	return n, s
}

// joinCondition returns a join condition between columns of s and columns of others.
func (q *joinQuery) joinCondition(s source, others []source) *Node {
	cols := q.pickKeyColumns(s)
	sides := []string{s.col(cols[0]), q.comparableExpr(cols[0], others)}
	if q.oneIn(2) {
		slices.Reverse(sides)
	}
	n := newLeaf(strings.Join(sides, " = "))
	for _, c := range cols[1:] {
		if q.oneIn(2) {
			break
		}
		n = combineConditions(n, "AND", newLeaf(s.col(c)+q.pick(" = ", " = ", " >= ", " < ")+q.pick(q.comparableExpr(c, others), q.comparableLiteral(c))))
	}
	return n
}

// correlationCondition returns the WHERE clause of a correlated subquery over t.
func (q *joinQuery) correlationCondition(t source, outer []source) *Node {
	n := q.joinCondition(t, outer)
	if q.oneIn(2) {
		n = combineConditions(n, "AND", q.predicate([]source{t, t, q.pickSource(outer)}, q.left > 0))
	}
	return n
}

func (q *joinQuery) conditions(in []source, n int) *Node {
	if n == 0 {
		return newLeaf("true")
	}
	c := q.predicate(in, q.left > 0)
	if n > 1 {
		c = combineConditions(c, q.pick("AND", "AND", "AND", "OR"), q.conditions(in, n-1))
	}
	return c
}

// predicate returns a condition. If deep is set, it may contain a subquery.
func (q *joinQuery) predicate(in []source, deep bool) *Node {
	if deep && !q.oneIn(3) {
		return q.sublinkCondition(in)
	}
	s := q.pickSource(in)
	cols := q.pickKeyColumns(s)
	op := q.pick(" < ", " <= ", " > ", " >= ")
	switch {
	case len(cols) == 1:
		return q.comparison(s, cols[0], in)
	case q.oneIn(2):
		return combineConditions(q.comparison(s, cols[0], in), "AND", q.comparison(s, cols[1], in))
	case q.oneIn(4):
		a, x := s.col(cols[0]), q.comparableLiteral(cols[0])
		return newLeaf("(" + a + op[:2] + " " + x + " OR " + a + " = " + x + " AND " + s.col(cols[1]) + op + q.comparableLiteral(cols[1]) + ")")
	}
	var vals []string
	for _, c := range cols {
		vals = append(vals, q.comparableLiteral(c))
	}
	return newNode("("+strings.Join(q.qualifyColumns(s, cols), ", ")+")"+op+"(%s)", newLeaf(strings.Join(vals, ", ")))
}

func (q *joinQuery) comparison(s source, c string, in []source) *Node {
	rest := q.pick("= ?", "= ?", "IN (?, ?, ?)", "IN (?, ?, ?, ?, ?)", "NOT IN (?, ?)", "< ?", "<= ?", "> ?", ">= ?", "<> ?",
		"BETWEEN SYMMETRIC ? AND ?", "IS NULL", "IS NOT NULL", "IS DISTINCT FROM ?", q.pick("= ", "<= ", "<> ")+q.comparableExpr(c, in))
	for strings.Contains(rest, "?") {
		rest = strings.Replace(rest, "?", q.comparableLiteral(c), 1)
	}
	return newNode("%s "+rest, newLeaf(s.col(c)))
}

// sublinkCondition returns a condition with a subquery.
func (q *joinQuery) sublinkCondition(outer []source) *Node {
	if q.oneIn(5) {
		return newNode(q.pickNumericColumn(outer)+q.pick(" = ", " >= ", " < ")+"%s", q.scalarSubquery(outer))
	}
	from, in := q.joinTree(min(q.left, 1+q.r.IntN(2)))
	t, not := q.pickSource(in), q.pick("", "", "NOT ")
	if q.oneIn(2) {
		return newNode(not+"EXISTS (SELECT "+q.pick("1", "1", "1", "1", "count(*)")+" FROM %s WHERE %s"+
			q.pick("", "", "", "", "", " LIMIT 1", " OFFSET 1", " HAVING count(*) > 1")+")", from, q.correlationCondition(t, outer))
	}
	var where *Node
	if q.oneIn(3) {
		where = q.correlationCondition(t, outer)
	} else {
		where = q.conditions(in, q.r.IntN(2))
	}
	s := q.pickSource(outer)
	cols := q.pickKeyColumns(s)
	if q.oneIn(2) {
		cols = cols[:1]
	}
	var list []string
	for _, c := range cols {
		list = append(list, q.comparableExpr(c, in))
	}
	return newNode("("+strings.Join(q.qualifyColumns(s, cols), ", ")+") "+not+"IN (SELECT "+strings.Join(list, ", ")+" FROM %s WHERE %s)",
		from, where)
}

// scalarSubquery returns a subquery that yields one integer or no row.
func (q *joinQuery) scalarSubquery(outer []source) *Node {
	t := q.pickTable()
	in, from := []source{t}, " FROM "+t.String()+" WHERE %s"
	switch q.r.IntN(6) {
	case 0:
		return newNode("(SELECT "+q.pick(q.pickNumericColumn(in), "coalesce("+q.pickNumericColumn(in)+", 3)")+from+")", newLeaf(t.col("id")+" = "+q.pickNumericColumn(outer)))
	case 1:
		return newNode("(SELECT "+q.pickNumericColumn(in)+from+q.orderByClause(q.totalOrderColumns(t))+" LIMIT 1)", q.correlationCondition(t, outer))
	case 2:
		return newNode("(SELECT "+q.aggregateCall(in)+from+")", q.conditions(in, q.r.IntN(2)))
	}
	return newNode("(SELECT "+q.aggregateCall(in)+from+q.pick("", "", "", " HAVING count(*) <> 1")+")", q.correlationCondition(t, outer))
}
