package sqldiff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// joinTables is the number of tables that JoinTables creates: j0, j1, and so on. Each has the
// integer columns id (which is unique), a, b and c, and the text column s.
const joinTables = 6

// JoinTables returns statements that replace and fill small tables with random types, keys and
// indexes. It also returns the Joins that generates queries over them.
func (g *Generator) JoinTables() ([]string, *Joins) {
	var out []string
	j := &Joins{}
	for t := range joinTables {
		name := fmt.Sprint("j", t)
		key := g.pick("id", "id", "id", "a, id", "a, b, id", "id, a", "s, id", "")
		var defs, required []string
		for _, c := range [...]string{"id", "a", "b", "c", "s"} {
			def := c + " " + g.pick("int4", "int4", "int8", "int8", "int2")
			if c == "s" {
				def = "s " + g.pick("text", "varchar(8)")
			}
			if c == "id" || strings.Contains(key, c) || g.oneIn(5) {
				def, required = def+" NOT NULL", append(required, c)
			}
			defs = append(defs, def)
		}
		rows := []int{1, 5, 12, 12, 16, 20, 20, 24, 30, 90}[g.r.IntN(10)]
		fill := g.joinRows(rows, defs, required)
		if key != "" {
			defs = append(defs, "PRIMARY KEY ("+key+")")
			j.keys[t], j.primaryKeys[t] = append(j.keys[t], strings.Split(key, ", ")), key
		}
		out = append(out, "DROP TABLE IF EXISTS "+name, fmt.Sprintf("CREATE TABLE %s (%s)", name, strings.Join(defs, ", ")))
		for range g.r.IntN(4) {
			create, cols := g.joinIndex(name)
			out, j.keys[t] = append(out, create), append(j.keys[t], cols)
		}
		if !g.oneIn(25) {
			out = append(out, "INSERT INTO "+name+" VALUES "+fill)
		}
		if g.oneIn(2) {
			out = append(out, "ANALYZE "+name)
		}
	}
	return out, j
}

func (g *Generator) oneIn(n int) bool { return g.r.IntN(n) == 0 }

// joinRows returns rows in which each value occurs about twice, so that the results of long joins
// are neither empty nor huge.
func (g *Generator) joinRows(n int, defs, required []string) string {
	var rows []string
	for id := range n {
		row := []string{strconv.Itoa(id)}
		for _, def := range defs[1:] {
			v := g.r.IntN(n/2 + 2)
			switch c := def[:1]; {
			case !slices.Contains(required, c) && g.oneIn(6):
				row = append(row, "NULL")
			case c == "s":
				row = append(row, fmt.Sprintf("'k%d'", v))
			case strings.Contains(def, "int8") && g.oneIn(15):
				row = append(row, strconv.Itoa(v+1<<32)) // would wrongly match rows if truncated to int4
			default:
				row = append(row, strconv.Itoa(v))
			}
		}
		rows = append(rows, "("+strings.Join(row, ", ")+")")
	}
	return strings.Join(rows, ", ")
}

func (g *Generator) joinIndex(table string) (create string, cols []string) {
	cols = g.someColumns(1 + g.r.IntN(3))
	var parts []string
	for _, c := range cols {
		parts = append(parts, c+g.sortDirection())
	}
	unique, where := "", ""
	if slices.Contains(cols, "id") && g.oneIn(2) {
		unique = "UNIQUE "
	}
	if g.oneIn(4) {
		where = " WHERE " + g.pick(cols[0]+" IS NOT NULL", "a > 3", "b <= 5", "c = 1", "c IS NULL", "a >= 2 AND b IS NOT NULL")
	}
	return fmt.Sprintf("CREATE %sINDEX ON %s (%s)%s", unique, table, strings.Join(parts, ", "), where), cols
}

func (g *Generator) someColumns(n int) []string {
	cols := []string{"id", "a", "b", "c", "s"}
	g.r.Shuffle(len(cols), func(i, j int) { cols[i], cols[j] = cols[j], cols[i] })
	return cols[:n]
}

func (g *Generator) sortDirection() string {
	return g.pick("", "", "", "", "", " DESC", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST")
}
