package format

import (
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// statement writes any statement that is allowed in a CTE.
func (f *formatter) statement(s ast.Stmt) {
	switch s := s.(type) {
	case *ast.Select:
		f.query(s)
	case *ast.Insert:
		f.insert(s)
	case *ast.Update:
		if s.With != nil {
			f.with(s.With)
		}
		f.add("UPDATE ")
		f.table(&s.Table)
		f.assigns(s.Set)
		for i, t := range s.From {
			f.add([...]string{" FROM ", ", "}[min(i, 1)])
			f.table(t)
		}
		f.where(s.Where)
		f.returning(s.Returning)
	case *ast.Delete:
		if s.With != nil {
			f.with(s.With)
		}
		f.add("DELETE FROM ")
		f.table(&s.Table)
		for i, t := range s.Using {
			f.add([...]string{" USING ", ", "}[min(i, 1)])
			f.table(t)
		}
		f.where(s.Where)
		f.returning(s.Returning)
	}
}

func (f *formatter) where(x ast.Expr) {
	if x != nil {
		f.add(" WHERE ")
		f.expr(x)
	}
}

func (f *formatter) returning(list []ast.Target) {
	if list != nil {
		f.add(" RETURNING")
		f.targets(list)
	}
}

func (f *formatter) columns(list []ast.ColumnTarget) {
	for i, c := range list {
		if i > 0 {
			f.add(", ")
		}
		f.add(sql.QuoteName(c.Name))
		for _, s := range c.Path {
			if s.Index != nil {
				f.subscript(*s.Index)
			} else {
				f.add(".", sql.QuoteName(s.Field))
			}
		}
	}
}

func (f *formatter) assigns(list []ast.Assign) {
	for i, a := range list {
		f.add([...]string{" SET ", ", "}[min(i, 1)])
		if a.Multi {
			f.add("(")
		}
		f.columns(a.Columns)
		if a.Multi {
			f.add(")")
		}
		f.add(" = ")
		f.expr(a.Value)
	}
}

func (f *formatter) insert(s *ast.Insert) {
	if s.With != nil {
		f.with(s.With)
	}
	f.add(map[bool]string{true: "UPSERT INTO ", false: "INSERT INTO "}[s.Upsert])
	f.name(s.Table)
	f.alias(s.Alias)
	if s.Columns != nil {
		f.add(" (")
		f.columns(s.Columns)
		f.add(")")
	}
	f.add([...]string{"", " OVERRIDING USER VALUE", " OVERRIDING SYSTEM VALUE"}[s.Overriding])
	switch {
	case s.Query != nil:
		f.add(" ")
		f.query(s.Query)
	case s.Documents != nil:
		f.add(" [")
		f.exprs(s.Documents)
		f.add("]")
	default:
		f.add(" DEFAULT VALUES")
	}
	if c := s.OnConflict; c != nil {
		f.onConflict(c)
	}
	f.returning(s.Returning)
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
		f.where(c.IndexWhere)
	}
	if c.DoNothing {
		f.add(" DO NOTHING")
		return
	}
	f.add(" DO UPDATE")
	f.assigns(c.Set)
	f.where(c.Where)
}

func (f *formatter) indexPart(p ast.IndexPart) {
	if p.Expr != nil {
		f.add("(")
		f.expr(p.Expr)
		f.add(")")
	} else {
		f.add(sql.QuoteName(p.Column))
	}
	if p.Collation != nil {
		f.add(" COLLATE ")
		f.name(*p.Collation)
	}
	if p.OpClass != nil {
		f.add(" ")
		f.name(*p.OpClass)
	}
	switch {
	case p.Desc:
		f.add(" DESC")
	case p.Asc:
		f.add(" ASC")
	}
	f.add([...]string{"", " NULLS FIRST", " NULLS LAST"}[p.Nulls])
}
