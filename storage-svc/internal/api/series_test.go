package api

import (
	"math"
	"strconv"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/shard"
)

// addTimeSeries creates a collection with a time, a tag and a field on all nodes.
func (c *cluster) addTimeSeries() plan.Table {
	c.snap = catalog.Edit(c.snap).PutCollection(&catalog.Collection{
		ID: 20100, Version: 1, Schema: "public", Name: "cpu", Engine: catalog.TimeSeries, NextColumn: 4,
		Series: &catalog.SeriesOptions{Slice: 3600, MaxSeries: 1000},
		Columns: []catalog.Column{
			{ID: 1, Name: "time", Type: value.Of(value.Timestamptz), SeriesRole: catalog.TimeRole, State: catalog.Public},
			{ID: 2, Name: "host", Type: value.Of(value.Text), SeriesRole: catalog.TagRole, State: catalog.Public},
			{ID: 3, Name: "usage", Type: value.Of(value.Int8), State: catalog.Public},
		},
	}).Snapshot(c.snap.Version + 1)
	for _, name := range c.names {
		c.node(name).api.catalog.Put(c.snap)
	}
	return plan.Table{ID: 20100, Version: 1}
}

// Each leader crashes while it has sealing and a DELETE to finish. It comes back with a Raft
// snapshot and leads again later. Every round overwrites the points of the round before and adds more.
func TestTimeSeriesSurviveLeaderChangesAndSnapshots(t *testing.T) {
	length.Long(t)
	c := newCluster(t, 1, func(cfg *shard.Config) { cfg.TrailingBytes = 1 }, "n1", "n2", "n3")
	defer c.stop()
	cpu, cl := c.addTimeSeries(), &client{c: c}
	const slices = 8 // Each write has one batch for each slice.
	write := func(host int, usage int64) {
		b := &series.Batch{
			Series: []series.Tags{series.Tags(series.AppendTag(nil, 2, strconv.Itoa(host)))}, SeriesOf: make([]int32, slices),
			Columns: []uint32{3}, Fields: []value.Vec{value.NewVec(value.Of(value.Int8), slices)},
		}
		for hour := range int64(slices) {
			b.Times = append(b.Times, hour*3600e9)
			b.Fields[0].Append(value.NewInt(value.Int8, usage))
		}
		if _, _, err := cl.do(0, &plan.Ingest{Table: cpu, Rows: b}, true); err != nil {
			t.Fatal(err)
		}
	}
	source := plan.Source{Table: cpu, Columns: []uint32{3}, Types: []value.Type{value.Of(value.Int8)}}
	all := plan.SeriesSelection{From: math.MinInt64, To: math.MaxInt64}
	for round, name := range []string{"n1", "n2", "n3", "n1"} {
		c.elect(1, name)
		hosts := 40 + round
		for host := range hosts {
			write(host, int64(round))
		}
		// The marker of a DELETE makes the leader seal all slices and rewrite blocks.
		lastHour := plan.SeriesSelection{From: (slices - 1) * 3600e9, To: math.MaxInt64}
		if _, _, err := cl.do(0, &plan.SeriesDelete{Source: source, SeriesSelection: lastHour}, true); err != nil {
			t.Fatal(err)
		}
		write(0, int64(round))
		next, installed := c.names[(round+1)%3], c.counted("snapshots_installed_total")
		c.crash(name)
		c.elect(1, next)
		write(0, int64(round))
		c.truncate(1, next)
		c.start(name)
		c.await(name+" receives a snapshot", func() bool {
			write(0, int64(round))
			return c.counted("snapshots_installed_total") > installed
		})
		_, rows, err := cl.do(0, &plan.SeriesScan{Source: source, SeriesSelection: all}, false)
		if want := hosts*(slices-1) + 1; err != nil || len(rows) != want {
			t.Fatalf("round %d: got %d rows, %v; want %d", round, len(rows), err, want)
		}
		for _, row := range rows {
			if row[0].Int() != int64(round) {
				t.Fatalf("round %d: a point has the value of round %d", round, row[0].Int())
			}
		}
		c.agree()
	}
	c.await("all replicas store the same", func() bool {
		first := contents(t, c.node("n1").state, 1)
		return first == contents(t, c.node("n2").state, 1) && first == contents(t, c.node("n3").state, 1)
	})
}
