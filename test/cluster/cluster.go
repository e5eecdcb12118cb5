package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/peer"
)

// Password is the password of the initial user.
const Password = "sesame"

// Config describes a cluster. The zero Config has one membership process, three storage processes,
// one gateway and one frontend.
type Config struct {
	Members, Storage, Gateways, Frontends int
	// Nodes is the number of processes that run all services. If it is set, the cluster has no other
	// processes.
	Nodes int
	// Shards is the number of shards. The default is 4.
	Shards int
	// Args holds extra command-line arguments by role.
	Args map[string][]string
	// Env is added to the environment of all processes.
	Env []string
	// Clocks holds the offset of each process's clock, by process name.
	Clocks map[string]time.Duration
	// Disk, if not 0, gives each storage process its own disk of this many bytes, which FillDisk can
	// fill. The disk is a tmpfs, so it needs root and uses memory as it fills. The test is skipped
	// if it cannot be mounted.
	Disk int64
	// Data is the directory of a stopped cluster from an earlier Start, with its certificates and
	// one data directory per process. If it is set, that cluster is restarted.
	Data string
	// Direct omits the proxies between processes, so that they do not affect measurements. Such a
	// cluster cannot be partitioned.
	Direct bool
}

func (c Config) withDefaults() Config {
	or := func(p *int, def int) {
		if *p == 0 {
			*p = def
		}
	}
	if c.Nodes > 0 {
		c.Members, c.Storage, c.Gateways, c.Frontends = c.Nodes, c.Nodes, c.Nodes, c.Nodes
	}
	or(&c.Members, 1)
	or(&c.Storage, 3)
	or(&c.Gateways, 1)
	or(&c.Frontends, 1)
	or(&c.Shards, 4)
	return c
}

// The roles of processes.
const (
	Membership = "membership"
	Storage    = "storage"
	Gateway    = "gateway"
	Frontend   = "frontend"
	Node       = "node" // all roles in one process
)

// Cluster is a running cluster.
type Cluster struct {
	t     testing.TB
	cfg   Config
	dir   string
	certs string
	bin   string

	mu        sync.Mutex // guards processes and cuts
	processes []*Process
	cuts      map[[2]string]bool // keyed by {from, to}
}

// Start starts a cluster and waits until it is ready. The cluster stops when the test ends.
func Start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	bin, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{t: t, cfg: cfg.withDefaults(), dir: cfg.Data, bin: bin, cuts: map[[2]string]bool{}}
	if c.dir == "" {
		c.dir = t.TempDir()
	}
	c.certs = filepath.Join(c.dir, "certs")
	t.Cleanup(c.close)
	if cfg.Data == "" {
		c.mustRun("certs", "init", "--out", c.certs)
	}
	c.createProcesses()
	for _, p := range c.All() {
		p.launch()
	}
	for _, p := range c.All() {
		p.AwaitReady()
	}
	return c
}

// createProcesses creates the configured processes, without starting them.
func (c *Cluster) createProcesses() {
	add := func(role string, n int) {
		for i := range n {
			c.processes = append(c.processes, c.newProcess(role, fmt.Sprintf("%s-%d", role, i+1)))
		}
	}
	if c.cfg.Nodes > 0 {
		add(Node, c.cfg.Nodes)
		return
	}
	add(Membership, c.cfg.Members)
	add(Storage, c.cfg.Storage)
	add(Gateway, c.cfg.Gateways)
	add(Frontend, c.cfg.Frontends)
}

func (c *Cluster) newProcess(role, name string) *Process {
	p := &Process{
		c: c, Role: role, Name: name, Dir: filepath.Join(c.dir, name),
		control: peer.Port(c.t), transport: peer.Port(c.t), metrics: peer.Port(c.t),
	}
	if role == Frontend || role == Node {
		p.sql, p.resp = peer.Port(c.t), peer.Port(c.t)
	}
	if (role == Storage || role == Node) && c.cfg.Disk > 0 {
		p.mountDisk(c.cfg.Disk)
	}
	if !c.cfg.Direct {
		p.proxy = newProxy(c, p)
	}
	return p
}

// Add starts one more process of a role and waits until it is ready.
func (c *Cluster) Add(role string) *Process {
	c.t.Helper()
	p := c.newProcess(role, fmt.Sprintf("%s-%d", role, len(c.Of(role))+1))
	c.mu.Lock()
	c.processes = append(c.processes, p)
	c.mu.Unlock()
	p.launch()
	p.AwaitReady()
	return p
}

// All returns all processes, with the membership processes first.
func (c *Cluster) All() []*Process {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*Process(nil), c.processes...)
}

// Of returns the processes that have a role, including nodes that have all roles.
func (c *Cluster) Of(role string) (ps []*Process) {
	for _, p := range c.All() {
		if p.Role == role || p.Role == Node {
			ps = append(ps, p)
		}
	}
	return ps
}

