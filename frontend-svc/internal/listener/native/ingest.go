package native

import (
	"context"
	"strings"

	"nodedb.internal/client/protocol"
	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/series"
)

// handleIngest stores the points of a request in line protocol.
func (c *conn) handleIngest(ctx context.Context) error {
	if c.s.Status() != rpcclient.Idle {
		return dberr.New(dberr.ActiveTransaction, "ingestion cannot run inside a transaction block").WithHint("Use INSERT.")
	}
	precision, err := lineprotocol.ParsePrecision(c.req.Precision)
	if err != nil {
		return err
	}
	report, err := lineprotocol.Load(ctx, strings.NewReader(c.req.Lines), lineprotocol.Options{Precision: precision, Now: clock.Now()},
		func(ctx context.Context, collection string, points *series.Points) (session.Ingested, error) {
			return c.s.Ingest(ctx, c.req.Schema, collection, points)
		})
	if err != nil {
		return err
	}
	out := &protocol.Ingested{Stored: report.Stored, Rejected: report.Rejected()}
	for _, r := range report.Rejections {
		out.Rejections = append(out.Rejections, protocol.Rejection{Line: int(r.Line), Code: r.Code.String(), SQLState: r.Code.SQLState(), Message: r.Reason})
	}
	c.done.Ingested = out
	c.Listener.Metrics.Completed("INSERT")
	return nil
}
