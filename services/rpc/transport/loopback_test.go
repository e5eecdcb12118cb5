package transport

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// services implements every RPC method by calling a function that the test sets.
type services struct {
	execute    func(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error)
	gateway    func(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error)
	watch      func(ctx context.Context, f func(*catalog.Snapshot) error) error
	timestamps func(ctx context.Context, n int, oldest uint64) (uint64, error)
}

type storage struct{ s *services }

func (s storage) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	return s.s.execute(ctx, req, sink)
}

type membership struct{ s *services }

func (m membership) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	return m.s.watch(ctx, f)
}
func (membership) Change(_ context.Context, c *catalog.Change) (uint64, error) {
	if c.PutSetting == nil || c.PutSetting.Value != "v" {
		return 0, errors.New("not the change that was asked for")
	}
	return 42, nil
}
func (m membership) Timestamps(ctx context.Context, n int, oldest uint64) (uint64, error) {
	return m.s.timestamps(ctx, n, oldest)
}
func (membership) Horizon(context.Context) (uint64, error) { return 77, nil }

type gateway struct{ s *services }

func (gateway) Describe(_ context.Context, req *rpcclient.DescribeRequest) (*rpcclient.Description, error) {
	return &rpcclient.Description{Cursor: req.SQL}, nil
}
func (g gateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	return g.s.gateway(ctx, req, sink)
}
func (gateway) CopyData(_ context.Context, req *rpcclient.CopyDataRequest) (*rpcclient.Result, error) {
	return &rpcclient.Result{Tag: "COPY " + string(req.Data)}, nil
}
func (gateway) End(_ context.Context, s *rpcclient.Session, commit bool) (*rpcclient.Result, error) {
	return &rpcclient.Result{Tag: fmt.Sprint(s.User, commit), TxnStatus: rpcclient.Idle}, nil
}
func (gateway) Close(_ context.Context, id rpcclient.SessionID) error {
	return dberr.New(dberr.InvalidCursorName, "close %d", id[0])
}
func (gateway) AwaitChanges(context.Context, []rpcclient.ChangeWatch) ([]rpcclient.ChangeWatch, error) {
	return nil, nil
}

func (gateway) Keyspace(context.Context, *rpcclient.KeyspaceRequest) ([]byte, error) { return nil, nil }

func (gateway) Cancel(_ context.Context, id rpcclient.SessionID) error { return nil }

// inBothModes runs a test over both kinds of loopback.
func inBothModes(t *testing.T, test func(t *testing.T, s *services, d rpcclient.Directory)) {
	for mode, name := range map[Mode]string{Direct: "direct", Encoded: "encoded"} {
		t.Run(name, func(t *testing.T) {
			l := NewLoopback(mode)
			s := &services{}
			l.Serve(storage{s})
			l.Serve(membership{s})
			l.Serve(gateway{s})
			test(t, s, l)
		})
	}
}

func rows(from, to int) *value.Batch {
	b := value.NewBatch([]value.Type{value.Of(value.Int4), value.Of(value.Text)}, to-from)
	for i := from; i < to; i++ {
		b.AppendRow([]value.Value{value.NewInt(value.Int4, int64(i)), value.NewText(strings.Repeat("x", i%7))})
	}
	return b
}

func request() *wire.ExecuteRequest {
	return &wire.ExecuteRequest{Shard: 3, Op: &plan.Truncate{Table: plan.Table{ID: 16384, Version: 2}}, TimeoutMS: 1000}
}

func TestRowsArriveWithBackPressure(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		var mu sync.Mutex
		made, taken := 0, 0
		s.execute = func(_ context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
			if want := request(); req.Shard != want.Shard || !reflect.DeepEqual(req.Op, want.Op) {
				return nil, fmt.Errorf("got request %+v", req)
			}
			for i := range 5 {
				mu.Lock()
				made++
				if made != taken+1 {
					t.Errorf("batch %d is made while %d are taken", made, taken)
				}
				mu.Unlock()
				if err := sink(rows(10*i, 10*i+10)); err != nil {
					return nil, err
				}
			}
			return &wire.ExecuteReply{Affected: 50, Term: 4}, nil
		}
		got := 0
		reply, err := d.Storage("n1").Execute(t.Context(), request(), func(b *value.Batch) error {
			for i := range b.Len() {
				if n := b.Cols[0].At(i).Int(); n != int64(got) {
					t.Fatalf("row %d has %d", got, n)
				}
				if s := b.Cols[1].At(i).Str(); len(s) != got%7 {
					t.Fatalf("row %d has %q", got, s)
				}
				got++
			}
			mu.Lock()
			taken++
			mu.Unlock()
			return nil
		})
		if err != nil || got != 50 || reply.Affected != 50 || reply.Term != 4 {
			t.Errorf("%d rows, %+v, %v; want 50 and the reply", got, reply, err)
		}
	})
}

