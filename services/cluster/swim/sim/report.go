package sim

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"
	"time"
)

// Report holds the results of all experiments.
type Report struct {
	Members       int
	Seed          uint64
	Probes        []Share
	Detection     []Latency // intervals until the first suspicion
	Dissemination []Latency // gossip intervals until all members have the update
	Calm          []Quiet
	Splits        []Healed
	Slow          []Comparison
}

// Healed describes how a cluster recovered from a partition.
type Healed struct {
	Members int
	Part    float64       // fraction of the members that is partitioned from the rest
	Whole   bool          // whether it healed within two minutes
	After   time.Duration // time from the end of the partition
}

// Comparison holds the results of the Lifeguard experiment for one kind of pause.
type Comparison struct {
	Mode    string
	Paused  []int
	Tallies []VariantStats // plain SWIM comes first
}

// Options select the experiments that Measure runs.
type Options struct {
	Members int
	Seed    uint64
	Sizes   []int  // additional cluster sizes for measuring detection and dissemination
	Probes  uint64 // number of probes to count
	// Long runs the Lifeguard experiment with all combinations: hours instead of
	// minutes.
	Long     bool
	Progress func(what string) // called when an experiment begins; may be nil
}

// Least and Most are the smallest and largest cluster sizes that Measure accepts.
const (
	Least = 3
	Most  = 4000
)

// Validate returns an error if the options are invalid.
func (o Options) Validate() error {
	for _, n := range append(slices.Clone(o.Sizes), o.Members) {
		if n < Least || n > Most {
			return fmt.Errorf("a cluster of %d members: want %d to %d", n, Least, Most)
		}
	}
	if o.Probes < 1 || o.Probes > 1e9 {
		return fmt.Errorf("%d probes: want 1 to 1000000000", o.Probes)
	}
	return nil
}

// Measure runs all experiments.
func Measure(o Options) (*Report, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	say := o.Progress
	if say == nil {
		say = func(string) {}
	}
	r := &Report{Members: o.Members, Seed: o.Seed}
	sizes := append(slices.Clone(o.Sizes), o.Members)
	slices.Sort(sizes)
	sizes = slices.Compact(sizes)
	for _, loss := range []float64{0.05, 0.10} {
		say(fmt.Sprintf("probes with %.0f %% of messages lost", 100*loss))
		s, err := ProbeLoss(plainConfig(), loss, o.Probes, o.Seed)
		if err != nil {
			return nil, err
		}
		r.Probes = append(r.Probes, s)
	}
	for _, n := range sizes {
		say(fmt.Sprintf("detection and dissemination among %d", n))
		crashes := max(1, n/40)
		d, err := Detection(n, max(2, 60_000/n/crashes), crashes, o.Seed)
		if err != nil {
			return nil, err
		}
		s, err := Dissemination(n, 20, o.Seed)
		if err != nil {
			return nil, err
		}
		r.Detection, r.Dissemination = append(r.Detection, d), append(r.Dissemination, s)
	}
	for _, loss := range []float64{0, 0.05, 0.10} {
		say(fmt.Sprintf("ten minutes with %.0f %% of messages lost", 100*loss))
		q, err := Calm(o.Members, loss, 10*time.Minute, o.Seed)
		if err != nil {
			return nil, err
		}
		r.Calm = append(r.Calm, q)
	}
	for _, n := range []int{3, 5, o.Members} {
		say(fmt.Sprintf("a split of %d", n))
		h := Healed{Members: n, Part: 0.5}
		var err error
		if h.After, h.Whole, err = Split(n, h.Part, 10*time.Minute, o.Seed); err != nil {
			return nil, err
		}
		r.Splits = append(r.Splits, h)
	}
	for _, mode := range []Pause{Stopped, Muted} {
		s := PaperSlow(mode, o.Seed)
		s.Members = o.Members
		if !o.Long {
			s.Paused = nil
			for n := o.Members / 4; n > 0; n /= 2 {
				s.Paused = append(s.Paused, n)
			}
			slices.Reverse(s.Paused)
			s.For = []time.Duration{2048 * time.Millisecond, 32768 * time.Millisecond}
			s.Between = []time.Duration{time.Millisecond, 4096 * time.Millisecond}
		}
		s.Paused = slices.DeleteFunc(s.Paused, func(n int) bool { return n < 1 || n > o.Members-2 })
		c := Comparison{Mode: map[Pause]string{Stopped: "stopped", Muted: "muted"}[mode], Paused: s.Paused}
		if len(s.Paused) == 0 {
			continue // too few members for a quarter of them to be slow
		}
		for _, v := range Variants() {
			say(fmt.Sprintf("slow members, %s: %s", c.Mode, v.Name))
			t, err := Compare(s, []Variant{v}, nil)
			if err != nil {
				return nil, err
			}
			c.Tallies = append(c.Tallies, t...)
		}
		r.Slow = append(r.Slow, c)
	}
	return r, nil
}

