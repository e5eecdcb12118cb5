package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// likeClause is a LIKE clause of CREATE TABLE.
type likeClause struct {
	*ast.TableLike
	of  *catalog.Collection
	ids map[uint32]uint32 // maps column IDs of the source table to those of the new table
	err error             // the first error from the expr method
}

// includes reports whether the clause copies the given property. The last INCLUDING or EXCLUDING
// option that covers it decides.
func (l *likeClause) includes(what string) (yes bool) {
	for _, o := range l.Options {
		if how, of, _ := strings.Cut(o, " "); of == what || of == "ALL" {
			yes = how == "INCLUDING"
		}
	}
	return yes
}

func (l *likeClause) copyComment(text string) string {
	if l.includes("COMMENTS") {
		return text
	}
	return ""
}

// copyExpr rewrites a stored expression of the source table in terms of the new table's columns.
func (l *likeClause) copyExpr(e *catalog.Expr) *catalog.Expr {
	if e == nil {
		return nil
	}
	renumber := func(bound []byte) []byte {
		x, err := decodeStored(&catalog.Expr{SQL: e.SQL, Bound: bound})
		if err != nil {
			l.err = cmp.Or(l.err, err)
			return bound
		}
		expr.Columns(x, func(c *expr.Column) { c.Index = int(l.ids[uint32(c.Index)]) })
		return expr.Append(nil, x)
	}
	copied := &catalog.Expr{SQL: e.SQL, Bound: renumber(e.Bound), Collations: e.Collations}
	if e.Written != nil {
		copied.Written = renumber(e.Written)
	}
	return copied
}

// expandLikeClauses expands each LIKE clause into the columns of its source table, at the position
// of the clause in the column list.
func (b *binder) expandLikeClauses(c *tableBuilder) error {
	q, own := *c.stmt, c.stmt.Columns
	c.stmt, q.Columns = &q, nil
	for i := range q.Likes {
		l := &likeClause{TableLike: &q.Likes[i], ids: map[uint32]uint32{}}
		for ; len(own) > 0 && own[0].Pos() < l.Pos(); own = own[1:] {
			q.Columns = append(q.Columns, own[0])
		}
		var err error
		if l.of, err = b.findLikeSource(&l.Table); err != nil {
			return err
		}
		if l.of.IsSequence() {
			return b.errorf(l.Table.Pos(), dberr.WrongObjectType, "relation \"%s\" is invalid in LIKE clause", l.of.Name).
				WithDetail("This operation is not supported for sequences.")
		}
		if l.of.ID != 0 { // an ID of 0 means that the source is a composite type
			if err := b.authorizer().RequireAny(catalog.SelectPrivilege, l.of); err != nil {
				return err
			}
		}
		columns := slices.DeleteFunc(slices.Clone(l.of.Columns), func(col catalog.Column) bool { return col.State != catalog.Public })
		for _, col := range columns {
			q.Columns = append(q.Columns, ast.ColumnDef{At: -1, Name: col.Name})
			l.ids[col.ID] = uint32(len(q.Columns))
		}
		if len(q.Columns) > maxColumns {
			break // addColumns reports the error
		}
		for _, col := range columns {
			c.given[l.ids[col.ID]] = b.likeColumn(l, col)
		}
		c.likes = append(c.likes, l)
	}
	q.Columns = append(q.Columns, own...)
	return nil
}

// findLikeSource finds the source of a LIKE clause: a relation, or a composite type presented as a
// table of its fields.
func (b *binder) findLikeSource(n *ast.Name) (*catalog.Collection, error) {
	c, err := b.findRelation(n)
	if dberr.CodeOf(err) == dberr.UndefinedTable {
		if t, _ := b.typeNamed(n.Schema, n.Name); t != nil && t.Form == catalog.Composite {
			return &catalog.Collection{Columns: t.Columns, HiddenKey: true}, nil
		}
	}
	return c, err
}

