package compose

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/seed"
)

// serveWithin is how soon after the start of its last container the cluster must serve.
const serveWithin = 30 * time.Second

// container is one container of a compose service.
type container struct{ service, id string }

func (c container) isMember() bool { return strings.HasPrefix(c.service, "membership") }

// After a reboot Docker starts containers in any order, without regard to depends_on, and
// gives them other addresses. The first round starts the members last, which is the hardest
// order. Ten random orders follow.
func TestClusterServesAfterAnyStartOrder(t *testing.T) {
	p := newProject(t)
	random := rand.New(rand.NewPCG(seed.Of(t, 1), 0))
	p.compose("up", "-d")
	p.password = strings.TrimSpace(p.compose("exec", "-T", "membership-1", "nodedb", "password"))
	conn := p.connect()
	must(t, conn, "CREATE TABLE t (id int PRIMARY KEY, round int)")
	must(t, conn, "INSERT INTO t SELECT generate_series(1, 100), -1") // The rows reach every shard.
	conn.Close(t.Context())

	var all []container
	for _, service := range []string{"storage-svc", "gateway-svc", "frontend-svc", "membership-1", "membership-2", "membership-3"} {
		for _, id := range p.containers(service) {
			all = append(all, container{service, id})
		}
	}
	for round := range 1 + 10 {
		p.docker("kill", all)
		rest := all
		if round == 0 {
			first := slices.IndexFunc(all, container.isMember)
			p.docker("start", all[:first])
			time.Sleep(5 * time.Second) // This is part of the scenario: lookups of the members' names fail meanwhile.
			rest = all[first:]
		}
		p.docker("start", rest)
		var order []string
		for _, c := range all {
			order = append(order, c.service)
		}
		began := time.Now()
		if err := p.awaitWrite(round); err != nil {
			t.Fatalf("order %v: no write succeeded within %v: %v", order, serveWithin, err)
		}
		t.Logf("served after %v in order %v", time.Since(began).Round(10*time.Millisecond), order)
		for _, n := range p.awaitNodeList() {
			if strings.HasPrefix(n.Transport, "127.") {
				t.Errorf("order %v: %s advertises %s", order, n.Name, n.Transport)
			}
		}
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	}
	p.all(3)
}

// docker runs a command on containers. `docker start` starts them one after the other.
func (p *project) docker(command string, containers []container) {
	p.t.Helper()
	args := []string{"docker", command}
	for _, c := range containers {
		args = append(args, c.id)
	}
	p.run(args...)
}

// awaitNodeList lists the processes. The cluster can serve before the member behind the published
// control port has started, so it retries for at most serveWithin.
func (p *project) awaitNodeList() []rpcclient.NodeStatus {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), serveWithin)
	defer cancel()
	control := dial(p.t, p.root)
	for {
		nodes, err := control.Nodes(ctx)
		if err == nil {
			return nodes
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			p.t.Fatal(err)
		}
	}
}

// awaitWrite updates every row of table t, and retries for at most serveWithin.
func (p *project) awaitWrite(round int) error {
	ctx, cancel := context.WithTimeout(p.t.Context(), serveWithin)
	defer cancel()
	write := func() error {
		conn, err := pgx.Connect(ctx, "postgres://nodedb:"+p.password+"@localhost:6432/nodedb?connect_timeout=5")
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		tag, err := conn.Exec(ctx, "UPDATE t SET round = $1", round)
		if err == nil && tag.RowsAffected() != 100 {
			p.t.Errorf("round %d: %d rows are left of 100", round, tag.RowsAffected())
		}
		return err
	}
	for {
		if err := write(); err == nil || !backoff.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}
