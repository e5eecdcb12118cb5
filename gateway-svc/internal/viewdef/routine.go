package viewdef

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// routinePrefix begins the names by which a stored query calls user-defined functions.
const routinePrefix = "$routine "

// AddRoutine records that v calls a user-defined function, and returns the name for the call in the
// stored query.
func AddRoutine(v *catalog.View, id catalog.ID) string {
	if !slices.Contains(v.Routines, id) {
		v.Routines = append(v.Routines, id)
	}
	return routinePrefix + strconv.Itoa(slices.Index(v.Routines, id)+1)
}

// renameRoutine gives the call of a user-defined function its current name. It returns false for other
// calls.
func (r *renaming) renameRoutine(f *ast.Func) bool {
	number, ok := strings.CutPrefix(f.Name, routinePrefix)
	n, _ := strconv.Atoi(number)
	if !ok || n < 1 || n > len(r.view.Routines) {
		return false
	}
	if called := r.snap.Routine(r.view.Routines[n-1]); called != nil { // Otherwise the call fails to bind.
		if f.Schema, f.Name = called.Schema, called.Name; r.visible != nil && r.visible(value.Regproc, called.ID) {
			f.Schema = ""
		}
	}
	return true
}

// RoutineText returns the body of a routine as the text that is run. A RETURN or BEGIN ATOMIC body
// becomes a list of statements that mean the same under every search path.
func RoutineText(snap *catalog.Snapshot, r *catalog.Routine) (string, error) {
	if r.Body == nil {
		return r.Source, nil
	}
	statements, err := bodyStatements(snap, r, nil)
	return strings.Join(statements, ";\n"), err
}

// RoutineBody returns a RETURN or BEGIN ATOMIC body as CREATE FUNCTION accepts it.
func RoutineBody(snap *catalog.Snapshot, r *catalog.Routine, visible Visible) (string, error) {
	statements, err := bodyStatements(snap, r, visible)
	if r.Returns && len(statements) == 1 {
		return "RETURN" + strings.TrimPrefix(statements[0], "SELECT"), err
	}
	text := "BEGIN ATOMIC\n"
	for _, s := range statements {
		text += " " + s + ";\n"
	}
	return text + "END", err
}

// bodyStatements returns the statements of a stored body with the current names of the objects that
// they use. The stored text has the qualified name of each relation, which ViewSource.Alias repeats.
func bodyStatements(snap *catalog.Snapshot, routine *catalog.Routine, visible Visible) (all []string, _ error) {
	statements, err := sql.Parse(routine.Body.Query)
	if err != nil {
		return nil, dberr.New(dberr.DataCorrupted, "the body of %s %q cannot be read: %v", routine.Kind, routine.Name, err)
	}
	r := &renaming{snap: snap, view: routine.Body, visible: visible, aliases: Names{}, ctes: Names{}}
	for _, s := range statements {
		format.Statement(s.Stmt, r.recordNames)
		all = append(all, format.Statement(s.Stmt, r.renameInBody))
	}
	return all, nil
}

func (r *renaming) renameInBody(node any) any {
	switch n := node.(type) {
	case *ast.Table:
		r.renameRelation(&n.Name, &n.Alias)
	case *ast.Insert:
		r.renameRelation(&n.Table, &n.Alias)
	case *ast.GraphTable:
		r.renameRelation(&n.Graph, &ast.Alias{})
	case *ast.Cast:
		r.renameRegclass(n)
	case *ast.TypeName:
		return r.typeName(n)
	case *ast.Func:
		if r.renameRoutine(n) {
			return n
		}
		if r.renameCall(n); n.Schema == "" && r.visible == nil {
			n.Schema = "pg_catalog" // The caller's search path may have a function of the same name.
		}
	}
	return node
}

// renameRelation gives a relation its current name. A renamed relation keeps its old name as an alias,
// because that may qualify its columns.
func (r *renaming) renameRelation(n *ast.Name, alias *ast.Alias) {
	for _, s := range r.view.Sources {
		if c := r.snap.Collection(s.ID); c != nil && s.Alias == Qualified(n.Schema, n.Name) {
			if alias.Name == "" && c.Name != n.Name {
				alias.Name = n.Name
			}
			*n = r.nameOf(c)
			return
		}
	}
}

// renameRegclass gives a regclass constant the current name of its relation, if the body depends on that
// relation. The first argument of a graph function is stored as such a constant.
func (r *renaming) renameRegclass(cast *ast.Cast) {
	l, ok := cast.X.(*ast.Literal)
	if !ok || cast.Type.Name != "regclass" {
		return
	}
	for _, s := range r.view.Sources {
		if c := r.snap.Collection(s.ID); c != nil && s.Alias == l.Text {
			name := r.nameOf(c)
			l.Text = Qualified(name.Schema, name.Name)
			return
		}
	}
}
