package executor

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// refuseRoutine refuses a script for a statement of it that is about functions, procedures or
// triggers, or a DO: before anything has run, so that no migration stops halfway.
func refuseRoutine(script string, at int, stmt ast.Stmt) error {
	name := ""
	switch s := stmt.(type) {
	case *ast.Do:
		name = "DO"
	case *ast.Call:
		name = "CALL"
	case *ast.Unsupported:
		name = s.Name
	}
	switch name[strings.LastIndexByte(name, ' ')+1:] {
	case "DO", "CALL", "FUNCTION", "PROCEDURE", "ROUTINE", "AGGREGATE", "TRIGGER":
		return dberr.New(dberr.FeatureNotSupported, "%s is not supported", name).
			WithDetail("No statement of the script was run.").At(utf8.RuneCountInString(script[:at]) + 1)
	}
	return nil
}
