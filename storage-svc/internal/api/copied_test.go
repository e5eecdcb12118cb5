package api

import (
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/shard"
)

// A replica reports how many snapshot bytes it has received, so that the placement driver can see
// whether it is making progress.
func TestAReplicaTellsWhatItHasTaken(t *testing.T) {
	length.Long(t)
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
	for end := time.Now().Add(time.Minute); c.shard(1, "n2").Status().Copied < 10*20_000; time.Sleep(10 * time.Millisecond) { // There is no event to wait for.
		if time.Now().After(end) {
			t.Fatalf("%d bytes are copied", c.shard(1, "n2").Status().Copied)
		}
	}
}
