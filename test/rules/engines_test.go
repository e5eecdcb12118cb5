package rules

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// knowEngines are the files, and the folders, that may tell engines by their names.
var knowEngines = []string{
	"services/schema/catalog/engine.go",
	"services/schema/plan/kv.go",
	"services/schema/plan/keyspace.go",
	enginesAt,
	"gateway-svc/internal/engine/",
}

// enginesAt is the folder of the engines' packages, and of the list of them.
const enginesAt = "storage-svc/internal/engine/"

// importEngine says which files may import an engine's package, beside tests and the list in engines/.
// All others have package engine's interfaces.
var importEngine = map[string][]string{
	// It evaluates what is about rows for the other engines, too.
	"document": {enginesAt + "*/*.go"},
}

func TestWhoImportsAnEngine(t *testing.T) {
	used := map[string]bool{}
	for _, p := range packages(t) {
		dir := strings.TrimPrefix(p.ImportPath, prefix)
		if dir == enginesAt+"engines" || module(p.ImportPath) != "storage-svc" { // to other modules they are internal
			continue
		}
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, imported := range f.Imports {
				below, ok := strings.CutPrefix(strings.Trim(imported.Path.Value, `"`), prefix+enginesAt)
				engine, _, _ := strings.Cut(below, "/")
				if !ok || engine == "engines" || strings.HasPrefix(dir+"/", enginesAt+engine+"/") {
					continue
				}
				at := slices.IndexFunc(importEngine[engine], func(pattern string) bool {
					ok, _ := path.Match(pattern, dir+"/"+name)
					return ok
				})
				if at < 0 {
					t.Errorf("%s/%s imports engine %s, which only %v may", dir, name, engine, importEngine[engine])
					continue
				}
				used[engine+importEngine[engine][at]] = true
			}
		}
	}
	for engine, patterns := range importEngine {
		for _, pattern := range patterns {
			if !used[engine+pattern] {
				t.Errorf("%s does not import engine %s: take it from the list", pattern, engine)
			}
		}
	}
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