func TestASinkThatFailsEndsTheExecution(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		why := errors.New("client is gone")
		calls := 0
		var seen error
		s.execute = func(_ context.Context, _ *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
			for {
				if seen = sink(rows(0, 1)); seen != nil {
					return nil, fmt.Errorf("scan: %w", seen)
				}
			}
		}
		_, err := d.Storage("n1").Execute(t.Context(), request(), func(*value.Batch) error { calls++; return why })
		if !errors.Is(err, why) || calls != 1 {
			t.Errorf("after %d calls: %v, want the sink's own error after one", calls, err)
		}
		if seen == nil || !strings.Contains(seen.Error(), "client is gone") {
			t.Errorf("the service saw %v", seen)
		}
	})
}

func TestEnoughEndsAStatementWithoutFailingIt(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		s.gateway = func(_ context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
			if err := sink.Columns([]rpcclient.Column{{Name: "n", Type: value.Of(value.Int4)}}); err != nil {
				return nil, err
			}
			if err := sink.Batch(rows(0, 3)); err != rpcclient.ErrEnough {
				t.Errorf("the gateway saw %v, want ErrEnough itself", err)
			}
			return &rpcclient.Result{Tag: "SELECT 3", TxnStatus: rpcclient.Open, Err: dberr.New(dberr.DivisionByZero, "division by zero").At(8)}, nil
		}
		sink := &recorder{batchErr: rpcclient.ErrEnough}
		r, err := d.Gateway().Execute(t.Context(), &rpcclient.GatewayRequest{Session: &rpcclient.Session{}, SQL: "x"}, sink)
		if err != nil || r.Tag != "SELECT 3" || r.TxnStatus != rpcclient.Open {
			t.Fatalf("%+v, %v; want the result", r, err)
		}
		if e, ok := dberr.As(r.Err); !ok || e.Code != dberr.DivisionByZero || e.Position != 8 {
			t.Errorf("Result.Err = %#v", r.Err)
		}
		if len(sink.columns) != 1 || sink.columns[0].Name != "n" || sink.rows != 3 {
			t.Errorf("sink got %+v", sink)
		}
	})
}

type recorder struct {
	columns  []rpcclient.Column
	rows     int
	copied   []byte
	copyCols int
	batchErr error
}

func (r *recorder) Columns(c []rpcclient.Column) error { r.columns = c; return nil }
func (r *recorder) Batch(b *value.Batch) error         { r.rows += b.Len(); return r.batchErr }
func (r *recorder) CopyOut(n int, _ bool) error        { r.copyCols = n; return nil }
func (r *recorder) CopyOutData(p []byte) error         { r.copied = append(r.copied, p...); return nil }

func TestLargeBatchesAndCopiesArriveWhole(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		text := []byte(strings.Repeat("1\t2\n", 300_000))
		s.gateway = func(_ context.Context, _ *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
			big := value.NewBatch([]value.Type{value.Of(value.Text)}, 100)
			for range 100 {
				big.AppendRow([]value.Value{value.NewText(strings.Repeat("y", 100_000))})
			}
			empty := value.NewBatch([]value.Type{value.Of(value.Text)}, 0)
			return &rpcclient.Result{}, errors.Join(sink.Batch(big), sink.Batch(empty), sink.CopyOut(2, false), sink.CopyOutData(text))
		}
		sink := &recorder{}
		if _, err := d.Gateway().Execute(t.Context(), &rpcclient.GatewayRequest{Session: &rpcclient.Session{}}, sink); err != nil {
			t.Fatal(err)
		}
		if sink.rows != 100 || sink.copyCols != 2 || string(sink.copied) != string(text) {
			t.Errorf("%d rows, %d copied bytes; want 100, %d", sink.rows, len(sink.copied), len(text))
		}
	})
}

