package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/panics"
)

// TestMain lets the test binary run as a service, for the tests that send it signals.
func TestMain(m *testing.M) {
	if os.Getenv("PROCESS_TEST_SERVICE") != "" {
		Main("sample-svc", &sampleService{})
	}
	goleak.VerifyTestMain(m)
}

// part adapts a function to the Service interface.
type part struct {
	name  string
	build func(*Env) error
}

func (p part) Name() string         { return p.name }
func (p part) Build(env *Env) error { return p.build(env) }

func start(t *testing.T, parts ...Service) *Process {
	t.Helper()
	p, err := Start(Options{Name: "test", DataDir: t.TempDir()}, parts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Stop(context.Background()) })
	return p
}

func TestWorkRunsBehindItsDoors(t *testing.T) {
	order := make(chan string, 10)
	note := func(what string) func(context.Context) error {
		return func(context.Context) error { order <- what; return nil }
	}
	p := start(t,
		part{"upper", func(env *Env) error {
			env.Go(lifecycle.ClientBind, "serve", func(ctx context.Context) error {
				order <- "serve"
				<-ctx.Done()
				order <- "served"
				return nil
			})
			env.Hold(lifecycle.ClientBind, "listen", note("listen"))
			env.Drain(lifecycle.WALFsync, "sync", note("sync"))
			return nil
		}},
		part{"lower", func(env *Env) error {
			env.Hold(lifecycle.WALRecovery, "replay", note("replay"))
			return nil
		}})
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	var got []string
	for range 3 {
		got = append(got, <-order)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		got = append(got, <-order)
	}
	if want := "replay listen serve served sync"; strings.Join(got, " ") != want {
		t.Errorf("ran %v, want %s", got, want)
	}
}

func TestWhatFailsStartupReachesEveryWaiterAndStopsTheProcess(t *testing.T) {
	for about, fail := range map[string]func(context.Context) error{
		"an error":  func(context.Context) error { return dberr.New(dberr.DataCorrupted, "segment 3 is damaged") },
		"a panic":   func(context.Context) error { panic(dberr.New(dberr.DataCorrupted, "segment 3 is damaged")) },
		"a late go": nil,
	} {
		t.Run(about, func(t *testing.T) {
			synced := make(chan struct{})
			p := start(t, part{"svc", func(env *Env) error {
				if fail != nil {
					env.Hold(lifecycle.WALRecovery, "replay", fail)
				} else {
					env.Go(lifecycle.GatewayEnable, "replay", func(context.Context) error {
						return dberr.New(dberr.DataCorrupted, "segment 3 is damaged")
					})
				}
				env.Hold(lifecycle.CatalogOpen, "wait", func(ctx context.Context) error { return nil })
				env.Drain(lifecycle.WALFsync, "sync", func(context.Context) error { close(synced); return nil })
				return nil
			}})
			err := p.Wait()
			if !errors.Is(err, dberr.DataCorrupted) || ExitCode(err) != ExitCorrupted {
				t.Errorf("Wait = %v with exit code %d, want the cause and 3", err, ExitCode(err))
			}
			var task *TaskError
			if !errors.As(err, &task) || task.Task != "replay" || task.Service != "svc" {
				t.Errorf("Wait = %v, want the task's name in it", err)
			}
			if fail != nil {
				if ready := p.Ready(t.Context()); !errors.Is(ready, dberr.DataCorrupted) {
					t.Errorf("Ready = %v, want the cause", ready)
				}
			}
			<-synced
		})
	}
}

func TestAnExitedGoroutineIsAFailure(t *testing.T) {
	p := start(t, part{"svc", func(env *Env) error {
		env.Hold(lifecycle.Boot, "gone", func(context.Context) error { runtime.Goexit(); return nil })
		return nil
	}})
	if err := p.Wait(); !errors.Is(err, errGoexit) {
		t.Errorf("Wait = %v, want errGoexit", err)
	}
}

func TestStopDuringStartupEndsIt(t *testing.T) {
	entered := make(chan struct{})
	p := start(t, part{"svc", func(env *Env) error {
		env.Hold(lifecycle.MetadataReplay, "join", func(ctx context.Context) error {
			close(entered)
			<-ctx.Done()
			return context.Cause(ctx)
		})
		env.Go(lifecycle.GatewayEnable, "never", func(context.Context) error {
			t.Error("a task ran although its phase never passed")
			return nil
		})
		return nil
	}})
	<-entered
	if err := p.Stop(t.Context()); err != nil {
		t.Errorf("Stop = %v, want nil: nothing went wrong", err)
	}
	if err := p.Ready(t.Context()); err == nil {
		t.Error("Ready = nil after a stop during startup")
	}
}

