package membership_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// storage is a stub storage service that accepts every request.
type storage struct {
	mu  sync.Mutex
	ops []plan.Kind
}

func (s *storage) Name() string                 { return "storage-svc" }
func (s *storage) Build(env *process.Env) error { env.Serve(s); return nil }
func (s *storage) Execute(_ context.Context, req *wire.ExecuteRequest, _ func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ops = append(s.ops, req.Op.Kind())
	return &wire.ExecuteReply{}, nil
}

// run starts the service in dir, and returns it with a function that stops it.
func run(t *testing.T, dir string, cfg membership.Config) (*membership.Service, func()) {
	t.Helper()
	m := membership.New(cfg)
	p, err := process.Start(process.Options{Name: "test", DataDir: dir}, m, &storage{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return m, func() {
		t.Helper()
		if err := p.Stop(context.Background()); err != nil {
			t.Errorf("stop: %v", err)
		}
		if off := p.Report().Offenders; len(off) > 0 {
			t.Errorf("too slow to stop: %+v", off)
		}
	}
}

var errEnough = errors.New("enough")

// snapshot returns the catalog at version or later.
func snapshot(t *testing.T, m rpcclient.Membership, version uint64) *catalog.Snapshot {
	t.Helper()
	var got *catalog.Snapshot
	watch(t, m, func(s *catalog.Snapshot) error {
		if s.Version < version {
			return nil
		}
		got = s
		return errEnough
	})
	return got
}

// watch watches the catalog until f returns errEnough. It retries while there is no leader.
func watch(t *testing.T, m rpcclient.Membership, f func(*catalog.Snapshot) error) {
	t.Helper()
	err := m.Watch(t.Context(), f)
	for errors.Is(err, dberr.CannotConnectNow) {
		err = m.Watch(t.Context(), f)
	}
	if !errors.Is(err, errEnough) {
		t.Fatal(err)
	}
}

func create(name string) *catalog.Change {
	return &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: catalog.Collection{
		Schema: "public", Name: name, Owner: "nodedb", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "id", Type: value.Of(value.Int4)},
			{ID: 2, Name: "v", Type: value.Of(value.Text)},
		},
		PrimaryKey: []uint32{1},
	}}}
}

func TestTheFirstStartMakesACluster(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{InitialShards: 4})
	s := snapshot(t, m, 1)
	if got := len(s.Shards()); got != 4 {
		t.Errorf("got %d shards, want 4", got)
	}
	if got := s.Shards()[0].Replicas; len(got) != 1 || got[0] != "n1" {
		t.Errorf("got replicas %v, want n1", got)
	}
	u := s.User("nodedb")
	if u == nil || !u.Superuser || !strings.HasPrefix(u.SCRAM, "SCRAM-SHA-256$4096:") {
		t.Errorf("got user %+v", u)
	}
	stop()
	fi, err := os.Stat(filepath.Join(dir, "password"))
	if err != nil || fi.Mode().Perm() != 0o600 || fi.Size() < 20 {
		t.Fatalf("got password file %v, %v", fi, err)
	}

	// The second start ignores the first-start settings.
	m, stop = run(t, dir, membership.Config{InitialShards: 16, Password: "other", Superuser: "root"})
	defer stop()
	again := snapshot(t, m, 1)
	if len(again.Shards()) != 4 || again.User("nodedb").SCRAM != u.SCRAM || again.User("root") != nil {
		t.Error("the second start made another cluster")
	}
}

func TestAGivenPasswordIsNotWritten(t *testing.T) {
	dir := t.TempDir()
	_, stop := run(t, dir, membership.Config{Password: "secret"})
	defer stop()
	if _, err := os.Stat(filepath.Join(dir, "password")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want no file", err)
	}
}

func TestCollectionsOutliveARestart(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{})
	ctx := t.Context()
	v, err := m.Change(ctx, create("a"))
	if err != nil {
		t.Fatal(err)
	}
	a := snapshot(t, m, v).Lookup("public", "a")
	if a == nil || a.ID < catalog.FirstID || a.Version != 1 || a.PrimaryKeyName != "a_pkey" || !a.Column(1).NotNull {
		t.Fatalf("got %+v", a)
	}
	if _, err := m.Change(ctx, create("a")); !errors.Is(err, dberr.DuplicateTable) || err.Error() != `relation "a" already exists` {
		t.Errorf("created twice: got %v", err)
	}
	if v, err = m.Change(ctx, create("b")); err != nil {
		t.Fatal(err)
	}
	b := snapshot(t, m, v).Lookup("public", "b")
	if v, err = m.Change(ctx, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{b.ID}}}); err != nil {
		t.Fatal(err)
	}
	if snapshot(t, m, v).Lookup("public", "b") != nil {
		t.Error("b is still there after DROP")
	}
	stop()

	m, stop = run(t, dir, membership.Config{})
	defer stop()
	if found, err := m.CheckAll(t.Context()); err != nil || len(found) > 0 {
		t.Errorf("the recovery check has found %v, %v", found, err)
	}
	s := snapshot(t, m, 1)
	if got := s.Lookup("public", "a"); got == nil || got.ID != a.ID {
		t.Errorf("after a restart: got %+v", got)
	}
	if s.Lookup("public", "b") != nil {
		t.Error("b is back after a restart")
	}
	if v, err = m.Change(ctx, create("b")); err != nil {
		t.Fatal(err)
	}
	if again := snapshot(t, m, v).Lookup("public", "b"); again.ID <= b.ID {
		t.Errorf("b was created again with ID %d, after %d", again.ID, b.ID)
	}
}

