package executor

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"time"

	"nodedb.internal/gateway-svc/internal/ingest"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// ingestAttempts is how often an ingestion starts over because the catalog has changed. It is higher
// than for statements, because other clients' points change the catalog too.
const ingestAttempts = 50

// errBindAgain means that the collection has been created or altered for the points.
var errBindAgain = errors.New("the collection has new columns")

// isIngest reports whether the request is the operation Ingest.
func (x *execution) isIngest() bool {
	return x.req.Operation != nil && x.req.Operation.Verb == rpcclient.Ingest
}

// runIngest runs the operation Ingest. Package ingest matches the points to their collection, and a
// txn.Delivery stores them exactly once, however often this function or the frontend starts over.
func (x *execution) runIngest(ctx context.Context) error {
	if err := cmp.Or(x.requireNoBlock("ingestion"), x.requireRole(), x.requireWritable("INGEST")); err != nil {
		return err
	}
	if size := x.req.Operation.Points.Bytes(); size > wire.MaxIngestBytes {
		return dberr.New(dberr.ProgramLimitExceeded, "the points take %d bytes, and one request can have at most %d", size, wire.MaxIngestBytes)
	}
	delivery := x.g.deps.Coordinator.NewDelivery(x.req.Idempotency)
	defer delivery.Close()
	for attempt := range ingestAttempts {
		seen := x.view.snap.Version
		bound, err := x.ingestOnce(ctx, delivery)
		switch {
		case err == nil:
			return x.reportIngested(bound)
		case err != errBindAgain && dberr.CodeOf(err) != dberr.SchemaChanged:
			return err
		}
		pause, cancel := context.WithTimeout(ctx, backoff.Delay(attempt, 20*time.Millisecond, 200*time.Millisecond))
		_, _ = x.g.deps.Catalog.Newer(pause, seen) // The next attempt shows whether the change has arrived.
		cancel()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		x.view.useSnapshot(x.g.deps.Catalog.Current())
	}
	return dberr.New(dberr.Busy, "the points were not stored, because the definition of \"%s\" kept changing", x.req.Operation.Collection).
		WithHint("Write the points again.")
}

// ingestOnce binds the points to the collection as the view has it. It either stores them, or changes
// the catalog and returns errBindAgain.
func (x *execution) ingestOnce(ctx context.Context, delivery *txn.Delivery) (*ingest.Binding, error) {
	op := x.req.Operation
	c, err := x.view.resolveTable(ctx, ast.Name{Schema: op.Schema, Name: op.Collection})
	if dberr.CodeOf(err) == dberr.UndefinedTable {
		bound := ingest.Bind(op.Points, nil, math.MinInt64)
		if ddl := bound.DDL(op.Schema, op.Collection); ddl != "" {
			return nil, cmp.Or(x.createForIngestion(ctx, ddl), errBindAgain)
		}
		return bound, nil
	} else if err != nil {
		return nil, err
	}
	if err := c.RequireTimeSeries(); err != nil {
		return nil, err
	}
	bound := ingest.Bind(op.Points, c, c.OldestRetained(clock.Now()))
	p, err := x.planIngestion(ctx, bound, c)
	if err != nil {
		return nil, err
	}
	if ddl := bound.DDL(c.Schema, c.Name); ddl != "" {
		notOwner := x.requirePrivilege(needOn(c, 0))
		if notOwner == nil {
			return nil, cmp.Or(x.addColumns(ctx, c, ddl), errBindAgain)
		}
		bound.RejectNewColumns(dberr.From(notOwner))
	}
	defer x.g.deps.Locks.RollbackTo(&x.locks, 0)
	if err := x.useTables(ctx, p); err != nil {
		return nil, err
	}
	if err := x.applyInsertPolicy(ctx, p, bound); err != nil {
		return nil, err
	}
	if err := x.logUse(ctx, p.Command, x.auditedTables(p.Tables, true), true); err != nil {
		return nil, err
	}
	if err := x.deliverRows(ctx, delivery, c, bound); err != nil {
		x.logged = auditedPlan{} // The outcome stays open in the audit log, because some shards may have stored rows.
		return nil, err
	}
	return bound, x.logEnd(ctx, nil)
}

