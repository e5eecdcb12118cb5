// Package hostmetrics generates the processor metrics of a fleet of hosts, and writes them to a
// server that accepts InfluxDB's line protocol.
//
// The data has the shape of the cpu-only case of the Time Series Benchmark Suite: the measurement
// cpu has 10 tags, and 10 integer fields that walk randomly between 0 and 100. The same Load always
// generates the same lines.
package hostmetrics

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/backoff"
)

// Interval is the time between two points of a host.
const Interval = 10 * time.Second

// Fields are the names of the fields.
var Fields = [...]string{
	"usage_user", "usage_system", "usage_idle", "usage_nice", "usage_iowait",
	"usage_irq", "usage_softirq", "usage_steal", "usage_guest", "usage_guest_nice",
}

// retryTimeout is how long a batch is repeated while the server reports a temporary failure.
const retryTimeout = 30 * time.Second

// Server is the HTTP interface of a database.
type Server struct {
	// URL has the scheme, the host and the port.
	URL            string
	User, Password string
	Client         *http.Client
}

// StatusError is a response that reports a failure.
type StatusError struct {
	Status int
	Body   string
}

// Error returns the status and the body.
func (e *StatusError) Error() string {
	return fmt.Sprintf("%d %s: %s", e.Status, http.StatusText(e.Status), e.Body)
}

// Post sends a body to a path, and repeats it while the server responds with status 503.
func (s *Server) Post(ctx context.Context, path string, body []byte) error {
	for attempt, began := 0, time.Now(); ; attempt++ {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+path, bytes.NewReader(body))
		if err != nil {
			return err
		}
		if s.User != "" {
			req.SetBasicAuth(s.User, s.Password)
		}
		resp, err := s.Client.Do(req)
		if err != nil {
			return err
		}
		text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
		resp.Body.Close()
		switch {
		case resp.StatusCode/100 == 2:
			return err
		case resp.StatusCode != http.StatusServiceUnavailable || time.Since(began) > retryTimeout:
			return &StatusError{resp.StatusCode, string(bytes.TrimSpace(text))}
		case !backoff.Sleep(ctx, backoff.Delay(attempt, 50*time.Millisecond, time.Second)):
			return ctx.Err()
		}
	}
}

// Load describes the lines to generate and how they are sent. All numbers must be positive.
type Load struct {
	Hosts int
	// Each host has Steps points, the first one at Start.
	Start time.Time
	Steps int
	// Clients write concurrently. Each has its own hosts, and sends BatchLines lines per request.
	Clients, BatchLines int
}

// Rows returns the number of lines.
func (l Load) Rows() int64 { return int64(l.Hosts) * int64(l.Steps) }

// Write sends all lines to a path of the server, and adds the acknowledged lines to written.
func (l Load) Write(ctx context.Context, to *Server, path string, written *atomic.Int64) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	send := func(batch []byte, lines int) error {
		err := to.Post(ctx, path, batch)
		if err == nil {
			written.Add(int64(lines))
		}
		return err
	}
	var clients sync.WaitGroup
	for client := range min(l.Clients, l.Hosts) {
		clients.Go(func() {
			if err := l.generate(client, send); err != nil {
				fail(err)
			}
		})
	}
	clients.Wait()
	return context.Cause(ctx)
}

// generate passes the lines of one client to send, in the order of their times.
func (l Load) generate(client int, send func(batch []byte, lines int) error) error {
	var hosts []host
	for id := client; id < l.Hosts; id += l.Clients {
		hosts = append(hosts, newHost(id))
	}
	var batch, timestamp []byte
	lines := 0
	for step := range l.Steps {
		timestamp = strconv.AppendInt(timestamp[:0], l.Start.Add(time.Duration(step)*Interval).UnixNano(), 10)
		for i := range hosts {
			batch = hosts[i].appendLine(batch, timestamp)
			if lines++; lines == l.BatchLines || step == l.Steps-1 && i == len(hosts)-1 {
				if err := send(batch, lines); err != nil {
					return err
				}
				batch, lines = batch[:0], 0
			}
		}
	}
	return nil
}

// HostName returns the value of the tag hostname for the host with a number.
func HostName(id int) string { return "host_" + strconv.Itoa(id) }

type host struct {
	key    string // the measurement and the tags
	random rand.PCG
	values [len(Fields)]int8
}

func newHost(id int) host {
	h := host{random: *rand.NewPCG(uint64(id), 0)}
	random := rand.New(&h.random)
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	region := pick("us-east", "us-west", "eu-west", "eu-central", "ap-south", "ap-north")
	h.key = fmt.Sprintf("cpu,hostname=%s,region=%s,datacenter=%s-%s,rack=%d,os=%s,arch=%s,team=%s,service=%d,service_version=%d,service_environment=%s",
		HostName(id), region, region, pick("a", "b", "c"), random.IntN(100), pick("debian", "ubuntu", "alpine"), pick("amd64", "arm64"),
		pick("web", "data", "search", "billing"), random.IntN(20), random.IntN(2), pick("production", "staging", "test"))
	for i := range h.values {
		h.values[i] = int8(random.IntN(101))
	}
	return h
}

// steps are the equally likely changes of a value. They approximate a standard normal distribution.
var steps = [16]int8{-2, -1, -1, -1, -1, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2}

func (h *host) appendLine(dst, timestamp []byte) []byte {
	dst = append(dst, h.key...)
	bits, separator := h.random.Uint64(), byte(' ')
	for i, name := range Fields {
		h.values[i] = min(max(h.values[i]+steps[bits%16], 0), 100)
		dst = append(append(append(dst, separator), name...), '=')
		dst = append(strconv.AppendInt(dst, int64(h.values[i]), 10), 'i')
		bits, separator = bits/16, ','
	}
	return append(append(append(dst, ' '), timestamp...), '\n')
}
