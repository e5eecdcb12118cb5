package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// TestMain lets the test binary act as the nodedb command.
func TestMain(m *testing.M) {
	if os.Getenv("NODEDB_TEST_MAIN") != "" {
		importProgressEvery = 0
		main()
		return
	}
	os.Exit(m.Run())
}

// command returns a command that runs nodedb with these arguments, in an environment that contains
// no NodeDB settings.
func command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(exe, args...)
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "NODEDB_") && !strings.HasPrefix(e, "PG") || strings.HasPrefix(e, "NODEDB_TEST_") {
			cmd.Env = append(cmd.Env, e)
		}
	}
	cmd.Env = append(cmd.Env, "NODEDB_TEST_MAIN=1")
	return cmd
}

// run runs nodedb and returns its output and exit code.
func run(t *testing.T, args ...string) (out, errs string, code int) {
	t.Helper()
	cmd := command(t, args...)
	var o, e strings.Builder
	cmd.Stdout, cmd.Stderr = &o, &e
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return o.String(), e.String(), cmd.ProcessState.ExitCode()
}

// instance is a running `nodedb start` process.
type instance struct {
	cmd    *exec.Cmd
	banner string // what it printed when it was ready
	addr   string
	errs   *bytes.Buffer
}

// start runs `nodedb start` on a free port and waits until it is ready.
func start(t *testing.T, dir string, args ...string) *instance {
	t.Helper()
	in := &instance{cmd: command(t, append([]string{"start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", ""}, args...)...), errs: new(bytes.Buffer)}
	in.cmd.Stderr = in.errs
	out, err := in.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := in.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if in.cmd.ProcessState == nil {
			in.cmd.Process.Kill()
			in.cmd.Wait()
		}
	})
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		in.banner += lines.Text() + "\n"
		if m := regexp.MustCompile(`psql -h (\S+) -p (\d+)`).FindStringSubmatch(lines.Text()); m != nil {
			in.addr = m[1] + ":" + m[2]
			return in
		}
	}
	in.cmd.Wait()
	t.Fatalf("not ready: %s%s", in.banner, in.errs)
	return nil
}

// stop shuts the process down cleanly.
func (in *instance) stop(t *testing.T) {
	t.Helper()
	in.cmd.Process.Signal(syscall.SIGTERM)
	if err := in.cmd.Wait(); err != nil {
		t.Fatalf("stop: %v: %s", err, in.errs)
	}
}

