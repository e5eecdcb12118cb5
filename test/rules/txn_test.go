package rules

import (
	"slices"
	"strings"
	"testing"
)

// The transaction coordinator runs plans but never makes them: it receives a txn.ActionPlanner.
func TestTxnDoesNotDependOnThePlanner(t *testing.T) {
	const txn, planner = prefix + "gateway-svc/internal/txn", prefix + "gateway-svc/internal/planner"
	imports := map[string][]string{}
	for _, p := range packages(t) {
		imports[p.ImportPath] = p.Imports
	}
	if imports[txn] == nil || imports[planner] == nil {
		t.Fatalf("%s or %s does not exist: the test looks in the wrong place", txn, planner)
	}
	reached := []string{txn}
	for i := 0; i < len(reached); i++ {
		for _, imported := range imports[reached[i]] {
			if imported == planner || strings.HasPrefix(imported, planner+"/") {
				t.Errorf("txn depends on the planner: %s imports %s", reached[i], imported)
			} else if !slices.Contains(reached, imported) {
				reached = append(reached, imported)
			}
		}
	}
}
