package executor

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// concealValues removes from an error's detail the values that the current user may not read.
func (x *execution) concealValues(err error) error {
	e, ok := dberr.As(err)
	if !ok || e.Traced || e.Row == nil && !strings.HasPrefix(e.Detail, "Key (") {
		return err
	}
	told := *e
	if told.Row = nil; e.Code == dberr.WithCheckOptionViolation {
		told.Schema, told.Table = "", ""
	}
	if role := x.currentRole(); role != nil && role.Superuser {
		return &told
	}
	switch c := x.view.snap.Lookup(e.Schema, e.Table); {
	case c == nil:
		told.Detail = ""
	case e.Row != nil && !x.mayRead(c):
		told.Detail = x.partOfRow(c, e.Row)
	case e.Code == dberr.ForeignKeyViolation:
		told.Detail = x.brokenReference(c, e)
	case e.Code == dberr.UniqueViolation && !x.mayRead(c, uniqueColumns(c, e.Constraint)...):
		told.Detail = ""
	}
	return &told
}

// mayRead reports whether the current user may read the given columns in every row of a table. An
// empty list means all columns.
func (x *execution) mayRead(c *catalog.Collection, columns ...uint32) bool {
	n := needOn(c, catalog.SelectPrivilege)
	n.Columns = columns
	return x.requirePrivilege(n) == nil && !x.boundBy(c)
}

// partOfRow formats those values of a row that the user may read or that the statement supplied.
func (x *execution) partOfRow(c *catalog.Collection, row []string) string {
	var names, texts []string
	for i := 0; i+1 < len(row); i += 2 {
		if col := c.ColumnNamed(row[i]); col != nil && (x.mayRead(c, col.ID) || x.suppliesColumn(c, col.ID)) {
			names, texts = append(names, row[i]), append(texts, row[i+1])
		}
	}
	if names == nil || x.boundBy(c) {
		return ""
	}
	return "Failing row contains (" + strings.Join(names, ", ") + ") = (" + strings.Join(texts, ", ") + ")."
}

// suppliesColumn reports whether the statement supplies the value of a column.
func (x *execution) suppliesColumn(c *catalog.Collection, column uint32) bool {
	return x.plan != nil && slices.Contains(x.plan.Given, catalog.ColumnRef{Collection: c.ID, Column: column})
}

// brokenReference returns the error detail that the user may see for a violation of one of child's
// foreign keys.
func (x *execution) brokenReference(child *catalog.Collection, e *dberr.Error) string {
	k := child.ForeignKeyNamed(e.Constraint)
	if k == nil { // The key was being added.
		if x.mayRead(child) {
			return e.Detail
		}
		return ""
	}
	parent := x.view.snap.Collection(k.Parent)
	switch ofChild := strings.HasPrefix(e.Message, "insert"); {
	case parent == nil:
		return ""
	case ofChild && !x.mayRead(child, k.Columns...):
		return "Key is not present in table \"" + parent.Name + "\"."
	case !ofChild && !x.mayRead(parent, k.ParentColumns(parent)...):
		return "Key is still referenced from table \"" + child.Name + "\"."
	}
	return e.Detail
}

// uniqueColumns returns the columns of a unique key. If the key contains an expression it returns
// nil, which means all columns.
func uniqueColumns(c *catalog.Collection, name string) (columns []uint32) {
	if name == c.PrimaryKeyName {
		return c.PrimaryKey
	}
	if ix := c.IndexNamed(name); ix != nil {
		for _, p := range ix.Parts {
			if p.Expr != nil {
				return nil
			}
			columns = append(columns, p.Column)
		}
	}
	return columns
}
