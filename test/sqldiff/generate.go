package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Node is a part of a random query. Alt lists simpler replacements of the same type, which Minimise
// tries.
type Node struct {
	Text  string // with %s for each of Parts
	Parts []*Node
	Alt   []*Node
}

func (n *Node) String() string {
	if len(n.Parts) == 0 {
		return n.Text
	}
	args := make([]any, len(n.Parts))
	for i, p := range n.Parts {
		args[i] = p.String()
	}
	return fmt.Sprintf(n.Text, args...)
}

// Generator generates random queries over the tables of GeneratedTables. Every query is either
// ordered or compared as a set, and no result depends on floating-point rounding or on the order in
// which rows are read.
type Generator struct {
	r     *rand.Rand
	froms []string // aliases in scope, with their tables
	alias int
}

// NewGenerator returns a generator for the given seed.
func NewGenerator(seed uint64) *Generator {
	return &Generator{r: rand.New(rand.NewPCG(seed, 1))}
}

// columns lists the columns of the generated tables by type. Both tables have all of them.
var columns = map[string][]string{
	"int":  {"id", "a", "b"},
	"text": {"s", "t"},
	"num":  {"n"},
	"bool": {"f"},
	"date": {"d"},
	"ts":   {"ts"},
	"json": {"j"},
}

// types lists the types of generated expressions.
var types = []string{"int", "int", "int", "text", "text", "num", "bool", "date", "ts"}

// GeneratedTables returns the statements that create and fill the tables.
func GeneratedTables() []*Statement {
	var out []*Statement
	add := func(sql string) { out = append(out, &Statement{File: "generated", SQL: sql}) }
	for i, t := range []string{"g1", "g2"} {
		add("CREATE TABLE " + t + " (id int PRIMARY KEY, a int, b int, s text, t varchar(12), n numeric(12,3), f bool, d date, ts timestamp, j jsonb)")
		add(fmt.Sprintf(`INSERT INTO %s SELECT g, CASE WHEN g %% 7 <> 0 THEN g %% 10 END, (g * 37) %% 23 - 11, CASE WHEN g %% 11 <> 0 THEN chr(97 + g %% 6) || repeat('x', g %% 3) END,
 'v' || g %% %d, CASE WHEN g %% 5 <> 0 THEN (g %% 13) * 1.375 END, CASE g %% 3 WHEN 0 THEN true WHEN 1 THEN false END,
 '2024-01-01'::date + g %% 40, '2024-01-01'::timestamp + (g %% 50) * interval '7 hours', jsonb_build_object('k', g %% 4, 's', 'j' || g %% 5)
 FROM generate_series(1, %d) g`, t, 9+i, 40-i*15))
	}
	add("CREATE INDEX g1_a ON g1 (a)")
	add("CREATE INDEX g1_s ON g1 (s, b DESC)")
	add("CREATE INDEX g2_b ON g2 (b)")
	return out
}

func newLeaf(s string) *Node { return &Node{Text: s} }

func newNode(text string, parts ...*Node) *Node { return &Node{Text: text, Parts: parts} }

func (g *Generator) pick(list ...string) string { return list[g.r.IntN(len(list))] }

// randomConstant returns a literal of the given type.
func (g *Generator) randomConstant(typ string) *Node {
	if g.r.IntN(12) == 0 {
		return newLeaf("NULL::" + map[string]string{"int": "int", "text": "text", "num": "numeric", "bool": "bool", "date": "date", "ts": "timestamp"}[typ])
	}
	switch typ {
	case "int":
		return newLeaf(g.pick("0", "1", "2", "3", "5", "7", "-1", "-4", "10", "23"))
	case "text":
		return newLeaf(g.pick("'a'", "'b'", "'cx'", "'v3'", "''", "'dxx'", "'j2'"))
	case "num":
		return newLeaf(g.pick("0.0", "1.375", "2.75", "-3.5", "10", "0.001"))
	case "bool":
		return newLeaf(g.pick("true", "false"))
	case "date":
		return newLeaf(g.pick("date '2024-01-05'", "date '2024-01-31'", "date '2023-12-31'"))
	default:
		return newLeaf(g.pick("timestamp '2024-01-02 03:00'", "timestamp '2024-01-10'"))
	}
}

// randomColumn returns a column of the given type from one of the tables in scope.
func (g *Generator) randomColumn(typ string) *Node {
	if len(g.froms) == 0 {
		return g.randomConstant(typ)
	}
	f := g.froms[g.r.IntN(len(g.froms))]
	list := columns[typ]
	return newLeaf(f + "." + list[g.r.IntN(len(list))])
}

