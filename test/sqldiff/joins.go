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
		return q.write()
	}
	from, in := q.joined(max(1, q.left-q.r.IntN(3)))
	body := node("FROM %s WHERE %s", from, q.conditions(in, q.r.IntN(3)))
	s := q.among(in)
	by := q.qualified(s, q.key(s))
	list := strings.Join(by, ", ")
	switch q.r.IntN(9) {
	case 0:
		return node("SELECT min("+by[len(by)-1]+"), max("+by[0]+") %s", body)
	case 1:
		return node("SELECT "+list+", "+q.aggregate(in)+" %s GROUP BY "+list+q.pick("", "", " HAVING count(*) > 1")+q.top(by), body)
	case 2:
		return node("SELECT DISTINCT "+list+" %s"+q.top(by), body)
	case 3:
		return node("SELECT "+list+" %s"+q.top(by), body)
	}
	for _, s := range in {
		if !q.oneIn(5) {
			by = append(by, s.col("id"))
		}
	}
	list = strings.Join(by, ", ")
	extra := leaf(q.number(in))
	if q.left > 0 {
		extra = q.scalar(in)
	}
	if q.oneIn(3) {
		return node("SELECT "+list+", %s AS x %s"+q.top(append(by, "x")), extra, body)
	}
	return node("SELECT "+list+", %s AS x %s", extra, body)
}

func (q *joinQuery) write() *Node {
	t := q.table()
	in := []source{t}
	returning := " RETURNING " + t.col("*")
	if q.oneIn(2) {
		return node("DELETE FROM "+t.String()+" WHERE %s AND %s"+returning, q.sublink(in), q.conditions(in, q.r.IntN(2)))
	}
	from, others := q.joined(min(q.left, 2))
	return node("UPDATE "+t.String()+" SET c = "+t.col("c")+" + 1 FROM %s WHERE %s AND %s"+returning,
		from, q.link(t, others), q.conditions(append(in, others...), q.r.IntN(2)))
}

func (q *joinQuery) table() source {
	q.left--
	if len(q.views) > 0 && q.oneIn(5) {
		return q.someView()
	}
	return q.named(q.r.IntN(joinTables))
}

func (q *joinQuery) named(table int) source {
	q.alias++
	return source{alias: fmt.Sprint("t", q.alias), table: table}
}

func (q *joinQuery) among(in []source) source { return in[q.r.IntN(len(in))] }

// key returns some columns of s, usually a prefix of an index.
func (q *joinQuery) key(s source) []string {
	keys := q.keys[s.table]
	if len(keys) == 0 || q.oneIn(5) {
		return q.someColumns(1 + q.r.IntN(2))
	}
	k := keys[q.r.IntN(len(keys))]
	return k[:1+q.r.IntN(len(k))]
}

func (q *joinQuery) qualified(s source, cols []string) (out []string) {
	for _, c := range cols {
		out = append(out, s.col(c))
	}
	return out
}

func (q *joinQuery) number(in []source) string { return q.among(in).col(q.pick("id", "a", "b", "c")) }

// partner returns a column or expression that can be compared with c.
func (q *joinQuery) partner(c string, in []source) string {
	if c == "s" {
		return q.among(in).col("s")
	}
	if q.oneIn(12) {
		return fmt.Sprintf(q.pick("%s + 1", "coalesce(%s, 1)", "%s::int8", "%s / 2.0"), q.number(in))
	}
	return q.number(in)
}

