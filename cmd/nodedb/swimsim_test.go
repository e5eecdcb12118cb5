package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/cluster/swim/sim"
	"nodedb.internal/services/testkit/length"
)

func TestSwimSim(t *testing.T) {
	length.Long(t)
	dir := t.TempDir()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "internals", "swim.md"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "swim.md"), page, 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{"swim-sim", "--members", "8", "--sizes", "12", "--probes", "2000", "--seed", "5"}
	text, errs, code := run(t, append(args, "--quiet", "--docs", dir)...)
	if code != 0 || errs != "" || !strings.Contains(text, "NodeDB") {
		t.Fatalf("exit code %d, %q\n%s", code, errs, text)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "swim.md")); err != nil || !strings.Contains(string(got), text) {
		t.Errorf("the page does not hold the tables: %v\n%s", err, got)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "swim.svg")); err != nil || !strings.HasPrefix(string(got), "<svg ") || !strings.HasSuffix(string(got), "</svg>\n") {
		t.Errorf("the chart: %v\n%s", err, got)
	}
	out, errs, code := run(t, append(args, "--json")...)
	var r sim.Report
	if err := json.Unmarshal([]byte(out), &r); code != 0 || err != nil || !strings.Contains(errs, "slow members") {
		t.Fatalf("exit code %d, %v, %q", code, err, errs)
	}
	var again strings.Builder
	if err := r.Markdown(&again); err != nil || again.String() != text {
		t.Errorf("the same seed gives other figures, or JSON loses some: %v\n%s\n%s", err, text, again.String())
	}
	for _, wrong := range [][]string{{"--members", "2"}, {"--members", "4001"}, {"--sizes", "1"}, {"--probes", "0"}, {"more"}} {
		if _, errs, code := run(t, append([]string{"swim-sim"}, wrong...)...); code != 2 {
			t.Errorf("%v: exit code %d, %s", wrong, code, errs)
		}
	}
}