// randomExpr returns an expression of the given type.
func (g *Generator) randomExpr(typ string, depth int) *Node {
	if depth <= 0 || g.r.IntN(4) == 0 {
		if g.r.IntN(3) == 0 {
			return g.randomConstant(typ)
		}
		return g.randomColumn(typ)
	}
	sub := func(t string) *Node { return g.randomExpr(t, depth-1) }
	same := func(text string, n int) *Node {
		parts := make([]*Node, n)
		for i := range parts {
			parts[i] = sub(typ)
		}
		return &Node{Text: text, Parts: parts, Alt: parts}
	}
	switch g.r.IntN(6) {
	case 0:
		return same(g.pick("coalesce(%s, %s)", "nullif(%s, %s)", "greatest(%s, %s)", "least(%s, %s)"), 2)
	case 1:
		a, b := sub(typ), sub(typ)
		return &Node{Text: "CASE WHEN %s THEN %s ELSE %s END", Parts: []*Node{g.randomCondition(depth - 1), a, b}, Alt: []*Node{a, b}}
	}
	switch typ {
	case "int":
		switch g.r.IntN(6) {
		case 0, 1:
			return same(g.pick("(%s + %s)", "(%s - %s)", "(%s * %s)"), 2)
		case 2:
			return newNode(g.pick("length(%s)", "ascii(%s)", "strpos(%s, 'x')"), sub("text"))
		case 3:
			return newNode("(%s / nullif(%s, 0))", sub("int"), sub("int"))
		case 4:
			return newNode("extract(day FROM %s)::int", sub("date"))
		default:
			return newNode(g.pick("abs(%s)", "(- %s)", "sign(%s)::int", "(%s %% 4)"), sub("int"))
		}
	case "text":
		switch g.r.IntN(4) {
		case 0:
			return same("(%s || %s)", 2)
		case 1:
			return newNode(g.pick("%s::text", "left('abcdef', %s)", "lpad('z', %s & 7, 'q')"), sub("int"))
		case 2:
			return newNode("substr(%s, %s & 3, 2)", sub("text"), sub("int"))
		default:
			return newNode(g.pick("upper(%s)", "lower(%s)", "replace(%s, 'x', 'yy')", "trim(%s)", "reverse(%s)"), sub("text"))
		}
	case "num":
		switch g.r.IntN(3) {
		case 0:
			return same(g.pick("(%s + %s)", "(%s - %s)", "(%s * %s)"), 2)
		case 1:
			return newNode(g.pick("%s::numeric", "(%s * 0.5)", "(%s + 1.25)"), sub("int"))
		default:
			return newNode(g.pick("round(%s, 1)", "trunc(%s)", "abs(%s)"), sub("num"))
		}
	case "date":
		return newNode("(%s + (%s & 15))", sub("date"), sub("int"))
	case "ts":
		if g.r.IntN(2) == 0 {
			return newNode("date_trunc('day', %s)", sub("ts"))
		}
		return newNode("(%s + interval '90 minutes' * (%s & 7))", sub("ts"), sub("int"))
	default:
		return g.randomCondition(depth)
	}
}

// randomCondition returns a Boolean expression.
func (g *Generator) randomCondition(depth int) *Node {
	typ := types[g.r.IntN(len(types))]
	if depth <= 0 {
		if typ == "bool" {
			return g.randomColumn("bool")
		}
		return newNode("(%s "+g.pick("=", "<", ">", "<=", ">=", "<>")+" %s)", g.randomColumn(typ), g.randomConstant(typ))
	}
	sub := func(t string) *Node { return g.randomExpr(t, depth-1) }
	switch g.r.IntN(13) {
	case 0, 1:
		a, b := g.randomCondition(depth-1), g.randomCondition(depth-1)
		return &Node{Text: g.pick("(%s AND %s)", "(%s OR %s)"), Parts: []*Node{a, b}, Alt: []*Node{a, b}}
	case 2:
		a := g.randomCondition(depth - 1)
		return &Node{Text: g.pick("(NOT %s)", "(%s IS TRUE)", "(%s IS NOT FALSE)", "(%s IS UNKNOWN)"), Parts: []*Node{a}, Alt: []*Node{a}}
	case 3:
		return newNode(g.pick("(%s IS NULL)", "(%s IS NOT NULL)"), sub(typ))
	case 4:
		return newNode(g.pick("(%s BETWEEN %s AND %s)", "(%s NOT BETWEEN %s AND %s)"), sub(typ), sub(typ), sub(typ))
	case 5:
		return newNode(g.pick("(%s IN (%s, %s, %s))", "(%s NOT IN (%s, %s, %s))"), sub(typ), sub(typ), g.randomConstant(typ), g.randomConstant(typ))
	case 6:
		return newNode(g.pick("(%s LIKE 'a%%%%')", "(%s LIKE '%%%%x')", "(%s ~ '^[a-c]')", "(%s ILIKE 'B_')"), sub("text"))
	case 7:
		return newNode(g.pick("(%s IS DISTINCT FROM %s)", "(%s IS NOT DISTINCT FROM %s)"), sub(typ), sub(typ))
	case 8:
		return g.subqueryCondition(depth)
	case 9:
		return newNode("(%s = ANY (ARRAY[%s, %s]))", sub("int"), sub("int"), g.randomConstant("int"))
	default:
		return newNode("(%s "+g.pick("=", "=", "<", ">", "<=", ">=", "<>")+" %s)", sub(typ), sub(typ))
	}
}

