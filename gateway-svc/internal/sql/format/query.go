package format

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/sql/expr"
)

// writeQuery writes a query.
func (f *formatter) writeQuery(q *ast.Select) {
	f.depth++
	f.writeClauses(q)
	f.depth--
}

func (f *formatter) writeClauses(q *ast.Select) {
	if q = applySwap(f, q); q.With != nil {
		f.writeWith(q.With)
	}
	switch {
	case q.Op != ast.NoSetOp:
		f.writeSetOperand(q.Left)
		f.add(f.lineSeparator(0), [...]string{"", "UNION", "INTERSECT", "EXCEPT"}[q.Op])
		if q.All {
			f.add(" ALL")
		}
		f.add(f.lineSeparator(1))
		f.writeSetOperand(q.Right)
	case q.Values != nil:
		f.add("VALUES ")
		for i, row := range q.Values {
			if i > 0 {
				f.add(", ")
			}
			f.add("(")
			f.writeExprs(row)
			f.add(")")
		}
	default:
		f.writeSelectCore(q)
	}
	if len(q.OrderBy) > 0 {
		f.add(strings.TrimSuffix(f.lineSeparator(2), " "))
		f.orderBy(q.OrderBy)
	}
	if q.WithTies {
		f.add(" FETCH FIRST (")
		f.writeExpr(q.Limit)
		f.add(") ROWS WITH TIES")
	} else if q.Limit != nil {
		f.add(f.lineSeparator(1), "LIMIT ")
		f.writeExpr(q.Limit)
	}
	if q.Offset != nil {
		f.add(f.lineSeparator(1), "OFFSET ")
		f.writeExpr(q.Offset)
	}
	for _, l := range q.Locking {
		f.add(" FOR ", [...]string{"", "KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"}[l.Strength])
		for i, n := range l.Of {
			f.add([...]string{" OF ", ", "}[min(i, 1)])
			f.writeName(n)
		}
		f.add([...]string{"", " NOWAIT", " SKIP LOCKED"}[l.Wait])
	}
	if q.Wait != nil {
		f.add(" WAIT ")
		f.writeExpr(q.Wait)
	}
}

// writeSetOperand writes one input of a set operation, in parentheses if necessary.
func (f *formatter) writeSetOperand(q *ast.Select) {
	if q.Op != ast.NoSetOp || q.With != nil || q.OrderBy != nil || q.Limit != nil || q.Offset != nil || q.Locking != nil {
		f.add("(")
		f.writeQuery(q)
		f.add(")")
		return
	}
	f.writeClauses(q)
}

// writeSelectCore writes SELECT up to its WINDOW clause.
func (f *formatter) writeSelectCore(q *ast.Select) {
	f.add("SELECT")
	if q.Distinct {
		f.add(" DISTINCT")
		if q.DistinctOn != nil {
			f.add(" ON (")
			f.writeExprs(q.DistinctOn)
			f.add(")")
		}
	}
	f.writeTargets(q.Targets)
	if q.Into != nil {
		f.add(" INTO ")
		if q.Into.Temporary {
			f.add("TEMPORARY ")
		} else if q.Into.Unlogged {
			f.add("UNLOGGED ")
		}
		f.add("TABLE ")
		f.writeName(q.Into.Name)
	}
	for i, t := range q.From {
		f.add([...]string{f.lineSeparator(3) + "FROM ", "," + f.lineSeparator(4)}[min(i, 1)])
		f.writeTable(t)
	}
	if q.AsOf != nil {
		f.add(" AS OF SYSTEM TIME ")
		f.writeExpr(q.AsOf)
	}
	if q.Where != nil {
		f.add(f.lineSeparator(2), "WHERE ")
		f.writeExpr(q.Where)
	}
	if q.GroupBy != nil {
		f.add(f.lineSeparator(2), "GROUP BY ")
		if q.GroupDistinct {
			f.add("DISTINCT ")
		}
		f.writeGroupItems(q.GroupBy)
	}
	if q.Having != nil {
		f.add(f.lineSeparator(1), "HAVING ")
		f.writeExpr(q.Having)
	}
	for i := range q.Windows {
		f.add([...]string{" WINDOW ", ", "}[min(i, 1)])
		f.add(sql.QuoteName(q.Windows[i].Name), " AS ")
		f.writeWindow(&q.Windows[i])
	}
}

func (f *formatter) writeTargets(list []ast.Target) {
	for i, t := range list {
		f.add([...]string{" ", "," + f.lineSeparator(4)}[min(i, 1)])
		f.writeExpr(t.X)
		if t.Name != "" {
			f.add(" AS ", sql.QuoteName(t.Name))
		}
	}
}

func (f *formatter) writeGroupItems(list []ast.GroupItem) {
	for i, g := range list {
		if i > 0 {
			f.add(", ")
		}
		switch g.Kind {
		case ast.GroupEmpty:
			f.add("()")
		case ast.GroupRollup, ast.GroupCube:
			f.add(map[ast.GroupKind]string{ast.GroupRollup: "ROLLUP(", ast.GroupCube: "CUBE("}[g.Kind])
			f.writeExprs(g.Exprs)
			f.add(")")
		case ast.GroupSets:
			f.add("GROUPING SETS (")
			f.writeGroupItems(g.Sets)
			f.add(")")
		default:
			f.writeExprs(g.Exprs)
		}
	}
}