func TestTimestampsRiseOverRestarts(t *testing.T) {
	dir := t.TempDir()
	var last uint64
	for range 4 {
		m, stop := run(t, dir, membership.Config{})
		for range 100 {
			ts, err := m.Timestamps(t.Context(), 3, 0)
			if err != nil {
				t.Fatal(err)
			}
			if ts <= last || ts%tso.Step != 0 {
				t.Fatalf("got %d after %d", ts, last)
			}
			last = ts + 2*tso.Step
		}
		stop()
	}
}

func TestWatchSendsEveryChangeInOrder(t *testing.T) {
	m, stop := run(t, t.TempDir(), membership.Config{})
	defer stop()
	ctx, cancel := context.WithCancel(t.Context())
	seen := make(chan uint64)
	ended := make(chan error, 1)
	go func() {
		var last uint64
		ended <- m.Watch(ctx, func(s *catalog.Snapshot) error {
			if s.Version <= last {
				t.Errorf("got version %d after %d", s.Version, last)
			}
			last = s.Version
			select {
			case seen <- s.Version:
			case <-ctx.Done():
			}
			return nil
		})
	}()
	<-seen
	for _, name := range []string{"a", "b", "c"} {
		v, err := m.Change(t.Context(), create(name))
		if err != nil {
			t.Fatal(err)
		}
		for got := range seen {
			if got >= v {
				break
			}
		}
	}
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestStopComesAtAnyMoment(t *testing.T) {
	for range 10 {
		p, err := process.Start(process.Options{Name: "test", DataDir: t.TempDir()}, membership.New(membership.Config{Password: "x"}), &storage{})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

func TestADamagedCatalogIsNotServed(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{Password: "x"})
	if _, err := m.Change(t.Context(), create("a")); err != nil {
		t.Fatal(err)
	}
	stop()
	path := filepath.Join(dir, membership.Directory, "catalog.db")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := strings.Index(string(b), `"name":"a"`)
	for ; at >= 0; at = strings.Index(string(b), `"name":"a"`) { // Free pages contain it too.
		b[at+9] = 'z'
	}
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := process.Start(process.Options{Name: "test", DataDir: dir}, membership.New(membership.Config{}), &storage{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Ready(t.Context()); !errors.Is(err, dberr.DataCorrupted) || !strings.Contains(err.Error(), path) {
		t.Errorf("got %v, want an error that reports %s as corrupt", err, path)
	}
	if err := p.Wait(); !errors.Is(err, dberr.DataCorrupted) {
		t.Errorf("stopped because of %v", err)
	}
}

// Without its log, the catalog may lack acknowledged changes, so it is not served.
func TestACatalogWithoutItsLogIsNotServed(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{Password: "x"})
	if _, err := m.Change(t.Context(), create("a")); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := os.RemoveAll(filepath.Join(dir, membership.Directory, membership.LogDirectory)); err != nil {
		t.Fatal(err)
	}
	p, err := process.Start(process.Options{Name: "test", DataDir: dir}, membership.New(membership.Config{}), &storage{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Ready(t.Context()); !errors.Is(err, dberr.DataCorrupted) {
		t.Errorf("got %v, want DataCorrupted", err)
	}
	_ = p.Wait()
}

// A lost catalog file is rebuilt from the log, provided the log was never truncated.
func TestACatalogIsMadeAgainFromItsLog(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{Password: "x"})
	v, err := m.Change(t.Context(), create("a"))
	if err != nil {
		t.Fatal(err)
	}
	// Every start increments the process's epoch, which also increments the catalog version.
	content := func() ([]byte, error) {
		return catalog.Edit(snapshot(t, m, v)).DropNode("n1").Snapshot(0).Append(nil)
	}
	want, err := content()
	if err != nil {
		t.Fatal(err)
	}
	stop()
	if err := os.Remove(filepath.Join(dir, membership.Directory, "catalog.db")); err != nil {
		t.Fatal(err)
	}
	m, stop = run(t, dir, membership.Config{})
	defer stop()
	got, err := content()
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNothingIsAnsweredBeforeTheServiceIsUp(t *testing.T) {
	m := membership.New(membership.Config{})
	if _, err := m.Timestamps(t.Context(), 1, 0); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("Timestamps: got %v", err)
	}
	if _, err := m.Change(t.Context(), create("a")); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("Change: got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := m.Watch(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Watch: got %v", err)
	}
	synctest.Test(t, func(t *testing.T) {
		if err := membership.New(membership.Config{}).Watch(t.Context(), nil); !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("Watch: got %v, want CannotConnectNow", err)
		}
	})
}

func TestSettingsOutOfRangeAreRefused(t *testing.T) {
	for _, cfg := range []membership.Config{{InitialShards: 1025}, {InitialShards: -1}, {Superuser: strings.Repeat("x", 64)}} {
		if err := cfg.Validate(); err == nil {
			t.Errorf("%+v is accepted", cfg)
		}
	}
}
