// Command bench compares NodeDB's performance with a reference system on the same machine.
//
//	go run ./test/bench [-run REGEXP] [-rounds N] [-load TIME] [-dir DIR] [-json] [-list]
//	go run ./test/bench -chart FILE < RESULTS
//
// Each benchmark prints one line: its name, NodeDB's result, the reference's result, their ratio,
// the spread of the ratio over the rounds, and the target bound for the ratio. The rounds of the
// two sides are interleaved and the median is reported, because on a shared machine absolute
// numbers are unreliable but ratios measured in the same minute are meaningful. The command exits
// with status 1 if a benchmark fails to run, but never because of a missed bound.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Benchmark compares one measurement of NodeDB with a reference measurement.
type Benchmark struct {
	Name string
	// Unit is the unit of both results, such as "op/s".
	Unit string
	// Reference describes the reference in a few words.
	Reference string
	// AtLeast and AtMost bound the ratio of NodeDB's result to the reference's. 0 means no bound.
	AtLeast, AtMost float64
	// With is the fixture that the benchmark shares with others, or nil.
	With *fixture
	// Start prepares a run in an empty directory on a real disk.
	Start func(dir string) (Run, error)
}

// Run is a benchmark that is ready to be measured.
type Run struct {
	// Round measures both sides once, for about half a second each.
	Round func() (ours, reference float64, err error)
	// CPU returns the processor time that the rounds have used. It is nil if the benchmark does not
	// report that.
	CPU  func() CPU
	Stop func()
}

// CPU is the median processor time per operation, in µs, of the clients and of the servers.
type CPU struct {
	Client          float64 `json:"client,omitempty"`
	Server          float64 `json:"server,omitempty"`
	ReferenceClient float64 `json:"referenceClient,omitempty"`
	ReferenceServer float64 `json:"referenceServer,omitempty"`
}

var benchmarks []Benchmark

func register(b ...Benchmark) { benchmarks = append(benchmarks, b...) }

// skipped is the error of a benchmark whose reference program is not available.
type skipped string

func (s skipped) Error() string { return string(s) }

// Result is one line of the output.
type Result struct {
	Name      string  `json:"name"`
	Unit      string  `json:"unit"`
	Ours      float64 `json:"ours"`
	Reference float64 `json:"reference"`
	Against   string  `json:"against"`
	Ratio     float64 `json:"ratio"`
	Spread    float64 `json:"spread"` // (highest ratio - lowest ratio) / median ratio
	AtLeast   float64 `json:"atLeast,omitempty"`
	AtMost    float64 `json:"atMost,omitempty"`
	CPU
	Skipped string `json:"skipped,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Held reports whether the ratio is within its bounds.
func (r *Result) Held() bool {
	return (r.AtLeast == 0 || r.Ratio >= r.AtLeast) && (r.AtMost == 0 || r.Ratio <= r.AtMost)
}

func main() {
	if spec := os.Getenv(serveEnv); spec != "" {
		if err := serveTransport(spec); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	run := flag.String("run", "", "run only benchmarks whose name matches this regular expression")
	rounds := flag.Int("rounds", 5, "number of rounds per benchmark; the median is reported")
	dir := flag.String("dir", "", "directory for data files, which should be on a real disk (default: a temporary directory)")
	asJSON := flag.Bool("json", false, "print one JSON object per line")
	chart := flag.String("chart", "", "instead of measuring, read -json results from standard input and draw them in this SVG file")
	list := flag.Bool("list", false, "print the names and exit")
	flag.Parse()
	if *chart != "" {
		if err := writeChart(*chart, os.Stdin); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	slog.SetDefault(slog.New(slog.NewTextHandler(io.Discard, nil)))
	match, err := regexp.Compile(*run)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	failed := false
	var with *fixture
	slices.SortStableFunc(benchmarks, func(a, b Benchmark) int { return strings.Compare(a.Name, b.Name) })
	for _, b := range benchmarks {
		if !match.MatchString(b.Name) {
			continue
		}
		if *list {
			fmt.Println(b.Name)
			continue
		}
		if with != b.With {
			with.tearDown()
			with = b.With
		}
		r := b.measure(*dir, *rounds)
		failed = failed || r.Error != ""
		r.print(os.Stdout, *asJSON)
	}
	with.tearDown()
	if failed {
		os.Exit(1)
	}
}

// measure runs the benchmark in a directory of its own below parent.
func (b *Benchmark) measure(parent string, rounds int) Result {
	r := Result{Name: b.Name, Unit: b.Unit, Against: b.Reference, AtLeast: b.AtLeast, AtMost: b.AtMost}
	err := b.run(parent, rounds, &r)
	if s, ok := err.(skipped); ok {
		r.Skipped = string(s)
	} else if err != nil {
		r.Error = err.Error()
	}
	return r
}

func (b *Benchmark) run(parent string, rounds int, r *Result) error {
	if b.With != nil {
		if err := b.With.ensureStarted(parent); err != nil {
			return err
		}
	}
	dir, err := os.MkdirTemp(parent, "nodedb-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	run, err := b.Start(dir)
	if err != nil {
		return err
	}
	if run.Stop != nil {
		defer run.Stop()
	}
	var ours, refs, ratios []float64
	for range max(rounds, 1) {
		o, ref, err := run.Round()
		if err != nil {
			return err
		}
		ours, refs, ratios = append(ours, o), append(refs, ref), append(ratios, o/ref)
	}
	slices.Sort(ratios)
	r.Ours, r.Reference, r.Ratio = median(ours), median(refs), median(ratios)
	r.Spread = (ratios[len(ratios)-1] - ratios[0]) / r.Ratio
	if run.CPU != nil {
		r.CPU = run.CPU()
	}
	return nil
}

func median(v []float64) float64 {
	s := slices.Clone(v)
	slices.Sort(s)
	return s[len(s)/2]
}

func (r *Result) print(w io.Writer, asJSON bool) {
	if asJSON {
		if err := json.NewEncoder(w).Encode(r); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
		return
	}
	switch {
	case r.Error != "":
		fmt.Fprintf(w, "%-34s FAILED: %s\n", r.Name, r.Error)
		return
	case r.Skipped != "":
		fmt.Fprintf(w, "%-34s skipped: %s\n", r.Name, r.Skipped)
		return
	}
	bound := ""
	switch {
	case r.AtLeast != 0:
		bound = fmt.Sprintf("at least %g", r.AtLeast)
	case r.AtMost != 0:
		bound = fmt.Sprintf("at most %g", r.AtMost)
	}
	if bound != "" && !r.Held() {
		bound += ": MISSED"
	}
	if r.Client > 0 {
		bound += fmt.Sprintf("  CPU us: client %s (%s), servers %s (%s)",
			formatNumber(r.Client), formatNumber(r.ReferenceClient), formatNumber(r.Server), formatNumber(r.ReferenceServer))
	}
	fmt.Fprintf(w, "%-34s %10s %-6s %10s %-26s ratio %7.3f  spread %3.0f%%  %s\n",
		r.Name, formatNumber(r.Ours), r.Unit, formatNumber(r.Reference), r.Against, r.Ratio, 100*r.Spread, bound)
}

func formatNumber(v float64) string {
	if v >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}
