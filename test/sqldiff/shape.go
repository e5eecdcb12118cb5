package sqldiff

// Windows returns a SELECT of a window function over a random frame.
func (g *Generator) Windows() *Node {
	g.froms = []string{"x"}
	typ := g.pick("int", "int", "num", "date", "ts")
	order := "%s" + g.pick("", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	mode := g.pick("ROWS", "RANGE", "GROUPS")
	offsets := []string{"0", "1", "2", "5"}
	switch {
	case mode == "RANGE" && typ == "num":
		offsets = []string{"0", "1.375", "4"}
	case mode == "RANGE" && typ != "int":
		offsets = []string{"'0'", "'7 hours'", "'3 days'", "interval '1 month'"}
	}
	bound := func(unbounded string) string {
		return g.pick("UNBOUNDED "+unbounded, "CURRENT ROW", g.pick(offsets...)+" "+g.pick(unbounded, "PRECEDING", "FOLLOWING"))
	}
	frame := mode + " BETWEEN " + bound("PRECEDING") + " AND " + bound("FOLLOWING") +
		g.pick("", " EXCLUDE "+g.pick("CURRENT ROW", "GROUP", "TIES"))
	arg := g.outputExpr(g.pick("int", "num"), 1)
	call := newNode(g.pick("sum", "count", "min", "max", "avg", "var_pop", "stddev")+"(%s)"+g.pickRarely(" FILTER (WHERE x.f)"), arg)
	if g.r.IntN(6) == 0 {
		call = newLeaf(g.pick("rank()", "dense_rank()", "percent_rank()", "cume_dist()", "count(*)"))
	}
	// ROWS frames and the functions below distinguish peer rows, so they need an order without ties.
	if mode == "ROWS" {
		order += ", x.id"
		if g.r.IntN(2) == 0 {
			call = newNode(g.pick("first_value(%s)", "last_value(%s)", "nth_value(%s, 2)", "nth_value(%s, x.a + 1)", "lag(%s)",
				"lead(%s, x.b, 0)", "array_agg(%s)", "jsonb_agg(%s)", "%s + ntile(4)", "%s + row_number()"), arg)
		}
	}
	return newNode("SELECT x.id, %s OVER ("+g.pick("", "PARTITION BY x.f ", "PARTITION BY x.a / 4 ")+"ORDER BY "+order+" "+frame+
		") FROM "+g.pick("g1", "g2")+" x WHERE %s", call, g.randomExpr(typ, 1), g.whereClause(1))
}

// OuterAggregates returns a grouped SELECT whose aggregates appear inside subqueries.
func (g *Generator) OuterAggregates() *Node {
	g.froms = []string{"x"}
	aggregate := func() *Node {
		return newNode(g.pick("sum", "count", "min", "max")+"("+g.pickRarely("DISTINCT ")+"x.b + %s)"+g.pickRarely(" FILTER (WHERE x.f)"), g.randomExpr("int", 1))
	}
	subquery := func() *Node {
		a := aggregate()
		return &Node{Parts: []*Node{a}, Alt: []*Node{a}, Text: g.pick("(SELECT %s)", "(SELECT (SELECT %s) + 1)",
			"(SELECT count(*) FROM g2 y WHERE y.b < %s)", "(SELECT max(y.a) + %s FROM g2 y)", "(SELECT sum(y.a + %s) FROM g2 y)",
			"(SELECT min(y.b) FROM g2 y HAVING count(*) > %s)", "(SELECT v FROM (SELECT %s) y (v))",
			"(SELECT y.id FROM g2 y ORDER BY abs(y.b - %s), 1 LIMIT 1)", "(EXISTS (SELECT FROM g2 y WHERE y.id = %s))::int",
			"(3 IN (SELECT %s UNION SELECT 2))::int")}
	}
	having := &Node{Text: " HAVING %s > 1", Parts: []*Node{subquery()}, Alt: []*Node{newLeaf("")}}
	if g.r.IntN(3) > 0 {
		having = newLeaf("")
	}
	return newNode("SELECT %s FROM g1 x WHERE %s"+g.pick("", " GROUP BY x.a", " GROUP BY x.s, x.f")+"%s", subquery(), g.whereClause(1), having)
}

// Rows returns a SELECT that compares, sorts or prints row values.
func (g *Generator) Rows() *Node {
	g.froms = []string{"x"}
	first, second := g.pick("int", "text", "date", "bool"), g.pick("int", "text")
	row := func() *Node {
		return newNode(g.pick("ROW", "")+"((%s)::"+first+", (%s)::"+second+")", g.randomExpr(first, 1), g.randomExpr(second, 1))
	}
	op := g.pick("=", "<>", "<", "<=", ">", ">=")
	others := "SELECT y." + columns[first][0] + ", y." + columns[second][0] + " FROM g2 y"
	var test *Node
	switch g.r.IntN(9) {
	case 0:
		return newNode("SELECT "+g.pick("%s::text", "to_json(%s)", "to_jsonb(%s)", "ARRAY[%s]", "ROW(%s, x.j)", "(%s).f2")+" FROM g1 x", row())
	case 1:
		return newNode(g.pick("SELECT DISTINCT %s FROM g1 x ORDER BY 1", "SELECT %s, count(*) FROM g1 x GROUP BY 1",
			"SELECT count(DISTINCT %s) FROM g1 x", "SELECT x.id FROM g1 x ORDER BY %s DESC, 1"), row())
	case 2:
		return newNode("SELECT l "+op+" r, l IS NULL FROM (SELECT %s, %s FROM g1 x OFFSET 0) p (l, r)", row(), row())
	case 3:
		test = newNode("%s IS "+g.pick("", "NOT ")+"NULL", row())
	case 4:
		test = newNode("%s "+g.pick("", "NOT ")+g.pick("IN (%s, %s)", "BETWEEN %s AND %s"), row(), row(), row())
	case 5:
		test = newNode("%s "+g.pick("IN", "NOT IN", "= ALL", "<> ANY", "<> ALL")+" ("+others+g.pick("", " WHERE y.a = x.a")+")", row())
	case 6:
		test = newNode("%s "+op+" ("+others+" WHERE y.id = x.b)", row())
	default:
		test = newNode("%s "+g.pick(op, op, "IS DISTINCT FROM", "IS NOT DISTINCT FROM")+" %s", row(), row())
	}
	return newNode(g.pick("SELECT x.id, %s FROM g1 x", "SELECT x.id FROM g1 x WHERE %s"), test)
}
