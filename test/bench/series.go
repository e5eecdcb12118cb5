package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/sql/series/hostmetrics"
)

var (
	seriesHosts = flag.Int("series-hosts", 100, "hosts of the series/ benchmarks")
	seriesRows  = flag.Int("series-rows", 500_000, "rows that each side writes in a round of series/write")
	// NodeDB seals and merges a slice a minute after its last write.
	seriesSettle = flag.Duration("series-settle", 70*time.Second, "how long the size of the loaded series must be stable before series/ measures")
)

const (
	seriesClients = 4
	// seriesSpan is the period that the queried rows cover.
	seriesSpan = 12 * time.Hour
	// bytesPerValueTarget is the most that a sealed value should take.
	bytesPerValueTarget = 1.5
)

var seriesStart = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// seriesTrio is NodeDB, InfluxDB and VictoriaMetrics, all loaded with the same host metrics.
type seriesTrio struct {
	ours, influx, victoria *hostmetrics.Server
	sql                    [seriesClients]*pgx.Conn
	// next is the load that follows the rows written so far.
	next hostmetrics.Load
}

// seriesQuery is a query of the Time Series Benchmark Suite. It aggregates the fields of some hosts
// in buckets of time.
type seriesQuery struct {
	hosts        int // 0 selects all
	span, bucket time.Duration
	// sql has the parameters from and to, and then the hosts. promQL has a pattern of hosts at %s.
	sql, promQL string
}

func init() {
	s := new(seriesTrio)
	with := &fixture{start: s.open}
	const victoria, selection = "VictoriaMetrics", " FROM bench.cpu WHERE time >= $1 AND time < $2"
	query := func(name string, atLeast float64, q seriesQuery) Benchmark {
		return Benchmark{Name: "series/query-" + name, Unit: "op/s", Reference: victoria, AtLeast: atLeast, With: with, Start: s.compareQueries(q)}
	}
	// The benchmarks run in the order of their names, so the writes cannot affect the others.
	register(
		Benchmark{Name: "series/bytes-per-value", Unit: "B", Reference: victoria, With: with, Start: s.compareSizes(s.victoriaBytesPerValue)},
		Benchmark{Name: "series/bytes-per-value-target", Unit: "B", Reference: "the target", AtMost: 1, With: with,
			Start: s.compareSizes(func() (float64, error) { return bytesPerValueTarget, nil })},
		query("single-groupby", 1, seriesQuery{1, time.Hour, time.Minute,
			"SELECT time_bucket('1 minute', time), max(usage_user)" + selection + " AND hostname = $3 GROUP BY 1 ORDER BY 1",
			`max(max_over_time(cpu_usage_user{hostname="%s"}[1m]))`}),
		query("double-groupby", 2, seriesQuery{0, seriesSpan, time.Hour,
			"SELECT time_bucket('1 hour', time), hostname, avg(usage_user)" + selection + " GROUP BY 1, 2 ORDER BY 1, 2",
			`avg(avg_over_time(cpu_usage_user%s[1h])) by (hostname)`}),
		query("cpu-max-all-8", 1, seriesQuery{8, 8 * time.Hour, time.Hour,
			"SELECT time_bucket('1 hour', time), max(" + strings.Join(hostmetrics.Fields[:], "), max(") + ")" + selection +
				" AND hostname IN ($3, $4, $5, $6, $7, $8, $9, $10) GROUP BY 1 ORDER BY 1",
			`max(max_over_time({__name__=~"cpu_(` + strings.Join(hostmetrics.Fields[:], "|") + `)",hostname=~"%s"}[1h])) by (__name__)`}),
		Benchmark{Name: "series/write-influxdb", Unit: "rows/s", Reference: "InfluxDB", AtLeast: 3, With: with, Start: s.compareWrites(&s.influx)},
		Benchmark{Name: "series/write-victoriametrics", Unit: "rows/s", Reference: victoria + ", unsynced", AtLeast: 1, With: with, Start: s.compareWrites(&s.victoria)},
	)
}

func (s *seriesTrio) open(o *owner) (err error) {
	if *seriesHosts < 1 || *seriesRows < *seriesHosts {
		return errors.New("-series-hosts must be between 1 and -series-rows")
	}
	if s.influx, err = startInfluxDB(o); err != nil {
		return err
	}
	if s.victoria, err = startVictoriaMetrics(o); err != nil {
		return err
	}
	if err := s.startNodeDB(o); err != nil {
		return err
	}
	for _, server := range []*hostmetrics.Server{s.ours, s.influx} {
		if err := server.Post(context.Background(), "/query?q=CREATE+DATABASE+bench", nil); err != nil {
			return err
		}
	}
	s.next = hostmetrics.Load{Hosts: *seriesHosts, Start: seriesStart, Clients: seriesClients, BatchLines: 5000}
	load := s.takeLoad(int(seriesSpan / hostmetrics.Interval))
	for _, server := range []*hostmetrics.Server{s.ours, s.influx, s.victoria} {
		if _, err := writeLoad(load, server); err != nil {
			return err
		}
	}
	if err := s.victoria.Post(context.Background(), "/internal/force_flush", nil); err != nil {
		return err
	}
	return s.awaitSealing()
}

