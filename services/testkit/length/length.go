// Package length sets the duration of open-ended tests. There are three lengths: a short sample for
// `make test`, a longer run for CI (NODEDB_TEST_LONG), and the longest run for `make soak`
// (NODEDB_TEST_SOAK).
package length

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Soak reports whether tests run at their greatest length.
func Soak() bool { return os.Getenv("NODEDB_TEST_SOAK") != "" }

// Sample reports whether tests run at the shortest length that is still useful.
func Sample() bool { return !Soak() && os.Getenv("NODEDB_TEST_LONG") == "" }

// Long skips a slow test in the sample that `make test` takes. The test still runs in CI, in a
// soak, and whenever go test is given -run, so that naming a test is enough to run it.
func Long(t testing.TB) {
	t.Helper()
	if run := flag.Lookup("test.run"); Sample() && (run == nil || run.Value.String() == "") {
		t.Skip("this is a long test: name it with -run, or set NODEDB_TEST_LONG=1")
	}
}

// Of returns the argument that corresponds to the selected length.
func Of[T any](sample, long, soak T) T {
	switch {
	case Soak():
		return soak
	case Sample():
		return sample
	}
	return long
}

// Setting returns the number in the named environment variable, or otherwise if the variable is not
// set.
func Setting(t testing.TB, name string, otherwise int) int {
	t.Helper()
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 {
		t.Fatalf("%s is %q, want a number", name, s)
	}
	return n
}
