package engines

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// declared returns the constants of type catalog.Engine. It reads the source, so that no second list
// has to be kept.
func declared(t *testing.T) (names []catalog.Engine) {
	files, err := filepath.Glob("../../../../services/schema/catalog/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(f) {
			if v, ok := n.(*ast.ValueSpec); ok && len(v.Values) == 1 {
				typ, _ := v.Type.(*ast.Ident)
				if lit, ok := v.Values[0].(*ast.BasicLit); ok && typ != nil && typ.Name == "Engine" {
					names = append(names, catalog.Engine(strings.Trim(lit.Value, `"`)))
				}
			}
		}
	}
	return names
}

func TestEveryEngineThatStoresIsRegisteredOnce(t *testing.T) {
	want := slices.DeleteFunc(declared(t), func(e catalog.Engine) bool { return e == catalog.Viewed })
	var got []catalog.Engine
	for _, e := range all {
		got = append(got, e.Name())
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("registered are %q, the catalog has %q", got, want)
	}
}

func TestOperationsOfAnotherEngineAreRefused(t *testing.T) {
	for _, c := range []struct {
		name string
		op   plan.Op
		on   catalog.Engine
		want string
	}{
		{"a key of a table", &plan.KVGet{}, catalog.Document, `"c" is not a key-value collection`},
		{"values of keys", &plan.DrawValues{}, catalog.KeyValue, `"c" is not a sequence`},
		{"a key of keys", &plan.KVPut{}, catalog.KeyValue, ""},
		{"rows of keys", &plan.Scan{}, catalog.KeyValue, ""},
	} {
		a, got := c.op.About(), ""
		if e, ok := dberr.As(Check(&a, &catalog.Collection{Name: "c", Engine: c.on})); ok {
			if got = e.Message; e.Code != dberr.WrongObjectType {
				t.Errorf("%s: code %v", c.name, e.Code)
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
