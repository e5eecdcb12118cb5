package session

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/timetext"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// recorder is an Output that records its calls.
type recorder struct {
	b    strings.Builder
	data []string // input for COPY
	fail error    // error that Rows returns
}

func (r *recorder) say(format string, args ...any) error {
	fmt.Fprintf(&r.b, format+"; ", args...)
	return nil
}

// said returns and clears the recorded calls.
func (r *recorder) said() string {
	s := strings.TrimSuffix(r.b.String(), "; ")
	r.b.Reset()
	return s
}

func (r *recorder) Columns(cols []rpcclient.Column) error { return r.say("%d columns", len(cols)) }
func (r *recorder) BinaryColumns(cols []rpcclient.Column) error {
	return r.say("%d binary columns", len(cols))
}
func (r *recorder) Rows(b *value.Batch, from, to int) error {
	if r.fail != nil {
		return r.fail
	}
	return r.say("%d rows", to-from)
}
func (r *recorder) CopyOut(columns int, binary bool) error { return r.say("copy out") }
func (r *recorder) CopyOutData(p []byte) error             { return r.say("%q", p) }
func (r *recorder) CopyIn(in *rpcclient.CopyIn) (CopySource, error) {
	return r, r.say("copy in")
}
func (r *recorder) Next() ([]byte, error) {
	if len(r.data) == 0 {
		return nil, io.EOF
	}
	d := r.data[0]
	r.data = r.data[1:]
	if d == "broken" {
		return nil, errors.New("the client is gone")
	}
	return []byte(d), nil
}
func (r *recorder) Notice(n *rpcclient.Notice) error { return r.say("notice %s", n.Message) }
func (r *recorder) Complete(tag string) error        { return r.say("%s", tag) }
func (r *recorder) Empty() error                     { return r.say("empty") }
func (r *recorder) Suspended() error                 { return r.say("suspended") }

func open(t *testing.T, gw rpcclient.Gateway, change func(*Limits)) (*Session, *recorder) {
	limits := DefaultLimits()
	if change != nil {
		change(&limits)
	}
	s := New(gw, Client{User: "nodedb", Database: "nodedb"}, limits)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s, &recorder{}
}