func TestCancellationReachesTheService(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		entered := make(chan struct{})
		s.execute = func(ctx context.Context, _ *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
			close(entered)
			<-ctx.Done()
			return nil, ctx.Err()
		}
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-entered; cancel() }()
		_, err := d.Storage("n1").Execute(ctx, request(), nil)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
	})
}

// Cancellation must not hide an unknown outcome, because a caller would then repeat the write.
func TestUnknownOutcomesStayUnknown(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s.execute = func(ctx context.Context, _ *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
			cancel()
			<-ctx.Done()
			return nil, dberr.Wrap(ctx.Err(), dberr.StatementCompletionUnknown, "replicating")
		}
		_, err := d.Storage("n1").Execute(ctx, request(), nil)
		if code := dberr.CodeOf(err); code != dberr.StatementCompletionUnknown {
			t.Errorf("got %v (%v), want %v", err, code, dberr.StatementCompletionUnknown)
		}
	})
}

func TestDeadlinesTravel(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		s.execute = func(ctx context.Context, req *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
			if _, ok := ctx.Deadline(); !ok {
				t.Error("the service's context has no deadline")
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := d.Storage("n1").Execute(ctx, request(), nil); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want context.DeadlineExceeded", err)
		}
	})
}

func TestErrorsKeepTheirFields(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		want := dberr.New(dberr.NotLeader, "not here").WithDetail("d").WithHint("h").At(9).On("public", "t").WithContext("c")
		want.Leader, want.LeaderTerm, want.Constraint, want.Column, want.Type = "n3", 12, "c", "col", "int4"
		s.execute = func(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
			return nil, fmt.Errorf("wrapped: %w", want)
		}
		_, err := d.Storage("n1").Execute(t.Context(), request(), nil)
		got, ok := dberr.As(err)
		if !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, want %#v", got, want)
		}
	})
}

func TestMembershipCalls(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *services, d rpcclient.Directory) {
		s.timestamps = func(_ context.Context, n int, oldest uint64) (uint64, error) { return uint64(n)*4096 + oldest, nil }
		s.watch = func(ctx context.Context, f func(*catalog.Snapshot) error) error {
			for v := range uint64(3) {
				e := catalog.Edit(nil)
				e.PutSetting("n", fmt.Sprint(v))
				if err := f(e.Snapshot(v + 1)); err != nil {
					return err
				}
			}
			<-ctx.Done()
			return ctx.Err()
		}
		m := d.Membership()
		if ts, err := m.Timestamps(t.Context(), 2, 5); err != nil || ts != 8197 {
			t.Errorf("Timestamps = %d, %v", ts, err)
		}
		if v, err := m.Change(t.Context(), &catalog.Change{PutSetting: &catalog.PutSetting{Name: "n", Value: "v"}}); err != nil || v != 42 {
			t.Errorf("Change = %d, %v", v, err)
		}
		if h, err := m.(rpcclient.Horizon).Horizon(t.Context()); err != nil || h != 77 {
			t.Errorf("Horizon = %d, %v", h, err)
		}
		var versions []uint64
		ctx, cancel := context.WithCancel(t.Context())
		err := m.Watch(ctx, func(s *catalog.Snapshot) error {
			versions = append(versions, s.Version)
			if v, _ := s.Setting("n"); v != fmt.Sprint(s.Version-1) {
				t.Errorf("version %d has %q", s.Version, v)
			}
			if s.Version == 3 {
				cancel()
			}
			return nil
		})
		if !errors.Is(err, context.Canceled) || !reflect.DeepEqual(versions, []uint64{1, 2, 3}) {
			t.Errorf("Watch saw %v, %v", versions, err)
		}
		stop := errors.New("seen enough")
		if err := m.Watch(t.Context(), func(*catalog.Snapshot) error { return stop }); !errors.Is(err, stop) {
			t.Errorf("Watch = %v, want the function's error", err)
		}
	})
}