// literal returns a value that can be compared with c.
func (q *joinQuery) literal(c string) string {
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

func (q *joinQuery) aggregate(in []source) string {
	return strings.ReplaceAll(q.pick("count(*)", "count(?)", "min(?)", "max(?)", "sum(?)::int8", "count(*) + 1",
		"coalesce(max(?), 2)", "count(DISTINCT ?)"), "?", q.number(in))
}

// order returns an ORDER BY clause for cols, usually with a single direction.
func (q *joinQuery) order(cols []string) string {
	var keys []string
	d := q.direction()
	for _, c := range cols {
		if q.oneIn(5) {
			d = q.direction()
		}
		keys = append(keys, c+d)
	}
	return " ORDER BY " + strings.Join(keys, ", ")
}

func (q *joinQuery) top(cols []string) string {
	return q.order(cols) + q.pick("", " LIMIT 1", " LIMIT 2", " LIMIT 3", " LIMIT 7", " LIMIT 2 OFFSET 1")
}

// total returns columns that define a total order on the rows of a table.
func (q *joinQuery) total(s source) []string {
	cols := q.key(s)
	return append(q.qualified(s, cols[q.r.IntN(len(cols)):]), s.col("id"))
}

// joined returns a FROM clause with about n tables.
func (q *joinQuery) joined(n int) (*Node, []source) {
	until := q.left - n
	from, first := q.item()
	in := []source{first}
	for q.left > until {
		kind := q.pick("JOIN", "JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN")
		var right, on *Node
		added := make([]source, 1)
		switch {
		case q.oneIn(6):
			kind, on = q.pick("JOIN", "LEFT JOIN"), leaf("true")
			right, added[0] = q.lateral(in)
		case q.left-until >= 2 && q.oneIn(5):
			if right, added = q.joined(2); len(added) > 1 {
				right = node("(%s)", right)
			}
		default:
			right, added[0] = q.item()
		}
		if on == nil && kind != "FULL JOIN" && !q.loose && n <= 3 && q.oneIn(10) {
			q.loose, on = true, leaf(q.number(in)+q.pick(" < ", " >= ")+q.number(added))
		} else if on == nil {
			on = q.link(q.among(added), in)
		}
		in = append(in, added...)
		if q.oneIn(4) {
			on = both(on, "AND", q.predicate(in, q.left > until))
		}
		next := node("%s "+kind+" %s ON %s", from, right, on)
		next.Alt = []*Node{from, right}
		from = next
	}
	return from, in
}

func both(a *Node, op string, b *Node) *Node {
	n := node("(%s "+op+" %s)", a, b)
	n.Alt = []*Node{a, b}
	return n
}

// item returns a table, or a subquery with the same columns.
func (q *joinQuery) item() (*Node, source) {
	t := q.table()
	if !q.oneIn(5) {
		return leaf(t.String()), t
	}
	return q.derived("", t, q.conditions([]source{t}, q.r.IntN(2)))
}

func (q *joinQuery) lateral(outer []source) (*Node, source) {
	t := q.table()
	if q.oneIn(8) {
		return leaf(fmt.Sprintf("LATERAL (VALUES (%s, %s, %s, 1, %s)) %s (id, a, b, c, s)", q.number(outer), q.number(outer),
			q.number(outer), q.partner("s", outer), t.alias)), t
	}
	return q.derived("LATERAL ", t, q.correlation(t, outer))
}

// derived returns a subquery in FROM over the rows of t that meet a condition.
func (q *joinQuery) derived(lateral string, t source, where *Node) (*Node, source) {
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
		tail = q.top(q.total(t))
	}
	s := q.named(t.table)
	n := node(lateral+"(SELECT "+list+" FROM "+t.String()+" WHERE %s"+tail+") "+s.alias, where)
	n.Alt = []*Node{leaf(s.String())}
	return n, s
}

// link returns a join condition between columns of s and columns of others.
func (q *joinQuery) link(s source, others []source) *Node {
	cols := q.key(s)
	sides := []string{s.col(cols[0]), q.partner(cols[0], others)}
	if q.oneIn(2) {
		slices.Reverse(sides)
	}
	n := leaf(strings.Join(sides, " = "))
	for _, c := range cols[1:] {
		if q.oneIn(2) {
			break
		}
		n = both(n, "AND", leaf(s.col(c)+q.pick(" = ", " = ", " >= ", " < ")+q.pick(q.partner(c, others), q.literal(c))))
	}
	return n
}

// correlation returns the WHERE clause of a correlated subquery over t.
func (q *joinQuery) correlation(t source, outer []source) *Node {
	n := q.link(t, outer)
	if q.oneIn(2) {
		n = both(n, "AND", q.predicate([]source{t, t, q.among(outer)}, q.left > 0))
	}
	return n
}

