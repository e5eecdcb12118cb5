package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// dialers lists the names with which a standard package opens a connection or resolves a name.
var dialers = map[string][]string{
	"net":        {"Dial", "Lookup", "Resolve", "DefaultResolver"},
	"net/http":   {"Client", "DefaultClient", "DefaultTransport", "Transport", "Get", "Head", "Post", "PostForm"},
	"crypto/tls": {"Dial"},
}

// findDialers returns the uses of dialers in a file. The names of packages net and tls are prefixes.
func findDialers(f *ast.File) (uses []string) {
	imported := map[string]string{}
	for _, spec := range f.Imports {
		name, _ := strconv.Unquote(spec.Path.Value)
		if spec.Name != nil {
			imported[spec.Name.Name] = name
		} else {
			imported[path.Base(name)] = name
		}
	}
	for n := range ast.Preorder(f) {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if of, ok := s.X.(*ast.Ident); ok && slices.ContainsFunc(dialers[imported[of.Name]], func(name string) bool {
			return s.Sel.Name == name || imported[of.Name] != "net/http" && strings.HasPrefix(s.Sel.Name, name)
		}) {
			uses = append(uses, of.Name+"."+s.Sel.Name)
		}
	}
	return uses
}

// The services that run users' statements and hold their data reach other processes of the cluster only
// through the transport. Their one way out is package webhook, which enforces --webhook-allow.
func TestOnlyWebhooksDialOut(t *testing.T) {
	const webhook = prefix + "gateway-svc/internal/event/webhook"
	found := false
	for _, p := range packages(t) {
		if !slices.Contains([]string{"gateway-svc", "storage-svc", "membership-svc"}, module(p.ImportPath)) {
			continue
		}
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			if uses := findDialers(f); p.ImportPath == webhook {
				found = found || uses != nil
			} else if uses != nil {
				t.Errorf("%s/%s uses %v, but only %s may connect to other systems", p.ImportPath, name, uses, webhook)
			}
		}
	}
	if !found {
		t.Errorf("the test does not even find the dialer of %s", webhook)
	}
}
