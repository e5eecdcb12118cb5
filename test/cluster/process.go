package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"

	"nodedb.internal/services/base/clock"
)

// Process is one process of a cluster.
type Process struct {
	Role, Name, Dir string

	c                                *Cluster
	control, transport, metrics, sql int      // ports
	resp                             int      // the port for Redis clients
	proxy                            *proxy   // nil if Config.Direct is set
	disk                             bool     // Dir is a mounted tmpfs
	line                             []string // overrides the default command line for its role

	mu    sync.Mutex // guards the fields below
	run   *Run
	lines []string // the last maxLines output lines, across restarts
}

const maxLines = 2000

// mustRun runs a nodedb command and fails the test if the command fails.
func (c *Cluster) mustRun(args ...string) string {
	c.t.Helper()
	out, err := exec.Command(c.bin, args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("nodedb %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Nodedb runs a nodedb command and returns its combined output.
func (c *Cluster) Nodedb(args ...string) (string, error) {
	out, err := exec.Command(c.bin, args...).CombinedOutput()
	return string(out), err
}

// Control is the address of the control interface.
func (p *Process) Control() string { return fmt.Sprintf("127.0.0.1:%d", p.control) }

// Transport returns the address at which other processes call this one. That is the proxy's address
// if there is a proxy.
func (p *Process) Transport() string {
	if p.proxy != nil {
		return p.proxy.Addr()
	}
	return fmt.Sprintf("127.0.0.1:%d", p.transport)
}

// PID returns the ID of the currently running process. It is not meaningful for a container.
func (p *Process) PID() int { return p.currentRun().cmd.Process.Pid }

// SQL is the address for PostgreSQL clients.
func (p *Process) SQL() string { return fmt.Sprintf("127.0.0.1:%d", p.sql) }

// Redis returns the address for Redis clients.
func (p *Process) Redis() string { return fmt.Sprintf("127.0.0.1:%d", p.resp) }

// Metrics returns the address of the health, metrics and pprof endpoints.
func (p *Process) Metrics() string { return fmt.Sprintf("127.0.0.1:%d", p.metrics) }

func (p *Process) launch() {
	p.c.t.Helper()
	env := append([]string{"NODEDB_PASSWORD=" + Password, "NODEDB_LOG_LEVEL=info"}, p.c.cfg.Env...)
	if d := p.c.cfg.Clocks[p.Name]; d != 0 {
		env = append(env, clock.OffsetVariable+"="+d.String())
	}
	var r *Run
	var err error
	if clusterMode(p.c.t) == containers {
		r, err = launchContainer(fmt.Sprintf("nodedb-test-%d-%s", p.control, p.Name), p.c.dir, env, p.recordLine, p.c.commandLine(p)...)
	} else {
		r, err = Launch(p.c.bin, env, p.recordLine, p.c.commandLine(p)...)
	}
	if err != nil {
		p.c.t.Fatal(err)
	}
	p.mu.Lock()
	p.run = r
	p.mu.Unlock()
}

func (p *Process) recordLine(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line)
	if n := len(p.lines) - maxLines; n > 0 {
		p.lines = p.lines[n:]
	}
}

func (p *Process) logTail(n int) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines[max(0, len(p.lines)-n):], "\n")
}

func (p *Process) currentRun() *Run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.run
}

// AwaitReady waits until the process reports that it is ready.
func (p *Process) AwaitReady() {
	p.c.t.Helper()
	if err := p.currentRun().AwaitReady(); err != nil {
		p.c.t.Fatalf("%s: %v\n%s", p.Name, err, p.logTail(20))
	}
}

// Kill simulates a crash with SIGKILL.
func (p *Process) Kill() { p.currentRun().Kill() }

// Stop shuts the process down gracefully and waits until it has exited.
func (p *Process) Stop() {
	p.c.t.Helper()
	if err := p.currentRun().Stop(); err != nil {
		p.c.t.Fatalf("%s: %v\n%s", p.Name, err, p.logTail(20))
	}
}

// Pause suspends the process with SIGSTOP until Resume is called.
func (p *Process) Pause() { p.signal(syscall.SIGSTOP) }

// Resume continues a paused process.
func (p *Process) Resume() { p.signal(syscall.SIGCONT) }

func (p *Process) signal(s syscall.Signal) {
	p.c.t.Helper()
	if err := p.currentRun().signal(s); err != nil {
		p.c.t.Errorf("%s: signal %v: %v", p.Name, s, err)
	}
}

// Start restarts the process with its existing data and waits until it is ready.
func (p *Process) Start() {
	p.c.t.Helper()
	p.launch()
	p.AwaitReady()
}

// Wipe deletes the data directory of a stopped process.
func (p *Process) Wipe() {
	p.c.t.Helper()
	if err := os.RemoveAll(p.Dir); err != nil {
		p.c.t.Fatal(err)
	}
}

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.currentRun().done }

// killAtCleanup kills the process at the end of a test.
func (p *Process) killAtCleanup() {
	if r := p.currentRun(); r != nil {
		r.Kill()
	}
}