// copySeriesRoles gives the copied columns of a time-series collection the roles of their originals.
// Without its tags, the copy would merge all series into one.
func (l *likeClause) copySeriesRoles(to *catalog.Collection) {
	if to.Series == nil {
		return
	}
	for old, id := range l.ids {
		to.Column(id).SeriesRole = l.of.Column(old).SeriesRole
	}
}

func (b *binder) likeColumn(l *likeClause, old catalog.Column) catalog.Column {
	col := typedLike(&old)
	col.NotNull, col.Comment = old.NotNull, l.copyComment(old.Comment)
	switch {
	case old.Identity != catalog.NoIdentity:
		if s := b.Snapshot.Collection(old.Sequence); s != nil && l.includes("IDENTITY") {
			col.Identity, col.New = old.Identity, &catalog.NewSequence{Options: *s.Sequence}
		}
	case old.Generated != nil && l.includes("GENERATED"):
		col.Generated = l.copyExpr(old.Generated)
	case l.includes("DEFAULTS"):
		col.Default, col.Sequence = old.Default, old.Sequence
	}
	return col
}

// typedLike returns a new column with the same name and type as old.
func typedLike(old *catalog.Column) catalog.Column {
	return catalog.Column{Name: old.Name, Type: old.Type, Domain: old.Domain, Collation: old.Collation, State: catalog.Public}
}

// likeConstraints copies the CHECK constraints, keys and indexes that a LIKE clause includes.
func (b *binder) likeConstraints(c *tableBuilder, l *likeClause) error {
	for _, k := range l.of.Checks {
		if l.includes("CONSTRAINTS") && k.State != catalog.WriteOnly {
			c.names[k.Name] = true
			c.coll.Checks = append(c.coll.Checks, catalog.Check{Name: k.Name, Expr: *l.copyExpr(&k.Expr), Comment: l.copyComment(k.Comment)})
		}
	}
	if !l.includes("INDEXES") {
		return l.err
	}
	if !l.of.HiddenKey {
		key := &ast.Constraint{At: -1, Kind: ast.PrimaryKey}
		for _, id := range l.of.PrimaryKey {
			key.Columns = append(key.Columns, l.of.Column(id).Name)
		}
		if err := b.primaryKey(c, key); err != nil {
			return err
		}
		c.coll.PrimaryKeyIndexComment = l.copyComment(l.of.PrimaryKeyIndexComment)
	}
	for _, ix := range l.of.Indexes {
		if ix.State == catalog.Public {
			b.likeIndex(c, l, ix)
		}
	}
	return l.err
}

func (b *binder) likeIndex(c *tableBuilder, l *likeClause, ix catalog.Index) {
	ix.ID, ix.Keys, ix.Since, ix.Referenced, ix.ConstraintComment = 0, 0, 0, false, ""
	ix.Parts, ix.Where, ix.Comment = slices.Clone(ix.Parts), l.copyExpr(ix.Where), l.copyComment(ix.Comment)
	labels := make([]string, len(ix.Parts))
	for i := range ix.Parts {
		part := &ix.Parts[i]
		labels[i] = partLabel(l.of, part)
		part.Column, part.Expr = l.ids[part.Column], l.copyExpr(part.Expr)
	}
	suffix := "idx"
	if ix.Constraint {
		suffix = "key"
	}
	ix.Name = chooseName(c.coll.Name, joinLabels(labels), suffix, func(n string) bool {
		return c.names[n] || b.relationExists(c.coll.Schema, n)
	})
	c.names[ix.Name] = true
	c.coll.Indexes = append(c.coll.Indexes, ix)
}

// partLabel returns the label for an index part in a generated index name.
func partLabel(c *catalog.Collection, part *catalog.IndexPart) string {
	if part.Expr == nil {
		return c.Column(part.Column).Name
	}
	if written, _, cut := strings.Cut(part.Expr.SQL, "("); cut && part.Expr.Written != nil && written != "" {
		return lastPart(written)
	}
	x, _ := decodeStored(part.Expr)
	if call, ok := x.(*expr.Call); ok && expr.OperatorOf(call.Func) == nil {
		return expr.Lookup(call.Func).Name
	}
	return "expr"
}
