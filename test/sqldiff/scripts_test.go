package sqldiff

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// maxFailures is how many differences of a script are printed.
const maxFailures = 200

// TestScripts runs every script in every mode; a sample has one mode of each.
func TestScripts(t *testing.T) {
	postgres, nodedb := servers(t)
	excuses, err := ReadExcuses("testdata/excuses.txt")
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob("testdata/*.sql")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	var total Report
	all := true
	sample := length.Sample() && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") // what is named runs
	for i, path := range paths {
		for m := range Mode(numModes) {
			name := strings.TrimSuffix(filepath.Base(path), ".sql") + "/" + m.String()
			ran := false
			t.Run(name, func(t *testing.T) {
				if sample && m != Mode(i%numModes) {
					t.Skip("not in the sample")
				}
				ran = true
				total.Add(runScript(t, postgres, nodedb, path, m, excuses))
			})
			all = all && ran
		}
	}
	t.Log(total)
	if !all {
		return // what did not run may need the excuses
	}
	for _, e := range excuses {
		if e.Used == 0 {
			t.Errorf("excuses.txt:%d: nothing needs it: %v", e.Line, e.Pattern)
		}
	}
}

func runScript(t *testing.T, postgres, nodedb, path string, m Mode, excuses []*Excuse) (r Report) {
	statements, err := ReadScript(path)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Connect(t.Context(), postgres, nodedb)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Clean(t.Context(), statements); err != nil {
		t.Fatal(err)
	}
	for _, s := range statements {
		if !s.Runs(m) {
			continue
		}
		want, got := p.Run(t.Context(), s, m)
		r.Compared++
		d := Compare(s, want, got)
		if d.Words {
			r.Words++
			if testing.Verbose() {
				t.Logf("words: %s:%d (%s)\n  %s\n  postgres: %v\n  nodedb:   %v", s.File, s.Line, m, s.SQL, want.Err, got.Err)
			}
		}
		switch {
		case d.Equal():
			r.Equal++
		case excused(excuses, s, got):
			r.Excused++
		default:
			r.Different++
			if r.Different <= maxFailures {
				t.Error(describe(s, m, d, want, got))
			}
		}
	}
	t.Log(r)
	return r
}
