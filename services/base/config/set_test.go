package config

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

type sample struct {
	name      string
	heartbeat time.Duration
	segment   Size
	workers   int
	fast      bool
}

func newSample() (*sample, *Set) {
	c := &sample{name: "n1", heartbeat: time.Second, segment: 64 << 20, workers: 4}
	s := NewSet("sample")
	s.String(&c.name, "node", "name")
	s.Duration(&c.heartbeat, "raft-heartbeat", "beat")
	s.Size(&c.segment, "log-segment", "size")
	s.Int(&c.workers, "workers", "count")
	s.Bool(&c.fast, "fast", "hurry")
	return c, s
}

func load(t *testing.T, s *Set, args []string, env map[string]string, yaml string) error {
	t.Helper()
	if err := s.Flags().Parse(args); err != nil {
		return err
	}
	file := ""
	if yaml != "" {
		file = filepath.Join(t.TempDir(), "nodedb.yaml")
		if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s.Load(file, func(k string) (string, bool) { v, ok := env[k]; return v, ok })
}

func TestFlagsWinOverEnvironmentOverFileOverDefaults(t *testing.T) {
	c, s := newSample()
	err := load(t, s, []string{"--node=flag"},
		map[string]string{"NODEDB_NODE": "env", "NODEDB_RAFT_HEARTBEAT": "2s"},
		"node: file\nraft:\n  heartbeat: 3s\nlog_segment: 1MiB\nfast: true\n")
	if err != nil {
		t.Fatal(err)
	}
	want := sample{name: "flag", heartbeat: 2 * time.Second, segment: 1 << 20, workers: 4, fast: true}
	if *c != want {
		t.Errorf("got %+v, want %+v", *c, want)
	}
	for name, source := range map[string]string{"node": "flag", "raft-heartbeat": "environment", "log-segment": "file", "workers": "default"} {
		if got := s.Source(name); got != source {
			t.Errorf("Source(%q) = %q, want %q", name, got, source)
		}
	}
}

func TestMistakesAreNamed(t *testing.T) {
	for _, tc := range []struct {
		about string
		args  []string
		env   map[string]string
		yaml  string
		want  []string
	}{
		{about: "a misspelt key", yaml: "raft-hartbeat: 1s", want: []string{"unknown setting", `did you mean "raft-heartbeat"`}},
		{about: "a key like nothing", yaml: "frobnicate-everything: 1", want: []string{`unknown setting "frobnicate-everything"`}},
		{about: "a bad duration in the environment", env: map[string]string{"NODEDB_RAFT_HEARTBEAT": "soon"}, want: []string{"NODEDB_RAFT_HEARTBEAT", "soon"}},
		{about: "a bad size in the file", yaml: "log-segment: lots", want: []string{"nodedb.yaml", "log-segment", "lots"}},
		{about: "a list where one value belongs", yaml: "node: [a, b]", want: []string{"node: want a single value"}},
		{about: "the same key twice", yaml: "raft: {heartbeat: 1s}\nraft-heartbeat: 2s", want: []string{"raft-heartbeat is set twice"}},
		{about: "no YAML at all", yaml: "\tnode: x", want: []string{"nodedb.yaml"}},
		{about: "two mistakes at once", env: map[string]string{"NODEDB_WORKERS": "many"}, yaml: "log-segment: -1", want: []string{"NODEDB_WORKERS", "log-segment"}},
	} {
		t.Run(tc.about, func(t *testing.T) {
			_, s := newSample()
			err := load(t, s, tc.args, tc.env, tc.yaml)
			if err == nil {
				t.Fatal("no error")
			}
			for _, w := range tc.want {
				if !strings.Contains(err.Error(), w) {
					t.Errorf("error %q does not mention %q", err, w)
				}
			}
		})
	}
}

func TestChecksRunOnWhatWasLoaded(t *testing.T) {
	c, s := newSample()
	s.Check(func() error {
		if c.workers > 64 {
			return os.ErrInvalid
		}
		return nil
	})
	if err := load(t, s, []string{"--workers=65"}, nil, ""); err == nil {
		t.Error("the check did not refuse 65 workers")
	}
}

func TestSizes(t *testing.T) {
	for text, want := range map[string]Size{
		"0": 0, "1024": 1024, "1kB": 1000, "1KiB": 1024, "1.5 MiB": 3 << 19, "2gb": 2e9, "3TiB": 3 << 40, "7B": 7,
	} {
		if got, err := ParseSize(text); err != nil || got != want {
			t.Errorf("ParseSize(%q) = %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "B", "-1", "1XiB", "NaN", "1e300GiB", "9223372036854775807KiB", "Inf"} {
		if got, err := ParseSize(text); err == nil {
			t.Errorf("ParseSize(%q) = %d, want an error", text, got)
		}
	}
	for _, n := range []Size{0, 1, 1000, 1 << 10, 5 << 20, 1<<40 + 1, math.MaxInt64} {
		if back, err := ParseSize(n.String()); err != nil || back != n {
			t.Errorf("%d prints as %q, which reads as %d, %v", int64(n), n.String(), back, err)
		}
	}
}
