package compose

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/peer"
)

// waitTimeout is how long the tests wait for containers. It allows for a busy machine.
const waitTimeout = 3 * time.Minute

// project runs compose on the repository's compose.yaml, under a project name that belongs to the
// test.
type project struct {
	t        *testing.T
	root     string
	name     string
	password string
}

// readme returns the arguments of each command in the README's cluster section that begins with
// word.
func (p *project) readme(word string) (lines []string) {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.root, "README.md"))
	if err != nil {
		p.t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## Run a cluster")
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		command, _, _ := strings.Cut(line, "#")
		if args, ok := strings.CutPrefix(strings.TrimSpace(command), word+" "); ok {
			lines = append(lines, args)
		}
	}
	return lines
}

func (p *project) compose(args ...string) string {
	p.t.Helper()
	tool := []string{"docker", "compose"}
	if exec.Command("docker", "compose", "version").Run() != nil {
		tool = []string{"docker-compose"}
	}
	return p.run(append(append(tool, "-p", p.name), args...)...)
}

// run returns a command's standard output. It ignores standard error, whose warnings vary between
// versions of docker and compose.
func (p *project) run(args ...string) string {
	p.t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = p.root
	var warnings strings.Builder
	cmd.Stderr = &warnings
	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("%s: %v\n%s%s", strings.Join(args, " "), err, out, warnings.String())
	}
	return string(out)
}

// containers returns the running containers of a service.
func (p *project) containers(service string) []string {
	p.t.Helper()
	return strings.Fields(p.run("docker", "ps", "-q",
		"--filter", "label=com.docker.compose.project="+p.name, "--filter", "label=com.docker.compose.service="+service))
}

// healthy waits until a service has n healthy containers.
func (p *project) healthy(service string, n int) {
	p.t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; {
		good := 0
		for _, id := range p.containers(service) {
			if exec.Command("docker", "exec", id, "/nodedb-health").Run() == nil { // Docker's health check, without waiting for its interval
				good++
			}
		}
		if good == n {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("%d of %d containers of %s are healthy\n%s", good, n, service, p.compose("logs", "--tail", "20", service))
		}
		time.Sleep(500 * time.Millisecond) // compose 1.29 exposes no event to wait for
	}
}

func (p *project) all(storage int) {
	p.t.Helper()
	for service, n := range map[string]int{
		"membership-1": 1, "membership-2": 1, "membership-3": 1, "storage-svc": storage, "gateway-svc": 2, "frontend-svc": 1,
	} {
		p.healthy(service, n)
	}
}

// newProject returns a project whose containers and files are removed at the end of the test.
func newProject(t *testing.T) *project {
	t.Helper()
	if os.Getenv("NODEDB_TEST_COMPOSE") == "" {
		t.Skip("NODEDB_TEST_COMPOSE is not set: the containers of compose.yaml are not started")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	p := &project{t: t, root: root, name: "nodedbtest"}
	settings := filepath.Join(root, ".env")
	if _, err := os.Stat(settings); err == nil {
		t.Fatalf("%s is there: the test would change it", settings)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.compose("logs", "--tail", "30"))
		}
		p.compose("down", "-v", "--remove-orphans")
		os.Remove(settings)
		for _, f := range p.certificates() {
			os.Remove(f)
		}
	})
	return p
}

