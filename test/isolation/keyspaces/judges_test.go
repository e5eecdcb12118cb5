package keyspaces

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// inTurn checks a sequential history, in which each access began after the previous one finished or
// timed out.
func inTurn(as ...access) error {
	var ops []porcupine.Operation
	for i, a := range as {
		op := porcupine.Operation{Input: a, Call: int64(2 * i), Return: int64(2*i + 1)}
		if a.unknown {
			op.Return = math.MaxInt64
		}
		ops = append(ops, op)
	}
	return linearizable(ops)
}

// Each checker accepts valid histories and detects injected anomalies.
func TestJudgesFindFlaws(t *testing.T) {
	type ns = []int64
	set, get := access{kind: 's', new: 7}, func(n int64) access { return access{kind: 'g', got: n} }
	sent := []outcome{done, done, unknown, refused, done}
	jobs := func(taken, rest, perhaps ns, unnamed int) error {
		return (&ledger{added: sent, taken: [consumers][]int64{taken}, perhaps: perhaps, unnamed: unnamed}).judge(rest)
	}
	heard := func(after int64, heard ...int64) error {
		return (&subscription{after: after, heard: heard}).judge(sent)
	}
	now := time.Now()
	removed := members{1: done, 2: done}
	removed.remove(1, done)
	removed.remove(2, unknown)
	for name, c := range map[string]struct {
		got  error
		want string
	}{
		"a register":               {inTurn(set, access{kind: 'i', got: 8}, access{kind: 'c', old: 8, new: 3, got: 1}, access{kind: 'd', got: 3}, get(0)), ""},
		"an unknown write is late": {inTurn(set, access{kind: 'i', unknown: true}, get(7), get(8)), ""},
		"an unknown write, twice":  {inTurn(set, access{kind: 'i', unknown: true}, get(9)), "no order"},
		"a stale read":             {inTurn(set, get(0)), "no order"},
		"a deleted key is back":    {inTurn(set, access{kind: 'd', got: 7}, get(7)), "no order"},
		"set though it differed":   {inTurn(set, access{kind: 'c', old: 6, new: 3, got: 1}), "no order"},

		"a queue":                  {jobs(ns{1, 2}, ns{5, 3}, nil, 0), ""},
		"jobs went with answers":   {jobs(ns{1}, nil, ns{2}, 1), ""},
		"a lost job":               {jobs(ns{1}, nil, nil, 1), "lost"},
		"a job is taken and stays": {jobs(ns{1, 2}, ns{2, 5}, nil, 0), "twice"},
		"a refused job":            {jobs(ns{1, 2, 4, 5}, nil, nil, 0), "refused"},
		"a job overtakes":          {jobs(ns{2, 1, 5}, nil, nil, 0), "out of turn"},

		"expired in time": {(&life{ends: now}).see(false, now), ""},
		"expired early":   {(&life{ends: now.Add(5 * time.Millisecond)}).see(false, now), "early"},
		"expired, back":   {(&life{ends: now, expired: true}).see(true, now), "back"},
		"never expired":   {(&life{ends: now}).see(true, now.Add(time.Hour)), "after its end"},

		"a bank":            {balanced(ns{5, -5}), ""},
		"half a transfer":   {balanced(ns{5, 0}), "in all"},
		"unknown transfers": {tally{done: 3, unknown: 2}.judge(4), ""},
		"a lost transfer":   {tally{done: 3, unknown: 2}.judge(2), "acknowledged"},
		"a refused one":     {tally{done: 3, refused: 2}.judge(4), "acknowledged"},

		"an object":        {removed.judge([]int{2}), ""},
		"a member is back": {removed.judge([]int{1}), "removed"},
		"a lost member":    {members{1: done}.judge(nil), "not there"},

		"a subscriber":       {heard(1, 2, 5, 3), ""},
		"one is cut off":     {heard(0, 1), ""},
		"a message twice":    {heard(0, 1, 2, 2), "twice"},
		"messages swapped":   {heard(0, 2, 1), "after"},
		"a missed message":   {heard(0, 1, 5), "missed"},
		"a refused message":  {heard(3, 4), "refused"},
		"one is not cut off": {(&subscription{deaf: true}).judge(sent), "not cut off"},
	} {
		if (c.got == nil) != (c.want == "") || c.got != nil && !strings.Contains(c.got.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, c.got, c.want)
		}
	}
}
