package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"nodedb.internal/services/testkit/peer"
)

var (
	largeKeys   = flag.Int("large-keys", 10_000_000, "number of keys in the redis-large/ benchmarks")
	largeList   = flag.Int("large-list", 1_000_000, "length of the list in the redis-large/ benchmarks")
	largeMemory = flag.Int("large-memory", 1024, "--kv-memory of redis-large/, in MiB")
)

const largeValue = 100 // bytes

// large is a fixture with one NodeDB process whose keys do not fit in its memory.
type large struct {
	fixture
	keyServer
	dir, metrics string
	process      *server
	empty        float64 // resident memory in MB before any key was loaded
}

func init() {
	l := &large{}
	l.start = l.open
	// The numbers in the names fix the order, so that memory is measured before the first restart.
	for i, b := range []struct {
		name, unit, reference string
		atMost                float64
		round                 func() (ours, reference float64, err error)
	}{
		{"key-bytes", "MB", "half of --kv-memory", 1, l.keyBytes},
		{"resident", "MB", "the empty process", 0, l.residentMemory},
		{"get-after-kill", "ms", "1000 ms", 30, l.afterEnd(syscall.SIGKILL, l.getRandomKey)},
		{"get-after-stop", "ms", "1000 ms", 30, l.afterEnd(syscall.SIGTERM, l.getRandomKey)},
		{"dbsize-after-kill", "ms", "1000 ms", 30, l.afterEnd(syscall.SIGKILL, l.checkKeyCount)},
		{"wait-list-pushed", "ms", "100 ms", 1, l.longestWait(l.deleteList, l.pushList)},
		{"wait-list-loaded", "ms", "100 ms", 1, l.longestWait(l.coldList, l.loadList)},
		{"wait-list-read", "ms", "100 ms", 1, l.longestWait(l.newList, l.readList)},
		{"wait-list-popped", "ms", "100 ms", 1, l.longestWait(l.newList, l.popList)},
		{"wait-list-deleted", "ms", "100 ms", 1, l.longestWait(l.newList, l.deleteList)},
	} {
		register(Benchmark{
			Name: fmt.Sprintf("redis-large/%02d-%s", i+1, b.name), Unit: b.unit, Reference: b.reference, AtMost: b.atMost,
			With: &l.fixture, Start: func(string) (Run, error) { return Run{Round: b.round}, nil },
		})
	}
}

func (l *large) open(o *owner) (err error) {
	addr := func() string { return fmt.Sprint("127.0.0.1:", peer.Port(o)) }
	l.dir, l.addr, l.metrics, l.password = o.TempDir(), addr(), addr(), "bench"
	if err := l.launch(); err != nil {
		return err
	}
	o.Cleanup(func() { l.process.stop() })
	if l.empty, _, err = residentMB(l.process.pid); err != nil {
		return err
	}
	return l.fillKeys(*largeKeys, largeValue)
}

func (l *large) launch() error {
	s, err := startNodeDB(l.dir, "--resp-addr", l.addr, "--metrics", l.metrics, "--kv-memory", fmt.Sprint(*largeMemory, "MiB"))
	if err == nil {
		l.process = s
	}
	return err
}

// stopWithSignal ends the process with a signal and waits until it has exited.
func (l *large) stopWithSignal(s syscall.Signal) error {
	if s != syscall.SIGTERM { // stop sends SIGTERM itself
		if err := syscall.Kill(l.process.pid, s); err != nil {
			return err
		}
	}
	l.process.stop()
	return nil
}

func (l *large) keyBytes() (mb, limit float64, err error) {
	r, err := http.Get("http://" + l.metrics + "/metrics")
	if err != nil {
		return 0, 0, err
	}
	defer r.Body.Close()
	page, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, 0, err
	}
	_, rest, _ := strings.Cut(string(page), `nodedb_queue_length{queue="storage_key_bytes"} `)
	if _, err := fmt.Sscan(rest, &mb); err != nil {
		return 0, 0, fmt.Errorf("read storage_key_bytes: %w", err)
	}
	return mb / 1e6, float64(*largeMemory<<20) / 2e6, nil
}

func (l *large) residentMemory() (mb, empty float64, err error) {
	mb, _, err = residentMB(l.process.pid)
	return mb, l.empty, err
}

// expectReply sends a command and checks its reply.
func (l *large) expectReply(want string, args ...string) error {
	got, err := l.sendCommand(args...)
	if err == nil && got != want {
		return fmt.Errorf("%s: got %q, want %q", args, got, want)
	}
	return err
}

func (l *large) getRandomKey() error {
	i := rand.IntN(*largeKeys)
	return l.expectReply(valueOf(i, largeValue), "GET", redisKey(i))
}

func (l *large) checkKeyCount() error { return l.expectReply(strconv.Itoa(*largeKeys), "DBSIZE") }

// afterEnd measures the time from a restart until f returns. The previous process is ended by
// signal s just after it has rewritten a twentieth of the keys.
func (l *large) afterEnd(s syscall.Signal, f func() error) func() (float64, float64, error) {
	return func() (float64, float64, error) {
		if err := cmp.Or(l.fillKeys(*largeKeys/20, largeValue), l.stopWithSignal(s)); err != nil {
			return 0, 0, err
		}
		began := time.Now()
		err := cmp.Or(l.launch(), f())
		return float64(time.Since(began).Microseconds()) / 1e3, 1000, err
	}
}

const listElement = "sixteen bytes..."

func (l *large) deleteList() error { return l.execCommand("DEL", "list") }
func (l *large) pushList() error   { return l.pushElements("list", listElement, *largeList) }
func (l *large) loadList() error {
	return l.expectReply(listElement, "LINDEX", "list", strconv.Itoa(*largeList/2))
}
func (l *large) readList() error { return l.expectReply(listElement, "LRANGE", "list", "0", "-1") }
func (l *large) newList() error  { return cmp.Or(l.deleteList(), l.pushList()) }

// coldList creates a list that is only on disk. DBSIZE waits for the startup scan of the keys, so
// that the scan is not measured.
func (l *large) coldList() error {
	return cmp.Or(l.newList(), l.stopWithSignal(syscall.SIGTERM), l.launch(), l.execCommand("DBSIZE"))
}

// popList pops half of the list, 1,000 elements at a time.
func (l *large) popList() error {
	return l.sendInBatches(*largeList/2, []string{"RPOP", "list", "1000"}, func(args []string, _ int) []string { return args })
}

// longestWait measures the highest latency of one client's sequential GETs while another client
// runs f.
func (l *large) longestWait(before, f func() error) func() (float64, float64, error) {
	return func() (float64, float64, error) {
		if err := before(); err != nil {
			return 0, 0, err
		}
		c, err := l.dial()
		if err != nil {
			return 0, 0, err
		}
		defer c.Close()
		get := []string{"GET", redisKey(0)}
		_, err = sendCommands(c, get) // load the key into memory
		var over atomic.Bool
		done := make(chan error, 1)
		go func() {
			done <- f()
			over.Store(true)
		}()
		var longest time.Duration
		for last := false; !last && err == nil; {
			last = over.Load()
			began := time.Now()
			_, err = sendCommands(c, get)
			longest = max(longest, time.Since(began))
		}
		return float64(longest.Microseconds()) / 1e3, 100, cmp.Or(<-done, err)
	}
}