func (s *Session) mustBind(t *testing.T, portal, sql string) *Portal {
	t.Helper()
	ctx := context.Background()
	if err := s.Parse(ctx, "", sql, nil); err != nil {
		t.Fatal(err)
	}
	st, desc, err := s.Statement(ctx, "")
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.Bind(portal, st, desc, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// While a portal is suspended, the gateway must not produce more rows than the read-ahead limit
// allows.
func TestBackPressure(t *testing.T) {
	gw := fakegateway.New()
	gw.BatchRows = 10
	s, out := open(t, gw, func(l *Limits) { l.StreamBytes = 1 })
	ctx := context.Background()
	if err := s.Script(ctx, "BEGIN", out); err != nil {
		t.Fatal(err)
	}
	p := s.mustBind(t, "p", "ROWS 1000000")
	if err := s.Execute(ctx, p, 5, true, out); err != nil {
		t.Fatal(err)
	}
	if got, want := out.said(), "BEGIN; 2 columns; 5 rows; suspended"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if n := gw.Produced(); n > 10 {
		t.Errorf("%d rows were produced for 5", n)
	}
	if err := s.Execute(ctx, p, 10, true, out); err != nil {
		t.Fatal(err)
	}
	if got, want := out.said(), "2 columns; 5 rows; 5 rows; suspended"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s.ClosePortal("p")
	if s.Status() != rpcclient.Open {
		t.Errorf("got status %c", s.Status())
	}
	if n := gw.Produced(); n > 30 {
		t.Errorf("%d rows were produced for 15", n)
	}
}

// An error that follows prefetched rows is reported when the client fetches up to it.
func TestLateError(t *testing.T) {
	s, out := open(t, fakegateway.New(), nil)
	ctx := context.Background()
	p := s.mustBind(t, "p", "FAILAFTER 3")
	if err := s.Execute(ctx, p, 2, true, out); err != nil {
		t.Fatal(err)
	}
	err := s.Execute(ctx, p, 2, true, out)
	if !errors.Is(err, dberr.DivisionByZero) {
		t.Errorf("got %v", err)
	}
	s.Fail()
	if err := s.Sync(ctx, out); err != nil || s.Status() != rpcclient.Idle {
		t.Errorf("got %v, status %c", err, s.Status())
	}
}

// blockRecorder is a gateway that records which kind of transaction block the session reports to End.
type blockRecorder struct {
	*fakegateway.Gateway
	block rpcclient.TxnBlock
}

func (g *blockRecorder) End(ctx context.Context, s *rpcclient.Session, commit bool) (*rpcclient.Result, error) {
	g.block = s.Block
	return g.Gateway.End(ctx, s, commit)
}

// An implicit block that a portal with a row limit has begun behaves like any other. The session
// reports it to gateways, and ending it returns an error that the client has not fetched up to.
func TestBlockOfAPortalInParts(t *testing.T) {
	for sql, want := range map[string]dberr.Code{
		"ROWS 3":      dberr.SuccessfulCompletion,
		"FAILAFTER 3": dberr.DivisionByZero,
	} {
		synctest.Test(t, func(t *testing.T) {
			gw := &blockRecorder{Gateway: fakegateway.New()}
			s, out := open(t, gw, nil)
			if err := s.Execute(t.Context(), s.mustBind(t, "", sql), 2, true, out); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			got, err := dberr.SuccessfulCompletion, s.Sync(t.Context(), out)
			if err != nil {
				got = dberr.CodeOf(err)
			}
			if got != want || s.Status() != rpcclient.Idle || gw.block != rpcclient.ImplicitBlock {
				t.Errorf("%s: got %v, status %c, block %v", sql, err, s.Status(), gw.block)
			}
		})
	}
}

// If a cursor's query fails beyond the rows that were fetched, COMMIT rolls back and returns that
// error. It returns no error if the client already knows that the transaction is aborted.
func TestCommitBehindACursorThatFailed(t *testing.T) {
	for _, told := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, out := open(t, fakegateway.New(), nil)
			script := func(sql string) error { return s.Script(t.Context(), sql, out) }
			if err := errors.Join(script("BEGIN"), script("DECLARE c FOR FAILAFTER 3")); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if told && script("VALUES (1)") == nil {
				t.Error("a statement runs in a failed transaction")
			}
			if err := script("COMMIT"); told != (err == nil) || !told && !errors.Is(err, dberr.DivisionByZero) {
				t.Errorf("the client knows: %v; COMMIT: %v", told, err)
			}
			if err := script("VALUES (1)"); err != nil || s.Status() != rpcclient.Idle {
				t.Errorf("afterwards: %v, status %c", err, s.Status())
			}
		})
	}
}

// A cursor whose statement is blocked after the fetched rows can be closed without waiting for it,
// and closing it does not abort the transaction.
func TestClosingWhatWaits(t *testing.T) {
	for _, end := range []string{"COMMIT", "ROLLBACK", "CLOSE c"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, out := open(t, fakegateway.New(), nil)
				ctx := t.Context()
				for _, sql := range []string{"BEGIN", "DECLARE c FOR SLEEPAFTER 2", "FETCH 2 c", end, "COMMIT"} {
					if err := s.Script(ctx, sql, out); err != nil {
						t.Fatalf("%s: %v", sql, err)
					}
					synctest.Wait()
				}
				if got := out.said(); strings.Contains(got, "ROLLBACK") != (end == "ROLLBACK") {
					t.Errorf("got %s", got)
				}
			})
		})
	}
}