func (q *joinQuery) conditions(in []source, n int) *Node {
	if n == 0 {
		return leaf("true")
	}
	c := q.predicate(in, q.left > 0)
	if n > 1 {
		c = both(c, q.pick("AND", "AND", "AND", "OR"), q.conditions(in, n-1))
	}
	return c
}

// predicate returns a condition. If deep is set, it may contain a subquery.
func (q *joinQuery) predicate(in []source, deep bool) *Node {
	if deep && !q.oneIn(3) {
		return q.sublink(in)
	}
	s := q.among(in)
	cols := q.key(s)
	op := q.pick(" < ", " <= ", " > ", " >= ")
	switch {
	case len(cols) == 1:
		return q.comparison(s, cols[0], in)
	case q.oneIn(2):
		return both(q.comparison(s, cols[0], in), "AND", q.comparison(s, cols[1], in))
	case q.oneIn(4):
		a, x := s.col(cols[0]), q.literal(cols[0])
		return leaf("(" + a + op[:2] + " " + x + " OR " + a + " = " + x + " AND " + s.col(cols[1]) + op + q.literal(cols[1]) + ")")
	}
	var vals []string
	for _, c := range cols {
		vals = append(vals, q.literal(c))
	}
	return node("("+strings.Join(q.qualified(s, cols), ", ")+")"+op+"(%s)", leaf(strings.Join(vals, ", ")))
}

func (q *joinQuery) comparison(s source, c string, in []source) *Node {
	rest := q.pick("= ?", "= ?", "IN (?, ?, ?)", "IN (?, ?, ?, ?, ?)", "NOT IN (?, ?)", "< ?", "<= ?", "> ?", ">= ?", "<> ?",
		"BETWEEN SYMMETRIC ? AND ?", "IS NULL", "IS NOT NULL", "IS DISTINCT FROM ?", q.pick("= ", "<= ", "<> ")+q.partner(c, in))
	for strings.Contains(rest, "?") {
		rest = strings.Replace(rest, "?", q.literal(c), 1)
	}
	return node("%s "+rest, leaf(s.col(c)))
}

// sublink returns a condition with a subquery.
func (q *joinQuery) sublink(outer []source) *Node {
	if q.oneIn(5) {
		return node(q.number(outer)+q.pick(" = ", " >= ", " < ")+"%s", q.scalar(outer))
	}
	from, in := q.joined(min(q.left, 1+q.r.IntN(2)))
	t, not := q.among(in), q.pick("", "", "NOT ")
	if q.oneIn(2) {
		return node(not+"EXISTS (SELECT "+q.pick("1", "1", "1", "1", "count(*)")+" FROM %s WHERE %s"+
			q.pick("", "", "", "", "", " LIMIT 1", " OFFSET 1", " HAVING count(*) > 1")+")", from, q.correlation(t, outer))
	}
	var where *Node
	if q.oneIn(3) {
		where = q.correlation(t, outer)
	} else {
		where = q.conditions(in, q.r.IntN(2))
	}
	s := q.among(outer)
	cols := q.key(s)
	if q.oneIn(2) {
		cols = cols[:1]
	}
	var list []string
	for _, c := range cols {
		list = append(list, q.partner(c, in))
	}
	return node("("+strings.Join(q.qualified(s, cols), ", ")+") "+not+"IN (SELECT "+strings.Join(list, ", ")+" FROM %s WHERE %s)",
		from, where)
}

// scalar returns a subquery that yields one integer or no row.
func (q *joinQuery) scalar(outer []source) *Node {
	t := q.table()
	in, from := []source{t}, " FROM "+t.String()+" WHERE %s"
	switch q.r.IntN(6) {
	case 0:
		return node("(SELECT "+q.pick(q.number(in), "coalesce("+q.number(in)+", 3)")+from+")", leaf(t.col("id")+" = "+q.number(outer)))
	case 1:
		return node("(SELECT "+q.number(in)+from+q.order(q.total(t))+" LIMIT 1)", q.correlation(t, outer))
	case 2:
		return node("(SELECT "+q.aggregate(in)+from+")", q.conditions(in, q.r.IntN(2)))
	}
	return node("(SELECT "+q.aggregate(in)+from+q.pick("", "", "", " HAVING count(*) <> 1")+")", q.correlation(t, outer))
}
