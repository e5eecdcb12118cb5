package expr

import (
	_ "embed"
	"strings"
)

// unoffered lists the functions of PostgreSQL 15 that NodeDB lacks, one per line. A call of one of
// them is reported as unsupported instead of as an undefined function.
//
//go:embed unoffered.txt
var unoffered string

// Unoffered reports whether name is a PostgreSQL function that this version of NodeDB does not
// implement.
func Unoffered(name string) bool {
	return name != "" && !Known(name) && strings.Contains("\n"+unoffered, "\n"+name+"\n")
}