func TestTheFirstStartMakesAPassword(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's data")
	in := start(t, dir)
	if !strings.Contains(in.banner, "NodeDB is ready.\n  PGPASSWORD=$(cat '") || !strings.Contains(in.banner, "-U nodedb nodedb") {
		t.Errorf("banner %q", in.banner)
	}
	// The banner contains a shell substitution that must yield the password.
	out, errs, code := run(t, "password", "--data", dir)
	if code != 0 || len(strings.TrimSpace(out)) < 20 {
		t.Fatalf("password: %q %q, exit code %d", out, errs, code)
	}
	word := regexp.MustCompile(`\$\(cat .*?password'\)`).FindString(in.banner)
	echo, err := exec.Command("sh", "-c", "echo "+word).Output()
	if err != nil || string(echo) != out {
		t.Errorf("%s yields %q, %v; want %q", word, echo, err, out)
	}
	if info, err := os.Stat(filepath.Join(dir, "password")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("password file: %v, %v; want mode 0600", info, err)
	}

	_, errs, code = run(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
	if code != 1 || !strings.Contains(errs, fmt.Sprintf("another process uses it (process %d)", in.cmd.Process.Pid)) {
		t.Errorf("a second start: exit code %d, %q", code, errs)
	}
	in.stop(t)
	in = start(t, dir)
	in.stop(t)
	if again, _, _ := run(t, "password", "--data", dir); again != out {
		t.Errorf("the password became %q, was %q", again, out)
	}
}

func TestAPasswordFromTheEnvironmentIsNotWritten(t *testing.T) {
	dir := t.TempDir()
	cmd := command(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
	cmd.Env = append(cmd.Env, "NODEDB_PASSWORD=sesame")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for lines.Scan() && !strings.Contains(lines.Text(), "psql") {
	}
	if strings.Contains(lines.Text(), "PGPASSWORD") || !strings.Contains(lines.Text(), "psql -h") {
		t.Errorf("banner line %q", lines.Text())
	}
	cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if _, errs, code := run(t, "password", "--data", dir); code != 1 || !strings.Contains(errs, "NODEDB_PASSWORD") {
		t.Errorf("password: exit code %d, %q", code, errs)
	}
}

func TestLogCheckFindsDamage(t *testing.T) {
	dir := t.TempDir()
	in := start(t, dir)
	for _, used := range []string{dir, filepath.Join(dir, "storage", "log")} {
		if _, errs, code := run(t, "log", "check", used); code != 1 || !strings.Contains(errs, "another process uses it") {
			t.Errorf("%s while it runs: exit code %d, %q", used, code, errs)
		}
	}
	in.stop(t)
	out, errs, code := run(t, "log", "check", dir)
	if code != 0 || strings.Count(out, "no damage") != 2 || strings.Count(out, "closed cleanly") != 2 {
		t.Fatalf("exit code %d, %s%s", code, out, errs)
	}
	segments, err := filepath.Glob(filepath.Join(dir, "storage", "log", "*.seg"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("no segments: %v", err)
	}
	flip(t, segments[0], 4097)
	out, errs, code = run(t, "log", "check", dir)
	if code != 3 || !strings.Contains(out, "DAMAGED") || !strings.Contains(out, filepath.Base(segments[0])) || !strings.Contains(errs, "corrupt in") {
		t.Errorf("after a flipped bit: exit code %d, %s%s", code, out, errs)
	}
	out, _, code = run(t, "log", "check", "--json", filepath.Join(dir, "storage", "log"))
	if code != 3 || !strings.Contains(out, `"Damage":[{`) {
		t.Errorf("as JSON: exit code %d, %s", code, out)
	}
	out, errs, code = run(t, "start", "--data", dir, "--listen", "127.0.0.1:0", "--metrics", "")
	if strings.HasPrefix(errs, "time=") { // Skip a log line that warns about a slow disk.
		_, errs, _ = strings.Cut(errs, "\n")
	}
	if code != 3 || !strings.Contains(errs, filepath.Base(segments[0])) || !strings.Contains(errs, "offset") || strings.Count(errs, "\n") != 2 {
		t.Errorf("start on a damaged log: exit code %d, %q %q", code, out, errs)
	}
}

func flip(t *testing.T, file string, offset int64) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var b [1]byte
	if _, err := f.ReadAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b[:], offset); err != nil {
		t.Fatal(err)
	}
}

// twoWords matches a help line in which a flag's value name has several words. That happens by
// accident because pflag uses back-quoted text in a description as the value name.
var twoWords = regexp.MustCompile(`(?m)^  (-\w, |    )--\S+ \S+ \S.*$`)

func TestMistakesEndWithAUsageCode(t *testing.T) {
	empty, spoiled := t.TempDir(), t.TempDir()
	if err := os.MkdirAll(filepath.Join(spoiled, "backups"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(spoiled, "backups", "2026-05-06T07-08-09.123456Z"), []byte("no manifest"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		args []string
		code int
		say  string
	}{
		{[]string{"sql", "-o", "xml"}, 2, "want aligned, csv or json"},
		{[]string{"sql", "stray"}, 2, "stray"},
		{[]string{"start", "--listne", "x"}, 2, "unknown flag: --listne"},
		{[]string{"start", "--log-level", "loud"}, 2, "want debug, info, warn or error"},
		{[]string{"start", "--data", t.TempDir(), "--listen", "127.0.0.1:x"}, 2, "no such port"},
		{[]string{"log", "check"}, 2, "want one directory"},
		{[]string{"start", "--data", ""}, 2, "name a directory"},
		{[]string{"start", "--pg-addr", "nonsense"}, 2, "want host:port"},
		{[]string{"start", "--data", "/dev/null/data"}, 1, "choose one with --data"},
		{[]string{"start", "more"}, 2, "nodedb --help"},
		{[]string{"bogus"}, 2, "nodedb --help"},
		{[]string{"log", "check", empty}, 2, "holds no log"},
		{[]string{"log", "check", empty + "/none"}, 1, "no such file"},
		{[]string{"nonsense"}, 2, `unknown command "nonsense"`},
		{[]string{"cluster", "ndes"}, 2, `"ndes" is not a subcommand of nodedb cluster (did you mean "nodes"?)`},
		{[]string{"cluster", "member", "bogus", "m1"}, 2, "`nodedb cluster member --help`"},
		{[]string{"log", "bogus"}, 2, "is not a subcommand of nodedb log"},
		{[]string{"import", "redis://:secret@db"}, 2, "want `nodedb import redis ADDRESS`"},
		{[]string{"import", "redis", "http://db"}, 2, "want HOST:PORT"},
		{[]string{"backup"}, 2, "want one location for backups: a directory"},
		{[]string{"backup", ""}, 2, "want one location"},
		{[]string{"backup", "lst", empty}, 2, "want one location"},
		{[]string{"backup", "list"}, 2, "want one location"},
		{[]string{"backup", "list", empty + "/none"}, 0, "there is no backup in " + empty + "/none"},
		{[]string{"backup", "check", ""}, 2, "want one location"},
		{[]string{"backup", "check", empty}, 1, "there is no backup in " + empty},
		{[]string{"backup", "check", spoiled}, 3, "corrupt in 1 place"},
		{[]string{"restore", empty, "more"}, 2, "want one location"},
		{[]string{"sql", "--addr", "127.0.0.1:1", "-c", "SELECT 1"}, 1, "Is it running?"},
	} {
		_, errs, code := run(t, tc.args...)
		if code != tc.code || !strings.Contains(errs, tc.say) {
			t.Errorf("%v: exit code %d, %q; want %d, %q", tc.args, code, errs, tc.code, tc.say)
		}
	}
	if out, _, code := run(t, "version"); code != 0 || !strings.HasPrefix(out, "NodeDB ") {
		t.Errorf("version: %q, exit code %d", out, code)
	}
	for _, sub := range [][]string{{"start"}, {"sql"}, {"password"}, {"log", "check"}, {"backup"}, {"backup", "list"}, {"backup", "check"}, {"restore"}, {"import", "redis"}} {
		if out, _, code := run(t, append(sub, "--help")...); code != 0 || !strings.Contains(out, "Examples:") {
			t.Errorf("%v --help: exit code %d, %q", sub, code, out)
		} else if m := twoWords.FindString(out); m != "" {
			t.Errorf("%v --help has a flag whose value has two names: %q", sub, m)
		}
	}
}
