package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	loader "golang.org/x/tools/go/packages"

	"nodedb.internal/services/testkit/length"
)

// TestOtherSystemsCompile type-checks all user-facing code for other operating systems, which is
// cheaper than compiling it.
func TestOtherSystemsCompile(t *testing.T) {
	length.Long(t)
	for _, system := range []string{"darwin", "freebsd"} {
		ps, err := loader.Load(&loader.Config{
			Dir: root(t), ParseFile: parseOurs(root(t)),
			Env: append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
			Mode: loader.NeedName | loader.NeedFiles | loader.NeedCompiledGoFiles | loader.NeedImports |
				loader.NeedDeps | loader.NeedTypes | loader.NeedSyntax | loader.NeedTypesSizes,
		}, "nodedb.internal/cmd/...", "nodedb.internal/services/...")
		if err != nil {
			t.Fatal(err)
		}
		for p := range loader.Postorder(ps) {
			for _, err := range p.Errors {
				if strings.HasPrefix(p.PkgPath, prefix) {
					t.Errorf("%s: %v", system, err)
				}
			}
		}
	}
}

// parseOurs returns a parser that omits the function bodies of files outside dir.
func parseOurs(dir string) func(*token.FileSet, string, []byte) (*ast.File, error) {
	return func(files *token.FileSet, name string, text []byte) (*ast.File, error) {
		f, err := parser.ParseFile(files, name, text, parser.SkipObjectResolution)
		if err != nil || strings.HasPrefix(name, dir+string(os.PathSeparator)) {
			return f, err
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				fn.Body = nil
			}
		}
		return f, nil
	}
}
