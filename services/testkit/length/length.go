// Package length says how long the tests run that could go on for ever. There are three
// lengths: a sample, which `make test` takes; that of CI, under NODEDB_TEST_LONG; and that of
// `make soak`, under NODEDB_TEST_SOAK.
package length

import (
	"flag"
	"os"
	"strconv"
	"testing"
)

// Soak tells whether tests run as long as they can.
func Soak() bool { return os.Getenv("NODEDB_TEST_SOAK") != "" }

// Sample tells whether tests run as briefly as they can and still show something.
func Sample() bool { return !Soak() && os.Getenv("NODEDB_TEST_LONG") == "" }

// Long skips a slow test in the sample that `make test` takes. The test still runs in CI, in a
// soak, and whenever go test is given -run, so that naming a test is enough to run it.
func Long(t testing.TB) {
	t.Helper()
	if run := flag.Lookup("test.run"); Sample() && (run == nil || run.Value.String() == "") {
		t.Skip("this is a long test: name it with -run, or set NODEDB_TEST_LONG=1")
	}
}

// Of chooses by the length that is asked for.
func Of[T any](sample, long, soak T) T {
	switch {
	case Soak():
		return soak
	case Sample():
		return sample
	}
	return long
}

// Setting returns the number in a variable of the environment, if that is set.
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
