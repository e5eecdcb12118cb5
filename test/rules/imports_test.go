package rules

import (
	"encoding/json"
	"io"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const prefix = "nodedb.internal/"

// pkg is a package of the workspace, as go list reports it.
type pkg struct {
	ImportPath   string
	Dir          string
	Name         string
	Doc          string
	GoFiles      []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// packages lists the packages of every module of the workspace.
func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-json=ImportPath,Dir,Name,Doc,GoFiles,Imports,TestImports,XTestImports", "work")
	cmd.Dir = root(t)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p pkg
		if err := d.Decode(&p); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if len(all) < 20 {
		t.Fatalf("go list names %d packages: the test looks in the wrong place", len(all))
	}
	return all
}

// root is the directory of go.work.
func root(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("go", "env", "GOWORK").Output()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(strings.TrimSpace(string(out)))
}

// module returns the first path element after the prefix, such as services or storage-svc.
func module(importPath string) string {
	rest, ok := strings.CutPrefix(importPath, prefix)
	if !ok {
		return ""
	}
	m, _, _ := strings.Cut(rest, "/")
	return m
}

// mayImport lists the other modules that each module may import.
var mayImport = map[string][]string{
	"proto":          {},
	"client":         {},
	"services":       {"proto"},
	"membership-svc": {"proto", "services"},
	"storage-svc":    {"proto", "services"},
	"gateway-svc":    {"proto", "services"},
	"frontend-svc":   {"proto", "services", "client"},
	"embedded":       {"proto", "services", "membership-svc", "storage-svc", "gateway-svc", "client", "frontend-svc"},
	"cmd":            {"proto", "services", "membership-svc", "storage-svc", "gateway-svc", "client", "frontend-svc", "embedded"},
	"test":           {"proto", "services", "membership-svc", "storage-svc", "gateway-svc", "client", "frontend-svc", "embedded", "cmd"},
}

// reserved lists libraries that only certain packages may import. One package owns each library, so
// that it can be replaced in one place. Tests may import any of them.
var reserved = []struct {
	library string
	users   []string // path.Match patterns, relative to the prefix
}{
	{"github.com/quic-go/quic-go", []string{"services/rpc/transport"}},
	{"github.com/hashicorp/raft", []string{"services/cluster/raftgroup", "services/cluster/raftnet", "services/cluster/raftlog", "membership-svc/internal/metagroup", "storage-svc/internal/shard", "test/bench"}},
	{"github.com/hashicorp/go-msgpack", []string{"services/rpc/wire"}},
	{"github.com/tinylib/msgp", []string{"client/protocol", "frontend-svc/internal/listener/native"}},
	{"github.com/vmihailenco/msgpack", nil},
	{"github.com/cockroachdb/pebble", []string{
		"services/cluster/raftlog", "services/cluster/raftgroup", "services/testkit", "storage-svc/internal/*", "storage-svc/internal/engine/*", "storage-svc/storage", "cmd/nodedb", "test/*", "test/*/*",
	}},
	{"go.etcd.io/bbolt", []string{"membership-svc/internal/metagroup"}},
	{"github.com/spf13/cobra", []string{"services/process", "cmd/nodedb"}},
	{"nodedb.internal/proto/gen", []string{"services/process/control", "services/rpc/rpcclient", "*/internal/api"}},
}

func TestDependenciesPointOneWay(t *testing.T) {
	for _, p := range packages(t) {
		m := module(p.ImportPath)
		allowed, known := mayImport[m]
		if !known {
			t.Errorf("module %q of %s has no rule", m, p.ImportPath)
			continue
		}
		for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if im := module(imported); im != "" && im != m && !slices.Contains(allowed, im) {
				t.Errorf("%s imports %s: %s may import %v", p.ImportPath, imported, m, allowed)
			}
		}
		for _, imported := range p.Imports {
			if imported == "testing" && !strings.Contains(p.ImportPath, "testkit") && m != "test" {
				t.Errorf("%s imports testing outside of its tests", p.ImportPath)
			}
			for _, r := range reserved {
				if imported != r.library && !strings.HasPrefix(imported, r.library+"/") {
					continue
				}
				if !slices.ContainsFunc(r.users, func(pattern string) bool {
					ok, err := path.Match(pattern, strings.TrimPrefix(p.ImportPath, prefix))
					if err != nil {
						t.Fatal(err)
					}
					return ok
				}) {
					t.Errorf("%s imports %s, which only %v may", p.ImportPath, imported, r.users)
				}
			}
		}
	}
}

// layers are the folders of the services module. A layer may import only itself and the
// layers before it. Tests may import any layer.
var layers = []string{"base", "sql", "schema", "auth", "redis", "rpc", "cluster", "process", "testkit"}

// layerOf returns the position of a package in layers, which is -1 for an unknown folder.
// It returns false for a package outside the services module.
func layerOf(importPath string) (int, bool) {
	rest, ok := strings.CutPrefix(importPath, prefix+"services/")
	folder, _, _ := strings.Cut(rest, "/")
	return slices.Index(layers, folder), ok
}

func TestServicesImportOnlyLowerLayers(t *testing.T) {
	for _, p := range packages(t) {
		own, ok := layerOf(p.ImportPath)
		if !ok {
			continue
		}
		if own < 0 {
			t.Errorf("%s is in none of the layers %v", p.ImportPath, layers)
			continue
		}
		for _, imported := range p.Imports {
			if other, ok := layerOf(imported); ok && other > own {
				t.Errorf("%s imports %s, but layer %s is above layer %s", p.ImportPath, imported, layers[other], layers[own])
			}
		}
	}
}

func TestEveryPackageSaysWhatItIs(t *testing.T) {
	for _, p := range packages(t) {
		if len(p.GoFiles) == 0 || strings.HasPrefix(p.ImportPath, prefix+"proto/gen/") { // test-only or generated packages
			continue
		}
		want := "Package " + p.Name + " "
		if p.Name == "main" {
			want = "Command "
		}
		if !strings.HasPrefix(p.Doc, want) {
			t.Errorf("%s has no package documentation: its doc begins %q, want %q", p.ImportPath, p.Doc, want)
		}
		switch p.Name {
		case "util", "utils", "common", "helper", "helpers", "misc", "base":
			t.Errorf("%s: the package name is too generic", p.ImportPath)
		}
	}
}

// Each module builds without the workspace, as its users would build it.
func TestEveryModuleStatesItsSiblings(t *testing.T) {
	for m, siblings := range mayImport {
		cmd := exec.Command("go", "mod", "edit", "-json")
		cmd.Dir = filepath.Join(root(t), m)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", m, err)
		}
		var mod struct {
			Require []struct{ Path string }
			Replace []struct{ Old, New struct{ Path string } }
		}
		if err := json.Unmarshal(out, &mod); err != nil {
			t.Fatal(err)
		}
		replaced := map[string]bool{}
		for _, r := range mod.Replace {
			if module(r.Old.Path) == "" {
				continue
			}
			if want := "../" + module(r.Old.Path); r.New.Path != want {
				t.Errorf("%s replaces %s by %s, want %s", m, r.Old.Path, r.New.Path, want)
			}
			replaced[r.Old.Path] = true
		}
		for _, r := range mod.Require {
			im := module(r.Path)
			if im == "" {
				continue
			}
			if !slices.Contains(siblings, im) {
				t.Errorf("%s/go.mod requires %s", m, r.Path)
			}
			if !replaced[r.Path] {
				t.Errorf("%s/go.mod requires %s and does not replace it", m, r.Path)
			}
		}
	}
}
