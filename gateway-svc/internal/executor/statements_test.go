package executor

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"nodedb.internal/gateway-svc/internal/planner"
)

// namesIn returns the first group of every match of pattern in the files that glob selects.
func namesIn(t *testing.T, glob, pattern string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(glob)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(source, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

func (h handler[S]) runsItself() bool { return h.run != nil }

// The test reads the source of package ast, because Go cannot list the implementations of an interface.
func TestEveryStatementHasAHandlerOrAPlanner(t *testing.T) {
	covered := map[string]bool{"Transaction": true} // execution.statement runs it.
	for node, h := range handlers {
		covered[node.Elem().Name()] = covered[node.Elem().Name()] || h.(interface{ runsItself() bool }).runsItself()
	}
	for _, node := range planner.NodeTypes() {
		covered[node.Elem().Name()] = true
	}
	nodes := namesIn(t, "../sql/ast/*.go", `(?m)^func \(\w* ?\*?(\w+)\) stmt\(\)`)
	if len(nodes) < len(covered) {
		t.Fatalf("found %d statement nodes for %d entries: the test looks in the wrong place", len(nodes), len(covered))
	}
	for _, name := range nodes {
		if !covered[name] {
			t.Errorf("ast.%s needs an entry in executor/statements.go or planner/statements.go", name)
		}
	}
}

func TestNoStatementHasTwoHandlers(t *testing.T) {
	if listed := len(statementHandlers()); listed != len(handlers) {
		t.Errorf("the table has %d entries for %d types of node", listed, len(handlers))
	}
}
