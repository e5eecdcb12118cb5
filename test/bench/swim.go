package main

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/rpc/pki"
)

const (
	listName = "memberlist, same settings"
	// herdSize is the number of members of each implementation. Each member is a process.
	herdSize = 16
	// herdTimeout is how long the members may take to agree on each other's state.
	herdTimeout = 2 * time.Minute
	// idleTime is how long each round measures the members' traffic.
	idleTime = 15 * time.Second
)

// quietEnv disables the heartbeats of the members' connections, so that all packets come from the
// failure detector.
const quietEnv = "NODEDB_BENCH_QUIET"

// herds holds clusters of both implementations, which run concurrently. The members of idle are
// left alone, and those of fated are killed or starved.
var herds struct {
	idle, fated struct {
		fixture
		both [2]*herd // NodeDB's members, then the reference's
	}
}

func init() {
	herds.idle.start = func(o *owner) (err error) {
		herds.idle.both, err = startHerds(o, quietEnv+"=1")
		time.Sleep(herdSize * swim.DefaultConfig().Interval) // let each member probe, and so connect to, every other
		return err
	}
	herds.fated.start = func(o *owner) (err error) {
		herds.fated.both, err = startHerds(o)
		return err
	}
	idle, fates, starved := shareRounds(idleRound), shareRounds(killRound), shareRounds(starveRound)
	add := func(name, unit string, of func(herdResult) float64, with *fixture, round func(int) ([2]herdResult, error)) {
		register(Benchmark{Name: "swim/" + name, Unit: unit, Reference: listName, AtMost: 1, With: with, Start: func(string) (Run, error) {
			n := -1
			return Run{Round: func() (float64, float64, error) {
				n++
				f, err := round(n)
				return of(f[0]), of(f[1]), err
			}}, nil
		}})
	}
	add("idle-messages", "1/s", func(f herdResult) float64 { return f.messages }, &herds.idle.fixture, idle)
	add("idle-payload", "B/s", func(f herdResult) float64 { return f.payload }, &herds.idle.fixture, idle)
	add("idle-wire", "B/s", func(f herdResult) float64 { return f.wire }, &herds.idle.fixture, idle)
	add("killed-first-knows", "s", func(f herdResult) float64 { return f.first }, &herds.fated.fixture, fates)
	add("killed-all-know", "s", func(f herdResult) float64 { return f.all }, &herds.fated.fixture, fates)
	// Add one to the counts, because a count of zero would give no ratio.
	add("starved-well-dead", "+1", func(f herdResult) float64 { return f.well + 1 }, &herds.fated.fixture, starved)
	add("starved-slow-dead", "+1", func(f herdResult) float64 { return f.slow + 1 }, &herds.fated.fixture, starved)
}

// herdResult holds one implementation's results for a round: the traffic per member and second,
// the time until the first and the last member detected a death, and how often a healthy or a slow
// member was wrongly declared dead.
type herdResult struct{ messages, payload, wire, first, all, well, slow float64 }

// shareRounds lets several benchmarks report different results from the same rounds.
func shareRounds(round func() ([2]herdResult, error)) func(n int) ([2]herdResult, error) {
	var done [][2]herdResult
	return func(n int) ([2]herdResult, error) {
		for len(done) <= n {
			f, err := round()
			if err != nil {
				return f, err
			}
			done = append(done, f)
		}
		return done[n], nil
	}
}

// atOnce runs f on both implementations concurrently.
func atOnce(both [2]*herd, f func(*herd) (herdResult, error)) (figures [2]herdResult, err error) {
	var wg sync.WaitGroup
	var errs [2]error
	for i, h := range both {
		wg.Go(func() { figures[i], errs[i] = f(h) })
	}
	wg.Wait()
	for _, e := range errs {
		if e != nil {
			err = e
		}
	}
	return figures, err
}

func idleRound() ([2]herdResult, error) {
	return atOnce(herds.idle.both, func(h *herd) (herdResult, error) {
		before, began := h.totalTraffic(), time.Now()
		time.Sleep(idleTime)
		after, each := h.totalTraffic(), herdSize*time.Since(began).Seconds()
		return herdResult{
			messages: float64(after.messages-before.messages) / each,
			payload:  float64(after.payload-before.payload) / each, wire: float64(after.wire-before.wire) / each,
		}, nil
	})
}

// killRound kills one member and restarts it once all others have detected its death.
func killRound() ([2]herdResult, error) {
	return atOnce(herds.fated.both, func(h *herd) (f herdResult, err error) {
		victim := h.members[h.killed%herdSize]
		h.killed++
		killed := time.Now()
		victim.kill()
		dead := func(by int) func() bool {
			return func() bool {
				return h.countViews(func(_, who, is string) bool { return who == victim.name && is != alive }) >= by
			}
		}
		if err = h.waitUntil("one member knows of a death", dead(1)); err != nil {
			return f, err
		}
		f.first = time.Since(killed).Seconds()
		if err = h.waitUntil("all members know of a death", dead(herdSize-1)); err != nil {
			return f, err
		}
		f.all = time.Since(killed).Seconds()
		if err = victim.start(); err != nil {
			return f, err
		}
		return f, h.joinAll()
	})
}

// To starve members, a quarter of them are suspended and only run briefly at intervals.
const (
	starveTime = 40 * time.Second
	starveStop = 3 * time.Second
	starveRun  = 100 * time.Millisecond
)

