package model

import (
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// seeds returns the number of seeds to simulate.
func seeds(t testing.TB) uint64 {
	return uint64(length.Setting(t, "NODEDB_TEST_MODEL_SEEDS", length.Of(400, 2000, 20_000)))
}

// The protocol's invariants hold for every seed.
func TestSeeds(t *testing.T) {
	var sum Stats
	run := func(s uint64) {
		r := Run(s, None, false)
		if r.Err != nil {
			r = Run(s, None, true)
			t.Fatalf("seed %d: %v\n%s\n%s", s, r.Err, strings.Join(r.Trace, "\n"), seed.Repeat(t, s))
		}
		sum.add(r.Stats)
	}
	if s, only := seed.Given(t); only {
		run(s)
		t.Logf("%+v", sum)
		return
	}
	for s := range seeds(t) {
		run(s)
	}
	t.Logf("%+v", sum)
	if sum.Commits == 0 || sum.Aborts == 0 || sum.Unknown == 0 || sum.Recovered == 0 || sum.Elections == 0 || sum.Installs == 0 {
		t.Fatalf("some kinds of events never occurred: %+v", sum)
	}
}

// Under all faults, a reader of the change log receives each committed write once and in order.
func TestChangeReaderReceivesEveryCommit(t *testing.T) {
	first, end := uint64(0), seeds(t)/4
	if s, only := seed.Given(t); only {
		first, end = s, s+1
	}
	changes := 0
	for s := first; s < end; s++ {
		r := RunWithReader(s, None, false)
		if r.Err != nil {
			r = RunWithReader(s, None, true)
			t.Fatalf("seed %d: %v\n%s\n%s", s, r.Err, strings.Join(r.Trace, "\n"), seed.Repeat(t, s))
		}
		changes += r.Stats.Changes
	}
	if t.Logf("%d changes", changes); changes == 0 && end > first+1 {
		t.Fatal("no reader received a change")
	}
}

func (s *Stats) add(o Stats) {
	s.Events += o.Events
	s.Ops += o.Ops
	s.Commits += o.Commits
	s.Aborts += o.Aborts
	s.Unknown += o.Unknown
	s.Recovered += o.Recovered
	s.Reads += o.Reads
	s.Versions += o.Versions
	s.Elections += o.Elections
	s.Installs += o.Installs
}

// A seed produces the same simulation every time.
func TestReplay(t *testing.T) {
	for seed := range uint64(20) {
		a, b := Run(seed, None, true), Run(seed, None, true)
		if !slices.Equal(a.Trace, b.Trace) || a.Stats != b.Stats {
			for i := range a.Trace {
				if i >= len(b.Trace) || a.Trace[i] != b.Trace[i] {
					t.Fatalf("seed %d differs from itself: %q", seed, a.Trace[i])
				}
			}
			t.Fatalf("seed %d differs from itself: %+v, %+v", seed, a.Stats, b.Stats)
		}
	}
}

// noticedAt gives a seed that detects each injected bug, for the bugs that only a late seed
// detects. If a change to the model invalidates an entry, the test searches for another seed.
var noticedAt = map[Rule]uint64{
	AssignAboveIssued:         204,
	LooksBeforeMaxRead:        199,
	LearnedNotRead:            1208,
	LeaderWithoutFetch:        312,
	ReadsTheFuture:            258,
	CheckIsNoRead:             800,
	CheckUnconfirmed:          169,
	ApplyIgnoresTerm:          987,
	ApplyIgnoresGaps:          1535,
	RunNotSettled:             2507,
	FailedRunIsSafe:           107,
	CheckOverPending:          156,
	OwnReadOverPending:        406,
	AckBeforeSync:             487,
	InstalledWithoutMarks:     2785,
	InstalledWithoutRecords:   1225,
	InstalledWithoutDenials:   425,
	InstalledWithoutAreas:     145,
	MinCommitBelowMaxRead:     615,
	PrepareSeesMaxReadFirst:   239,
	LastOutcomeWins:           296,
	CommitUnconfirmed:         326,
	RecordWithoutParticipants: 693,
	AbortAnswerIgnored:        106,
	BundleWaits:               153,
	NewestMixes:               346,
	DecidedIntentOverlooked:   506,
	InquireUnconfirmed:        186,
	IntentNotAsked:            129,
	EarlyNotLocked:            188,
	PreparedAreaDropped:       145,
	HorizonPassesArea:         218,
	RenewalIgnored:            106,
	ForgetsUntold:             693,
	HorizonPassesMark:         213,
	FrontierUnconfirmed:       26,
	FrontierPassesPrepared:    53,
}

// Every rule is necessary: when it is broken, some seed detects an invariant violation.
func TestPlantedBugs(t *testing.T) {
	length.Long(t)
	for _, rule := range Rules() {
		t.Run(rule.String(), func(t *testing.T) {
			if r := Run(noticedAt[rule], rule, false); r.Err != nil {
				t.Logf("seed %d: %v", noticedAt[rule], r.Err)
				return
			}
			for seed := range max(seeds(t), 2000) {
				if r := Run(seed, rule, false); r.Err != nil {
					if seed > 200 {
						t.Logf("noticedAt should say %d", seed)
					}
					t.Logf("seed %d: %v", seed, r.Err)
					return
				}
			}
			t.Fatalf("no seed detects that rule %v is broken", rule)
		})
	}
}
