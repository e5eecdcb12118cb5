package rules

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
)

// knowEngines lists the files and folders that may refer to a specific engine by name.
var knowEngines = []string{
	"services/schema/catalog/engine.go",
	"services/schema/plan/kv.go",
	"services/schema/plan/keyspace.go",
	"services/schema/plan/series.go",
	"services/schema/plan/topic.go",
	"services/schema/catalog/seriesrules.go",
	"services/schema/catalog/retention.go",
	"services/schema/catalog/topic.go",
	storageEngines,
	gatewayEngines,
	// The rules of keyspace descriptors, and the Redis protocol, which serves only keyspaces.
	"services/schema/catalog/keyspace.go",
	"membership-svc/internal/schema/keyspace.go",
	"gateway-svc/internal/redis/",
	"frontend-svc/internal/listener/resp/",
}

// These folders have one package for each engine, and the registry in engines/.
const (
	storageEngines = "storage-svc/internal/engine/"
	gatewayEngines = "gateway-svc/internal/engine/"
)

// Only the registries import an engine's package. All other code uses the interfaces of package engine.
func TestWhoImportsAnEngine(t *testing.T) {
	for _, p := range packages(t) {
		dir := strings.TrimPrefix(p.ImportPath, prefix) + "/"
		for _, imported := range p.Imports {
			for _, folder := range []string{storageEngines, gatewayEngines} {
				below, ok := strings.CutPrefix(imported, prefix+folder)
				engine, _, _ := strings.Cut(below, "/")
				switch {
				case !ok, engine == "engines", dir == folder+"engines/", strings.HasPrefix(dir, folder+engine+"/"):
				case engine == "document" && strings.HasPrefix(dir, storageEngines): // It evaluates rows for the others.
				default:
					t.Errorf("%s imports engine %s: use the interfaces in %s", p.ImportPath, engine, folder)
				}
			}
		}
	}
}

// rowEngines returns the engines that store rows. It reads the source, so that no second list is needed.
func rowEngines(t *testing.T) (engines []catalog.Engine) {
	text, err := os.ReadFile(filepath.Join(root(t), "services/schema/catalog/engine.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`Engine = "(\w+)"`).FindAllSubmatch(text, -1) {
		if e := catalog.Engine(m[1]); e.Noun() != "" {
			engines = append(engines, e)
		}
	}
	if len(engines) < 3 {
		t.Fatalf("found the engines %q: the test looks in the wrong place", engines)
	}
	return engines
}

// A trait that only one special engine has would be that engine's name in disguise, and would let its
// branches spread over the code base again.
func TestTablesHaveEveryTrait(t *testing.T) {
	for _, e := range rowEngines(t) {
		for trait := catalog.Trait(1); trait != 0; trait <<= 1 {
			if e.Has(trait) && !catalog.Document.Has(trait) {
				t.Errorf("engine %s has the trait %#x, which tables lack: put that behavior behind an engine interface", e, trait)
			}
		}
	}
}

// The gateway would silently treat the collections of an unregistered engine as tables.
func TestEveryEngineIsRegisteredInTheGateway(t *testing.T) {
	registry, err := os.ReadFile(filepath.Join(root(t), gatewayEngines, "engines/engines.go"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := bytes.Count(registry, []byte(".Engine{},")), rowEngines(t); got != len(want) {
		t.Errorf("the gateway registers %d engines, and the catalog has %q", got, want)
	}
}

// TestOnlyItsOwnCodeKnowsAnEngine finds code that names or compares engines. Behavior that depends
// on a collection's engine must come from the engine's traits or interfaces.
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
			if !namesEngine(f.Name.Name, n) {
				return true
			}
			found = found || may
			if !may {
				t.Errorf("%s refers to an engine by name: use a catalog.Trait or an engine interface", files.Position(n.Pos()))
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

// namesEngine reports whether an AST node, in the package called in, names a special engine or
// compares an engine. The other engine names are needed to create tables, views and sequences, and
// "" means no engine.
func namesEngine(in string, n ast.Node) bool {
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
	case *ast.SelectorExpr:
		if n.Sel.Name == "RequireKeyspace" {
			return true
		}
	case *ast.SwitchStmt:
		return engine(n.Tag)
	case *ast.CaseClause:
		return slices.ContainsFunc(n.List, engine)
	}
	return slices.Contains([]string{"KeyValue", "Keyspace", "TimeSeries"}, ofCatalog(in, n))
}

// ofCatalog returns the name in package catalog that an AST node refers to, if any. in is the name
// of the node's package.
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
