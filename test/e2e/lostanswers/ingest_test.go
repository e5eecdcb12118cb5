package lostanswers

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
)

// hosts is the number of series in a batch, enough for every shard to get some.
const hosts = 40

// ingest writes the value v for all hosts at one time. It returns the command tag or the name of the
// error, and the rejected rows.
func (f *frontend) ingest(k wire.Idempotency, collection string, v int64) (string, []string) {
	f.t.Helper()
	p := &series.Points{Names: []string{"host", "v"}}
	p.Columns, p.Fields = []uint32{1}, []value.Vec{value.NewVec(value.Of(value.Int8), hosts)}
	for i := range int32(hosts) {
		p.Series = append(p.Series, series.Tags(series.AppendTag(nil, 0, fmt.Sprint("h", i))))
		p.SeriesOf, p.Times = append(p.SeriesOf, i), append(p.Times, 4_000_000_000e9) // Only series that have not ended count for max_series.
		p.Fields[0].Append(value.NewInt(value.Int8, v))
	}
	var r rows
	op := &rpcclient.Operation{Verb: rpcclient.Ingest, Collection: collection, Points: p}
	res, err := f.g.Execute(f.t.Context(), &rpcclient.GatewayRequest{Session: f.s, Operation: op, Idempotency: k, Expected: wire.KeyedEffect}, &r)
	if err == nil {
		err = res.Err
	}
	if err != nil {
		f.t.Log(err)
		return dberr.CodeOf(err).String(), r.got
	}
	return res.Tag, r.got
}

func (f *frontend) mustIngest(k wire.Idempotency, v int64) {
	f.t.Helper()
	if tag, rejected := f.ingest(k, "m", v); tag != fmt.Sprint("INGEST ", hosts) {
		f.t.Fatalf("got %s %v", tag, rejected)
	}
}

func (f *frontend) wantRows(sql string, want ...string) {
	f.t.Helper()
	if _, got := f.ask(wire.Idempotency{}, sql); !slices.Equal(got, want) {
		f.t.Errorf("%s: got %v, want %v", sql, got, want)
	}
}

// steerIngestion has s decide about each plan.Ingest, and delivers all other requests.
func (n *net) steerIngestion(s steering) {
	n.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if req.Op.Kind() != plan.KindIngest {
			return send()
		}
		return s(req, send)
	})
}

func TestADelayedCopyOfABatchChangesNothing(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	var mu sync.Mutex
	delayed := map[uint32]sender{} // the first copy for each shard
	n.steerIngestion(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		if delayed[req.Shard] == nil {
			delayed[req.Shard] = send
			return nil, lost()
		}
		return send()
	})
	f.mustIngest(f.lanes.Take(), 1)
	f.mustIngest(f.lanes.Take(), 2)
	f.must("DELETE FROM m WHERE host = 'h0'", "DELETE 1")
	if len(delayed) < 2 {
		t.Fatalf("the batch went to %d shards", len(delayed))
	}
	for shard, send := range delayed {
		if _, err := send(); dberr.CodeOf(err) != dberr.TooOld {
			t.Errorf("shard %d answers the delayed copy with %v", shard, err)
		}
	}
	f.wantRows("SELECT v, count(*) FROM m GROUP BY v", fmt.Sprint("2|", hosts-1))
}

func TestAShardWhoseResponseWasLostGetsNoSecondCopy(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TIMESERIES m (time timestamptz, host text TAG, v int8) WITH (max_series = 4)", "CREATE COLLECTION")
	var sent sync.Map
	n.steerIngestion(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if _, again := sent.LoadOrStore(req.Shard, true); again {
			t.Errorf("shard %d gets its part again", req.Shard)
		}
		if _, err := send(); err != nil {
			t.Error(err)
		}
		return nil, lost()
	})
	k := f.lanes.Take()
	tag, rejected := f.ingest(k, "m", 1)
	if len(rejected) == 0 || len(rejected) == hosts || tag != fmt.Sprint("INGEST ", hosts-len(rejected)) {
		t.Fatalf("got %s %v", tag, rejected)
	}
	f.wantRows("SELECT count(*) FROM m", fmt.Sprint(hosts-len(rejected)))
	if again, rejectedAgain := f.ingest(k.Try(), "m", 1); again != tag || !slices.Equal(rejectedAgain, rejected) {
		t.Errorf("the retry gets %s %v, want %s %v", again, rejectedAgain, tag, rejected)
	}
}

// The first attempt reaches only one shard, as if its gateway had died. The frontend's retry must
// complete the other shards, and must not undo what was written in between.
func TestARetryCompletesOnlyTheShardsThatLackTheirPart(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	var reached atomic.Bool
	n.steerIngestion(func(_ *wire.ExecuteRequest, send sender) ([]byte, error) {
		if reached.Swap(true) {
			return nil, dberr.New(dberr.DiskFull, "the request was not sent")
		}
		return send()
	})
	k := f.lanes.Take()
	if tag, _ := f.ingest(k, "m", 1); tag != dberr.DiskFull.String() {
		t.Fatalf("got %s although shards lack their part", tag)
	}
	n.steering.Store(nil)
	stored := f.must("SELECT count(*) FROM m", "SELECT 1")[0]
	f.must("INSERT INTO m (time, host, v) SELECT time, host, 2 FROM m", "INSERT 0 "+stored)
	f.must("ALTER TABLE m ADD COLUMN w float8", "ALTER TABLE")
	f.mustIngest(k.Try(), 1)
	f.wantRows("SELECT count(*), count(*) FILTER (WHERE v = 2), bool_or(v = 1), bool_or(v = 2) FROM m", fmt.Sprintf("%d|%s|t|t", hosts, stored))
}