func (f *formatter) orderBy(list []ast.SortItem) {
	for i, s := range list {
		f.add([...]string{" ORDER BY ", ", "}[min(i, 1)])
		f.writeExpr(s.X)
		switch {
		case s.Using != nil:
			f.add(" USING ", operatorName(*s.Using))
		case s.Desc:
			f.add(" DESC")
		}
		f.add([...]string{"", " NULLS FIRST", " NULLS LAST"}[s.Nulls])
	}
}

func (f *formatter) writeWith(w *ast.With) {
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
		f.writeStatement(c.Stmt)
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
				f.writeOperand(y.Value)
				f.add(" DEFAULT ")
				f.writeOperand(y.Default)
			}
			f.add(" USING ", sql.QuoteName(y.Path))
		}
	}
	f.add(" ")
}

func (f *formatter) writeAlias(a ast.Alias) {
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

// writeTable writes an item of FROM.
func (f *formatter) writeTable(t ast.TableExpr) {
	switch t := applySwap(f, t).(type) {
	case *ast.Table:
		if t.Only {
			f.add("ONLY ")
		}
		f.writeName(t.Name)
		f.writeAlias(t.Alias)
		if s := t.Sample; s != nil {
			f.add(" TABLESAMPLE ")
			f.writeName(s.Method)
			f.add("(")
			f.writeExprs(s.Args)
			f.add(")")
			if s.Repeatable != nil {
				f.add(" REPEATABLE (")
				f.writeExpr(s.Repeatable)
				f.add(")")
			}
		}
	case *ast.SubqueryTable:
		if t.Lateral {
			f.add("LATERAL ")
		}
		f.add("(")
		f.writeQuery(t.Query)
		f.add(")")
		f.writeAlias(t.Alias)
	case *ast.FuncTable:
		f.writeFuncTable(t)
	case *ast.GraphTable:
		f.writeGraphTable(t)
	case *ast.Join:
		f.writeJoin(t)
	case *ast.UnsupportedTable:
		f.add(t.Name)
	}
}

func (f *formatter) writeFuncTable(t *ast.FuncTable) {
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
		f.writeExpr(item.Func)
		if item.Defs != nil {
			f.add(" AS (")
			f.writeColumnDefs(item.Defs)
			f.add(")")
		}
	}
	if t.RowsFrom {
		f.add(")")
	}
	if t.Ordinality {
		f.add(" WITH ORDINALITY")
	}
	f.writeAlias(t.Alias)
	if t.Defs != nil {
		if t.Alias.Name == "" {
			f.add(" AS ")
		}
		f.add("(")
		f.writeColumnDefs(t.Defs)
		f.add(")")
	}
}

func (f *formatter) writeColumnDefs(list []ast.ColumnDef) {
	for i, d := range list {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(d.Name), " ")
		f.typeName(d.Type)
		if d.Collation != nil {
			f.add(" COLLATE ")
			f.writeName(*d.Collation)
		}
	}
}

func (f *formatter) writeJoin(j *ast.Join) {
	side := func(t ast.TableExpr) {
		if inner, ok := t.(*ast.Join); ok && inner.Alias.Name == "" {
			f.add("(")
			f.writeTable(t)
			f.add(")")
			return
		}
		f.writeTable(t)
	}
	if j.Alias.Name != "" {
		f.add("(")
	}
	f.writeTable(j.Left)
	if f.add(f.lineSeparator(5)); j.Natural {
		f.add("NATURAL ")
	}
	f.add([...]string{"CROSS ", "", "LEFT ", "RIGHT ", "FULL "}[j.Kind], "JOIN ")
	side(j.Right)
	switch {
	case j.Using != nil:
		f.add(" USING (")
		f.nameList(j.Using)
		f.add(")")
		f.writeAlias(j.UsingAlias)
	case j.On != nil:
		f.add(" ON ")
		f.writeExpr(j.On)
	}
	if j.Alias.Name != "" {
		f.add(")")
		f.writeAlias(j.Alias)
	}
}

// writeWindow writes a window specification in parentheses.
func (f *formatter) writeWindow(w *ast.Window) {
	f.add("(")
	if w.Ref != "" {
		f.add(sql.QuoteName(w.Ref))
	}
	if w.PartitionBy != nil {
		f.add(" PARTITION BY ")
		f.writeExprs(w.PartitionBy)
	}
	f.orderBy(w.OrderBy)
	if r := w.Frame; r != nil {
		f.add(" ", [...]string{"RANGE", "ROWS", "GROUPS"}[r.Mode])
		if r.Between {
			f.add(" BETWEEN")
		}
		f.writeFrameBound(r.Start)
		if r.Between {
			f.add(" AND")
			f.writeFrameBound(r.End)
		}
		f.add([...]string{"", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"}[r.Exclude])
	}
	f.add(")")
}

func (f *formatter) writeFrameBound(b ast.Bound) {
	f.add(" ")
	switch b.Kind {
	case expr.UnboundedPreceding, expr.UnboundedFollowing:
		f.add("UNBOUNDED")
	case expr.CurrentRow:
		f.add("CURRENT ROW")
		return
	default:
		f.writeOperand(b.Offset)
	}
	if b.Kind == expr.UnboundedPreceding || b.Kind == expr.OffsetPreceding {
		f.add(" PRECEDING")
	} else {
		f.add(" FOLLOWING")
	}
}