// statement_timeout limits each wait for a statement that is fetched in parts. The time between
// fetches does not count.
func TestTimeoutInParts(t *testing.T) {
	const timeout = time.Second
	for name, c := range map[string]struct{ before, late string }{
		"portal":               {"", ""}, // uses Execute with a row limit
		"FETCH":                {"DECLARE c FOR SLEEPAFTER 2; FETCH 2 c", "FETCH 1 c"},
		"DECLARE":              {"TAG A", "DECLARE c FOR SLEEP"},
		"DECLARE HOLD":         {"TAG A", "DECLARE c HOLD FOR SLEEPAFTER 2"},
		"write after a cursor": {"DECLARE c FOR SLEEPAFTER 2", "TAG INSERT 0 1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, out := open(t, fakegateway.New(), nil)
				ctx := context.Background()
				script := func(sql string) error { return s.Script(ctx, sql, out) }
				late := func() error { return script(c.late) }
				if err := errors.Join(script("SET statement_timeout TO '1s'"), script("BEGIN")); err != nil {
					t.Fatal(err)
				}
				if c.late == "" {
					p := s.mustBind(t, "p", "SLEEPAFTER 2")
					late = func() error { return s.Execute(ctx, p, 2, true, out) }
					if err := late(); err != nil {
						t.Fatal(err)
					}
				} else if err := script(c.before); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour)
				begin := time.Now()
				if err := late(); err != error(errStatementTimeout) || time.Since(begin) != timeout {
					t.Errorf("got %v after %v", err, time.Since(begin))
				}
				s.Fail()
				if err := script("VALUES (1)"); s.Status() != rpcclient.Failed || !errors.Is(s.Cause(err), dberr.InFailedTransaction) {
					t.Errorf("got status %c, %v", s.Status(), s.Cause(err))
				}
				if err := errors.Join(script("ROLLBACK"), script("VALUES (1)")); err != nil || s.Status() != rpcclient.Idle {
					t.Errorf("got status %c, %v", s.Status(), err)
				}
			})
		})
	}
}

func TestPanicInPortal(t *testing.T) {
	s, out := open(t, panicky{fakegateway.New()}, nil)
	p := s.mustBind(t, "p", "ROWS 3")
	if err := s.Execute(context.Background(), p, 2, true, out); !errors.Is(err, dberr.Internal) || strings.Contains(err.(*dberr.Error).Message, "goroutine") {
		t.Errorf("got %v", err)
	}
}

type panicky struct{ *fakegateway.Gateway }

func (panicky) Execute(context.Context, *rpcclient.GatewayRequest, rpcclient.Sink) (*rpcclient.Result, error) {
	panic("as asked")
}

// unreachableGateway is a gateway that is unreachable for statements marked LOST.
type unreachableGateway struct{ *fakegateway.Gateway }

func (g unreachableGateway) Execute(ctx context.Context, req *rpcclient.GatewayRequest, sink rpcclient.Sink) (*rpcclient.Result, error) {
	if strings.HasPrefix(req.SQL, "LOST") || strings.HasSuffix(req.SQL, "/* LOST */") {
		return nil, dberr.New(dberr.ConnectionFailure, "the gateway is gone")
	}
	return g.Gateway.Execute(ctx, req, sink)
}

// A request that does not reach the gateway aborts its transaction.
func TestUnreachedGateway(t *testing.T) {
	gw := unreachableGateway{fakegateway.New()}
	s, out := open(t, gw, nil)
	ctx := context.Background()
	if err := s.Script(ctx, "LOST", out); !errors.Is(err, dberr.ConnectionFailure) || s.Status() != rpcclient.Idle {
		t.Errorf("got %v, status %c", err, s.Status())
	}
	s.Script(ctx, "BEGIN", out)
	if err := s.Script(ctx, "LOST", out); !errors.Is(err, dberr.ConnectionFailure) || s.Status() != rpcclient.Failed {
		t.Errorf("got %v, status %c", err, s.Status())
	}
	if err := s.Script(ctx, "VALUES (1)", out); !errors.Is(err, dberr.InFailedTransaction) {
		t.Errorf("got %v", err)
	}
	if err := s.Script(ctx, "ROLLBACK", out); err != nil || s.Status() != rpcclient.Idle {
		t.Errorf("got %v, status %c", err, s.Status())
	}
	// COMMIT and ROLLBACK end the block even if they do not reach the gateway.
	for sql, fails := range map[string]bool{"COMMIT /* LOST */": true, "ROLLBACK /* LOST */": false, "ABORT /* LOST */": false} {
		s.Script(ctx, "BEGIN", out)
		if err := s.Script(ctx, sql, out); (err != nil) != fails || s.Status() != rpcclient.Idle {
			t.Errorf("%s: got %v, status %c", sql, err, s.Status())
		}
		if err := s.Script(ctx, "VALUES (1)", out); err != nil {
			t.Errorf("after %s: %v", sql, err)
		}
	}
	s.Script(ctx, "BEGIN", out)
	if err := s.Script(ctx, "ROLLBACK AND CHAIN /* LOST */", out); err == nil || s.Status() != rpcclient.Failed {
		t.Errorf("after a lost ROLLBACK AND CHAIN: got %v, status %c", err, s.Status())
	}
	s.Script(ctx, "ROLLBACK", out)
	// In a script, the implicit block may have begun, so it is rolled back.
	gw.Log()
	if err := s.Script(ctx, "TAG A; LOST B", out); !errors.Is(err, dberr.ConnectionFailure) || s.Status() != rpcclient.Idle {
		t.Errorf("got %v, status %c", err, s.Status())
	}
	if log := strings.Join(gw.Log(), "\n"); !strings.Contains(log, "end commit=false") {
		t.Errorf("got %s", log)
	}
}

