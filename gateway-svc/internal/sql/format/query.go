package format

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/sql/expr"
)

// query writes a query.
func (f *formatter) query(q *ast.Select) {
	f.depth++
	f.clauses(q)
	f.depth--
}

func (f *formatter) clauses(q *ast.Select) {
	if q = swapped(f, q); q.With != nil {
		f.with(q.With)
	}
	switch {
	case q.Op != ast.NoSetOp:
		f.branch(q.Left)
		f.add(f.line(0), [...]string{"", "UNION", "INTERSECT", "EXCEPT"}[q.Op])
		if q.All {
			f.add(" ALL")
		}
		f.add(f.line(1))
		f.branch(q.Right)
	case q.Values != nil:
		f.add("VALUES ")
		for i, row := range q.Values {
			if i > 0 {
				f.add(", ")
			}
			f.add("(")
			f.exprs(row)
			f.add(")")
		}
	default:
		f.core(q)
	}
	if len(q.OrderBy) > 0 {
		f.add(strings.TrimSuffix(f.line(2), " "))
		f.orderBy(q.OrderBy)
	}
	if q.WithTies {
		f.add(" FETCH FIRST (")
		f.expr(q.Limit)
		f.add(") ROWS WITH TIES")
	} else if q.Limit != nil {
		f.add(f.line(1), "LIMIT ")
		f.expr(q.Limit)
	}
	if q.Offset != nil {
		f.add(f.line(1), "OFFSET ")
		f.expr(q.Offset)
	}
	for _, l := range q.Locking {
		f.add(" FOR ", [...]string{"", "KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"}[l.Strength])
		for i, n := range l.Of {
			f.add([...]string{" OF ", ", "}[min(i, 1)])
			f.name(n)
		}
		f.add([...]string{"", " NOWAIT", " SKIP LOCKED"}[l.Wait])
	}
}

// branch writes one input of a set operation, in parentheses if necessary.
func (f *formatter) branch(q *ast.Select) {
	if q.Op != ast.NoSetOp || q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil || q.Locking != nil {
		f.add("(")
		f.query(q)
		f.add(")")
		return
	}
	f.clauses(q)
}

// core writes SELECT up to its WINDOW clause.
func (f *formatter) core(q *ast.Select) {
	f.add("SELECT")
	if q.Distinct {
		f.add(" DISTINCT")
		if q.DistinctOn != nil {
			f.add(" ON (")
			f.exprs(q.DistinctOn)
			f.add(")")
		}
	}
	f.targets(q.Targets)
	if q.Into != nil {
		f.add(" INTO ")
		if q.Into.Temporary {
			f.add("TEMPORARY ")
		} else if q.Into.Unlogged {
			f.add("UNLOGGED ")
		}
		f.add("TABLE ")
		f.name(q.Into.Name)
	}
	for i, t := range q.From {
		f.add([...]string{f.line(3) + "FROM ", "," + f.line(4)}[min(i, 1)])
		f.table(t)
	}
	if q.AsOf != nil {
		f.add(" AS OF SYSTEM TIME ")
		f.expr(q.AsOf)
	}
	if q.Where != nil {
		f.add(f.line(2), "WHERE ")
		f.expr(q.Where)
	}
	if q.GroupBy != nil {
		f.add(f.line(2), "GROUP BY ")
		if q.GroupDistinct {
			f.add("DISTINCT ")
		}
		f.groups(q.GroupBy)
	}
	if q.Having != nil {
		f.add(f.line(1), "HAVING ")
		f.expr(q.Having)
	}
	for i := range q.Windows {
		f.add([...]string{" WINDOW ", ", "}[min(i, 1)])
		f.add(sql.QuoteName(q.Windows[i].Name), " AS ")
		f.window(&q.Windows[i])
	}
}

func (f *formatter) targets(list []ast.Target) {
	for i, t := range list {
		f.add([...]string{" ", "," + f.line(4)}[min(i, 1)])
		f.expr(t.X)
		if t.Name != "" {
			f.add(" AS ", sql.QuoteName(t.Name))
		}
	}
}

func (f *formatter) groups(list []ast.GroupItem) {
	for i, g := range list {
		if i > 0 {
			f.add(", ")
		}
		switch g.Kind {
		case ast.GroupEmpty:
			f.add("()")
		case ast.GroupRollup, ast.GroupCube:
			f.add(map[ast.GroupKind]string{ast.GroupRollup: "ROLLUP(", ast.GroupCube: "CUBE("}[g.Kind])
			f.exprs(g.Exprs)
			f.add(")")
		case ast.GroupSets:
			f.add("GROUPING SETS (")
			f.groups(g.Sets)
			f.add(")")
		default:
			f.exprs(g.Exprs)
		}
	}
}

func (f *formatter) orderBy(list []ast.SortItem) {
	for i, s := range list {
		f.add([...]string{" ORDER BY ", ", "}[min(i, 1)])
		f.expr(s.X)
		switch {
		case s.Using != nil:
			f.add(" USING ", operatorName(*s.Using))
		case s.Desc:
			f.add(" DESC")
		}
		f.add([...]string{"", " NULLS FIRST", " NULLS LAST"}[s.Nulls])
	}
}