// starveRound counts how often live members are declared dead.
func starveRound() ([2]herdResult, error) {
	return atOnce(herds.fated.both, func(h *herd) (f herdResult, err error) {
		slow := h.members[:herdSize/4]
		h.resetDeaths()
		var wg sync.WaitGroup
		end := time.Now().Add(starveTime)
		for i, m := range slow {
			wg.Go(func() {
				time.Sleep(starveStop * time.Duration(i) / time.Duration(len(slow)))
				for time.Now().Before(end) {
					m.cmd.Process.Signal(syscall.SIGSTOP)
					time.Sleep(starveStop)
					m.cmd.Process.Signal(syscall.SIGCONT)
					time.Sleep(starveRun)
				}
			})
		}
		wg.Wait()
		err = h.joinAll()
		h.mu.Lock()
		defer h.mu.Unlock()
		for _, m := range h.members {
			if slices.Contains(slow, m) {
				f.slow += float64(h.deaths[m.name])
			} else {
				f.well += float64(h.deaths[m.name])
			}
		}
		return f, err
	})
}

var alive = liveness.Alive.String()

// herd is a cluster of members of one implementation.
type herd struct {
	kind    string
	env     []string
	members []*herdMember
	killed  int

	mu      sync.Mutex                   // guards the fields below
	is      map[string]map[string]string // each member's view of the others
	deaths  map[string]int               // how often each member was declared dead
	changed chan struct{}                // closed, and replaced, at each change
}

// herdMember is a member's process.
type herdMember struct {
	h         *herd
	name, dir string
	at        string // its address, which stays the same across restarts
	cmd       *exec.Cmd
	in        io.WriteCloser
	sent      chan traffic
}

func startHerds(o *owner, env ...string) (both [2]*herd, err error) {
	ca, err := pki.NewCA("bench", time.Now())
	if err != nil {
		return both, err
	}
	for i, kind := range []string{kindSwim, kindMemberlist} {
		h := &herd{kind: kind, env: env, is: map[string]map[string]string{}, deaths: map[string]int{}, changed: make(chan struct{})}
		both[i] = h
		for n := range herdSize {
			m := &herdMember{h: h, name: fmt.Sprintf("m%02d", n), sent: make(chan traffic, 1)}
			m.dir = filepath.Join(o.dir, kind, m.name)
			if err := issueCertificate(ca, m.dir, m.name); err != nil {
				return both, err
			}
			if err := m.start(); err != nil {
				return both, err
			}
			o.Cleanup(m.kill)
			h.members = append(h.members, m)
		}
		if err := h.joinAll(); err != nil {
			return both, err
		}
	}
	return both, nil
}

func (m *herdMember) start() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	m.cmd = exec.Command(self)
	m.cmd.Env = append(append(os.Environ(), serveEnv+"="+m.h.kind+" "+m.dir+" "+m.at), m.h.env...)
	m.cmd.Stderr = os.Stderr
	if m.in, err = m.cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := m.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := m.cmd.Start(); err != nil {
		return err
	}
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		return fmt.Errorf("%s %s did not start", m.h.kind, m.name)
	}
	m.at = strings.TrimPrefix(lines.Text(), "at ")
	go m.readOutput(lines)
	return nil
}

// readOutput processes the member's output until it exits.
func (m *herdMember) readOutput(lines *bufio.Scanner) {
	for lines.Scan() {
		var who, state string
		var t traffic
		if n, _ := fmt.Sscanf(lines.Text(), "is %s %s", &who, &state); n == 2 {
			m.h.recordState(m.name, who, state)
		} else if n, _ := fmt.Sscanf(lines.Text(), "sent %d %d %d", &t.messages, &t.payload, &t.wire); n == 3 {
			m.sent <- t
		}
	}
}

func (m *herdMember) kill() {
	m.cmd.Process.Kill()
	m.cmd.Wait()
	m.h.mu.Lock()
	defer m.h.mu.Unlock()
	delete(m.h.is, m.name)
}

func (h *herd) recordState(by, who, state string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.is[by] == nil {
		h.is[by] = map[string]string{}
	}
	h.is[by][who] = state
	if state != alive {
		h.deaths[who]++
	}
	close(h.changed)
	h.changed = make(chan struct{})
}

// resetDeaths resets the death counts.
func (h *herd) resetDeaths() {
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.deaths)
}

// countViews returns the number of (observer, member, state) triples that satisfy fits.
func (h *herd) countViews(fits func(by, who, state string) bool) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for by, of := range h.is {
		for who, state := range of {
			if fits(by, who, state) {
				n++
			}
		}
	}
	return n
}

// joinAll sends every member the others' addresses, and waits until each sees all others as alive.
func (h *herd) joinAll() error {
	var where []string
	for _, m := range h.members {
		where = append(where, m.name+"="+m.at)
	}
	for _, m := range h.members {
		fmt.Fprintln(m.in, strings.Join(where, " "))
	}
	n := len(h.members)
	return h.waitUntil("all members know each other", func() bool {
		return h.countViews(func(_, _, state string) bool { return state == alive }) == n*(n-1)
	})
}

// waitUntil waits until fits returns true, and checks it whenever a member's view changes.
func (h *herd) waitUntil(what string, fits func() bool) error {
	timer := time.NewTimer(herdTimeout)
	defer timer.Stop()
	for {
		h.mu.Lock()
		changed := h.changed
		h.mu.Unlock()
		if fits() {
			return nil
		}
		select {
		case <-changed:
		case <-timer.C:
			return fmt.Errorf("%s: timed out waiting until %s", h.kind, what)
		}
	}
}

// totalTraffic returns the total traffic that all members have sent so far.
func (h *herd) totalTraffic() (all traffic) {
	for _, m := range h.members {
		fmt.Fprintln(m.in)
	}
	for _, m := range h.members {
		t := <-m.sent
		all.messages, all.payload, all.wire = all.messages+t.messages, all.payload+t.payload, all.wire+t.wire
	}
	return all
}
