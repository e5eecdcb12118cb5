package executor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// cluster is a fake cluster without storage. Tests modify its catalog directly, and its timestamp
// oracle is a counter.
type cluster struct {
	follower catalog.Follower
	ts       atomic.Uint64
	oldest   atomic.Uint64 // the oldest read timestamp that was last reported
	changes  []*catalog.Change
	execute  func(*wire.ExecuteRequest) (*wire.ExecuteReply, error) // if nil, storage requests fail
}

func (c *cluster) Membership() rpcclient.Membership                           { return c }
func (c *cluster) Storage(string) rpcclient.Storage                           { return c }
func (c *cluster) Gateway() rpcclient.Gateway                                 { return nil }
func (c *cluster) Watch(context.Context, func(*catalog.Snapshot) error) error { return nil }

func (c *cluster) Change(_ context.Context, ch *catalog.Change) (uint64, error) {
	if ch.Drafted != nil {
		ch = ch.Drafted.Change
	}
	c.changes = append(c.changes, ch)
	old := c.follower.Current()
	b := catalog.Edit(old)
	if ch.Rights != nil {
		out, err := grant.Apply(old, ch.Rights, func() catalog.ID { return catalog.FirstID + catalog.ID(old.Version) })
		if err != nil {
			return 0, err
		}
		for _, r := range out.Records {
			b.Put(r)
		}
	}
	return old.Version + 1, c.follower.Put(b.Snapshot(old.Version + 1))
}

func (c *cluster) Timestamps(_ context.Context, n int, oldest uint64) (uint64, error) {
	c.oldest.Store(oldest)
	return c.ts.Add(uint64(n)*tso.Step) - uint64(n-1)*tso.Step, nil
}

func (c *cluster) Execute(_ context.Context, req *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if c.execute != nil {
		return c.execute(req)
	}
	return nil, dberr.New(dberr.FeatureNotSupported, "there is no storage")
}

// client is the session state that a frontend would keep.
type client struct {
	session  rpcclient.Session
	prepared map[string]*rpcclient.PreparedStatement
}

type harness struct {
	c       *cluster
	g       *Gateway
	clients map[string]*client
}

func newHarness(t testing.TB) *harness {
	c := &cluster{}
	c.follower.Put(catalog.Edit(nil).SetShards(catalog.EvenShards(2, "n1")).
		PutUser(&catalog.User{ID: 1, Name: "root", Superuser: true}).
		PutUser(&catalog.User{ID: 2, Name: "alice"}).Snapshot(1))
	var co *txn.Coordinator
	co = txn.New(txn.Deps{PlanAction: planner.Action, Directory: c, Catalog: &c.follower, Oracle: tso.NewClient(c, func() uint64 { return co.Oldest() })})
	g := New(DefaultConfig(), Deps{
		Catalog: &c.follower, Members: c, Coordinator: co, Plans: plancache.New(100),
	})
	return &harness{c: c, g: g, clients: map[string]*client{}}
}

func (h *harness) client(name string) *client {
	k := h.clients[name]
	if k == nil {
		k = &client{prepared: map[string]*rpcclient.PreparedStatement{}}
		copy(k.session.ID[:], name)
		k.session.User, k.session.Database, k.session.PID = "root", "db", int32(len(h.clients)+1)
		if name == "alice" {
			k.session.User = name
		}
		h.clients[name] = k
	}
	return k
}

// printer is a Sink that formats results as text.
type printer struct{ strings.Builder }

func (p *printer) Columns(cols []rpcclient.Column) error {
	p.WriteString("columns")
	for _, c := range cols {
		fmt.Fprintf(p, " %s:%s", c.Name, value.FormatType(c.Type))
	}
	p.WriteByte('\n')
	return nil
}

