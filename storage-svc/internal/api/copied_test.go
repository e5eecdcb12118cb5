package api

import (
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/shard"
)

// Who decides where replicas are can tell a replica that gets a state from one that gets none.
func TestAReplicaTellsWhatItHasTaken(t *testing.T) {
	c := newCluster(t, 1, func(cfg *shard.Config) { cfg.TrailingBytes = 1 }, "n1", "n2", "n3")
	defer c.stop()
	cl := &client{c: c}
	write := func(id int64) {
		t.Helper()
		rows := []plan.Row{row(id, 1, strings.Repeat("x", 20_000))}
		if _, _, err := cl.do(key(id).VShard, &plan.PointUpsert{Write: plan.Write{Table: table, Rows: rows, Overwrite: true}}, true); err != nil {
			t.Fatal(err)
		}
	}
	c.elect(1, "n1")
	write(1)
	if n := c.shard(1, "n2").Status().Copied; n != 0 {
		t.Errorf("%d bytes are copied, and the log has all", n)
	}
	c.crash("n2")
	c.elect(1, "n1")
	for id := range int64(10) {
		write(id)
	}
	c.truncate(1, "n1")
	write(10)
	c.start("n2")
	for end := time.Now().Add(time.Minute); c.shard(1, "n2").Status().Copied < 10*20_000; time.Sleep(10 * time.Millisecond) { // no event tells
		if time.Now().After(end) {
			t.Fatalf("%d bytes are copied", c.shard(1, "n2").Status().Copied)
		}
	}
}