// subqueryCondition returns a condition with a subquery, which may be correlated.
func (g *Generator) subqueryCondition(depth int) *Node {
	g.alias++
	name := fmt.Sprintf("q%d", g.alias)
	table := g.pick("g1", "g2")
	outer := g.froms
	inner := append(append([]string{}, outer...), name)
	where := func() *Node {
		g.froms = inner
		defer func() { g.froms = outer }()
		return g.randomCondition(depth - 2)
	}
	typ := g.pick("int", "text", "date")
	switch g.r.IntN(4) {
	case 0:
		return newNode(g.pick("EXISTS", "NOT EXISTS")+" (SELECT 1 FROM "+table+" "+name+" WHERE %s)", where())
	case 1:
		return newNode("(%s "+g.pick("IN", "NOT IN")+" (SELECT "+name+"."+columns[typ][0]+" FROM "+table+" "+name+" WHERE %s))", g.randomExpr(typ, depth-2), where())
	case 2:
		return newNode("(%s "+g.pick("=", "<", ">=")+" (SELECT "+g.pick("max", "min", "sum", "count")+"("+name+".a) FROM "+table+" "+name+" WHERE %s))", g.randomExpr("int", depth-2), where())
	default:
		return newNode("(%s "+g.pick("= ANY", "> ALL", "<= ANY", "<> ALL")+" (SELECT "+name+".b FROM "+table+" "+name+" WHERE %s))", g.randomExpr("int", depth-2), where())
	}
}

// fromClause returns a FROM clause and puts its aliases into scope.
func (g *Generator) fromClause() *Node {
	g.froms = nil
	item := func() *Node {
		g.alias++
		name := fmt.Sprintf("x%d", g.alias)
		defer func() { g.froms = append(g.froms, name) }()
		if g.r.IntN(6) == 0 {
			saved := g.froms
			g.froms = []string{"i"}
			w := g.randomCondition(2)
			g.froms = saved
			return newNode("(SELECT * FROM "+g.pick("g1", "g2")+" i WHERE %s) "+name, w)
		}
		return newLeaf(g.pick("g1", "g2") + " " + name)
	}
	n := item()
	for range []int{0, 0, 1, 1, 1, 2}[g.r.IntN(6)] {
		right := item()
		kind := g.pick("JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN", "USING")
		l, r := g.froms[len(g.froms)-2], g.froms[len(g.froms)-1]
		switch kind {
		case "CROSS JOIN":
			n = &Node{Text: "%s CROSS JOIN %s", Parts: []*Node{n, right}}
		case "USING":
			n = &Node{Text: "%s " + g.pick("JOIN", "LEFT JOIN") + " %s ON " + l + ".id = " + r + ".id", Parts: []*Node{n, right}}
		case "FULL JOIN":
			n = &Node{Text: "%s FULL JOIN %s ON " + l + "." + g.pick("id", "a", "b") + " = " + r + "." + g.pick("id", "a"), Parts: []*Node{n, right}}
		default:
			on := newNode(l+"."+g.pick("id", "a", "b")+" = "+r+"."+g.pick("id", "a", "b")+" AND %s", g.randomCondition(1))
			on.Alt = []*Node{newLeaf(l + ".id = " + r + ".id")}
			n = &Node{Text: "%s " + kind + " %s ON %s", Parts: []*Node{n, right, on}}
		}
	}
	return n
}