// An error from the Output takes precedence over the error that the gateway returns for it.
func TestClientErrorCounts(t *testing.T) {
	s, out := open(t, fakegateway.New(), nil)
	out.fail = dberr.New(dberr.FeatureNotSupported, "no")
	if err := s.Script(context.Background(), "ROWS 3", out); err != out.fail {
		t.Errorf("got %v", err)
	}
}

// A client that disconnects during a COPY aborts it.
func TestBrokenCopy(t *testing.T) {
	gw := fakegateway.New()
	s, out := open(t, gw, nil)
	ctx := context.Background()
	out.data = []string{"a\n", "broken"}
	if err := s.Script(ctx, "COPY IN", out); err == nil || err.Error() != "the client is gone" {
		t.Errorf("got %v", err)
	}
	out.data = []string{"a\n", "b\n"}
	if err := s.Script(ctx, "COPY IN", out); err != nil || !strings.HasSuffix(out.said(), "copy in; COPY 2") {
		t.Errorf("got %v", err)
	}
}

func TestLimits(t *testing.T) {
	s, _ := open(t, fakegateway.New(), func(l *Limits) { l.Statements, l.StatementBytes, l.Portals = 2, 30, 2 })
	ctx := context.Background()
	if err := s.Parse(ctx, "a", "VALUES (1)", nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Parse(ctx, "b", "VALUES (1), (2), (3), (4)", nil); !errors.Is(err, dberr.ConfigurationLimitExceeded) {
		t.Errorf("got %v", err)
	}
	if err := s.Parse(ctx, "b", "VALUES (1)", nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Parse(ctx, "c", "", nil); !errors.Is(err, dberr.ConfigurationLimitExceeded) {
		t.Errorf("got %v", err)
	}
	s.CloseStatement("b")
	if err := s.Parse(ctx, "c", "VALUES (1)", nil); err != nil {
		t.Error(err)
	}
	st, desc, err := s.Statement(ctx, "a")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		_, err = s.Bind(fmt.Sprint("p", i), st, desc, nil, nil)
	}
	if !errors.Is(err, dberr.ConfigurationLimitExceeded) {
		t.Errorf("got %v", err)
	}
}

// RESET restores the settings that the client specified when it connected.
func TestInitialSettings(t *testing.T) {
	gw := fakegateway.New()
	s, out := open(t, gw, nil)
	ctx := context.Background()
	for _, set := range [][2]string{{"application_name", `it's a "name"\`}, {"search_path", `a, "b", c`}, {"my.setting", "x"}} {
		if err := s.Set(ctx, set[0], set[1], out); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{
		`execute "SET \"application_name\" TO E'it''s a \"name\"\\\\'"`,
		`execute "SET \"search_path\" TO 'a', 'b', 'c'"`,
		`execute "SET \"my\".\"setting\" TO 'x'"`,
	}
	for i, got := range gw.Log() {
		if got != want[i] {
			t.Errorf("got  %s\nwant %s", got, want[i])
		}
	}
	s.Started()
	s.Reports()
	before := s.Setting("application_name")
	s.Script(ctx, "SET application_name TO 'other'", out)
	if r := s.Reports(); len(r) != 1 || r[0] != (Report{"application_name", "other"}) {
		t.Errorf("got %v", r)
	}
	s.Script(ctx, "RESET application_name", out)
	if r := s.Reports(); len(r) != 1 || r[0].Value != before {
		t.Errorf("got %v, want %q", r, before)
	}
}

func TestEnv(t *testing.T) {
	s, out := open(t, fakegateway.New(), nil)
	ctx := context.Background()
	if e := s.Env(); e.ExtraFloatDigits != 1 || e.ByteaEscape {
		t.Errorf("got %+v", e)
	}
	for _, sql := range []string{
		"SET datestyle TO 'German, DMY'", "SET intervalstyle TO 'iso_8601'", "SET extra_float_digits TO '-3'",
		"SET bytea_output TO 'escape'", "SET statement_timeout TO '2s'",
	} {
		if err := s.Script(ctx, sql, out); err != nil {
			t.Fatal(err)
		}
	}
	e := s.Env()
	if e.DateStyle != timetext.DateGerman || e.DateOrder != timetext.OrderDMY || e.IntervalStyle != timetext.IntervalISO8601 ||
		e.ExtraFloatDigits != -3 || !e.ByteaEscape || s.settings.statementTimeout != 2*time.Second {
		t.Errorf("got %+v, %v", e, s.settings.statementTimeout)
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "": 0, "250": 250 * time.Millisecond, "2s": 2 * time.Second, "1.5 min": 90 * time.Second,
		"10ms": 10 * time.Millisecond, "5us": 5 * time.Microsecond, "1h": time.Hour, "1d": 24 * time.Hour,
		"-1": 0, "x": 0, "1e300": 0,
	} {
		if got := parseDuration(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

// If the Output rejects the first rows of a portal with a row limit, no transaction block stays
// open.
func TestRefusedPart(t *testing.T) {
	gw := fakegateway.New()
	s, out := open(t, gw, nil)
	ctx := context.Background()
	refusal := dberr.New(dberr.FeatureNotSupported, "no")
	out.fail = refusal
	if err := s.Execute(ctx, s.mustBind(t, "p", "ROWS 3"), 2, true, out); err != refusal {
		t.Errorf("got %v", err)
	}
	s.Fail()
	if err := s.Sync(ctx, out); err != nil || s.Status() != rpcclient.Idle || s.ImplicitOpen() {
		t.Errorf("got %v, status %c", err, s.Status())
	}
	if log := strings.Join(gw.Log(), "\n"); !strings.HasSuffix(log, "end commit=false") {
		t.Errorf("got %s", log)
	}
}

func TestLastPart(t *testing.T) {
	for tag, want := range map[string]string{"SELECT 5": "SELECT 2", "INSERT 0 3": "INSERT 0 2", "": "", "BEGIN": "BEGIN", "A ": "A "} {
		if got := lastPart(tag, 2); got != want {
			t.Errorf("%q: got %q, want %q", tag, got, want)
		}
	}
}

func TestRunsAlone(t *testing.T) {
	for sql, want := range map[string]bool{
		"VACUUM t": true, "discard all": true, "CREATE INDEX CONCURRENTLY ON t (a)": true, "drop index concurrently i": true,
		"CREATE INDEX ON t (a)": false, "SELECT 'concurrently'": false,
	} {
		if got := requiresAutocommit(sql); got != want {
			t.Errorf("%q: got %v, want %v", sql, got, want)
		}
	}
}

func TestBeginsTransaction(t *testing.T) {
	for sql, want := range map[string]bool{"BEGIN": true, " begin;": true, "START TRANSACTION": true, "SELECT": false, "beginning": false} {
		if got := beginsTransaction(sql); got != want {
			t.Errorf("%q: got %v, want %v", sql, got, want)
		}
	}
}

func TestEndsTransaction(t *testing.T) {
	for sql, want := range map[string]bool{
		"COMMIT": true, " commit work": true, "END": true, "abort": true, "ROLLBACK": true, "rollback and chain": true,
		"ROLLBACK TO a": false, "rollback work to savepoint a": false, "SELECT 1": false, "committed": false, "": false,
		"endless": false, ";COMMIT;": true, "ROLLBACK\tTO\ta": false, "/* bye */ COMMIT": true,
	} {
		if got := endsTransaction(sql); got != want {
			t.Errorf("%q: got %v, want %v", sql, got, want)
		}
	}
}