// planIngestion plans the INSERT that is equivalent to an ingestion, and checks its privileges.
func (x *execution) planIngestion(ctx context.Context, bound *ingest.Binding, c *catalog.Collection) (*physical.Prepared, error) {
	p, err := x.view.planFor(ctx, bound.Insert(), nil, nil, nil)
	if now := x.view.snap.Collection(c.ID); now == nil || now.Version != c.Version {
		return nil, errCollectionAltered
	} else if err != nil {
		return nil, withoutPosition(err)
	}
	return p, x.authorizePlan(p)
}

// applyInsertPolicy rejects the series that row policies do not allow. Policies of a time-series
// collection refer only to tags, so each series is evaluated once.
func (x *execution) applyInsertPolicy(ctx context.Context, p *physical.Prepared, bound *ingest.Binding) error {
	if !p.Security.Binding {
		return nil
	}
	insert, ok := p.Root.(interface{ RowMaker() *physical.RowMaker })
	if !ok || len(p.Subplans) > 0 {
		return unsupportedError("ingestion under a row-level security policy that has a subquery")
	}
	m := insert.RowMaker()
	if m.Policy == nil {
		return nil
	}
	c, values := x.evalContext(ctx, nil), make([]value.Value, len(m.IDs))
	var row value.Batch
	return bound.RejectSeries(func(tags series.Tags) (*dberr.Error, error) {
		clear(values)
		for column, text := range tags.All() {
			if at, found := slices.BinarySearch(m.IDs, column); found {
				values[at] = value.NewText(text)
			}
		}
		row.Reset(m.Types)
		row.AppendRow(values)
		_, err := m.Policy.Eval(c, &row, 0)
		// A data exception, such as a tag that the policy cannot cast, concerns only this series.
		if e, ok := dberr.As(err); ok && (e.Code == dberr.InsufficientPrivilege || e.Code.SQLState()[:2] == "22") {
			return e, nil
		}
		return nil, err
	})
}

// deliverRows stores the accepted rows, and rejects those of the series that shards refuse.
func (x *execution) deliverRows(ctx context.Context, delivery *txn.Delivery, c *catalog.Collection, bound *ingest.Binding) error {
	refused, err := delivery.Send(ctx, &txn.Shipment{
		Table: physical.TableOf(c), Batch: &bound.Rows, Rows: bound.Accepted(),
		Request: wire.ExecuteRequest{By: x.by, Now: microsSinceEpoch(clock.Now()), Session: x.req.Session.ID.Short()},
	})
	if err != nil || len(refused) == 0 {
		return err
	}
	return bound.RejectSeries(func(tags series.Tags) (*dberr.Error, error) {
		if reason, ok := refused[tags]; ok {
			return dberr.New(dberr.ProgramLimitExceeded, "%s", reason), nil
		}
		return nil, nil
	})
}

var rejectionColumns = []rpcclient.Column{
	{Name: "row", Type: value.Of(value.Int8)}, {Name: "code", Type: value.Of(value.Text)}, {Name: "reason", Type: value.Of(value.Text)},
}

