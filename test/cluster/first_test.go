package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// The commands in the manual turn a standalone server's directory into the first node of a cluster.
// Other processes join it, and in the end the cluster works without it.
func TestADirectoryBecomesACluster(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	bin, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{t: t, cfg: Config{Direct: true}.withDefaults(), dir: t.TempDir(), bin: bin}
	c.certs = filepath.Join(c.dir, "certs")
	t.Cleanup(c.close)
	first := c.newProcess(Membership, "n1")
	first.sql = peer.Port(t)
	c.processes = append(c.processes, first)
	alone := []string{"start", "--data", first.Dir, "--listen", first.SQL(), "--metrics", ""}
	first.line = alone
	first.Start()
	ask(t, first, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	ask(t, first, "INSERT INTO t SELECT i, 'v' FROM generate_series(1, 1000) i")
	first.Stop()

	commands := map[string][]string{} // by role
	for _, line := range commandsUnder(t, "operate/deploy.md", "### Separate services") {
		line = strings.NewReplacer("db1.example.com:7400", first.Control(), "db1.example.com", "127.0.0.1", "--certs certs", "--certs "+c.certs).Replace(line)
		args := strings.Fields(line)[1:]
		commands[strings.TrimSuffix(args[0], "-svc")] = args
	}
	first.line = slices.Concat(commands["start"], alone[1:], []string{"--certs", c.certs, "--control", first.Control(), "--transport", first.Transport()})
	first.Start()
	join := func(role, name string) *Process {
		p := c.newProcess(role, name)
		p.line = slices.Concat(commands[role], []string{"--node", name, "--data", p.Dir, "--metrics", "", "--control", p.Control(), "--transport", p.Transport()})
		if role == Frontend {
			p.line = append(p.line, "--pg-addr", p.SQL())
		}
		c.processes = append(c.processes, p)
		p.launch()
		return p
	}
	lost := join(Storage, "storage-1")
	join(Storage, "storage-2")
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return len(s.Replicas) == 3 && s.Learner == "" && s.Leader != "" })
	join(Gateway, "gateway-1").AwaitReady()
	frontend := join(Frontend, "frontend-1")
	frontend.AwaitReady()
	want(t, frontend, 1000)

	for _, name := range []string{"membership-2", "membership-3"} {
		m := join(Membership, name)
		add := strings.Split(strings.ReplaceAll(strings.Join(commands["cluster"], " "), "membership-2", name), " ")
		// Retry until the process has registered, because there is no event to wait for.
		c.retryControl(func(context.Context, *rpcclient.Control) error {
			out, err := c.Nodedb(add...)
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
		m.AwaitReady()
	}

	lost.Kill()
	ask(t, first, "INSERT INTO t VALUES (1001, 'without a storage process')")
	want(t, frontend, 1001)
	lost.Start()

	first.Stop()
	ask(t, frontend, "INSERT INTO t VALUES (1002, 'without the first')")
	first.line = alone
	first.launch()
	<-first.Done()
	if out := first.logTail(5); !strings.Contains(out, "start it with --cluster") {
		t.Errorf("a node of a cluster starts alone, or says: %s", out)
	}
	want(t, frontend, 1002)
}

// ask executes a statement on a process. For a SELECT it returns the resulting number.
func ask(t *testing.T, p *Process, sql string) (n int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, fmt.Sprintf("postgres://nodedb:%s@%s/nodedb?sslmode=disable", Password, p.SQL()))
	if err != nil {
		t.Fatalf("%s: %v", p.Name, err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	if strings.HasPrefix(sql, "SELECT") {
		err = conn.QueryRow(ctx, sql).Scan(&n)
	} else {
		_, err = conn.Exec(ctx, sql)
	}
	if err != nil {
		t.Fatalf("%s: %s: %v", p.Name, sql, err)
	}
	return n
}

// want fails the test unless the process sees n rows in table t.
func want(t *testing.T, p *Process, n int) {
	t.Helper()
	if got := ask(t, p, "SELECT count(*) FROM t"); got != n {
		t.Errorf("%s: %d rows, want %d", p.Name, got, n)
	}
}

// Three nodes with all services, started with the commands in the manual, form a cluster that
// survives the loss of any one of them.
func TestThreeNodesAreACluster(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	bin, err := Binary()
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{t: t, cfg: Config{Direct: true}.withDefaults(), dir: t.TempDir(), bin: bin}
	c.certs = filepath.Join(c.dir, "certs")
	t.Cleanup(c.close)
	var nodes []*Process
	start := func(name, line string) *Process {
		p := c.newProcess(Membership, name)
		p.sql = peer.Port(t)
		if len(nodes) > 0 {
			line = strings.ReplaceAll(line, "db1.example.com:7400", nodes[0].Control())
		}
		line = strings.NewReplacer("db1.example.com", "127.0.0.1", " --certs certs", "", ":6432", p.SQL()).Replace(line)
		p.line = append(strings.Fields(line)[1:], "--data", p.Dir, "--certs", c.certs, "--metrics", "", "--control", p.Control(), "--transport", p.Transport())
		nodes, c.processes = append(nodes, p), append(c.processes, p)
		p.Start()
		return p
	}
	commands := commandsUnder(t, "start/cluster.md", "# A three-node cluster")
	first := start("n1", commands[0])
	ask(t, first, "CREATE TABLE t (id int PRIMARY KEY, v text)")
	ask(t, first, "INSERT INTO t SELECT i, 'v' FROM generate_series(1, 1000) i")
	second := start("second", commands[1])
	want(t, second, 1000)
	third := start("third", commands[1])
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return len(s.Replicas) == 3 && s.Learner == "" && s.Leader != "" })
	c.retryControl(func(ctx context.Context, m *rpcclient.Control) error {
		members, err := m.Members(ctx)
		for _, m := range members {
			if !m.Voter {
				err = fmt.Errorf("%s has no vote", m.Node)
			}
		}
		return err
	})

	first.Kill()
	ask(t, second, "INSERT INTO t VALUES (1001, 'without the first')")
	ask(t, third, "CREATE TABLE u (id int PRIMARY KEY)")
	first.Start()
	want(t, first, 1001)

	second.Stop()
	second.line = append([]string{"start", "--cluster", "--advertise", "127.0.0.1"}, second.line[3:]...) // it no longer needs --join
	second.Start()
	want(t, second, 1001)

	// A data directory that belongs to another cluster cannot join.
	other := c.newProcess(Membership, "other")
	other.sql = peer.Port(t)
	other.line = []string{"start", "--data", other.Dir, "--metrics", "", "--listen", other.SQL()}
	other.Start()
	other.Stop()
	other.line = append(other.line, "--join", first.Control(), "--certs", c.certs, "--control", other.Control(), "--transport", other.Transport())
	other.launch()
	<-other.Done()
	if out := other.logTail(5); !strings.Contains(out, "already has its own cluster") {
		t.Errorf("a directory with a cluster joins another, or says: %s", out)
	}
}