func (p *printer) Batch(b *value.Batch) error {
	for i := range b.N {
		p.WriteString("row")
		for c := range b.Cols {
			if v := b.Cols[c].At(i); v.IsNull() {
				p.WriteString(" NULL")
			} else {
				p.WriteString(" " + value.TextOf(v, nil))
			}
		}
		p.WriteByte('\n')
	}
	return nil
}

func (p *printer) CopyOut(columns int, binary bool) error {
	fmt.Fprintf(p, "copy out %d binary=%v\n", columns, binary)
	return nil
}

func (p *printer) CopyOutData(b []byte) error {
	fmt.Fprintf(p, "data %q\n", b)
	return nil
}

// result prints a result and applies its session changes to the client.
func (k *client) result(p *printer, res *rpcclient.Result) {
	for _, n := range res.Notices {
		fmt.Fprintf(p, "%s %s %s\n", strings.ToLower(n.Severity), n.SQLState, n.Message)
	}
	if res.Err != nil {
		e := dberr.From(res.Err)
		fmt.Fprintf(p, "error %s %s", e.Code.SQLState(), e.Message)
		if e.Position > 0 {
			fmt.Fprintf(p, " at %d", e.Position)
		}
		if e.Detail != "" {
			fmt.Fprintf(p, " (%s)", e.Detail)
		}
		p.WriteByte('\n')
	}
	settings := maps.Clone(k.session.Settings)
	if settings == nil {
		settings = map[string]string{}
	}
	for _, n := range slices.Sorted(slices.Values(res.Unset)) {
		fmt.Fprintf(p, "unset %s\n", n)
		delete(settings, n)
	}
	for _, n := range slices.Sorted(maps.Keys(res.Settings)) {
		fmt.Fprintf(p, "set %s=%s\n", n, res.Settings[n])
		settings[n] = res.Settings[n]
	}
	k.session.Settings = settings
	for _, a := range res.Session {
		switch {
		case a.Prepare != nil:
			fmt.Fprintf(p, "prepare %s %v %s\n", a.Prepare.Name, a.Prepare.ParamTypes, a.Prepare.SQL)
			k.prepared[a.Prepare.Name] = a.Prepare
		case a.Declare != nil:
			fmt.Fprintf(p, "declare %s hold=%v %s\n", a.Declare.Name, a.Declare.Hold, a.Declare.SQL)
		case a.Fetch != nil:
			fmt.Fprintf(p, "fetch %s %d move=%v\n", a.Fetch.Name, a.Fetch.Count, a.Fetch.Move)
		case a.Deallocate != "":
			fmt.Fprintf(p, "deallocate %s\n", a.Deallocate)
		case a.DeallocateAll:
			p.WriteString("deallocate all\n")
		case a.CloseCursor != "":
			fmt.Fprintf(p, "close %s\n", a.CloseCursor)
		case a.CloseAll:
			p.WriteString("close all\n")
		}
	}
	for _, s := range res.Statements {
		fmt.Fprintf(p, "statement %d-%d\n", s.Start, s.End)
	}
	if res.CopyIn != nil {
		fmt.Fprintf(p, "copy in %d\n", res.CopyIn.Columns)
	}
	implicit := ""
	if res.ImplicitOpen {
		implicit = " implicit"
	}
	tag := res.Tag
	if res.Empty {
		tag = "(empty)"
	}
	fmt.Fprintf(p, "%s [%c%s]\n", tag, res.TxnStatus, implicit)
}