// writer writes lines and remembers the first error.
type writer struct {
	w   io.Writer
	err error
}

func (w *writer) writeLine(format string, args ...any) {
	if w.err == nil {
		_, w.err = fmt.Fprintf(w.w, format+"\n", args...)
	}
}

// formatPercent formats x as a percentage of the second argument.
func formatPercent(x, of float64) string {
	switch {
	case of == 0:
		return "-"
	case x == 0:
		return "0 %"
	}
	return fmt.Sprintf("%.*f %%", max(0, 1-int(math.Floor(math.Log10(100*x/of)))), 100*x/of)
}

// Markdown writes the report as tables.
func (r *Report) Markdown(out io.Writer) error {
	w := &writer{w: out}
	w.writeLine("Seed %d; %d members unless stated otherwise.\n", r.Seed, r.Members)
	w.writeLine("| messages lost | probes | failed | share | (1-q²)(1-q⁴)³ | off by |\n| ---: | ---: | ---: | ---: | ---: | ---: |")
	for _, s := range r.Probes {
		w.writeLine("| %.0f %% | %d | %d | %.5f | %.5f | %.1f σ |", 100*s.Loss, s.Probes, s.Failed, float64(s.Failed)/float64(s.Probes), s.Expected, s.Sigmas())
	}
	w.writeLine("\n| members | crashes | intervals until the first suspicion | expected | gossip intervals until all know | per doubling |\n| ---: | ---: | ---: | ---: | ---: | ---: |")
	for i, d := range r.Detection {
		s := r.Dissemination[i]
		w.writeLine("| %d | %d | %.3f ± %.3f | %.3f | %.2f ± %.2f | %.3f |", d.Members, d.Trials, d.Mean, d.Error, d.Expected, s.Mean, s.Error, s.Mean/math.Log2(float64(s.Members)))
	}
	w.writeLine("\n| messages lost | messages | bytes | false suspicions | declared dead |\n| ---: | ---: | ---: | ---: | ---: |")
	for _, q := range r.Calm {
		w.writeLine("| %.0f %% | %.2f | %.0f | %d | %d |", 100*q.Loss, q.Messages, q.Bytes, q.Suspected, q.Buried)
	}
	w.writeLine("\nMessages and bytes are per member and second. The run lasts ten minutes.")
	w.writeLine("\n| members | time to heal after a ten-minute partition into halves |\n| ---: | ---: |")
	for _, h := range r.Splits {
		after := fmt.Sprintf("%.1f s", h.After.Seconds())
		if !h.Whole {
			after = "not within two minutes"
		}
		w.writeLine("| %d | %s |", h.Members, after)
	}
	for _, c := range r.Slow {
		base := c.Tallies[0]
		w.writeLine("\nSlow members: %v of %d, %s; %d runs of each.\n", c.Paused, r.Members, c.Mode, base.Runs)
		w.writeLine("| rules | false positives | | at healthy members | | messages | bytes | first detection | | all know | |\n| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: | ---: |")
		for _, t := range c.Tallies {
			w.writeLine("| %s | %d | %s | %d | %s | %s | %s | %.2f s | %s | %.2f s | %s |", t.Variant,
				t.FalsePositives, formatPercent(float64(t.FalsePositives), float64(base.FalsePositives)),
				t.Healthy, formatPercent(float64(t.Healthy), float64(base.Healthy)),
				formatPercent(float64(t.Messages), float64(base.Messages)), formatPercent(float64(t.Bytes), float64(base.Bytes)),
				t.First.Seconds(), formatPercent(t.First.Seconds(), base.First.Seconds()), t.Full.Seconds(), formatPercent(t.Full.Seconds(), base.Full.Seconds()))
		}
	}
	return w.err
}

