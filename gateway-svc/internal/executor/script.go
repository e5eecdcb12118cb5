package executor

import (
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/rpc/rpcclient"
)

// spanSize is the memory of one rpcclient.StatementSpan in a growing slice, in bytes.
const spanSize = 32

// parseRequest returns the statement of the request, or the spans of the statements if there are
// several. The frontend sends those again one by one, so their syntax trees are not kept.
func (x *execution) parseRequest() (single ast.Stmt, spans []rpcclient.StatementSpan, err error) {
	x.meter.StartPass(0)
	err = sql.ParseEach(x.req.SQL, x.meter, func(s ast.Spanned) {
		single, spans = s.Stmt, append(spans, rpcclient.StatementSpan{Start: s.Start, End: s.End})
		x.meter.StartPass(spanSize * len(spans))
	})
	if len(spans) > 1 {
		return nil, spans, err
	}
	return single, nil, err
}
