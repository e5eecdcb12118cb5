package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/sql/series/hostmetrics"
	"nodedb.internal/services/testkit/peer"
)

func loopbackAddr(o *owner) string { return fmt.Sprint("127.0.0.1:", peer.Port(o)) }

func newSeriesServer(addr string) *hostmetrics.Server {
	return &hostmetrics.Server{URL: "http://" + addr, Client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: seriesClients}}}
}

func (s *seriesTrio) startNodeDB(o *owner) error {
	pg, ilp := loopbackAddr(o), loopbackAddr(o)
	process, err := startNodeDB(o.TempDir(), "--pg-addr", pg, "--ilp-addr", ilp)
	if err != nil {
		return err
	}
	o.Cleanup(process.stop)
	s.ours = newSeriesServer(ilp)
	s.ours.User, s.ours.Password = "nodedb", "bench"
	for i := range s.sql {
		conn, err := pgx.Connect(context.Background(), "postgres://nodedb:bench@"+pg+"/nodedb?sslmode=disable")
		if err != nil {
			return err
		}
		s.sql[i] = conn
		o.Cleanup(func() { conn.Close(context.Background()) })
	}
	return nil
}

// startInfluxDB starts InfluxDB 1 with its default of syncing the log before it acknowledges a write.
func startInfluxDB(o *owner) (*hostmetrics.Server, error) {
	dir, addr := o.TempDir(), loopbackAddr(o)
	config := filepath.Join(dir, "influxdb.conf")
	err := os.WriteFile(config, fmt.Appendf(nil, `reporting-enabled = false
reporting-disabled = true
bind-address = %q
[meta]
dir = "%[2]s/meta"
[data]
dir = "%[2]s/data"
wal-dir = "%[2]s/wal"
[monitor]
store-enabled = false
[http]
bind-address = %[3]q
log-enabled = false
`, loopbackAddr(o), dir, addr), 0o600)
	if err != nil {
		return nil, err
	}
	return startSeriesPeer(o, "influxdb", addr, "/ping", "influxd", "-config", config)
}

// startVictoriaMetrics turns the response cache off, because the benchmarks repeat their queries.
func startVictoriaMetrics(o *owner) (*hostmetrics.Server, error) {
	addr := loopbackAddr(o)
	return startSeriesPeer(o, "victoria-metrics", addr, "/health", "victoria-metrics",
		"-storageDataPath", o.TempDir(), "-httpListenAddr", addr, "-retentionPeriod", "100y", "-search.disableCache")
}

// startSeriesPeer runs a program of a Debian package, and waits until it answers at healthPath.
func startSeriesPeer(o *owner, debian, addr, healthPath, program string, args ...string) (*hostmetrics.Server, error) {
	if _, err := exec.LookPath(program); err != nil {
		return nil, skipped(program + " is missing (Debian: " + debian + ")")
	}
	cmd := exec.Command(program, args...)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	o.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	server := newSeriesServer(addr)
	for until := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if _, err := fetchPath(server, healthPath); err == nil {
			return server, nil
		} else if time.Now().After(until) {
			return nil, fmt.Errorf("%s did not become ready: %w", program, err)
		}
	}
}

func fetchPath(server *hostmetrics.Server, path string) (string, error) {
	resp, err := server.Client.Get(server.URL + path)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode/100 != 2 {
		err = fmt.Errorf("GET %.100s: %s: %.200s", path, resp.Status, text)
	}
	return string(text), err
}

// victoriaBytesPerValue returns the size of VictoriaMetrics's data and index, after it has merged its parts.
func (s *seriesTrio) victoriaBytesPerValue() (float64, error) {
	if _, err := fetchPath(s.victoria, "/internal/force_merge"); err != nil {
		return 0, err
	}
	// The merge runs in the background, and the metrics are cached for a second.
	for {
		time.Sleep(1500 * time.Millisecond)
		metrics, err := fetchPath(s.victoria, "/metrics")
		if err != nil || sumSamples(metrics, "vm_active_force_merges") == 0 {
			return sumSamples(metrics, "vm_data_size_bytes") / loadedValues(), err
		}
	}
}

// sumSamples adds up the samples of one metric in Prometheus's text format.
func sumSamples(metrics, name string) (sum float64) {
	for line := range strings.Lines(metrics) {
		if strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ") {
			sample, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			sum += sample
		}
	}
	return sum
}

// bytesPerValue returns the size that NodeDB reports for the collection, with its series records.
func (s *seriesTrio) bytesPerValue() (float64, error) {
	var size int64
	err := s.sql[0].QueryRow(context.Background(), "SELECT pg_total_relation_size('bench.cpu')").Scan(&size)
	return float64(size) / loadedValues(), err
}

// awaitSealing waits until the size of the collection has not changed for seriesSettle.
func (s *seriesTrio) awaitSealing() error {
	var last float64
	for changed := time.Now(); time.Since(changed) < *seriesSettle; time.Sleep(time.Second) {
		size, err := s.bytesPerValue()
		if err != nil {
			return err
		}
		if size != last {
			last, changed = size, time.Now()
		}
	}
	return nil
}
