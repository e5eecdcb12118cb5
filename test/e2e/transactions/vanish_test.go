package transactions

import (
	"context"
	"io"
	"testing"

	"nodedb.internal/gateway-svc/gateway"
	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/storage"
)

// probe is a service that exposes the process's Directory to the test.
type probe struct{ to chan rpcclient.Directory }

func (p probe) Name() string { return "probe" }
func (p probe) Build(env *process.Env) error {
	p.to <- env.Directory()
	return nil
}

// rows is a Sink that returns err for every batch.
type rows struct{ err error }

func (rows) Columns([]rpcclient.Column) error { return nil }
func (rows) CopyOut(int, bool) error          { return nil }
func (rows) CopyOutData([]byte) error         { return nil }
func (r rows) Batch(*value.Batch) error       { return r.err }

// A write that committed in its single request succeeds even if its client has gone and cannot
// receive the rows. Any other write fails and has no effect.
func TestClientsThatVanish(t *testing.T) {
	pr := probe{make(chan rpcclient.Directory, 1)}
	p, err := process.Start(process.Options{Name: "test", DataDir: t.TempDir()},
		membership.New(membership.Config{InitialShards: 4, Password: "x"}), storage.New(storage.DefaultConfig()), gateway.New(), pr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	g := (<-pr.to).Gateway()
	session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "nodedb", Database: "nodedb"}
	exec := func(sql string, to rows) *rpcclient.Result {
		res, err := g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: sql}, to)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return res
	}
	if res := exec("CREATE TABLE t (id int PRIMARY KEY, v int)", rows{}); res.Err != nil {
		t.Fatal(res.Err)
	}
	for _, c := range []struct {
		sql    string
		stands bool
	}{
		{"INSERT INTO t VALUES (1, 1) RETURNING id", true},
		{"UPDATE t SET v = 2 WHERE id = 1 RETURNING v", true},
		{"INSERT INTO t VALUES (2, 1) RETURNING id + 1", false},
		{"SELECT * FROM t", false},
	} {
		if res := exec(c.sql, rows{io.ErrClosedPipe}); (res.Err == nil) != c.stands {
			t.Errorf("%s: %v", c.sql, res.Err)
		}
	}
	if res := exec("DELETE FROM t", rows{}); res.Tag != "DELETE 1" {
		t.Errorf("afterwards: %s, %v", res.Tag, res.Err)
	}
}
