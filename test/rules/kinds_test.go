package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"nodedb.internal/services/schema/index"
)

// TestOnlyItsFolderKnowsAnIndexKind finds the names of access methods in strings and imports.
// Behavior that depends on the kind of an index must come from package index.
func TestOnlyItsFolderKnowsAnIndexKind(t *testing.T) {
	const folder = prefix + "services/schema/index"
	var names []string
	for _, k := range index.Kinds {
		// "search" is also an ordinary word, and the name of a function and of an API operation.
		if name := k.Names()[0]; name != "search" {
			names = append(names, name)
		}
	}
	named := regexp.MustCompile(`\b(` + strings.Join(names, "|") + `)\b`)
	// This hint is about the ordering of operators, which does not involve an index.
	const hint = "members of btree operator families"
	found := false
	for _, p := range packages(t) {
		if p.ImportPath == prefix+"test/bench" { // The benchmarks are clients that write CREATE INDEX.
			continue
		}
		inside := p.ImportPath == folder || strings.HasPrefix(p.ImportPath, folder+"/")
		if !inside {
			for _, imported := range p.Imports {
				if rest, below := strings.CutPrefix(imported, folder+"/"); below && rest != "kind" {
					t.Errorf("%s imports %s", p.ImportPath, imported)
				}
			}
		}
		for _, name := range p.GoFiles {
			file := filepath.Join(p.Dir, name)
			f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				l, ok := n.(*ast.BasicLit)
				if !ok || l.Kind != token.STRING || !named.MatchString(l.Value) || strings.Contains(l.Value, hint) {
					return true
				}
				found = found || inside
				if !inside {
					t.Errorf("%s names a kind of index: %s", file, l.Value)
				}
				return true
			})
		}
	}
	if !found {
		t.Error("no kind is named anywhere: the test looks for the wrong thing")
	}
}
