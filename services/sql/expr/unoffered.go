package expr

import (
	_ "embed"
	"strings"
)

// unoffered has the names of PostgreSQL 15's functions that are not here, one a
// line: a call of one is told so, and not that there is no such function.
//
//go:embed unoffered.txt
var unoffered string

// Unoffered reports whether name is that of a function that PostgreSQL has and
// this version does not.
func Unoffered(name string) bool {
	return name != "" && !Known(name) && strings.Contains("\n"+unoffered, "\n"+name+"\n")
}
