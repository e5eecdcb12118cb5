package cluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
)

// reactions is a cluster with two gateways whose webhooks may reach one receiver.
type reactions struct {
	*Cluster
	*triggerLoad
	url string
	// positions gets the positions of each request. The receiver responds once accept is closed.
	positions chan []string
	accept    chan struct{}
}

func (r *reactions) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	var body struct {
		Data struct{ Events []struct{ Position string } }
	}
	json.NewDecoder(req.Body).Decode(&body)
	var positions []string
	for _, e := range body.Data.Events {
		positions = append(positions, e.Position)
	}
	r.positions <- positions
	select {
	case <-r.accept:
	case <-req.Context().Done():
	}
}

// await repeats a query until it returns true. Errors are expected while processes restart.
func (r *reactions) await(t *testing.T, sql string) {
	t.Helper()
	for begin := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		var done bool
		if err := r.pool.QueryRow(t.Context(), sql).Scan(&done); done {
			return
		} else if time.Since(begin) > 2*time.Minute {
			t.Fatalf("%s did not become true: %v", sql, err)
		}
	}
}

func TestReactionsSurviveKills(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	r := &reactions{positions: make(chan []string, 64), accept: make(chan struct{})}
	receiver := httptest.NewServer(r)
	t.Cleanup(receiver.Close)
	r.url = receiver.URL
	r.Cluster = Start(t, Config{Gateways: 2, Shards: 2, Args: map[string][]string{Gateway: {"--webhook-allow", receiver.Listener.Addr().String()}}})
	r.triggerLoad = &triggerLoad{t: t, pool: r.Pool(8)}
	r.killDuringTriggers(t)
	r.killDuringRequestAndTransition(t)
}

// killDuringTriggers replaces asynchronous triggers while a gateway is frozen, and then kills a gateway
// and a shard leader. Every order gets exactly one audit row, no step counts as failed, and no order that
// follows the replacement fires an old definition.
func (r *reactions) killDuringTriggers(t *testing.T) {
	defineTriggers := func(version string) {
		var script strings.Builder
		for i := range 4 { // There are several, so that both gateways run some.
			fmt.Fprintf(&script, `CREATE OR REPLACE TRIGGER audit%d AFTER INSERT ON orders FOR EACH ROW WHEN (NEW.id %% 4 = %[1]d)
				WITH (execution = async) EXECUTE FUNCTION audit('%s');`, i, version)
		}
		r.mustExec(script.String())
	}
	r.mustExec(`CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY); CREATE TABLE IF NOT EXISTS audit (id bigint, version text);
		CREATE OR REPLACE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id, TG_ARGV[0]); RETURN NULL; END'`)
	defineTriggers("old")
	for range 2 {
		r.writers.Go(r.write)
	}
	var failed atomic.Pointer[string]
	r.writers.Go(func() {
		for ; !r.stop.Load(); time.Sleep(50 * time.Millisecond) {
			var text string
			if r.pool.QueryRow(t.Context(), "SELECT error FROM nodedb_tasks WHERE error IS NOT NULL").Scan(&text) == nil {
				failed.Store(&text)
			}
		}
	})
	defer r.writers.Wait()
	defer r.stop.Store(true)
	r.await(t, "SELECT count(*) > 20 FROM audit")

	gateways := r.Of(Gateway)
	gateways[0].Pause()
	defineTriggers("new")
	replacedAt := r.next.Load()
	r.awaitProgress()
	gateways[0].Resume()
	for i := range length.Of(1, 1, 20) {
		for _, p := range []*Process{gateways[(i+1)%2], r.ShardLeader()} {
			r.awaitProgress()
			p.Kill()
			r.awaitProgress()
			p.Start()
		}
	}
	r.stop.Store(true)
	r.writers.Wait()
	r.await(t, "SELECT NOT EXISTS (SELECT id FROM orders EXCEPT SELECT id FROM audit)")
	t.Logf("%d of %d inserts were acknowledged", len(r.acked), r.next.Load())
	if err := r.check(); err != nil {
		t.Error(err)
	}
	var stale, letters int
	err := r.pool.QueryRow(t.Context(), "SELECT count(*), (SELECT count(*) FROM nodedb_dead_letters) FROM audit WHERE id > $1 AND version = 'old'", replacedAt).Scan(&stale, &letters)
	if err != nil || stale+letters > 0 {
		t.Errorf("%d orders fired a replaced trigger, and %d became dead letters: %v", stale, letters, err)
	}
	if text := failed.Load(); text != nil {
		t.Errorf("a failure was recorded: %s", *text)
	}
	if r.mustExec("INSERT INTO audit SELECT min(id) FROM orders"); r.check() == nil {
		t.Error("the check misses a trigger that has fired twice")
	}
}

// killDuringRequestAndTransition kills the gateways while the receiver has a batch whose offsets are not
// committed, and while an alert is storing a transition. The batch is sent again, and the transition is
// published once.
func (r *reactions) killDuringRequestAndTransition(t *testing.T) {
	r.mustExec(fmt.Sprintf("CREATE TOPIC IF NOT EXISTS jobs WITH (webhook_url = '%s')", r.url))
	r.mustExec(`CREATE TABLE IF NOT EXISTS load (host int PRIMARY KEY);
		CREATE ALERT IF NOT EXISTS hot ON load WHERE pg_advisory_xact_lock_shared(23) IS NOT NULL WHEN count(*) > 0 GROUP BY host EVERY '100 ms'`)
	gate, err := r.pool.Begin(t.Context())
	if err == nil {
		_, err = gate.Exec(t.Context(), "SELECT pg_advisory_xact_lock(23)")
	}
	if err != nil {
		t.Fatal(err)
	}
	r.mustExec("INSERT INTO load SELECT generate_series(1, 100) ON CONFLICT DO NOTHING")
	r.await(t, "SELECT count(*) > 0 FROM pg_locks WHERE locktype = 'advisory' AND objid = 23 AND NOT granted")
	r.mustExec("INSERT INTO jobs (payload) VALUES ('a'), ('b'), ('c')")
	nextRequest := func() []string {
		select {
		case positions := <-r.positions:
			return positions
		case <-time.After(2 * time.Minute):
			t.Fatal("no request arrived")
			return nil
		}
	}
	first := nextRequest()

	gate.Rollback(t.Context())
	for _, p := range r.Of(Gateway) {
		p.Kill()
	}
	for len(r.positions) > 0 { // On a slow machine, the first request has timed out and was repeated.
		<-r.positions
	}
	close(r.accept)
	for _, p := range r.Of(Gateway) {
		p.Start()
	}
	if again := nextRequest(); len(first) < 3 || !slices.Equal(again, first) {
		t.Errorf("after the crash the receiver got the positions %v, want %v", again, first)
	}
	r.await(t, "SELECT firing = 100 FROM nodedb_alerts")
	r.mustExec("DELETE FROM load")
	r.await(t, "SELECT firing = 0 FROM nodedb_alerts")
	var wrong, groups int
	err = r.pool.QueryRow(t.Context(), `SELECT count(*) FILTER (WHERE states <> 'firing resolved'), count(*)
		FROM (SELECT string_agg(payload::jsonb->>'state', ' ' ORDER BY position) AS states FROM TOPIC hot_events GROUP BY key) g`).Scan(&wrong, &groups)
	if err != nil || wrong > 0 || groups != 100 {
		t.Errorf("%d of %d groups were not published as firing once and resolved once: %v", wrong, groups, err)
	}
}
