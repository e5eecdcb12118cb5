package session

import (
	"context"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// Ingested is the outcome of Ingest. Every row was either stored or rejected.
type Ingested struct {
	Stored int
	// Rejected is in ascending order of rows.
	Rejected []Rejection
}

// Rejection is a row that was not stored, and that would be rejected again if it were repeated.
type Rejection struct {
	Row    int // position in the points
	Reason *dberr.Error
}

var errPointTooLarge = dberr.New(dberr.ProgramLimitExceeded, "the point is larger than %d bytes", wire.MaxIngestBytes)

// Ingest writes points to a time-series collection, and creates the collection and its columns as
// needed. An empty schema selects the search path. It cannot run in a transaction.
//
// Without an error, all rows that were not rejected are durable. After an error any of the rows
// may have been stored, and the caller can safely write them again. Ingest does not modify or
// retain points.
func (s *Session) Ingest(ctx context.Context, schema, collection string, points *series.Points) (Ingested, error) {
	if err := checkNames(schema, collection); err != nil {
		s.Refuse()
		return Ingested{}, err
	}
	label := "INGEST " + collection
	if err := s.markActive(label); err != nil {
		return Ingested{}, err
	}
	defer s.markIdle()
	var out rejections
	op := rpcclient.Operation{Verb: rpcclient.Ingest, Schema: schema, Collection: collection, Points: points}
	if err := s.ingestPortions(ctx, label, op, &out); err != nil {
		return Ingested{}, err
	}
	return out.Ingested, nil
}

// ingestPortions sends the points of op in order, in as many requests as their size requires.
func (s *Session) ingestPortions(ctx context.Context, label string, op rpcclient.Operation, out *rejections) error {
	all := op.Points
	switch size := all.Bytes(); {
	case all.Len() == 0:
	case size <= wire.MaxIngestBytes:
		return s.ingestRequest(ctx, label, &op, out)
	case all.Len() == 1:
		out.Rejected = append(out.Rejected, Rejection{out.first, errPointTooLarge})
		out.first++
	default:
		rows := make([]int32, max(1, all.Len()/(size/wire.MaxIngestBytes+1)))
		for from := 0; from < all.Len(); from += len(rows) {
			rows = rows[:min(len(rows), all.Len()-from)]
			for i := range rows {
				rows[i] = int32(from + i)
			}
			op.Points = &series.Points{Names: all.Names, Batch: *all.SelectRows(rows)}
			if err := s.ingestPortions(ctx, label, op, out); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Session) ingestRequest(ctx context.Context, label string, op *rpcclient.Operation, out *rejections) error {
	s.req = rpcclient.GatewayRequest{Session: s.info, SQL: label, Operation: op, Implicit: s.implicit}
	before := len(out.Rejected)
	res, err := s.run(ctx, &s.req, out)
	s.req.Operation, s.errored = nil, false
	if err != nil {
		return err
	}
	stored, err := strconv.Atoi(strings.TrimPrefix(res.Tag, "INGEST "))
	if rejected := len(out.Rejected) - before; err != nil || stored+rejected != op.Points.Len() {
		return dberr.New(dberr.Internal, "the gateway reported %q and %d rejections for %d points", res.Tag, rejected, op.Points.Len())
	}
	out.Stored += stored
	out.first += op.Points.Len()
	return nil
}

// rejections is the Output of an ingestion.
type rejections struct {
	Discard
	Ingested
	first int // position of the current request's first row among all points
}

// Rows collects rejected rows. Consecutive rows with the same reason share one error.
func (r *rejections) Rows(b *value.Batch, from, to int) error {
	var reason *dberr.Error
	for i := from; i < to; i++ {
		code, message := dberr.Parse(b.Cols[1].At(i).Str()), b.Cols[2].At(i).Str()
		if reason == nil || reason.Code != code || reason.Message != message {
			reason = dberr.New(code, "%s", message)
		}
		r.Rejected = append(r.Rejected, Rejection{r.first + int(b.Cols[0].At(i).Int()), reason})
	}
	return nil
}