func TestBuildErrorsAndPanicsLeaveNothingBehind(t *testing.T) {
	dir := t.TempDir()
	for range 2 { // The second round shows that the first released the directory lock.
		_, err := Start(Options{DataDir: dir, Metrics: "127.0.0.1:0"},
			part{"good", func(env *Env) error {
				env.Hold(lifecycle.Boot, "x", func(ctx context.Context) error { return nil })
				return nil
			}},
			part{"bad", func(*Env) error { panic("nil map") }})
		if err == nil || !strings.Contains(err.Error(), "bad: panic: nil map") {
			t.Fatalf("Start = %v, want the panic under the service's name", err)
		}
	}
}

func TestOneProcessADirectory(t *testing.T) {
	dir := t.TempDir()
	first, err := Start(Options{DataDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	_, err = Start(Options{DataDir: dir})
	if !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), fmt.Sprintf("process %d", os.Getpid())) {
		t.Errorf("second Start = %v, want ErrLocked and the owner", err)
	}
	if err := first.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	second, err := Start(Options{DataDir: dir})
	if err != nil {
		t.Fatalf("after Stop: %v", err)
	}
	second.Stop(t.Context())
}

func TestOffendersAreInReportAndMetrics(t *testing.T) {
	p, err := Start(Options{Budget: time.Millisecond}, part{"svc", func(env *Env) error {
		env.Go(lifecycle.ClientBind, "slow", func(ctx context.Context) error {
			<-lifecycle.Hard(ctx).Done()
			return nil
		})
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.Shutdown()
	r := p.Report()
	if len(r.Offenders) != 1 || r.Offenders[0].Task != "svc: slow" {
		t.Errorf("report %s, want svc: slow as the offender", r.JSON())
	}
	families, err := p.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "nodedb_shutdown_offenders" && f.Metric[0].Gauge.GetValue() != 1 {
			t.Errorf("metric %v, want 1", f.Metric[0].Gauge.GetValue())
		}
	}
}

type sampleService struct{ greeting string }

func (*sampleService) Name() string { return "sample" }

func (s *sampleService) Configure(set *config.Set) {
	s.greeting = "hello"
	set.String(&s.greeting, "greeting", "what to say")
}

func (s *sampleService) Build(env *Env) error {
	env.Hold(lifecycle.WALRecovery, "replay", func(context.Context) error {
		if s.greeting == "corrupt" {
			return dberr.New(dberr.DataCorrupted, "segment 3 is damaged at offset 17")
		}
		return nil
	})
	env.Go(lifecycle.GatewayEnable, "greet", func(ctx context.Context) error {
		fmt.Println(s.greeting, env.Node())
		<-ctx.Done()
		return nil
	})
	env.Drain(lifecycle.WALFsync, "sync", func(context.Context) error { fmt.Println("synced"); return nil })
	return nil
}

// child runs the test binary as a process of sampleService.
func child(t *testing.T, env []string, args ...string) (*exec.Cmd, *strings.Builder, *strings.Builder) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, args...)
	cmd.Env = append(append(os.Environ(), "PROCESS_TEST_SERVICE=1"), env...)
	cmd.Dir = t.TempDir()
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	return cmd, &out, &errs
}

func TestExitCodesAndMessages(t *testing.T) {
	for _, tc := range []struct {
		about string
		env   []string
		args  []string
		code  int
		say   string
	}{
		{"a flag that is not there", nil, []string{"--nope"}, ExitUsage, "sample-svc: unknown flag: --nope\n"},
		{"a bad setting", []string{"NODEDB_LOG_LEVEL=loud"}, nil, ExitUsage, `sample-svc: log level "loud": want debug, info, warn or error` + "\n"},
		{"damaged data", []string{"NODEDB_GREETING=corrupt"}, []string{"--metrics="}, ExitCorrupted, "sample: replay: segment 3 is damaged at offset 17"},
		{"a port in use", nil, []string{"--metrics=256.0.0.1:1"}, ExitFailure, "sample-svc: health and metrics: "},
	} {
		t.Run(tc.about, func(t *testing.T) {
			cmd, _, errs := child(t, tc.env, tc.args...)
			cmd.Run()
			if cmd.ProcessState.ExitCode() != tc.code || !strings.Contains(errs.String(), tc.say) {
				t.Errorf("exit code %d, said %q; want %d, %q", cmd.ProcessState.ExitCode(), errs, tc.code, tc.say)
			}
			if strings.Count(errs.String(), "\n") != 1 {
				t.Errorf("said %q, want one line", errs)
			}
		})
	}
}