// TestScripts runs the scripts in testdata. A script can use these commands:
//   - exec [session] [implicit] [failed]
//   - describe [session]
//   - end [session] [rollback]
//   - close [session]
//   - sessions
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		h := newHarness(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			name, flags := "a", map[string]bool{}
			for _, a := range d.CmdArgs {
				if a.Key == "implicit" || a.Key == "failed" || a.Key == "rollback" {
					flags[a.Key] = true
				} else {
					name = a.Key
				}
			}
			k := h.client(name)
			p := &printer{}
			session := k.session
			session.Failed = flags["failed"]
			switch d.Cmd {
			case "exec":
				for _, text := range strings.Split(d.Input, "\n") {
					session = k.session
					session.Failed = flags["failed"]
					req := &rpcclient.GatewayRequest{Session: &session, SQL: text, Implicit: flags["implicit"]}
					res, err := h.g.Execute(t.Context(), req, p)
					if err == nil && res.NeedsPrepared != "" {
						if req.Prepared = k.prepared[res.NeedsPrepared]; req.Prepared == nil {
							fmt.Fprintf(p, "needs %s\n", res.NeedsPrepared)
							continue
						}
						res, err = h.g.Execute(t.Context(), req, p)
					}
					if err != nil {
						t.Fatal(err)
					}
					k.result(p, res)
				}
			case "describe":
				desc, err := h.g.Describe(t.Context(), &rpcclient.DescribeRequest{Session: &session, SQL: d.Input})
				if err != nil {
					return err.Error()
				}
				for _, pt := range desc.Params {
					fmt.Fprintf(p, "param %s\n", value.FormatType(pt))
				}
				if desc.Columns != nil {
					p.Columns(desc.Columns)
				}
				fmt.Fprintf(p, "empty=%v needs=%q cursor=%q\n", desc.Empty, desc.NeedsPrepared, desc.Cursor)
			case "end":
				res, err := h.g.End(t.Context(), &session, !flags["rollback"])
				if err != nil {
					t.Fatal(err)
				}
				k.result(p, res)
			case "close":
				if err := h.g.Close(t.Context(), session.ID); err != nil {
					t.Fatal(err)
				}
			case "sessions":
				all, open := h.g.open.count()
				fmt.Fprintf(p, "%d known, %d open\n", all, open)
			default:
				t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
			}
			return p.String()
		})
	})
}

// waiter is a Sink that signals the arrival of the first batch and then blocks.
type waiter struct {
	printer
	came, go_ chan struct{}
}

func (w *waiter) Batch(*value.Batch) error {
	close(w.came)
	<-w.go_
	return rpcclient.ErrEnough
}

// A statement that is blocked in its Sink does not block other statements, is not canceled, and
// does not fail when the client wants no more rows.
func TestSuspendedPortal(t *testing.T) {
	h := newHarness(t)
	k := h.client("a")
	exec := func(text string, sink rpcclient.Sink) *rpcclient.Result {
		res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: &k.session, SQL: text}, sink)
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	exec("BEGIN", &printer{})
	w := &waiter{came: make(chan struct{}), go_: make(chan struct{})}
	done := make(chan *rpcclient.Result)
	go func() { done <- exec("SELECT * FROM generate_series(1, 100000)", w) }()
	<-w.came
	if res := exec("SELECT 1", &printer{}); res.Err != nil || res.TxnStatus != rpcclient.Open {
		t.Errorf("statement concurrent with a suspended portal: %v, %c", res.Err, res.TxnStatus)
	}
	if err := h.g.Cancel(t.Context(), k.session.ID); err != nil {
		t.Fatal(err)
	}
	close(w.go_)
	if res := <-done; res.Err != nil {
		t.Errorf("the suspended portal failed: %v", res.Err)
	}
	if res := exec("COMMIT", &printer{}); res.Err != nil || res.Tag != "COMMIT" {
		t.Errorf("COMMIT: %v %s", res.Err, res.Tag)
	}
}