// Query returns a random SELECT.
func (g *Generator) Query() *Node {
	switch g.r.IntN(10) {
	case 0:
		op := g.pick("UNION", "UNION ALL", "INTERSECT", "EXCEPT", "INTERSECT ALL", "EXCEPT ALL")
		a, b := g.unionQuery(), g.unionQuery()
		return &Node{Text: "%s " + op + " %s", Parts: []*Node{a, b}, Alt: []*Node{a, b}}
	case 1:
		g.alias++
		q := newNode("WITH w AS (SELECT %s AS a, %s AS s FROM %s WHERE %s) SELECT w.a, w.s, g.id FROM w JOIN g1 g ON g.a = w.a WHERE g.id < 20")
		f := g.fromClause()
		q.Parts = []*Node{g.randomExpr("int", 2), g.randomExpr("text", 2), f, g.whereClause(2)}
		return q
	case 2, 3, 4:
		return g.groupedQuery()
	}
	return g.plainQuery(2 + g.r.IntN(2))
}

// outputExpr returns an expression whose equal values print identically. 1 and 1.0 do not, and it is
// unspecified which of them DISTINCT keeps.
func (g *Generator) outputExpr(typ string, depth int) *Node {
	if typ == "num" {
		return newNode("%s::numeric(30,6)", g.randomExpr(typ, depth))
	}
	return g.randomExpr(typ, depth)
}

func (g *Generator) whereClause(depth int) *Node {
	w := g.randomCondition(depth)
	return &Node{Text: "%s", Parts: []*Node{w}, Alt: []*Node{newLeaf("true")}}
}

func (g *Generator) unionQuery() *Node {
	f := g.fromClause()
	return newNode("SELECT %s, %s FROM %s WHERE %s", g.randomExpr("int", 2), g.randomExpr("text", 2), f, g.whereClause(2))
}

func (g *Generator) plainQuery(depth int) *Node {
	f := g.fromClause()
	n := 1 + g.r.IntN(3)
	text := "SELECT " + g.pick("", "", "DISTINCT ")
	q := &Node{}
	var order []string
	for i := range n {
		if i > 0 {
			text += ", "
		}
		text += "%s"
		order = append(order, fmt.Sprint(i+1)+g.pick("", " DESC", " NULLS FIRST", " DESC NULLS LAST"))
		q.Parts = append(q.Parts, g.outputExpr(types[g.r.IntN(len(types))], depth))
	}
	text += " FROM %s WHERE %s"
	q.Parts = append(q.Parts, f, g.whereClause(depth))
	// ORDER BY lists all output columns, so rows that tie are identical.
	if g.r.IntN(2) == 0 {
		text += " ORDER BY " + strings.Join(order, ", ")
		if g.r.IntN(2) == 0 {
			text += g.pick(" LIMIT 5", " LIMIT 3 OFFSET 2", " OFFSET 4", " LIMIT 0")
		}
	}
	q.Text = text
	return q
}

func (g *Generator) groupedQuery() *Node {
	f := g.fromClause()
	key := types[g.r.IntN(len(types))]
	q := &Node{}
	text := "SELECT "
	group := ""
	if g.r.IntN(4) > 0 {
		q.Parts = append(q.Parts, g.outputExpr(key, 1+g.r.IntN(2)))
		text += "%s AS k, "
		group = " GROUP BY 1"
		if g.r.IntN(3) == 0 {
			q.Parts = append(q.Parts, g.randomExpr("int", 1))
			text += "%s AS k2, "
			group = " GROUP BY 1, k2"
		}
	}
	for i := range 1 + g.r.IntN(3) {
		if i > 0 {
			text += ", "
		}
		arg := g.pick("int", "int", "num", "text", "bool")
		distinct := g.pick("", "", "DISTINCT ")
		var a *Node
		switch arg {
		case "int", "num":
			a = newNode(g.pick("sum", "count", "min", "max", "avg")+"("+distinct+"%s)", g.outputExpr(arg, 2))
		case "text":
			a = newNode(g.pick("count("+distinct+"%s)", "min(%s)", "max(%s)"), g.randomExpr(arg, 2))
		default:
			a = newNode(g.pick("bool_and", "bool_or", "count")+"(%s)", g.randomExpr(arg, 2))
		}
		if g.r.IntN(3) == 0 {
			a = &Node{Text: "%s FILTER (WHERE %s)", Parts: []*Node{a, g.randomCondition(1)}, Alt: []*Node{a}}
		}
		if g.r.IntN(5) == 0 {
			a = newLeaf("count(*)")
		}
		q.Parts = append(q.Parts, a)
		text += "%s"
	}
	text += " FROM %s WHERE %s" + group
	q.Parts = append(q.Parts, f, g.whereClause(2))
	if group != "" && g.r.IntN(3) == 0 {
		text += " HAVING count(*) > " + g.pick("0", "1", "2")
	}
	q.Text = text
	return q
}
