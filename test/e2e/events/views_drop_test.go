package events

import (
	"fmt"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/storage"
)

// A view that has grown in small steps has more state than one transaction may delete. It can still be
// dropped, and its state is then deleted in the background, without touching that of other views.
func TestStreamingViewLargerThanATransactionCanBeDropped(t *testing.T) {
	length.Long(t)
	t.Parallel()
	const batches, batchRows = 12, 1500
	cfg := storage.DefaultConfig()
	cfg.MaxTxn = 1 << 20
	p, dsn := startProcess(t, t.TempDir(), cfg)
	c := connect(t, dsn)
	c.do("CREATE TABLE t (id int PRIMARY KEY)")
	const small = "SELECT id % 3 AS class, count(*) FROM t GROUP BY 1"
	checkOlder := c.createStreamingView("older", small)
	c.createStreamingView("large", "SELECT id, md5(id::text) FROM t GROUP BY 1, 2")
	checkNewer := c.createStreamingView("newer", small)
	for i := range batches {
		c.do(fmt.Sprintf("INSERT INTO t SELECT generate_series(%d, %d)", i*batchRows, (i+1)*batchRows-1))
		c.do("REFRESH MATERIALIZED VIEW large")
	}
	c.want("REFRESH MATERIALIZED VIEW large REBUILD", "54000")

	c.do("BEGIN; DROP MATERIALIZED VIEW large; ROLLBACK")
	c.do("DROP MATERIALIZED VIEW large")
	const cleaned = "nodedb_events_view_cleaned_rows_total"
	for begin := time.Now(); readMetric(t, p.MetricsAddr(), cleaned) < batches*batchRows; time.Sleep(20 * time.Millisecond) {
		if time.Since(begin) > waitTimeout {
			t.Fatalf("only %d rows of the view's state were deleted", readMetric(t, p.MetricsAddr(), cleaned))
		}
	}
	checkOlder("DELETE FROM t WHERE id < 10")
	checkNewer("DELETE FROM t WHERE id < 20")
	c.want("SELECT rebuilds FROM nodedb_streaming_views", "1 1")
}
