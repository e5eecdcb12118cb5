// Package series is the gateway's half of the time-series engine.
//
// INSERT and COPY turn rows into a series.Batch, which plan.Ingest carries to the shards that own its
// series. Queries and DELETE choose rows with a plan.SeriesSelection, which has the row policy, the
// conditions on tags and a time range. The gateway evaluates the ends of the range for each execution,
// so they may depend on parameters, now() and subqueries.
//
// SQL sees a table without a primary key. The rules for its descriptor are in package catalog.
package series

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/services/schema/catalog"
)

// Engine implements engine.Engine for time-series collections.
type Engine struct{ engine.Defaults }

var (
	_ engine.Selector    = Engine{}
	_ engine.BatchCopier = Engine{}
)

func (Engine) Name() catalog.Engine { return catalog.TimeSeries }

func (Engine) CheckUse(c *catalog.Collection, u engine.Use) error {
	switch u {
	case engine.ReadAsOf:
		return engine.Unsupported("AS OF SYSTEM TIME is not supported on time-series collection \"%s\"", c.Name).
			WithDetail("Time-series collections keep no versions.")
	case engine.OnConflict:
		return engine.Unsupported("ON CONFLICT is not supported on time-series collection \"%s\"", c.Name).
			WithHint("A plain INSERT overwrites the fields of the row that has the same tags and time.")
	case engine.InsertReturning:
		return errReturning(c)
	case engine.DocumentOperation:
		return engine.Unsupported("time-series collection \"%s\" has no documents to read or write by key", c.Name).
			WithHint("Use SQL or ingestion.")
	}
	return nil
}

func errReturning(c *catalog.Collection) error {
	return engine.Unsupported("RETURNING is not supported on time-series collection \"%s\"", c.Name)
}
