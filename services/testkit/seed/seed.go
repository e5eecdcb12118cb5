// Package seed provides seeds for randomized tests. A failing test logs its seed and the command
// that reproduces the failure.
package seed

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const variable = "NODEDB_TEST_SEED"

// Of returns the test's seed: NODEDB_TEST_SEED if it is set, and otherwise the given default. A
// seed of 0 is replaced by a random one.
func Of(t testing.TB, otherwise uint64) uint64 {
	t.Helper()
	seed, set := Given(t)
	if !set {
		seed = otherwise
	}
	if seed == 0 {
		seed = 1 + rand.Uint64N(1_000_000)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(Repeat(t, seed))
		}
	})
	return seed
}

// Each yields the seeds of a test's trials, or only NODEDB_TEST_SEED if that is set. It stops at
// the first failing seed and logs how to reproduce the failure.
func Each(t testing.TB, seeds ...uint64) iter.Seq[uint64] {
	t.Helper()
	if seed, set := Given(t); set {
		seeds = []uint64{seed}
	}
	return func(yield func(uint64) bool) {
		var last uint64
		defer func() { // this also runs after t.Fatal
			if t.Failed() {
				t.Log(Repeat(t, last))
			}
		}()
		for _, last = range seeds {
			if !yield(last) || t.Failed() {
				return
			}
		}
	}
}

// First returns the seeds from 1 to n.
func First(n int) []uint64 {
	seeds := make([]uint64, n)
	for i := range seeds {
		seeds[i] = uint64(i + 1)
	}
	return seeds
}

// Given returns the value of NODEDB_TEST_SEED and whether it is set.
func Given(t testing.TB) (seed uint64, set bool) {
	t.Helper()
	s := os.Getenv(variable)
	if s == "" {
		return 0, false
	}
	seed, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", variable, err)
	}
	return seed, true
}

// Repeat returns a message with the command that reruns the test with the given seed and the
// current NODEDB_TEST_ variables. Extra settings, written as NAME=value, override the current ones.
func Repeat(t testing.TB, seed uint64, settings ...string) string {
	settings = append(settings, fmt.Sprintf("%s=%d", variable, seed))
	for _, s := range os.Environ() {
		name, _, _ := strings.Cut(s, "=")
		given := func(s string) bool { return strings.HasPrefix(s, name+"=") }
		if strings.HasPrefix(name, "NODEDB_TEST_") && !slices.ContainsFunc(settings, given) {
			settings = append(settings, s)
		}
	}
	return fmt.Sprintf("to repeat it: %s go test -count=1 -run '^%s$' %s",
		strings.Join(settings, " "), strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^"), testedPackage())
}

// testedPackage returns the import path of the package under test.
func testedPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "PACKAGE"
	}
	return strings.TrimSuffix(info.Path, ".test")
}
