// Package viewdef renders a view's query with the current names of the objects that it uses.
//
// The catalog stores the query with the names that were valid when the view was defined, together
// with the IDs that they resolved to (catalog.View). The planner expands a view with the result of
// Text, and pg_get_viewdef shows the result of Text too, so a dumped view has the same meaning as
// the original. All functions are safe for concurrent use.
package viewdef

import (
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Visible reports whether a relation (value.Regclass), a type (value.Regtype) or a function
// (value.Regproc) can be found on the search path, without schema qualification.
type Visible func(k value.Kind, id catalog.ID) bool

// Text returns the query of a view. If visible is nil, it returns the form for the planner: all
// names are qualified, and regclass constants are OIDs, whose use requires no privilege on a
// schema.
func Text(snap *catalog.Snapshot, c *catalog.Collection, visible Visible) (string, error) {
	q, err := Parse(c.View.Query)
	if err != nil {
		return "", err
	}
	r := &renaming{snap: snap, view: c.View, visible: visible, items: map[string]*item{}, aliases: Names{}, ctes: Names{}, pinned: Names{}}
	for _, name := range c.View.Pinned {
		r.pinned[name]++
	}
	format.Query(q, r.recordNames)
	for i := range c.View.Sources {
		s := &c.View.Sources[i]
		of := snap.Collection(s.ID)
		if of == nil {
			return "", dberr.New(dberr.UndefinedTable, "could not open relation with OID %d", s.ID)
		}
		if s.Alias != "" {
			r.items[s.Alias] = r.newItem(s, of)
		}
	}
	return format.Query(withColumnNames(q, c), r.renameNode), nil
}

// Parse parses the stored query of a view.
func Parse(text string) (*ast.Select, error) {
	stmt, err := sql.ParseOne(text)
	if q, ok := stmt.(*ast.Select); ok && err == nil {
		return q, nil
	}
	return nil, dberr.New(dberr.DataCorrupted, "the query of a view cannot be read: %v", err)
}

// renaming maps the names in a stored query to the names in a catalog snapshot.
type renaming struct {
	snap                  *catalog.Snapshot
	view                  *catalog.View
	visible               Visible
	items                 map[string]*item // keyed by stored alias
	aliases, ctes, pinned Names
}

// item is a collection in FROM.
type item struct {
	name    ast.Name
	alias   ast.Alias
	columns map[string]string // current column names, keyed by stored name
}

// recordNames records the aliases and CTE names that the query defines.
func (r *renaming) recordNames(node any) any {
	switch n := node.(type) {
	case *ast.Table:
		r.aliases[n.Alias.Name]++
	case *ast.SubqueryTable:
		r.aliases[n.Alias.Name]++
	case *ast.FuncTable:
		r.aliases[n.Alias.Name]++
	case *ast.GraphTable:
		r.aliases[n.Alias.Name]++
	case *ast.PathPattern:
		r.aliases[n.Variable]++
	case *ast.PathElement:
		r.aliases[n.Variable]++
	case *ast.Join:
		r.aliases[n.Alias.Name]++
		r.aliases[n.UsingAlias.Name]++
	case *ast.Select:
		for i := 0; n.With != nil && i < len(n.With.CTEs); i++ {
			r.ctes[n.With.CTEs[i].Name]++
		}
	}
	return node
}

func (r *renaming) newItem(s *catalog.ViewSource, c *catalog.Collection) *item {
	it := &item{name: r.nameOf(c), alias: ast.Alias{Name: s.Alias}, columns: map[string]string{}}
	if s.Unnamed && r.aliases[c.Name] == 0 && r.pinned[s.Alias] == 0 {
		it.alias.Name = r.aliases.Fresh(c.Name)
	}
	var names []string
	taken, listed := Names{}, 0
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.State != catalog.Public {
			continue
		}
		stored := s.Names[col.ID]
		name := stored
		if r.pinned[stored] == 0 {
			for name = taken.Fresh(col.Name); r.pinned[name] > 0; {
				name = taken.Fresh(col.Name)
			}
		}
		if it.columns[stored], names = name, append(names, name); name != col.Name {
			listed = len(names)
		}
	}
	if listed > 0 {
		it.alias.Columns = names[:listed]
	}
	return it
}

