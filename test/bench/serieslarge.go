package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/sql/series/hostmetrics"
)

var seriesLargeValues = flag.Int("series-large-values", 100_000_000, "number of values in the series-large/ benchmarks")

const (
	seriesLargeHosts = 1000
	// defaultMaxSeries is the limit of a collection that ingestion has created.
	defaultMaxSeries = 1_000_000
	// seriesMemoryMiB is the value of each of seriesMemoryFlags.
	seriesMemoryMiB = 256
)

// seriesMemoryFlags are the settings that limit the memory of ingestion and queries.
var seriesMemoryFlags = []string{"--storage-cache", "--series-memory", "--ilp-message-memory", "--query-memory"}

// largeSeries is a fixture with one NodeDB process that has stored many values.
type largeSeries struct {
	fixture
	dir, pg, ilp string
	process      *server
	http         *hostmetrics.Server
	load         hostmetrics.Load
}

func init() {
	l := &largeSeries{}
	l.start = l.open
	// The numbers in the names fix the order, because a restart resets the peak memory.
	for i, b := range []struct {
		name, unit, reference string
		atMost                float64
		round                 func() (ours, reference float64, err error)
	}{
		{"peak-memory", "MB", "the memory settings", 1, l.peakMemory},
		{"count-after-kill", "ms", "1000 ms", 30, l.countAfterKill},
		{"series-accepted", "series", "max_series", 1.01, l.fillToSeriesLimit},
		{"peak-memory-at-limit", "MB", "the memory settings", 1, l.peakMemory},
	} {
		register(Benchmark{
			Name: fmt.Sprintf("series-large/%d-%s", i+1, b.name), Unit: b.unit, Reference: b.reference, AtMost: b.atMost,
			With: &l.fixture, Start: func(string) (Run, error) { return Run{Round: b.round}, nil },
		})
	}
}

func (l *largeSeries) open(o *owner) error {
	l.dir, l.pg, l.ilp = o.TempDir(), loopbackAddr(o), loopbackAddr(o)
	l.http = newSeriesServer(l.ilp)
	l.http.User, l.http.Password = "nodedb", "bench"
	if err := l.launch(); err != nil {
		return err
	}
	o.Cleanup(func() { l.process.stop() })
	if err := l.http.Post(context.Background(), "/query?q=CREATE+DATABASE+bench", nil); err != nil {
		return err
	}
	steps := max(*seriesLargeValues/len(hostmetrics.Fields)/seriesLargeHosts, 1)
	l.load = hostmetrics.Load{Hosts: seriesLargeHosts, Start: seriesStart, Steps: steps, Clients: seriesClients, BatchLines: 5000}
	if _, err := writeLoad(l.load, l.http); err != nil {
		return err
	}
	return l.checkCount()
}

func (l *largeSeries) launch() error {
	args := []string{"--pg-addr", l.pg, "--ilp-addr", l.ilp}
	for _, name := range seriesMemoryFlags {
		args = append(args, name, fmt.Sprint(seriesMemoryMiB, "MiB"))
	}
	s, err := startNodeDB(l.dir, args...)
	if err == nil {
		l.process = s
	}
	return err
}

func (l *largeSeries) queryCount(sql string) (n int64, err error) {
	ctx := context.Background()
	conn, err := pgx.Connect(ctx, "postgres://nodedb:bench@"+l.pg+"/nodedb?sslmode=disable")
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	err = conn.QueryRow(ctx, sql).Scan(&n)
	return n, err
}

// checkCount fails unless every value that open wrote is stored once.
func (l *largeSeries) checkCount() error {
	got, err := l.queryCount("SELECT count(" + strings.Join(hostmetrics.Fields[:], ") + count(") + ") FROM bench.cpu")
	if want := l.load.Rows() * int64(len(hostmetrics.Fields)); err == nil && got != want {
		return fmt.Errorf("the collection has %d values, want %d", got, want)
	}
	return err
}

// peakMemory returns the highest resident memory of the process since it started.
func (l *largeSeries) peakMemory() (mb, settings float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", l.process.pid))
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	return kib * 1024 / 1e6, float64(len(seriesMemoryFlags)*seriesMemoryMiB<<20) / 1e6, err
}

// countAfterKill measures the time from a restart until all values have been counted. The previous
// process is killed just after it has rewritten a twentieth of the rows, so some are not sealed yet.
func (l *largeSeries) countAfterKill() (ms, reference float64, err error) {
	again := l.load
	again.Steps = max(again.Steps/20, 1)
	if _, err := writeLoad(again, l.http); err != nil {
		return 0, 0, err
	}
	if err := syscall.Kill(l.process.pid, syscall.SIGKILL); err != nil {
		return 0, 0, err
	}
	l.process.stop()
	began := time.Now()
	err = cmp.Or(l.launch(), l.checkCount())
	return float64(time.Since(began).Milliseconds()), 1000, err
}

// fillToSeriesLimit writes one row for each of more series than a collection may have, and returns how
// many were accepted. It fails if a series below the limit is refused, or if an error names the wrong tag.
func (l *largeSeries) fillToSeriesLimit() (accepted, limit float64, err error) {
	const batch, excess = 5000, defaultMaxSeries / 50
	now := time.Now().Truncate(time.Hour).UnixNano()
	for first := 0; first < defaultMaxSeries+excess; first += batch {
		var lines []byte
		for i := first; i < first+batch; i++ {
			lines = fmt.Appendf(lines, "requests,region=r%d,visitor=v%d n=1i %d\n", i%8, i, now)
		}
		err := l.http.Post(context.Background(), "/write?db=bench", lines)
		refusal, ok := errors.AsType[*hostmetrics.StatusError](err)
		if err != nil && (first < defaultMaxSeries || !ok || !strings.Contains(refusal.Body, `tag \"visitor\"`)) {
			return 0, 0, fmt.Errorf("write the series from %d: %w", first, err)
		}
	}
	n, err := l.queryCount("SELECT count(*) FROM bench.requests")
	return float64(n), defaultMaxSeries, err
}