// reportIngested sends the rejected rows and sets the command tag. Nothing goes to the client earlier,
// because a frontend does not retry a request whose response has begun.
func (x *execution) reportIngested(bound *ingest.Binding) error {
	const batchRows = 1024
	x.res.Tag, x.res.Notices = "INGEST "+strconv.Itoa(bound.Rows.Len()-bound.Rejected()), nil
	if bound.Rejected() == 0 {
		return nil
	}
	if err := x.sendColumns(rejectionColumns); err != nil {
		return err
	}
	types := []value.Type{rejectionColumns[0].Type, rejectionColumns[1].Type, rejectionColumns[2].Type}
	for row, left := 0, bound.Rejected(); left > 0; {
		out := value.NewBatch(types, min(left, batchRows))
		for ; left > 0 && out.N < batchRows; row++ {
			if e := bound.Reason(row); e != nil {
				out.AppendRow([]value.Value{value.NewInt(value.Int8, int64(row)), value.NewText(e.Code.String()), value.NewText(e.Message)})
				left--
			}
		}
		if err := x.sink.Batch(out); err != nil {
			return err
		}
	}
	return nil
}

// runAutomaticDDL runs a statement that creates a collection or adds columns, as the client. If the
// statement loses a race against another client's, the error is SchemaChanged.
func (x *execution) runAutomaticDDL(ctx context.Context, text string) error {
	stmt, err := sql.ParseOneWithin(text, x.meter)
	if err != nil {
		return withoutPosition(err)
	}
	// The statement is idempotent, so the frontend may still repeat the request.
	ddl := *x.req
	ddl.Expected, ddl.Idempotency = wire.AnyEffect, wire.Idempotency{}
	defer func(req *rpcclient.GatewayRequest, label string) { x.req, x.text = req, label }(x.req, x.text)
	x.req, x.text = &ddl, text
	switch err := x.dispatch(ctx, stmt); dberr.CodeOf(err) {
	case dberr.DuplicateTable, dberr.DuplicateColumn, dberr.TooManyColumns, dberr.UndefinedTable, dberr.ObjectInUse, dberr.SerializationFailure:
		return dberr.Wrap(err, dberr.SchemaChanged, "another client has changed the collection")
	default:
		return withoutPosition(err)
	}
}

// createForIngestion runs the statement that creates the operation's collection.
func (x *execution) createForIngestion(ctx context.Context, ddl string) error {
	if period, _ := x.view.Setting(catalog.SeriesRetentionSetting); period != "" {
		if _, err := catalog.ParseRetention(period); err != nil {
			return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter \"%s\": \"%s\"", catalog.SeriesRetentionSetting, period).
				WithHint("Set it to an interval between 1 second and 200 years.")
		}
		ddl += " WITH (retention = " + expr.QuoteLiteral(period) + ")"
	}
	before := x.view.snap.Version
	if err := x.runAutomaticDDL(ctx, ddl); err != nil || x.view.snap.Version != before {
		return err
	}
	// The statement has skipped a name that belongs to something else, such as an index.
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not a time-series collection", x.req.Operation.Collection)
}

// addColumnsEvery is the least time between two automatic changes of one collection through one gateway.
// It keeps a stream of new names from monopolizing the catalog.
const addColumnsEvery = 100 * time.Millisecond

// columnAdders lets one request at a time add columns to a collection. Collections share slots by their
// IDs. An idle slot holds the time of its last change.
type columnAdders [64]chan time.Time

func (a *columnAdders) init() {
	for i := range a {
		a[i] = make(chan time.Time, 1)
		a[i] <- time.Time{}
	}
}

// addColumns runs the ALTER TABLE that adds columns to c, unless c changes while the request waits for its
// turn: concurrent requests usually need the same columns.
func (x *execution) addColumns(ctx context.Context, c *catalog.Collection, ddl string) error {
	adders := &x.g.columnAdders
	slot := adders[int(c.ID)%len(adders)]
	var last time.Time
	select {
	case last = <-slot:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { slot <- last }()
	if now := x.g.deps.Catalog.Current().Committed().Collection(c.ID); now == nil || now.Version != c.Version {
		return nil
	}
	if wait := addColumnsEvery - time.Since(last); wait > 0 && !backoff.Sleep(ctx, wait) {
		return ctx.Err()
	}
	defer func() { last = time.Now() }()
	return x.runAutomaticDDL(ctx, ddl)
}