func (r *renaming) nameOf(c *catalog.Collection) ast.Name {
	if r.visible != nil && r.ctes[c.Name] == 0 && r.visible(value.Regclass, c.ID) {
		return ast.Name{Name: c.Name}
	}
	return ast.Name{Schema: c.Schema, Name: c.Name}
}

func (r *renaming) renameNode(node any) any {
	switch n := node.(type) {
	case *ast.ColumnRef:
		return r.renameColumn(n)
	case *ast.Table:
		if it := r.items[n.Alias.Name]; it != nil {
			if n.Name, n.Alias.Name = it.name, it.alias.Name; len(it.columns) > 0 { // the column aliases of a sequence are kept
				n.Alias = it.alias
			}
		}
		if n.Alias.Name == n.Name.Name && n.Alias.Columns == nil {
			n.Alias.Name = ""
		}
	case *ast.GraphTable:
		if it := r.items[n.Alias.Name]; it != nil {
			n.Graph = it.name
		}
	case *ast.Func:
		return r.renameCall(n)
	case *ast.TypeName:
		return r.typeName(n)
	case *ast.Param:
		if n.Number >= 1 && n.Number <= len(r.view.Sources) {
			id := r.view.Sources[n.Number-1].ID
			text := &ast.Literal{Kind: ast.StringLiteral, Text: id.Key()}
			if r.visible != nil {
				name := r.nameOf(r.snap.Collection(id))
				text.Text = Qualified(name.Schema, name.Name)
			}
			return &ast.Cast{X: text, Type: &ast.TypeName{Name: "regclass"}}
		}
	case *ast.Select:
		r.renameInSelect(n)
	}
	return node
}

func (r *renaming) renameColumn(c *ast.ColumnRef) *ast.ColumnRef {
	if len(c.Parts) != 2 || r.items[c.Parts[0]] == nil {
		return c
	}
	it := r.items[c.Parts[0]]
	name, ok := it.columns[c.Parts[1]]
	if !ok { // a field of a document
		name = c.Parts[1]
	}
	return &ast.ColumnRef{Parts: []string{it.alias.Name, name}}
}

// renameInSelect omits redundant AS clauses and renames the tables in locking clauses.
func (r *renaming) renameInSelect(q *ast.Select) {
	for i, t := range q.Targets {
		if c, ok := t.X.(*ast.ColumnRef); ok && len(c.Parts) == 2 && r.renameColumn(c).Parts[1] == t.Name {
			q.Targets[i].Name = ""
		}
	}
	for _, l := range q.Locking {
		for i, n := range l.Of {
			if it := r.items[n.Name]; it != nil {
				l.Of[i].Name = it.alias.Name
			}
		}
	}
}

// withColumnNames returns q with its output columns named after the view's columns, because a dump
// does not list a view's columns separately.
func withColumnNames(q *ast.Select, c *catalog.Collection) *ast.Select {
	first := q
	for first.Op != ast.NoSetOp {
		first = first.Left
	}
	var old, names []string
	for i := range c.Columns {
		old, names = append(old, "column"+strconv.Itoa(i+1)), append(names, c.Columns[i].Name)
		if i < len(first.Targets) {
			old[i], first.Targets[i].Name = first.Targets[i].Name, names[i]
		}
	}
	switch {
	case slices.Equal(old, names):
		return q
	case first.Values != nil:
		all := &ast.SubqueryTable{Query: q, Alias: ast.Alias{Name: c.Name, Columns: names}}
		return &ast.Select{Targets: []ast.Target{{X: &ast.ColumnRef{Star: true}}}, From: []ast.TableExpr{all}}
	}
	number := func(x *ast.Expr) {
		if ref, ok := (*x).(*ast.ColumnRef); ok && len(ref.Parts) == 1 && slices.Contains(old, ref.Parts[0]) {
			*x = &ast.Literal{Kind: ast.IntLiteral, Int: int32(slices.Index(old, ref.Parts[0]) + 1)}
		}
	}
	for left := q; left != nil; left = left.Left {
		for i := range left.OrderBy {
			number(&left.OrderBy[i].X)
		}
		for i := range left.DistinctOn {
			number(&left.DistinctOn[i])
		}
	}
	return q
}
