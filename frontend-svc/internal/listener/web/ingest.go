package web

import (
	"bytes"
	"context"
	"net/http"

	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/sql/series"
)

const ingestPath = "/v1/ingest"

// ingested is the response of /v1/ingest.
type ingested struct {
	Stored     int         `json:"stored"`
	Rejected   int         `json:"rejected"`
	Rejections []rejection `json:"rejections"`
}

type rejection struct {
	Line     int64  `json:"line"`
	Code     string `json:"code"`
	SQLState string `json:"sqlstate"`
	Message  string `json:"message"`
}

// serveIngest stores the points of a body in line protocol. If some lines are rejected, the status is not
// 200, so that a client that ignores the response body does not lose them silently.
func (c *call) serveIngest() error {
	if c.idempotencyKey() != "" {
		return errMalformed("ingestion takes no Idempotency-Key, because repeating a point with a timestamp only overwrites it")
	}
	params := c.r.URL.Query()
	precision, err := lineprotocol.ParsePrecision(params.Get("precision"))
	if err != nil {
		return err
	}
	// A form of another site can send text/plain, but checkOrigin has refused it.
	if c.contentType() != "text/plain" {
		return newStatusError(http.StatusUnsupportedMediaType, "the Content-Type must be text/plain")
	}
	body, err := c.readBody()
	if err != nil {
		return err
	}
	schema := params.Get("schema")
	report, err := lineprotocol.Load(c.ctx, bytes.NewReader(body), lineprotocol.Options{Precision: precision, Now: clock.Now()},
		func(ctx context.Context, collection string, points *series.Points) (session.Ingested, error) {
			return c.session().Ingest(ctx, schema, collection, points)
		})
	if err != nil {
		return err
	}
	c.s.listener.Metrics.Completed("INSERT")
	out := ingested{Stored: report.Stored, Rejected: report.Rejected(), Rejections: []rejection{}}
	for _, r := range report.Rejections {
		out.Rejections = append(out.Rejections, rejection{r.Line, r.Code.String(), r.Code.SQLState(), r.Reason})
	}
	if out.Rejected > 0 {
		c.status = http.StatusUnprocessableEntity
	}
	return c.out.writeJSON(out).reserveGrowth()
}