func (f *formatter) with(w *ast.With) {
	f.add("WITH ")
	if w.Recursive {
		f.add("RECURSIVE ")
	}
	for i, c := range w.CTEs {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(c.Name))
		if c.Columns != nil {
			f.add("(")
			f.nameList(c.Columns)
			f.add(")")
		}
		f.add(" AS ", [...]string{"", "MATERIALIZED ", "NOT MATERIALIZED "}[c.Materialize], "(")
		f.statement(c.Stmt)
		f.add(")")
		if s := c.Search; s != nil {
			f.add(map[bool]string{true: " SEARCH BREADTH FIRST BY ", false: " SEARCH DEPTH FIRST BY "}[s.Breadth])
			f.nameList(s.By)
			f.add(" SET ", sql.QuoteName(s.Set))
		}
		if y := c.Cycle; y != nil {
			f.add(" CYCLE ")
			f.nameList(y.Columns)
			f.add(" SET ", sql.QuoteName(y.Mark))
			if y.Value != nil {
				f.add(" TO ")
				f.operand(y.Value)
				f.add(" DEFAULT ")
				f.operand(y.Default)
			}
			f.add(" USING ", sql.QuoteName(y.Path))
		}
	}
	f.add(" ")
}

func (f *formatter) alias(a ast.Alias) {
	if a.Name == "" {
		return
	}
	f.add(" AS ", sql.QuoteName(a.Name))
	if a.Columns != nil {
		f.add("(")
		f.nameList(a.Columns)
		f.add(")")
	}
}

// table writes an item of FROM.
func (f *formatter) table(t ast.TableExpr) {
	switch t := swapped(f, t).(type) {
	case *ast.Table:
		if t.Only {
			f.add("ONLY ")
		}
		f.name(t.Name)
		f.alias(t.Alias)
		if s := t.Sample; s != nil {
			f.add(" TABLESAMPLE ")
			f.name(s.Method)
			f.add("(")
			f.exprs(s.Args)
			f.add(")")
			if s.Repeatable != nil {
				f.add(" REPEATABLE (")
				f.expr(s.Repeatable)
				f.add(")")
			}
		}
	case *ast.SubqueryTable:
		if t.Lateral {
			f.add("LATERAL ")
		}
		f.add("(")
		f.query(t.Query)
		f.add(")")
		f.alias(t.Alias)
	case *ast.FuncTable:
		f.function(t)
	case *ast.Join:
		f.join(t)
	case *ast.UnsupportedTable:
		f.add(t.Name)
	}
}

func (f *formatter) function(t *ast.FuncTable) {
	if t.Lateral {
		f.add("LATERAL ")
	}
	if t.RowsFrom {
		f.add("ROWS FROM (")
	}
	for i, item := range t.Funcs {
		if i > 0 {
			f.add(", ")
		}
		f.expr(item.Func)
		if item.Defs != nil {
			f.add(" AS (")
			f.defs(item.Defs)
			f.add(")")
		}
	}
	if t.RowsFrom {
		f.add(")")
	}
	if t.Ordinality {
		f.add(" WITH ORDINALITY")
	}
	f.alias(t.Alias)
	if t.Defs != nil {
		if t.Alias.Name == "" {
			f.add(" AS ")
		}
		f.add("(")
		f.defs(t.Defs)
		f.add(")")
	}
}

func (f *formatter) defs(list []ast.ColumnDef) {
	for i, d := range list {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(d.Name), " ")
		f.typeName(d.Type)
		if d.Collation != nil {
			f.add(" COLLATE ")
			f.name(*d.Collation)
		}
	}
}

func (f *formatter) join(j *ast.Join) {
	side := func(t ast.TableExpr) {
		if inner, ok := t.(*ast.Join); ok && inner.Alias.Name == "" {
			f.add("(")
			f.table(t)
			f.add(")")
			return
		}
		f.table(t)
	}
	if j.Alias.Name != "" {
		f.add("(")
	}
	f.table(j.Left)
	if f.add(f.line(5)); j.Natural {
		f.add("NATURAL ")
	}
	f.add([...]string{"CROSS ", "", "LEFT ", "RIGHT ", "FULL "}[j.Kind], "JOIN ")
	side(j.Right)
	switch {
	case j.Using != nil:
		f.add(" USING (")
		f.nameList(j.Using)
		f.add(")")
		f.alias(j.UsingAlias)
	case j.On != nil:
		f.add(" ON ")
		f.expr(j.On)
	}
	if j.Alias.Name != "" {
		f.add(")")
		f.alias(j.Alias)
	}
}

// window writes a window specification in parentheses.
func (f *formatter) window(w *ast.Window) {
	f.add("(")
	if w.Ref != "" {
		f.add(sql.QuoteName(w.Ref))
	}
	if w.PartitionBy != nil {
		f.add(" PARTITION BY ")
		f.exprs(w.PartitionBy)
	}
	f.orderBy(w.OrderBy)
	if r := w.Frame; r != nil {
		f.add(" ", [...]string{"RANGE", "ROWS", "GROUPS"}[r.Mode])
		if r.Between {
			f.add(" BETWEEN")
		}
		f.bound(r.Start)
		if r.Between {
			f.add(" AND")
			f.bound(r.End)
		}
		f.add([...]string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"}[r.Exclude])
	}
	f.add(")")
}

func (f *formatter) bound(b ast.Bound) {
	f.add(" ")
	switch b.Kind {
	case expr.UnboundedPreceding, expr.UnboundedFollowing:
		f.add("UNBOUNDED")
	case expr.CurrentRow:
		f.add("CURRENT ROW")
		return
	default:
		f.operand(b.Offset)
	}
	if b.Kind == expr.UnboundedPreceding || b.Kind == expr.OffsetPreceding {
		f.add(" PRECEDING")
	} else {
		f.add(" FOLLOWING")
	}
}
