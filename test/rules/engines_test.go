package rules

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// knowEngines are the files, and the folders, that may tell engines by their names.
var knowEngines = []string{
	"services/catalog/engine.go",
	"services/plan/kv.go",
	"services/plan/keyspace.go",
	"storage-svc/internal/engine/",
}

// TestOnlyItsOwnCodeKnowsAnEngine looks for names of engines, and for comparisons of engines. What
// has to be decided by the engine of a collection is asked of its traits.
func TestOnlyItsOwnCodeKnowsAnEngine(t *testing.T) {
	tree, found := os.DirFS(root(t)), false
	err := fs.WalkDir(tree, ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || file != "." && d.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(tree, file)
		if err != nil || !bytes.Contains(text, []byte("catalog")) && !bytes.Contains(text, []byte(".Engine")) {
			return err
		}
		files := token.NewFileSet()
		f, err := parser.ParseFile(files, file, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		may := slices.ContainsFunc(knowEngines, func(known string) bool { return strings.HasPrefix(file, known) })
		ast.Inspect(f, func(n ast.Node) bool {
			if !tellsEngines(f.Name.Name, n) {
				return true
			}
			found = found || may
			if !may {
				t.Errorf("%s tells an engine by its name: ask for a catalog.Trait", files.Position(n.Pos()))
			}
			return false
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if !found {
		t.Error("no engine is named anywhere: the test looks for the wrong thing")
	}
}

// tellsEngines reports whether a node of package in names KeyValue or Keyspace, or compares an engine. The
// other names are needed to make tables, views and sequences, and "" is the name of none.
func tellsEngines(in string, n ast.Node) bool {
	engine := func(x ast.Expr) bool {
		field, ok := x.(*ast.SelectorExpr)
		return ok && field.Sel.Name == "Engine" || slices.Contains([]string{"Document", "Sequence", "Viewed"}, ofCatalog(in, x))
	}
	empty := func(x ast.Expr) bool {
		l, ok := x.(*ast.BasicLit)
		return ok && l.Value == `""`
	}
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && (engine(n.X) || engine(n.Y)) && !empty(n.Y)
	case *ast.SwitchStmt:
		return engine(n.Tag)
	case *ast.CaseClause:
		return slices.ContainsFunc(n.List, engine)
	}
	return ofCatalog(in, n) == "KeyValue" || ofCatalog(in, n) == "Keyspace"
}

// ofCatalog returns the name in package catalog that a node of package in stands for, if any.
func ofCatalog(in string, n ast.Node) string {
	switch n := n.(type) {
	case *ast.Ident:
		if in == "catalog" {
			return n.Name
		}
	case *ast.SelectorExpr:
		if from, ok := n.X.(*ast.Ident); ok && from.Name == "catalog" {
			return n.Sel.Name
		}
	}
	return ""
}
