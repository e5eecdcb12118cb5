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
	resp                             int      // the port for Redis's clients
	proxy                            *proxy   // nil: there are none
	disk                             bool     // Dir is a disk of its own
	line                             []string // its command line, where its role does not say it

	mu    sync.Mutex // guards the fields below
	run   *Run
	lines []string // of all runs, the last maxLines
}

const maxLines = 2000

// must runs a command to its end.
func (c *Cluster) must(args ...string) string {
	c.t.Helper()
	out, err := exec.Command(c.bin, args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("nodedb %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Nodedb runs a command of the binary and returns what it printed.
func (c *Cluster) Nodedb(args ...string) (string, error) {
	out, err := exec.Command(c.bin, args...).CombinedOutput()
	return string(out), err
}

// Control is the address of the control interface.
func (p *Process) Control() string { return fmt.Sprintf("127.0.0.1:%d", p.control) }

// Transport is the address for calls of other processes: that of the proxy, if
// there is one.
func (p *Process) Transport() string {
	if p.proxy != nil {
		return p.proxy.Addr()
	}
	return fmt.Sprintf("127.0.0.1:%d", p.transport)
}

// PID is the number by which the system knows the process that runs now, in no container.
func (p *Process) PID() int { return p.current().cmd.Process.Pid }

// SQL is the address for PostgreSQL clients.
func (p *Process) SQL() string { return fmt.Sprintf("127.0.0.1:%d", p.sql) }

// Redis is the address for Redis's clients.
func (p *Process) Redis() string { return fmt.Sprintf("127.0.0.1:%d", p.resp) }

// Metrics is the address of its health, metrics and pprof.
func (p *Process) Metrics() string { return fmt.Sprintf("127.0.0.1:%d", p.metrics) }

func (p *Process) launch() {
	p.c.t.Helper()
	env := append([]string{"NODEDB_PASSWORD=" + Password, "NODEDB_LOG_LEVEL=info"}, p.c.cfg.Env...)
	if d := p.c.cfg.Clocks[p.Name]; d != 0 {
		env = append(env, clock.OffsetVariable+"="+d.String())
	}
	var r *Run
	var err error
	if mode(p.c.t) == containers {
		r, err = launchContainer(fmt.Sprintf("nodedb-test-%d-%s", p.control, p.Name), p.c.dir, env, p.note, p.c.args(p)...)
	} else {
		r, err = Launch(p.c.bin, env, p.note, p.c.args(p)...)
	}
	if err != nil {
		p.c.t.Fatal(err)
	}
	p.mu.Lock()
	p.run = r
	p.mu.Unlock()
}

func (p *Process) note(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line)
	if n := len(p.lines) - maxLines; n > 0 {
		p.lines = p.lines[n:]
	}
}

func (p *Process) tail(n int) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines[max(0, len(p.lines)-n):], "\n")
}

func (p *Process) current() *Run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.run
}

// AwaitReady waits until the process says that it is ready.
func (p *Process) AwaitReady() {
	p.c.t.Helper()
	if err := p.current().AwaitReady(); err != nil {
		p.c.t.Fatalf("%s: %v\n%s", p.Name, err, p.tail(20))
	}
}

// Kill ends the process as a crash would.
func (p *Process) Kill() { p.current().Kill() }

// Stop asks the process to end, and waits until it has.
func (p *Process) Stop() {
	p.c.t.Helper()
	if err := p.current().Stop(); err != nil {
		p.c.t.Fatalf("%s: %v\n%s", p.Name, err, p.tail(20))
	}
}

// Pause stops the process where it is; Resume lets it go on.
func (p *Process) Pause() { p.signal(syscall.SIGSTOP) }

// Resume ends a Pause.
func (p *Process) Resume() { p.signal(syscall.SIGCONT) }

func (p *Process) signal(s syscall.Signal) {
	p.c.t.Helper()
	if err := p.current().signal(s); err != nil {
		p.c.t.Errorf("%s: signal %v: %v", p.Name, s, err)
	}
}

// Start starts the process again, on the data that it has, and waits until it is
// ready.
func (p *Process) Start() {
	p.c.t.Helper()
	p.launch()
	p.AwaitReady()
}

// Wipe removes the data of a process that does not run.
func (p *Process) Wipe() {
	p.c.t.Helper()
	if err := os.RemoveAll(p.Dir); err != nil {
		p.c.t.Fatal(err)
	}
}

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.current().done }

// end ends the process at the end of a test.
func (p *Process) end() {
	if r := p.current(); r != nil {
		r.Kill()
	}
}
