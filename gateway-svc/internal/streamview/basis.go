package streamview

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

// basisOf identifies what the view's rows are computed from. It changes when a table is truncated or
// rewritten, or a function is replaced that the view calls directly or through other functions.
func basisOf(snap *catalog.Snapshot, c *catalog.Collection) string {
	basis := fmt.Append(nil, c.View.Tables())
	todo, seen := slices.Clone(c.View.Routines), map[catalog.ID]bool{}
	for i := 0; i < len(todo); i++ {
		if r := snap.Routine(todo[i]); r != nil && !seen[r.ID] {
			basis = fmt.Appendf(basis, " %d.%d", r.ID, r.Version)
			todo, seen[r.ID] = append(todo, possibleCallees(snap, r)...), true
		}
	}
	return string(basis)
}

// callPattern matches a name that is followed by a parenthesis. The first group is a quoted name, and the
// second is any other.
var callPattern = regexp.MustCompile(`(?:"((?:[^"]|"")+)"|([\pL_][\pL\pN_$]*))\s*\(`)

// possibleCallees returns the routines that r may call. The names in a body that was given as a string are
// resolved only when it runs, so every routine with such a name counts, whatever its schema and parameters.
func possibleCallees(snap *catalog.Snapshot, r *catalog.Routine) []catalog.ID {
	callees := slices.Clone(r.DefaultsUse)
	if r.Body != nil {
		return append(callees, r.Body.Routines...)
	}
	for _, match := range callPattern.FindAllStringSubmatch(r.Source, -1) {
		for _, named := range snap.RoutinesNamed(strings.ReplaceAll(match[1], `""`, `"`) + strings.ToLower(match[2])) {
			callees = append(callees, named.ID)
		}
	}
	return callees
}
