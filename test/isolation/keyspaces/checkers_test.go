package keyspaces

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkSequential checks a sequential history, in which each access began after the previous one finished or
// timed out.
func checkSequential(as ...access) error {
	var ops []porcupine.Operation
	for i, a := range as {
		op := porcupine.Operation{Input: a, Call: int64(2 * i), Return: int64(2*i + 1)}
		if a.unknown {
			op.Return = math.MaxInt64
		}
		ops = append(ops, op)
	}
	return checkLinearizable(ops)
}

// Each checker accepts valid histories and detects injected anomalies.
func TestJudgesFindFlaws(t *testing.T) {
	type ns = []int64
	set, get := access{kind: 's', new: 7}, func(n int64) access { return access{kind: 'g', got: n} }
	sent := []outcome{done, done, unknown, refused, done}
	jobs := func(taken, rest, perhaps ns, unnamed int) error {
		return (&ledger{added: sent, taken: [consumers][]int64{taken}, perhaps: perhaps, unnamed: unnamed}).checkJobs(rest)
	}
	heard := func(after int64, heard ...int64) error {
		return (&subscription{after: after, heard: heard}).checkReceived(sent)
	}
	now := time.Now()
	removed := members{1: done, 2: done}
	removed.remove(1, done)
	removed.remove(2, unknown)
	for name, c := range map[string]struct {
		got  error
		want string
	}{
		"a register":               {checkSequential(set, access{kind: 'i', got: 8}, access{kind: 'c', old: 8, new: 3, got: 1}, access{kind: 'd', got: 3}, get(0)), ""},
		"an unknown write is late": {checkSequential(set, access{kind: 'i', unknown: true}, get(7), get(8)), ""},
		"an unknown write, twice":  {checkSequential(set, access{kind: 'i', unknown: true}, get(9)), "no order"},
		"a stale read":             {checkSequential(set, get(0)), "no order"},
		"a deleted key is back":    {checkSequential(set, access{kind: 'd', got: 7}, get(7)), "no order"},
		"set though it differed":   {checkSequential(set, access{kind: 'c', old: 6, new: 3, got: 1}), "no order"},

		"a queue":                  {jobs(ns{1, 2}, ns{5, 3}, nil, 0), ""},
		"jobs went with answers":   {jobs(ns{1}, nil, ns{2}, 1), ""},
		"a lost job":               {jobs(ns{1}, nil, nil, 1), "lost"},
		"a job is taken and stays": {jobs(ns{1, 2}, ns{2, 5}, nil, 0), "twice"},
		"a refused job":            {jobs(ns{1, 2, 4, 5}, nil, nil, 0), "refused"},
		"a job overtakes":          {jobs(ns{2, 1, 5}, nil, nil, 0), "out of turn"},

		"expired in time": {(&life{ends: now}).checkRead(false, now), ""},
		"expired early":   {(&life{ends: now.Add(5 * time.Millisecond)}).checkRead(false, now), "early"},
		"expired, back":   {(&life{ends: now, expired: true}).checkRead(true, now), "back"},
		"never expired":   {(&life{ends: now}).checkRead(true, now.Add(time.Hour)), "after its end"},

		"a bank":            {checkBalance(ns{5, -5}), ""},
		"half a transfer":   {checkBalance(ns{5, 0}), "in all"},
		"unknown transfers": {outcomeCounts{done: 3, unknown: 2}.checkCount(4), ""},
		"a lost transfer":   {outcomeCounts{done: 3, unknown: 2}.checkCount(2), "acknowledged"},
		"a refused one":     {outcomeCounts{done: 3, refused: 2}.checkCount(4), "acknowledged"},

		"an object":        {removed.checkMembers([]int{2}), ""},
		"a member is back": {removed.checkMembers([]int{1}), "removed"},
		"a lost member":    {members{1: done}.checkMembers(nil), "not there"},

		"a subscriber":       {heard(1, 2, 5, 3), ""},
		"one is cut off":     {heard(0, 1), ""},
		"a message twice":    {heard(0, 1, 2, 2), "twice"},
		"messages swapped":   {heard(0, 2, 1), "after"},
		"a missed message":   {heard(0, 1, 5), "missed"},
		"a refused message":  {heard(3, 4), "refused"},
		"one is not cut off": {(&subscription{deaf: true}).checkReceived(sent), "not cut off"},
	} {
		if (c.got == nil) != (c.want == "") || c.got != nil && !strings.Contains(c.got.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, c.got, c.want)
		}
	}
}
