package executor

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// spanSize is the memory of one rpcclient.StatementSpan in a growing slice, in bytes.
const spanSize = 32

// parseRequest returns the statement of the request, or the spans of the statements if there are
// several. The frontend sends those again one by one, so their syntax trees are not kept.
func (x *execution) parseRequest() (single ast.Stmt, spans []rpcclient.StatementSpan, err error) {
	var refusal error
	x.meter.StartPass(0)
	err = sql.ParseEach(x.req.SQL, x.meter, func(s ast.Spanned) {
		single, spans = s.Stmt, append(spans, rpcclient.StatementSpan{Start: s.Start, End: s.End})
		if refusal == nil {
			refusal = refuseRoutine(x.req.SQL, s.Start, s.Stmt)
		}
		x.meter.StartPass(spanSize * len(spans))
	})
	if len(spans) > 1 {
		return nil, spans, cmp.Or(err, refusal)
	}
	return single, nil, err
}

// refuseRoutine rejects a whole script if stmt is a DO or concerns functions, procedures or
// triggers. This happens before any statement runs, so that a migration does not stop halfway.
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