func TestCompose(t *testing.T) {
	p := newProject(t)
	root := p.root
	// Run the README's commands exactly as written.
	commands := p.readme("docker compose")
	if len(commands) != 3 {
		t.Fatalf("the README has %d commands of docker compose, want to start, to ask for the password, to scale", len(commands))
	}
	scale := p.readme("echo")
	if len(scale) != 1 {
		t.Fatalf("the README has %d commands that write settings, want one", len(scale))
	}
	p.compose(strings.Fields(commands[0])...)
	p.all(3)
	p.password = strings.TrimSpace(p.compose(strings.Fields(strings.Replace(commands[1], "exec", "exec -T", 1))...))
	p.psql()

	ctx := context.Background()
	conn := p.connect()
	defer func() { conn.Close(ctx) }()
	must(t, conn, `CREATE TABLE t (id int PRIMARY KEY, v text)`)
	rows := 0
	insert := func() {
		t.Helper()
		must(t, conn, `INSERT INTO t VALUES ($1, 'v')`, rows)
		rows++
	}
	for range 100 {
		insert()
	}
	check := func(when string) {
		t.Helper()
		var n int
		if err := conn.QueryRow(ctx, `SELECT count(*) FROM t`).Scan(&n); err != nil || n != rows {
			t.Fatalf("%s: %d rows of %d, %v", when, n, rows, err)
		}
	}
	control(t, root)
	p.checkPorts()
	p.checkCertificateOwner()
	p.checkCertificateFiles()
	p.checkPrometheus(9)
	if out := p.compose("exec", "-T", "membership-1", "nodedb", "cluster", "status", "--help"); !strings.Contains(out, "status") {
		t.Errorf("nodedb in a container: %s", out)
	}

	// One container of each kind is killed, and the same connection keeps working.
	for _, service := range []string{"storage-svc", "gateway-svc", "membership-1"} {
		id := p.containers(service)[0]
		p.run("docker", "kill", "-s", "KILL", id)
		for range 20 {
			insert()
		}
		check("without one " + service)
		p.run("docker", "start", id)
	}
	p.all(3)

	// Each additional storage container gets its own data directory and keeps it.
	p.run("sh", "-c", "echo "+scale[0])
	p.compose(strings.Fields(commands[2])...)
	p.all(5)
	insert()
	check("with five storage processes")
	p.compose("up", "-d")
	p.all(5)

	// A storage process transfers its leaderships when it stops.
	p.checkLeadershipTransfer()

	// After the frontend dies, a client only has to reconnect.
	id := p.containers("frontend-svc")[0]
	p.run("docker", "kill", "-s", "KILL", id)
	p.run("docker", "start", id)
	p.healthy("frontend-svc", 1)
	conn = p.connect()
	insert()
	check("with another frontend")
	p.checkPorts()

	// All containers restart at different addresses.
	began := p.restartAtNewAddresses()
	conn = p.connect()
	insert()
	t.Logf("all containers have moved: a write succeeds %v after the first was started", time.Since(began).Round(10*time.Millisecond))
	check("at other addresses")

	// The data survives taking the whole project down and up.
	p.compose("down")
	p.compose("up", "-d")
	p.all(5)
	conn = p.connect()
	check("after down and up")
	insert()

	// Scale down by decommissioning the last storage container and then removing it.
	p.compose("exec", "-T", "membership-1", "nodedb", "cluster", "decommission", p.storage(5))
	p.run("sh", "-c", "echo NODEDB_STORAGE=4 >>.env")
	p.compose("up", "-d")
	p.all(4)
	insert()
	check("with four storage processes")
	shards, err := dial(t, root).Shards(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, sh := range shards {
		if len(sh.Replicas) != 3 || len(sh.Lags) != 3 {
			t.Errorf("shard %d has replicas on %v, of which %d answer", sh.ID, sh.Replicas, len(sh.Lags))
		}
	}
}

// certificates returns the certificate files that compose has created.
func (p *project) certificates() (files []string) {
	p.t.Helper()
	all, err := filepath.Glob(filepath.Join(p.root, "deploy", "certs", "*"))
	if err != nil {
		p.t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(f string) bool { return filepath.Base(f) == ".gitignore" })
}

// checkCertificateOwner checks that the certificates belong to the owner of the repository and that git ignores
// them.
func (p *project) checkCertificateOwner() {
	p.t.Helper()
	owner := func(path string) uint32 {
		info, err := os.Stat(path)
		if err != nil {
			p.t.Fatal(err)
		}
		return info.Sys().(*syscall.Stat_t).Uid
	}
	for _, f := range p.certificates() {
		if got, want := owner(f), owner(filepath.Join(p.root, "compose.yaml")); got != want {
			p.t.Errorf("%s belongs to user %d, the repository to %d", f, got, want)
		}
	}
	if out := p.run("git", "status", "--porcelain", "--untracked-files=all", "deploy/certs"); out != "" {
		p.t.Errorf("git would add\n%s", out)
	}
}

// checkCertificateFiles checks which certificate files each container can see.
func (p *project) checkCertificateFiles() {
	p.t.Helper()
	for service, want := range map[string]string{
		"membership-1": "ca.crt ca.key join-token names", "storage-svc": "join-token", "gateway-svc": "join-token", "frontend-svc": "join-token",
	} {
		list := p.run("sh", "-c", "docker cp "+p.containers(service)[0]+":/certs - | tar -t | sed s,^certs/,, | sort")
		if got := strings.Join(strings.Fields(list), " "); got != want {
			p.t.Errorf("%s sees %s, want %s", service, got, want)
		}
	}
}

// storage returns the node that runs in the storage container with the given number.
func (p *project) storage(number int) string {
	p.t.Helper()
	nodes, err := dial(p.t, p.root).Nodes(p.t.Context())
	if err != nil {
		p.t.Fatal(err)
	}
	prefix := fmt.Sprintf("storage-%d-", number)
	for _, n := range nodes {
		if strings.HasPrefix(n.Name, prefix) {
			return n.Name
		}
	}
	p.t.Fatalf("no node is called %s...: %+v", prefix, nodes)
	return ""
}

// checkLeadershipTransfer stops the storage process that leads the most shards, and waits until other processes
// lead them.
func (p *project) checkLeadershipTransfer() {
	p.t.Helper()
	c := dial(p.t, p.root)
	leads := func() map[string]int {
		shards, err := c.Shards(p.t.Context())
		if err != nil {
			p.t.Fatal(err)
		}
		by := map[string]int{}
		for _, sh := range shards {
			by[sh.Leader]++
		}
		return by
	}
	id, name, most := "", "", 0
	before := leads()
	for _, container := range p.containers("storage-svc") {
		log, err := exec.Command("docker", "logs", container).CombinedOutput()
		if err != nil {
			p.t.Fatalf("docker logs: %v\n%s", err, log)
		}
		_, line, _ := strings.Cut(string(log), "storage-svc storage-")
		node, _, _ := strings.Cut("storage-"+line, " ")
		if before[node] > most {
			id, name, most = container, node, before[node]
		}
	}
	if most == 0 {
		p.t.Fatalf("no storage process leads anything: %v", before)
	}
	began := time.Now()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		exec.Command("docker", "stop", id).Run()
	}()
	for leads()[name] > 0 {
		if time.Since(began) > waitTimeout {
			p.t.Fatalf("%s was stopped, and leads %d shards still", name, leads()[name])
		}
		time.Sleep(10 * time.Millisecond) // the control interface does not report changes
	}
	p.t.Logf("%s led %d shards, and none %v after it was told to stop", name, most, time.Since(began).Round(time.Millisecond))
	<-stopped
	p.run("docker", "start", id)
	p.healthy("storage-svc", 5)
}

