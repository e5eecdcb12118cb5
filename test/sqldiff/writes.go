package sqldiff

import (
	"fmt"
	"strings"
)

// writeViews is how many views CreateViews generates.
const writeViews = 8

// CreateViews returns statements that create random updatable views over the tables of JoinTables and
// over each other, and statements that drop them. Each view has the columns of a table, in any order.
func (j *Joins) CreateViews(g *Generator) (create, drop []string) {
	for i := range writeViews {
		q := &joinQuery{Generator: g, Joins: j, left: 1 + g.r.IntN(3)/2}
		below := q.pickTable()
		if i > 0 && q.oneIn(3) {
			below = q.someView()
		}
		name, in := fmt.Sprint("jv", i), []source{below}
		list := strings.Join(q.qualifyColumns(below, q.someColumns(5)), ", ") + q.pick("", "", ", "+below.col("id")+" * 2 AS twice")
		where := q.conditions(in, q.r.IntN(3)).String()
		if !q.oneIn(4) { // so that a view over several others still shows rows
			where += " OR " + below.col("id") + q.pick(" % 2 = 0", " % 3 > 0", " < 9")
		}
		create = append(create, fmt.Sprintf("CREATE VIEW %s%s AS SELECT %s FROM %s WHERE %s%s", name,
			q.pick("", "", " WITH (security_barrier)"), list, below, where,
			q.pick("", "", "", " WITH LOCAL CHECK OPTION", " WITH CASCADED CHECK OPTION")))
		drop = append([]string{"DROP VIEW " + name}, drop...)
		j.views = append(j.views, source{table: below.table, view: name})
	}
	return create, drop
}

func (q *joinQuery) someView() source {
	v := q.pickSource(q.views)
	v.alias = q.aliasTable(v.table).alias
	return v
}

// Write returns a random statement that writes or locks the rows of a table, directly or through a
// view, and the name of that table. The statement may violate a constraint or a CHECK OPTION, but
// neither that nor its result depends on the plan. ON CONFLICT DO UPDATE goes through views only if
// viewUpserts is true.
func (j *Joins) Write(g *Generator, viewUpserts bool) (statement *Node, table string) {
	q := &joinQuery{Generator: g, Joins: j, left: 1 + g.r.IntN(2)*g.r.IntN(4)}
	t := q.aliasTable(q.r.IntN(joinTables))
	if q.oneIn(2) {
		t = q.someView()
	}
	table = source{table: t.table}.name()
	returning := q.pick("", " RETURNING "+t.col("*"), " RETURNING "+t.col("id")+" + 1")
	in := []source{t}
	switch q.r.IntN(10) {
	case 0:
		return newNode("UPDATE "+t.String()+" SET "+q.assignments(t, in)+" WHERE %s"+returning, q.conditions(in, q.r.IntN(3))), table
	case 1:
		return newNode("DELETE FROM "+t.String()+" WHERE %s"+returning, q.conditions(in, q.r.IntN(3))), table
	case 2, 3:
		return q.insertStatement(t, viewUpserts || t.view == "", returning), table
	case 4: // Each row has at most one partner, so SET and RETURNING may read it.
		other := q.pickTable()
		in = append(in, other)
		return newNode("UPDATE "+t.String()+" SET "+q.assignments(t, in)+" FROM "+other.String()+" WHERE "+other.col("id")+" = "+
			q.pick(q.pickNumericColumn(in[:1]), q.comparableLiteral("id"))+" AND %s RETURNING *", q.conditions(in, q.r.IntN(2))), table
	}
	from, others := q.joinTree(min(q.left, 1+q.r.IntN(2)))
	where := q.writeCondition(t, others)
	switch q.r.IntN(5) {
	case 0, 1:
		return newNode("UPDATE "+t.String()+" SET "+q.assignments(t, in)+" FROM %s WHERE %s"+returning, from, where), table
	case 2, 3:
		return newNode("DELETE FROM "+t.String()+" USING %s WHERE %s"+returning, from, where), table
	}
	return newNode("SELECT "+t.col("id")+" FROM "+t.String()+", %s WHERE %s"+q.pick("", q.orderByWithLimit([]string{t.col("id")}))+
		q.pick(" FOR UPDATE OF ", " FOR SHARE OF ")+t.alias, from, where), table
}

// writeCondition is the WHERE clause of a join with the written table t. It need not relate the two sides.
func (q *joinQuery) writeCondition(t source, others []source) *Node {
	all := append([]source{t}, others...)
	switch q.r.IntN(9) {
	case 0, 5, 6:
		return q.conditions(others, 1+q.r.IntN(2))
	case 1:
		return q.conditions(all[:1], 1)
	case 2:
		return combineConditions(q.conditions(all[:1], 1), q.pick("AND", "OR"), q.conditions(others, 1))
	case 3:
		return q.conditions(all, q.r.IntN(4))
	case 4:
		return newLeaf(q.pick("true", "false", "NULL", "(SELECT true)"))
	}
	return combineConditions(q.joinCondition(t, others), q.pick("AND", "AND", "OR"), q.conditions(all, q.r.IntN(2)))
}

// assignments is a SET list for t that reads the columns of in. It keeps id unique.
func (q *joinQuery) assignments(t source, in []source) string {
	var list []string
	for _, c := range q.someColumns(1 + q.r.IntN(2)) {
		constant := q.pick("NULL", "'1'", "'2'", "'5'") // one that is out of range fails in PostgreSQL even without rows
		v := q.pick(q.comparableExpr(c, in), q.comparableExpr(c, in), constant, t.col(c))
		if c == "id" {
			v = t.col("id") + " + 1000"
		}
		list = append(list, c+" = "+v)
	}
	return strings.Join(list, ", ")
}

// insertStatement copies rows of the table below t to t: with new IDs, or with ON CONFLICT and partly the old ones.
func (q *joinQuery) insertStatement(t source, doUpdate bool, returning string) *Node {
	from, key := q.aliasTable(t.table), q.primaryKeys[t.table]
	id, conflict := " + 1000", ""
	if key != "" && !q.oneIn(4) {
		id, conflict = q.pick("", "", " + "+from.col("id")+" / 4 * 1000"), " ON CONFLICT ("+key+") DO NOTHING"
		q.left = 0 // subqueries are not supported in DO UPDATE
		in := []source{t, {alias: "excluded", table: t.table}}
		update := " ON CONFLICT (" + key + ") DO UPDATE SET c = " + q.comparableExpr("c", in) + " WHERE " + q.conditions(in, q.r.IntN(2)).String()
		if !q.oneIn(4) && doUpdate {
			conflict = update
		}
	}
	return newNode("INSERT INTO "+t.name()+" AS "+t.alias+" (id, a, b, c, s) SELECT "+from.col("id")+id+", a, b, c, s FROM "+from.String()+
		" WHERE %s"+conflict+returning, q.conditions([]source{from}, 1+q.r.IntN(2)))
}
