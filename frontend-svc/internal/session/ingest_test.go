package session

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// choosyGateway rejects the points whose time is a multiple of 7, and records the times of the others.
type choosyGateway struct {
	rpcclient.Gateway
	stored []int64
}

func (*choosyGateway) Close(context.Context, rpcclient.SessionID) error { return nil }

func (g *choosyGateway) Execute(_ context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	points := req.Operation.Points
	if points.Bytes() > wire.MaxIngestBytes {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the request has %d bytes", points.Bytes())
	}
	rejected := value.NewBatch([]value.Type{value.Of(value.Int8), value.Of(value.Text), value.Of(value.Text)}, 0)
	for row, time := range points.Times {
		if time%7 == 0 {
			rejected.AppendRow([]value.Value{value.NewInt(value.Int8, int64(row)), value.NewText(dberr.DatatypeMismatch.String()), value.NewText("no")})
		} else {
			g.stored = append(g.stored, time)
		}
	}
	return &rpcclient.Result{Tag: fmt.Sprint("INGEST ", points.Len()-rejected.N), TxnStatus: rpcclient.Idle}, sink.Batch(rejected)
}

func TestLargePointsAreIngestedInPortions(t *testing.T) {
	const tooLarge = 10
	points := &series.Points{Names: []string{"note"}}
	points.Series, points.Columns, points.Fields = []series.Tags{""}, []uint32{0}, []value.Vec{value.NewVec(value.Of(value.Text), 0)}
	var stored []int64
	var rejected []string
	for row := range int64(20) {
		size := wire.MaxIngestBytes / 5
		switch {
		case row == tooLarge:
			size, rejected = wire.MaxIngestBytes, append(rejected, fmt.Sprint(row, dberr.ProgramLimitExceeded))
		case row%7 == 0:
			rejected = append(rejected, fmt.Sprint(row, dberr.DatatypeMismatch))
		default:
			stored = append(stored, row)
		}
		points.SeriesOf, points.Times = append(points.SeriesOf, 0), append(points.Times, row)
		points.Fields[0].Append(value.NewText(strings.Repeat("x", size)))
	}
	gw := &choosyGateway{}
	s, _ := open(t, gw, nil)
	out, err := s.Ingest(t.Context(), "", "m", points)
	var got []string
	for _, r := range out.Rejected {
		got = append(got, fmt.Sprint(r.Row, r.Reason.Code))
	}
	if err != nil || out.Stored != len(stored) || !slices.Equal(gw.stored, stored) || !slices.Equal(got, rejected) {
		t.Errorf("got %v: stored %d %v, rejected %v; want %v and %v", err, out.Stored, gw.stored, got, stored, rejected)
	}
}