func TestGatewayCalls(t *testing.T) {
	inBothModes(t, func(t *testing.T, _ *services, d rpcclient.Directory) {
		g, session := d.Gateway(), &rpcclient.Session{ID: rpcclient.SessionID{7}, User: "ada"}
		if r, err := g.Describe(t.Context(), &rpcclient.DescribeRequest{Session: session, SQL: "q"}); err != nil || r.Cursor != "q" {
			t.Errorf("Describe = %+v, %v", r, err)
		}
		if r, err := g.CopyData(t.Context(), &rpcclient.CopyDataRequest{Session: session, Data: []byte("5")}); err != nil || r.Tag != "COPY 5" {
			t.Errorf("CopyData = %+v, %v", r, err)
		}
		if r, err := g.End(t.Context(), session, true); err != nil || r.Tag != "ada true" && r.Tag != "adatrue" {
			t.Errorf("End = %+v, %v", r, err)
		}
		if err := g.Close(t.Context(), session.ID); !errors.Is(err, dberr.InvalidCursorName) || !strings.Contains(err.Error(), "close 7") {
			t.Errorf("Close = %v", err)
		}
		if err := g.Cancel(t.Context(), session.ID); err != nil {
			t.Errorf("Cancel = %v", err)
		}
	})
}

func TestNobodyServesYet(t *testing.T) {
	for _, mode := range []Mode{Direct, Encoded} {
		l := NewLoopback(mode)
		_, err := l.Storage("n1").Execute(t.Context(), request(), nil)
		if !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("mode %d: Storage: %v, want CannotConnectNow", mode, err)
		}
		if _, err := l.Membership().Timestamps(t.Context(), 1, 0); !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("mode %d: Membership: %v, want CannotConnectNow", mode, err)
		}
		if _, err := l.Gateway().End(t.Context(), &rpcclient.Session{}, true); !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("mode %d: Gateway: %v, want CannotConnectNow", mode, err)
		}
	}
}

// The encoded mode enforces size limits and contains panics, as a network would.
func TestTheEncodedModeIsANetwork(t *testing.T) {
	l := NewLoopback(Encoded)
	s := &services{}
	l.Serve(storage{s})
	big := request()
	big.Params = []value.Value{value.NewText(strings.Repeat("z", wire.MaxMessage))}
	if _, err := l.Storage("n1").Execute(t.Context(), big, nil); !errors.Is(err, dberr.ProgramLimitExceeded) {
		t.Errorf("a request of more than 4 MiB: %v, want ProgramLimitExceeded", err)
	}
	s.execute = func(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
		panic("boom")
	}
	if _, err := l.Storage("n1").Execute(t.Context(), request(), nil); err == nil || !strings.Contains(err.Error(), "boom") {
		t.Errorf("a panic of the service: %v", err)
	}
	type key struct{}
	s.execute = func(ctx context.Context, _ *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
		if ctx.Value(key{}) != nil {
			t.Error("a context value has crossed")
		}
		return &wire.ExecuteReply{}, nil
	}
	if _, err := l.Storage("n1").Execute(context.WithValue(t.Context(), key{}, 1), request(), nil); err != nil {
		t.Error(err)
	}
}

func TestModeFromEnv(t *testing.T) {
	for text, want := range map[string]Mode{"": Direct, "direct": Direct, "encoded": Encoded} {
		t.Setenv("NODEDB_TEST_TRANSPORT", text)
		if got, err := ModeFromEnv(); err != nil || got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	t.Setenv("NODEDB_TEST_TRANSPORT", "pigeon")
	if _, err := ModeFromEnv(); err == nil {
		t.Error("pigeon is accepted")
	}
}

func BenchmarkExecute(b *testing.B) {
	for mode, name := range map[Mode]string{Direct: "direct", Encoded: "encoded"} {
		b.Run(name, func(b *testing.B) {
			l := NewLoopback(mode)
			l.Serve(storage{&services{execute: func(context.Context, *wire.ExecuteRequest, func(*value.Batch) error) (*wire.ExecuteReply, error) {
				return &wire.ExecuteReply{}, nil
			}}})
			client, req := l.Storage("n1"), request()
			b.ReportAllocs()
			for b.Loop() {
				if _, err := client.Execute(b.Context(), req, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
