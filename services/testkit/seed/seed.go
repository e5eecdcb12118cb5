// Package seed gives randomised tests their seeds. A test that fails says which it had,
// and the command that repeats it.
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

// Of returns the test's seed: NODEDB_TEST_SEED where it is set, else otherwise, and where
// that is 0 another one each time.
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

// Each yields the seeds of a test's trials, or only the one of NODEDB_TEST_SEED. It ends with
// the first that fails, and says how to repeat that.
func Each(t testing.TB, seeds ...uint64) iter.Seq[uint64] {
	t.Helper()
	if seed, set := Given(t); set {
		seeds = []uint64{seed}
	}
	return func(yield func(uint64) bool) {
		var last uint64
		defer func() { // also after t.Fatal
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

// Given returns the seed that NODEDB_TEST_SEED asks for, if it does.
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

// Repeat says how to run the test again with a seed, under the settings that it has now.
// Further settings, as NAME=value, come before them.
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
		strings.Join(settings, " "), strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^"), tested())
}

// tested is the path of the package whose tests run.
func tested() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "PACKAGE"
	}
	return strings.TrimSuffix(info.Path, ".test")
}
