package lostanswers

import (
	"context"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// A statement that notifies commits at its end, after it has announced its notifications, and not
// together with its write.
func TestNoCommitBeforeTheAnnouncement(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TABLE c (id int PRIMARY KEY, v text)", "CREATE TABLE")
	n.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if a := req.Op.About(); (a.Class == plan.Writes || a.Class == plan.Removes) && req.Txn.Statement == 0 {
			t.Errorf("%T commits by itself", req.Op)
		}
		return send()
	})
	f.must("INSERT INTO c VALUES (1, (pg_notify('a', '') IS NULL)::text)", "INSERT 0 1")
	f.must("INSERT INTO c VALUES (2, '') RETURNING pg_notify('a', v)", "INSERT 0 1")
	f.must("UPDATE c SET v = 'x' WHERE id = 1 RETURNING pg_notify('a', v)", "UPDATE 1")
	f.must("DELETE FROM c WHERE id = 1 RETURNING pg_notify('a', v)", "DELETE 1")
}

// No shard records the commit of a transaction that only notifies, so a retry on another gateway
// would wrongly report it as aborted.
func TestACommitThatOnlyNotifiesHasNoKey(t *testing.T) {
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TABLE c (id int PRIMARY KEY)", "CREATE TABLE")
	for sql, recorded := range map[string]bool{"NOTIFY b": false, "DELETE FROM c WHERE id < 0": false, "INSERT INTO c VALUES (1)": true} {
		f.must("BEGIN", "BEGIN")
		f.must("NOTIFY a", "NOTIFY")
		f.ask(wire.Idempotency{}, sql)
		res, err := f.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: f.s, SQL: "COMMIT", Expected: wire.KeyedEffect}, &rows{})
		if err != nil || res.Unexpected == recorded {
			t.Errorf("%s: %+v, %v", sql, res, err)
		}
		f.must("COMMIT", "COMMIT")
	}
}

// A transaction that waits for a deferred key check must not have announced its notifications yet,
// because all other notifications would wait for it.
func TestDeferredChecksHoldUpNoNotifications(t *testing.T) {
	n, cfg := start(t)
	f, listener, writer := newFrontend(t, n, 1), connect(t, cfg), connect(t, cfg)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := listener.Exec(ctx, `CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1);
		CREATE TABLE c (p int REFERENCES p INITIALLY DEFERRED); LISTEN a`); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{"INSERT INTO c VALUES (1); NOTIFY b", "INSERT INTO c VALUES (1) RETURNING pg_notify('b', '')"} {
		f.must("BEGIN", "BEGIN")
		f.must("SELECT * FROM p FOR UPDATE", "SELECT 1")
		waits, done := make(chan struct{}), make(chan error, 1)
		tell := sync.OnceFunc(func() { close(waits) })
		n.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
			if req.Op.About().Class == plan.Locks {
				tell()
			}
			return send()
		})
		go func() {
			_, err := writer.Exec(ctx, sql)
			tell()
			done <- err
		}()
		<-waits
		newFrontend(t, n, 2).must("NOTIFY a", "NOTIFY")
		_, unheard := listener.WaitForNotification(ctx)
		f.must("COMMIT", "COMMIT")
		if err := <-done; err != nil || unheard != nil {
			t.Fatalf("%s: %v; the listener: %v", sql, err, unheard)
		}
	}
}