// takeLoad returns a load that continues the series of the last one.
func (s *seriesTrio) takeLoad(steps int) hostmetrics.Load {
	load := s.next
	load.Steps, s.next.Start = steps, load.Start.Add(time.Duration(steps)*hostmetrics.Interval)
	return load
}

func writeLoad(load hostmetrics.Load, to *hostmetrics.Server) (rowsPerSecond float64, err error) {
	began := time.Now()
	err = load.Write(context.Background(), to, "/write?db=bench", new(atomic.Int64))
	return float64(load.Rows()) / time.Since(began).Seconds(), err
}

func (s *seriesTrio) compareWrites(reference **hostmetrics.Server) func(string) (Run, error) {
	return func(string) (Run, error) {
		return Run{Round: func() (ours, theirs float64, err error) {
			load := s.takeLoad(*seriesRows / *seriesHosts)
			if ours, err = writeLoad(load, s.ours); err == nil {
				theirs, err = writeLoad(load, *reference)
			}
			return ours, theirs, err
		}}, nil
	}
}

func (s *seriesTrio) compareSizes(reference func() (float64, error)) func(string) (Run, error) {
	return func(string) (Run, error) {
		return Run{Round: func() (ours, theirs float64, err error) {
			if ours, err = s.bytesPerValue(); err == nil {
				theirs, err = reference()
			}
			return ours, theirs, err
		}}, nil
	}
}

// loadedValues returns the number of values that open wrote.
func loadedValues() float64 {
	return float64(*seriesHosts) * float64(seriesSpan/hostmetrics.Interval) * float64(len(hostmetrics.Fields))
}

func (s *seriesTrio) compareQueries(q seriesQuery) func(string) (Run, error) {
	return func(string) (Run, error) {
		return Run{Round: func() (ours, theirs float64, err error) {
			if ours, err = q.measureRate(s.querySQL); err == nil {
				theirs, err = q.measureRate(s.queryVictoria)
			}
			return ours, theirs, err
		}}, nil
	}
}

// measureRate has all clients run the query with random hosts and periods, and returns queries per second.
func (q *seriesQuery) measureRate(run func(q *seriesQuery, client int, from time.Time, hosts []string) error) (float64, error) {
	var clients errgroup.Group
	var done atomic.Int64
	began := time.Now()
	for client := range seriesClients {
		clients.Go(func() error {
			random, hosts := rand.New(rand.NewPCG(uint64(client), 0)), make([]string, q.hosts)
			for ok := true; ok; ok = time.Since(began) < *loadTime {
				for i := range hosts {
					hosts[i] = hostmetrics.HostName(random.IntN(*seriesHosts))
				}
				from := seriesStart.Add(q.bucket * time.Duration(random.IntN(int((seriesSpan-q.span)/q.bucket)+1)))
				if err := run(q, client, from, hosts); err != nil {
					return err
				}
				done.Add(1)
			}
			return nil
		})
	}
	err := clients.Wait()
	return float64(done.Load()) / time.Since(began).Seconds(), err
}

func (s *seriesTrio) querySQL(q *seriesQuery, client int, from time.Time, hosts []string) error {
	args := []any{from, from.Add(q.span)}
	for _, host := range hosts {
		args = append(args, host)
	}
	tag, err := s.sql[client].Exec(context.Background(), q.sql, args...)
	want := int64(q.span / q.bucket)
	if q.hosts == 0 {
		want *= int64(*seriesHosts)
	}
	if err == nil && tag.RowsAffected() != want {
		return fmt.Errorf("got %d rows, want %d: %s", tag.RowsAffected(), want, q.sql)
	}
	return err
}

func (s *seriesTrio) queryVictoria(q *seriesQuery, _ int, from time.Time, hosts []string) error {
	text := fmt.Sprintf(q.promQL, strings.Join(hosts, "|"))
	// PromQL labels a bucket with its end.
	answer, err := fetchPath(s.victoria, fmt.Sprintf("/api/v1/query_range?start=%d&end=%d&step=%d&query=%s",
		from.Add(q.bucket).Unix(), from.Add(q.span).Unix(), q.bucket/time.Second, url.QueryEscape(text)))
	if err == nil && !strings.Contains(answer, `"values":[[`) {
		return fmt.Errorf("VictoriaMetrics returned no values for %s: %.200s", text, answer)
	}
	return err
}
