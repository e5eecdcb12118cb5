package api

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
)

func TestShardsKeepTheirStatistics(t *testing.T) {
	c := newCluster(t, 1, patient, "a", "b", "c")
	defer c.stop()
	cl := &client{c: c}
	rows := int64(0)
	fill := func(to int64) {
		op := &plan.BatchInsert{Write: plan.Write{Table: table}}
		for ; rows < to; rows++ {
			op.Rows = append(op.Rows, row(rows, rows%10, "x"))
		}
		if _, _, err := cl.do(0, op, false); err != nil {
			t.Fatal(err)
		}
		c.agree()
	}
	var stamp, analyzed int64
	var sum *stats.Summary
	ask := func(e plan.Effort) (sent bool) {
		_, got, err := cl.do(0, &plan.Statistics{Table: table, Effort: e, Have: stamp}, false)
		if sent = err == nil && !got[0][2].IsNull(); sent {
			stamp, analyzed = got[0][0].Int(), got[0][1].Int()
			sum, err = stats.Decode([]byte(got[0][2].Str()))
		}
		if err != nil {
			t.Fatal(err)
		}
		return sent
	}
	about := func(when string) {
		if ask(plan.SampleIfStale); sum.Rows < 0.8*float64(rows) || sum.Rows > 1.2*float64(rows) {
			t.Errorf("%s: %v rows of %d", when, sum.Rows, rows)
		}
	}
	surveyed := func() bool {
		ask(plan.SampleIfStale)
		return sum.Whole() && sum.Rows == float64(rows)
	}

	about("empty")
	fill(2000)
	about("just filled")
	c.await("a survey follows the glance", surveyed)
	if fill(2100); ask(plan.SampleIfStale) || ask(plan.QuickSample) {
		t.Error("few changes make new figures")
	}
	fill(2300)
	c.await("a survey follows changes to a tenth", surveyed)

	c.elect(1, map[string]string{"a": "b", "b": "c", "c": "a"}[c.leader(1)])
	full := func() error { return dberr.New(dberr.DiskFull, "no space") }
	c.space.Store(&full)
	about("at another leader, whose disk is full")
	if !ask(plan.Analyze) || analyzed != stamp || !surveyed() {
		t.Errorf("ANALYZE finds %v rows of %d", sum.Rows, rows)
	}
}
