package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"nodedb.internal/services/cluster/swim"
)

// Slow describes the Lifeguard experiment, in which some members pause repeatedly for two minutes
// while one of the other members crashes.
type Slow struct {
	Members int
	Mode    Pause
	Paused  []int           // how many members are slow
	For     []time.Duration // length of a pause
	Between []time.Duration // running time between two pauses
	Seeds   int             // number of runs per combination
	Seed    uint64          // seed of the first run
}

// PaperSlow returns the experiment from the Lifeguard paper's table, with fewer combinations.
func PaperSlow(mode Pause, seed uint64) Slow {
	return Slow{
		Members: 128, Mode: mode,
		Paused:  []int{1, 4, 8, 16, 24, 32},
		For:     []time.Duration{128 * time.Millisecond, 512 * time.Millisecond, 2048 * time.Millisecond, 8192 * time.Millisecond, 32768 * time.Millisecond},
		Between: []time.Duration{time.Millisecond, 64 * time.Millisecond, 4096 * time.Millisecond, 16384 * time.Millisecond},
		Seeds:   1, Seed: seed,
	}
}

// Variant is a named configuration of package swim.
type Variant struct {
	Name   string
	Config swim.Config
}

// Variants returns the configurations that the Lifeguard paper compares, with the paper's alpha of 5,
// and the configuration that NodeDB uses.
func Variants() []Variant {
	with := func(mult int, r swim.Rules) swim.Config {
		c := swim.DefaultConfig()
		c.SuspicionMult, c.Rules = mult, r
		return c
	}
	lifeguard := swim.Rules{LHAProbe: true, LHASuspicion: true, Buddy: true}
	plus := func(change func(*swim.Rules)) swim.Config {
		r := lifeguard
		change(&r)
		return with(5, r)
	}
	return []Variant{
		{"SWIM", with(5, swim.Rules{})},
		{"LHA-Probe", with(5, swim.Rules{LHAProbe: true})},
		{"LHA-Suspicion", with(5, swim.Rules{LHASuspicion: true})},
		{"Buddy", with(5, swim.Rules{Buddy: true})},
		{"Lifeguard", with(5, lifeguard)},
		{"Lifeguard + Pauses", plus(func(r *swim.Rules) { r.Pauses = true })},
		{"Lifeguard + Patience", plus(func(r *swim.Rules) { r.Patience = true })},
		{"Lifeguard, alpha 3", with(3, lifeguard)},
		{"NodeDB (all, alpha 3)", swim.DefaultConfig()},
	}
}

// VariantStats summarizes the runs of one variant.
type VariantStats struct {
	Variant string
	// FalsePositives counts Dead events about healthy members. Healthy counts those that also
	// occurred at a healthy member.
	FalsePositives, Healthy int
	Counts
	// First and Full are the median times from the crash until the first and the last healthy member
	// declares it dead. Missed counts the runs in which some member never did.
	First, Full time.Duration
	Missed      int
	Runs        int
}

// Compare runs the experiment for each variant. It calls done, if not nil, after each run.
func Compare(s Slow, variants []Variant, done func()) ([]VariantStats, error) {
	var all []VariantStats
	for _, v := range variants {
		t := VariantStats{Variant: v.Name}
		var first, full []time.Duration
		seed := s.Seed
		for _, paused := range s.Paused {
			for _, length := range s.For {
				for _, between := range s.Between {
					for range s.Seeds {
						r, err := s.run(v.Config, seed, paused, length, between)
						if err != nil {
							return nil, err
						}
						seed++
						t.Runs++
						t.FalsePositives += r.falsePositives
						t.Healthy += r.healthy
						t.Messages += r.counts.Messages
						t.Bytes += r.counts.Bytes
						first = append(first, r.first)
						full = append(full, r.full)
						if r.full == never {
							t.Missed++
						}
						if done != nil {
							done()
						}
					}
				}
			}
		}
		t.First, t.Full = median(first), median(full)
		all = append(all, t)
	}
	return all, nil
}

func median(d []time.Duration) time.Duration {
	slices.Sort(d)
	return d[len(d)/2]
}

type slowRun struct {
	falsePositives, healthy int
	counts                  Counts
	first, full             time.Duration
}

// These times define the timeline of a run.
const (
	slowFrom  = 5 * time.Second
	slowCrash = 65 * time.Second
	slowTo    = 125 * time.Second
	slowEnd   = 160 * time.Second
)

func (s Slow) run(c swim.Config, seed uint64, paused int, length, between time.Duration) (r slowRun, err error) {
	w, err := New(Config{Swim: c, Members: s.Members, Seed: seed, LeastDelay: 200 * time.Microsecond, MostDelay: 2 * time.Millisecond})
	if err != nil {
		return r, err
	}
	rng := rand.New(rand.NewPCG(seed, 1<<63))
	members := rng.Perm(s.Members)
	slow := make([]bool, s.Members)
	for _, m := range members[:paused] {
		slow[m] = true
		var pause, wake func()
		pause = func() {
			if w.now < slowTo {
				w.Pause(m, s.Mode)
				w.At(w.now+length, wake)
			}
		}
		wake = func() {
			w.Wake(m)
			w.At(w.now+between, pause)
		}
		w.At(slowFrom, pause)
	}
	crashed := members[paused]
	w.At(slowCrash, func() { w.Crash(crashed) })
	r.first, r.full = never, never
	noticed := 0
	w.OnEvent = func(m int, e swim.Event) {
		about := w.Number(e.Contact.Member)
		if e.To != swim.Dead || slow[about] {
			return
		}
		if about != crashed || w.now < slowCrash {
			r.falsePositives++
			if !slow[m] {
				r.healthy++
			}
			return
		}
		if !slow[m] {
			r.first = min(r.first, w.now-slowCrash)
			if noticed++; noticed == s.Members-paused-1 {
				r.full = w.now - slowCrash
			}
		}
	}
	w.Run(slowEnd)
	r.counts = w.Total
	return r, nil
}