// A cursor's query runs ahead of its client. Its error does not fail the block until the frontend
// reports that the client has received the error.
func TestErrorAhead(t *testing.T) {
	h := newHarness(t)
	k := h.client("a")
	exec := func(text string) *rpcclient.Result {
		res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: &k.session, SQL: text}, &printer{})
		if err != nil {
			t.Fatal(err)
		}
		return res
	}
	const query = "SELECT 1 / g FROM generate_series(0, 2) g"
	exec("BEGIN")
	exec("DECLARE c CURSOR FOR " + query)
	if res := exec(query); dberr.CodeOf(res.Err) != dberr.DivisionByZero || res.TxnStatus != rpcclient.Open {
		t.Errorf("the query: %v, %c", res.Err, res.TxnStatus)
	}
	if res := exec("SAVEPOINT s"); res.Err != nil {
		t.Error(res.Err)
	}
	k.session.Failed = true
	if res := exec("SELECT 1"); dberr.CodeOf(res.Err) != dberr.InFailedTransaction || res.TxnStatus != rpcclient.Failed {
		t.Errorf("after the client received the error: %v, %c", res.Err, res.TxnStatus)
	}
	k.session.Failed = false
	if res := exec("ROLLBACK TO s"); res.Err != nil || res.TxnStatus != rpcclient.Open {
		t.Errorf("back at the savepoint: %v, %c", res.Err, res.TxnStatus)
	}
}

// notifier is a Sink that signals the first batch, so that the test knows that there is a statement
// to cancel.
type notifier struct {
	printer
	came chan struct{}
	n    int
}

func (w *notifier) Batch(*value.Batch) error {
	if w.n++; w.n == 1 {
		close(w.came)
	}
	return nil
}

func TestCancel(t *testing.T) {
	h := newHarness(t)
	k := h.client("a")
	w := &notifier{came: make(chan struct{})}
	done := make(chan *rpcclient.Result)
	go func() {
		res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{
			Session: &k.session, SQL: "SELECT a FROM generate_series(1, 1000000) a, generate_series(1, 1000000) b",
		}, w)
		if err != nil {
			t.Error(err)
		}
		done <- res
	}()
	<-w.came
	for {
		h.g.Cancel(t.Context(), k.session.ID)
		select {
		case res := <-done:
			e, ok := dberr.As(res.Err)
			if !ok || e.Code != dberr.QueryCanceled || e.Message != "canceling statement due to user request" {
				t.Errorf("got %v", res.Err)
			}
			return
		default: // The statement may have been in its Sink, where Cancel skips it.
		}
	}
}

// A gateway whose catalog is stale runs nothing, and returns an error that makes the frontend try
// another gateway.
func TestAnOldCatalogKeepsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		k := h.client("a")
		req := &rpcclient.GatewayRequest{Session: &k.session, SQL: "SELECT 1", Catalog: h.c.follower.Current().Version + 1}
		if res, err := h.g.Execute(t.Context(), req, &printer{}); dberr.CodeOf(err) != dberr.CannotConnectNow {
			t.Errorf("got %v, %v", res, err)
		}
		if _, err := h.g.Describe(t.Context(), &rpcclient.DescribeRequest{Session: &k.session, SQL: "SELECT 1", Catalog: req.Catalog}); dberr.CodeOf(err) != dberr.CannotConnectNow {
			t.Errorf("describe: got %v", err)
		}
	})
}

// A block whose session has ended must not begin a transaction that would stay open forever.
func TestABlockWithoutASessionBeginsNothing(t *testing.T) {
	h := newHarness(t)
	b := &block{}
	if err := (leftovers{block: b}).end(t.Context()); err != nil {
		t.Fatal(err)
	}
	if tx := b.transaction(h.g.deps.Coordinator); tx.Savepoint() == nil || tx.RollbackTo(t.Context(), tx.Savepoint()) == nil {
		t.Error("the ended block has an open transaction")
	}
}

func BenchmarkSelectConstant(b *testing.B) {
	h := newHarness(b)
	k := h.client("a")
	req := &rpcclient.GatewayRequest{Session: &k.session, SQL: "SELECT $1::int + 1", Params: []value.Value{value.NewInt(value.Int4, 1)}}
	sink := collect(func(*value.Batch) {})
	b.ReportAllocs()
	for b.Loop() {
		res, err := h.g.Execute(b.Context(), req, sink)
		if err != nil || res.Err != nil {
			b.Fatal(err, res.Err)
		}
	}
}
