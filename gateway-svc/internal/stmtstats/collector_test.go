package stmtstats

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
)

func TestBooksAddUp(t *testing.T) {
	var books [2]Collector
	for i, ms := range []time.Duration{2, 4, 4, 4, 5, 5, 7, 9} {
		books[i/5].Count("ada", fmt.Sprint("SELECT ", i), i%2 == 0, ms*time.Millisecond, 1)
	}
	all := Merge([]wire.StatementStatsList{books[0].All(), books[1].All()})
	all[0].ID, all[0].Squares = 0, math.Round(all[0].Squares)
	if want := (wire.StatementStatsList{{User: "ada", Query: "SELECT $1", Calls: 8, Rows: 8, Total: 40, Min: 2, Max: 9, Squares: 32}}); !slices.Equal(all, want) {
		t.Errorf("got %+v, want %+v", all, want)
	}
}

func TestAFullBookKeepsWhatIsUsed(t *testing.T) {
	var b Collector
	const n = 3 * pages * pageLines
	for i := range n {
		b.Count("ada", fmt.Sprint("SELECT c", i), false, 0, 0)
		b.Count("ada", "COMMIT", false, 0, 0)
	}
	if all := b.All(); len(all) > pages*pageLines || !slices.ContainsFunc(all, func(t wire.StatementStats) bool { return t.Calls == n }) {
		t.Errorf("got %d entries: too many, or none has all calls of COMMIT", len(all))
	}
}

func TestCountingAllocatesNothing(t *testing.T) {
	var b Collector
	if n := testing.AllocsPerRun(10, func() { b.Count("ada", "SELECT v FROM t WHERE k = 7", false, 1, 1) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