func TestASignalStopsInOrder(t *testing.T) {
	cmd, _, errs := child(t, nil, "--metrics=127.0.0.1:0", "--data=d", "--greeting=hi", "--node=n7")
	pipe := mustPipe(t, cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line := pipe(); line != "hi n7" {
		t.Errorf("first line %q, want hi n7", line)
	}
	if _, err := os.Stat(filepath.Join(cmd.Dir, "d", "LOCK")); err != nil {
		t.Error(err)
	}
	cmd.Process.Signal(syscall.SIGTERM)
	if line := pipe(); line != "synced" {
		t.Errorf("after SIGTERM: %q, want synced", line)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("exit: %v, %s", err, errs)
	}
}

func TestTheSecondSignalHurriesButSyncs(t *testing.T) {
	cmd, _, errs := child(t, []string{"NODEDB_TEST_SLOW_DRAIN_TASK=sample: greet:600000"}, "--metrics=", "--lame-duck=10m")
	pipe := mustPipe(t, cmd)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	pipe()
	cmd.Process.Signal(os.Interrupt)
	cmd.Process.Signal(syscall.SIGTERM)
	if line := pipe(); line != "synced" {
		t.Errorf("after two signals: %q, want synced", line)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("exit: %v", err)
	}
	if !strings.Contains(errs.String(), `\"task\":\"sample: greet\"`) {
		t.Errorf("log %q does not name the offender", errs)
	}
}

// A directory with unrelated files is refused, and not even a lock file is left in it. The
// leftovers of a killed first start are accepted.
func TestForeignDirectories(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "thesis.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := Start(Options{DataDir: dir})
	if !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "thesis.txt") {
		t.Errorf("Start = %v, want ErrForeign and the file", err)
	}
	if names, _ := os.ReadDir(dir); len(names) != 1 {
		t.Errorf("the start left files behind: %v", names)
	}
	begun := t.TempDir()
	for _, name := range []string{"LOCK", "lost+found"} {
		if err := os.WriteFile(filepath.Join(begun, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p, err := Start(Options{DataDir: begun})
	if err != nil {
		t.Fatalf("a start after one that did not come far: %v", err)
	}
	if err := p.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

// After a slow shutdown, a terminal gets one short line, and other outputs get the full report.
func TestReportForPeople(t *testing.T) {
	for _, people := range []bool{false, true} {
		var out bytes.Buffer
		p, err := Start(Options{
			Budget: time.Millisecond, People: people, Logger: slog.New(slog.NewTextHandler(&out, nil)),
		}, part{"svc", func(env *Env) error {
			env.Go(lifecycle.ClientBind, "slow", func(ctx context.Context) error {
				<-lifecycle.Hard(ctx).Done()
				return nil
			})
			return nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		p.Shutdown()
		if err := p.Wait(); err != nil {
			t.Fatal(err)
		}
		out.Reset()
		p.logReport()
		if s := out.String(); strings.Contains(s, "report=") == people || people && (len(s) > 160 || !strings.Contains(s, "slow")) {
			t.Errorf("for people %v: %s", people, s)
		}
	}
}

// A process reports that its queries lack memory, together with advice.
func TestShortMemoryIsATrouble(t *testing.T) {
	p, err := Start(Options{QueryMemory: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop(t.Context())
	if all := p.describeTroubles(); len(all) > 0 {
		t.Errorf("nothing has happened: %q", all)
	}
	query := p.memory.Budget(64 << 20)
	defer query.Close()
	if err := query.Use(3<<20, "sort"); err == nil {
		t.Fatal("a query may keep 3 MB of 1")
	}
	all := p.describeTroubles()
	if len(all) != 1 || !strings.Contains(all[0], "together is 1 MB\n") || !strings.Contains(all[0], "--query-memory") {
		t.Errorf("got %q", all)
	}
}

func TestLoggedPanicIsATrouble(t *testing.T) {
	p, err := Start(Options{}, part{"jobs", func(env *Env) error {
		panics.Log(env.Logger(), "a schema job", panics.Catch(func() error { panic("planted") }))
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop(t.Context())
	if all := p.describeTroubles(); len(all) != 1 || !strings.HasPrefix(all[0], "a schema job panicked") || !strings.Contains(all[0], "planted") {
		t.Errorf("got %q, want one finding about the panic", all)
	}
}