// restartAtNewAddresses restarts all containers so that each gets a different address. It returns the time at which
// the first was started.
func (p *project) restartAtNewAddresses() time.Time {
	p.t.Helper()
	address := func(id string) string {
		return strings.TrimSpace(p.run("docker", "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", id))
	}
	ids := strings.Fields(p.run("docker", "ps", "-q", "--filter", "label=com.docker.compose.project="+p.name))
	before := map[string]string{}
	for _, id := range ids {
		before[id] = address(id)
	}
	// Docker assigns the lowest free address, or the next one in sequence. Start the container that
	// had the lowest address last, so that every address changes.
	slices.SortFunc(ids, func(a, b string) int {
		return netip.MustParseAddr(before[a]).Compare(netip.MustParseAddr(before[b]))
	})
	ids = append(ids[1:], ids[0])
	p.run(append([]string{"docker", "stop"}, ids...)...)
	began := time.Now()
	p.run(append([]string{"docker", "start"}, ids...)...)
	for _, id := range ids {
		if now := address(id); now == before[id] {
			p.t.Errorf("container %s has its old address %s", id, now)
		}
	}
	return began
}

// psql runs the psql command from the README.
func (p *project) psql() {
	p.t.Helper()
	for _, args := range p.readme("psql") {
		cmd := exec.Command(peer.Find(p.t, "psql"), append(strings.Fields(args), "-Atc", "SELECT 7")...)
		cmd.Env = append(os.Environ(), "PGPASSWORD="+p.password)
		if out, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != "7" {
			p.t.Errorf("psql %s: %v\n%s", args, err, out)
		}
	}
}

// connect connects as psql would, with TLS.
func (p *project) connect() *pgx.Conn {
	p.t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; {
		conn, err := pgx.Connect(context.Background(), "postgres://nodedb:"+p.password+"@localhost:6432/nodedb?connect_timeout=5")
		if err == nil {
			return conn
		}
		if time.Now().After(deadline) {
			p.t.Fatal(err)
		}
	}
}

func must(t *testing.T, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if _, err := conn.Exec(ctx, sql, args...); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

// dial connects to the control interface as grpcurl does on the host: by host name, with the CA and
// the admin certificate in deploy/certs.
func dial(t *testing.T, root string) *rpcclient.Control {
	t.Helper()
	dir := filepath.Join(root, "deploy", "certs")
	pem, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		t.Fatal("ca.crt holds no certificate")
	}
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, "admin.crt"), filepath.Join(dir, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	conn, err := rpcclient.DialControl("localhost:7400", credentials.NewTLS(&tls.Config{
		RootCAs: pool, Certificates: []tls.Certificate{cert}, ServerName: "localhost",
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return rpcclient.NewControl(conn)
}

func control(t *testing.T, root string) {
	t.Helper()
	nodes, err := dial(t, root).Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	roles := map[string]int{}
	for _, n := range nodes {
		roles[n.Role]++
	}
	if got := fmt.Sprint(roles); got != "map[frontend:1 gateway:2 membership:3 storage:3]" {
		t.Errorf("nodes: %s", got)
	}
}