// SVG draws the comparison for the last and hardest kind of slow member. It shows false positives,
// messages and detection time relative to plain SWIM.
func (r *Report) SVG(out io.Writer) error {
	w := &writer{w: out}
	if len(r.Slow) == 0 {
		return fmt.Errorf("%d members are too few to draw", r.Members)
	}
	c := r.Slow[len(r.Slow)-1]
	base := c.Tallies[0]
	const left, width, bar, gap, top = 190, 460, 11, 12, 56
	bars := []struct {
		name, color string
		of          func(t VariantStats) float64
	}{
		{"false positives", "#c0392b", func(t VariantStats) float64 {
			return float64(t.FalsePositives) / cmp.Or(float64(base.FalsePositives), 1)
		}},
		{"messages", "#2e86c1", func(t VariantStats) float64 { return float64(t.Messages) / float64(base.Messages) }},
		{"first detection", "#27ae60", func(t VariantStats) float64 { return float64(t.First) / float64(base.First) }},
	}
	each := len(bars)*bar + gap
	most := 1.0
	for _, t := range c.Tallies {
		for _, b := range bars {
			most = max(most, b.of(t))
		}
	}
	height := top + each*len(c.Tallies) + 8
	w.writeLine(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="12">`, left+width+70, height)
	w.writeLine(`<rect width="100%%" height="100%%" fill="#ffffff"/>`)
	w.writeLine(`<text x="8" y="18" font-size="14">%d members, some of them %s: in percent of SWIM (seed %d)</text>`, r.Members, c.Mode, r.Seed)
	for i, b := range bars {
		x := left + i*130
		w.writeLine(`<rect x="%d" y="30" width="10" height="10" fill="%s"/><text x="%d" y="39">%s</text>`, x, b.color, x+14, b.name)
	}
	for i, t := range c.Tallies {
		y := top + i*each
		w.writeLine(`<text x="%d" y="%d" text-anchor="end">%s</text>`, left-8, y+each/2, html.EscapeString(t.Variant))
		for j, b := range bars {
			v := b.of(t)
			w.writeLine(`<rect x="%d" y="%d" width="%.1f" height="%d" fill="%s"/>`, left, y+j*bar, max(v/most*width, 1), bar-1, b.color)
			w.writeLine(`<text x="%.1f" y="%d" font-size="10">%s</text>`, left+v/most*width+4, y+j*bar+bar-2, formatPercent(v, 1))
		}
	}
	w.writeLine(`</svg>`)
	return w.err
}

// These marker lines delimit the generated tables in a documentation page.
const (
	tablesBegin = "<!-- nodedb swim-sim writes from here -->\n"
	tablesEnd   = "<!-- to here -->\n"
)

// Insert returns page with the text between the markers replaced by the report's tables.
func (r *Report) Insert(page string) (string, error) {
	before, rest, ok := strings.Cut(page, tablesBegin)
	_, after, closed := strings.Cut(rest, tablesEnd)
	if !ok || !closed {
		return "", fmt.Errorf("the page has no lines %q and %q", strings.TrimSpace(tablesBegin), strings.TrimSpace(tablesEnd))
	}
	var b strings.Builder
	if err := r.Markdown(&b); err != nil {
		return "", err
	}
	return before + tablesBegin + "\n" + b.String() + "\n" + tablesEnd + after, nil
}
