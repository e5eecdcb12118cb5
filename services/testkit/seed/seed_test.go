package seed

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestRepeat(t *testing.T) {
	t.Setenv(variable, "7")
	t.Setenv("NODEDB_TEST_KILLS", "20")
	t.Run("a b", func(t *testing.T) {
		if s := Of(t, 1); s != 7 {
			t.Errorf("got seed %d, want 7", s)
		}
		got := Repeat(t, 9, "NODEDB_TEST_KILLS=3")
		if !strings.HasPrefix(got, "to repeat it: NODEDB_TEST_KILLS=3 NODEDB_TEST_SEED=9 ") ||
			!strings.HasSuffix(got, " go test -count=1 -run '^TestRepeat$/^a_b$' nodedb.internal/services/testkit/seed") {
			t.Error(got)
		}
	})
}

// failing is a testing.TB whose failure state the test controls.
type failing struct {
	testing.TB
	failed bool
	said   string
}

func (f *failing) Failed() bool    { return f.failed }
func (f *failing) Log(args ...any) { f.said = fmt.Sprint(args...) }

func TestEachEndsWithTheSeedThatFails(t *testing.T) {
	for given, want := range map[string][]uint64{"": {1, 2, 3}, "7": {7}} {
		t.Setenv(variable, given)
		f := &failing{TB: t}
		var got []uint64
		for s := range Each(f, First(5)...) {
			got, f.failed = append(got, s), s >= 3
		}
		if !slices.Equal(got, want) || !strings.Contains(f.said, fmt.Sprintf("%s=%d ", variable, want[len(want)-1])) {
			t.Errorf("with %q: got %v, want %v; it says %q", given, got, want, f.said)
		}
	}
}