// Named returns the process with the given name.
func (c *Cluster) Named(name string) *Process {
	for _, p := range c.All() {
		if p.Name == name {
			return p
		}
	}
	c.t.Fatalf("there is no process %s", name)
	return nil
}

// DSN is the URL with which drivers connect to the frontends.
func (c *Cluster) DSN() string {
	var hosts []string
	for _, p := range c.Of(Frontend) {
		hosts = append(hosts, p.SQL())
	}
	return fmt.Sprintf("postgres://nodedb:%s@%s/nodedb?sslmode=disable&connect_timeout=10", Password, strings.Join(hosts, ","))
}

// Pool returns a pool of up to n connections to the frontends.
func (c *Cluster) Pool(n int) *pgxpool.Pool {
	c.t.Helper()
	cfg, err := pgxpool.ParseConfig(c.DSN())
	if err != nil {
		c.t.Fatal(err)
	}
	cfg.MaxConns = int32(n)
	p, err := pgxpool.NewWithConfig(context.Background(), cfg)
	if err != nil {
		c.t.Fatal(err)
	}
	return p
}

// CutOneWay drops all datagrams in one direction between two processes.
func (c *Cluster) CutOneWay(from, to *Process) {
	c.t.Helper()
	if c.cfg.Direct {
		c.t.Fatal("a cluster with Config.Direct cannot be partitioned")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cuts[[2]string{from.Name, to.Name}] = true
}

// Cut partitions a from b, in both directions.
func (c *Cluster) Cut(a, b *Process) {
	c.CutOneWay(a, b)
	c.CutOneWay(b, a)
}

// Isolate partitions a process from all others.
func (c *Cluster) Isolate(p *Process) {
	for _, q := range c.All() {
		if q != p {
			c.Cut(p, q)
		}
	}
}

// Heal removes all partitions.
func (c *Cluster) Heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.cuts)
}

func (c *Cluster) isPartitioned(from, to string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cuts[[2]string{from, to}]
}

// processNameByPort returns the name of the process that uses a UDP port, or "" if no process of the cluster
// does.
func (c *Cluster) processNameByPort(port int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.processes {
		if p.transport == port {
			return p.Name
		}
	}
	return ""
}

// commandLine returns a process's command line.
func (c *Cluster) commandLine(p *Process) []string {
	if p.line != nil {
		return p.line
	}
	var join, hosts, members []string
	for _, m := range c.Of(Membership) {
		if m != p {
			join = append(join, m.Control())
		}
		hosts = append(hosts, m.Name+"="+m.Transport())
		members = append(members, m.Name)
	}
	command := p.Role + "-svc"
	if p.Role == Node {
		command = "start"
	}
	args := []string{
		command, "--node", p.Name, "--data", p.Dir, "--certs", c.certs,
		"--control", p.Control(), "--metrics", p.Metrics(), "--advertise", "127.0.0.1",
		"--transport", fmt.Sprintf("127.0.0.1:%d", p.transport), "--advertise-transport", p.Transport(),
		"--join", strings.Join(join, ","), "--hosts", strings.Join(hosts, ","),
	}
	if p.Role == Membership || p.Role == Node {
		args = append(args, "--initial-members", strings.Join(members[:c.cfg.Members], ","),
			"--initial-storage-nodes", fmt.Sprint(c.cfg.Storage), "--initial-shards", fmt.Sprint(c.cfg.Shards))
	}
	if p.sql != 0 {
		args = append(args, "--pg-addr", p.SQL(), "--resp-addr", p.Redis())
	}
	return append(args, c.cfg.Args[p.Role]...)
}

// Certs returns the directory of the cluster's certificates, which includes the CA's key.
func (c *Cluster) Certs() string { return c.certs }

// AdminArgs returns the arguments that `nodedb cluster` commands need to reach the cluster.
func (c *Cluster) AdminArgs() []string {
	return []string{
		"--addr", c.Of(Membership)[0].Control(), "--ca", filepath.Join(c.certs, "ca.crt"),
		"--cert", filepath.Join(c.certs, "admin.crt"), "--key", filepath.Join(c.certs, "admin.key"),
	}
}

func (c *Cluster) close() {
	ps := c.All()
	for i := len(ps) - 1; i >= 0; i-- {
		ps[i].killAtCleanup()
	}
	for _, p := range ps {
		if p.proxy != nil {
			p.proxy.Close()
		}
		p.unmountDisk()
		if d := os.Getenv("NODEDB_TEST_LOGS"); d != "" {
			if err := os.WriteFile(filepath.Join(d, p.Name+".log"), []byte(p.logTail(maxLines)), 0o644); err != nil {
				c.t.Error(err)
			}
		}
		if c.t.Failed() {
			c.t.Logf("== %s\n%s", p.Name, p.logTail(40))
		}
	}
}

// waitTimeout is how long a process may take to become ready on a busy machine.
const waitTimeout = 90 * time.Second
