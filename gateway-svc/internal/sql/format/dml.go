package format

import (
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// writeStatement writes any statement that is allowed in a CTE.
func (f *formatter) writeStatement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.Select:
		f.writeQuery(s)
	case *ast.Insert:
		f.writeInsert(s)
	case *ast.Update:
		if s.With != nil {
			f.writeWith(s.With)
		}
		f.add("UPDATE ")
		f.writeTable(&s.Table)
		f.writeAssignments(s.Set)
		for i, t := range s.From {
			f.add([...]string{" FROM ", ", "}[min(i, 1)])
			f.writeTable(t)
		}
		f.writeWhere(s.Where)
		f.writeReturning(s.Returning)
	case *ast.Delete:
		if s.With != nil {
			f.writeWith(s.With)
		}
		f.add("DELETE FROM ")
		f.writeTable(&s.Table)
		for i, t := range s.Using {
			f.add([...]string{" USING ", ", "}[min(i, 1)])
			f.writeTable(t)
		}
		f.writeWhere(s.Where)
		f.writeReturning(s.Returning)
	}
}

func (f *formatter) writeWhere(x ast.Expr) {
	if x != nil {
		f.add(" WHERE ")
		f.writeExpr(x)
	}
}

func (f *formatter) writeReturning(list []ast.Target) {
	if list != nil {
		f.add(" RETURNING")
		f.writeTargets(list)
	}
}

func (f *formatter) writeColumns(list []ast.ColumnTarget) {
	for i, c := range list {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(c.Name))
		for _, s := range c.Path {
			if s.Index != nil {
				f.writeSubscript(*s.Index)
			} else {
				f.add(".", sql.QuoteName(s.Field))
			}
		}
	}
}

func (f *formatter) writeAssignments(list []ast.Assign) {
	for i, a := range list {
		f.add([...]string{" SET ", ", "}[min(i, 1)])
		if a.Multi {
			f.add("(")
		}
		f.writeColumns(a.Columns)
		if a.Multi {
			f.add(")")
		}
		f.add(" = ")
		f.writeExpr(a.Value)
	}
}

func (f *formatter) writeInsert(s *ast.Insert) {
	if s = applySwap(f, s); s.With != nil {
		f.writeWith(s.With)
	}
	f.add(map[bool]string{true: "UPSERT INTO ", false: "INSERT INTO "}[s.Upsert])
	f.writeName(s.Table)
	f.writeAlias(s.Alias)
	if s.Columns != nil {
		f.add(" (")
		f.writeColumns(s.Columns)
		f.add(")")
	}
	f.add([...]string{"", " OVERRIDING USER VALUE", " OVERRIDING SYSTEM VALUE"}[s.Overriding])
	switch {
	case s.Query != nil:
		f.add(" ")
		f.writeQuery(s.Query)
	case s.Documents != nil:
		f.add(" [")
		f.writeExprs(s.Documents)
		f.add("]")
	default:
		f.add(" DEFAULT VALUES")
	}
	if c := s.OnConflict; c != nil {
		f.onConflict(c)
	}
	f.writeReturning(s.Returning)
}

func (f *formatter) onConflict(c *ast.OnConflict) {
	f.add(" ON CONFLICT")
	switch {
	case c.Constraint != "":
		f.add(" ON CONSTRAINT ", sql.QuoteName(c.Constraint))
	case c.Columns != nil:
		f.add(" (")
		for i, part := range c.Columns {
			if i > 0 {
				f.add(", ")
			}
			f.indexPart(part)
		}
		f.add(")")
		f.writeWhere(c.IndexWhere)
	}
	if c.DoNothing {
		f.add(" DO NOTHING")
		return
	}
	f.add(" DO UPDATE")
	f.writeAssignments(c.Set)
	f.writeWhere(c.Where)
}

func (f *formatter) indexPart(p ast.IndexPart) {
	if p.Expr != nil {
		f.add("(")
		f.writeExpr(p.Expr)
		f.add(")")
	} else {
		f.add(sql.QuoteName(p.Column))
	}
	if p.Collation != nil {
		f.add(" COLLATE ")
		f.writeName(*p.Collation)
	}
	if p.OpClass != nil {
		f.add(" ")
		f.writeName(*p.OpClass)
	}
	switch {
	case p.Desc:
		f.add(" DESC")
	case p.Asc:
		f.add(" ASC")
	}
	f.add([...]string{"", " NULLS FIRST", " NULLS LAST"}[p.Nulls])
}
