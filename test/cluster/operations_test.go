package cluster

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/peer"
)

// continued is where a command goes on in the next line.
var continued = regexp.MustCompile(` \\\n +`)

// documented returns the commands in a section of docs/operations.md.
func documented(t *testing.T, heading string) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "operations.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, ok := strings.Cut(string(page), "\n## "+heading+"\n")
	if !ok {
		t.Fatalf("docs/operations.md has no section %q", heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	section = continued.ReplaceAllString(section, " ")
	var commands []string
	for line := range strings.Lines(section) {
		if line, ok := strings.CutPrefix(line, "    "); ok {
			commands = append(commands, strings.TrimSpace(line))
		}
	}
	return commands
}

// grpcurl returns the program: the one that .ci/peers has built, or that of the path.
func grpcurl(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath(filepath.Join("..", "..", "bin", "grpcurl")); err == nil {
		return path
	}
	return peer.Find(t, "grpcurl")
}

// tokenID is the ID of a join token on the page.
const tokenID = "4f1c09d2"

// firstToken returns the ID of a join token that there is.
func firstToken(t *testing.T, c *Cluster) string {
	t.Helper()
	out, err := c.Nodedb(append([]string{"cluster", "token", "list", "--json"}, c.AdminArgs()...)...)
	var tokens []rpcclient.JoinToken
	if err == nil {
		err = json.Unmarshal([]byte(out), &tokens)
	}
	if err != nil || len(tokens) == 0 {
		t.Fatalf("join tokens: %v\n%s", err, out)
	}
	return tokens[0].ID
}

// Every command that the page shows does what it says.
func TestDocumentedCommandsOperateACluster(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	programs := map[string]string{"grpcurl": grpcurl(t)}
	c := Start(t, Config{Members: 1, Storage: 2, Gateways: 2, Args: map[string][]string{Membership: {"--replication", "1"}}})
	c.Named("gateway-2").Kill()
	programs["nodedb"] = c.bin
	for range 2 { // they wait to be added
		p := c.process(Membership, "membership-"+string(rune('1'+len(c.Of(Membership)))))
		c.mu.Lock()
		c.processes = append(c.processes, p)
		c.mu.Unlock()
		p.launch()
	}
	first := c.Of(Membership)[0]
	wants := map[string]string{
		"nodedb cluster status":                  "membership-1, ready",
		"nodedb cluster nodes":                   "gateway-1     gateway     alive  serving",
		"nodedb cluster shards":                  "SHARD  VSHARDS",
		"nodedb cluster members":                 "membership-1  membership  alive",
		"ClusterService/GetLiveness":             `"liveness": "LIVENESS_ALIVE"`,
		"nodedb cluster explain":                 "notice: node gateway-2: nothing is heard of it",
		"ClusterService/Explain":                 `"subject": "node gateway-2"`,
		"localhost:7400 list":                    "nodedb.membership.v1.ClusterService",
		"ClusterService/ListNodes":               `"role": "storage"`,
		"ClusterService/ListShards":              `"replicas"`,
		"ClusterService/GetStatus":               `"catalogVersion"`,
		"LifecycleService/Get":                   `"GatewayEnable"`,
		"Health/Check":                           `"SERVING"`,
		"member add membership-2":                "membership-2  yes",
		"member add membership-3":                "membership-3  yes",
		"transfer-leader --to membership-2":      "handed over",
		"member remove membership-3":             "membership-1  yes",
		"member remove membership-2":             "membership-1  yes   yes",
		"nodedb cluster drain gateway-1":         "gateway-1 drains",
		`{"to": "membership-1"}' localhost:7400`: "{}",
		`{"node": "storage-1"}' localhost:7400`:  "{}",
		"nodedb cluster leave gateway-1":         "gateway-1 is off the list",
		"nodedb cluster decommission storage-2":  "storage-2 has no replicas",
		"ClusterService/Decommission":            "{}",
		"nodedb cluster move-replica 1":          "the replica of shard 1 moves from storage-1 to storage-2",
		"ClusterService/MoveReplica":             "{}",
		"nodedb cluster split-shard 1":           "shard 1 is being split into",
		"ClusterService/SplitShard":              `"upper"`,
		`{"node": "gateway-2"}' localhost:7400`:  "{}",
		"nodedb cluster token create --expires":  "nodedb-join-1.nodedb.",
		"nodedb cluster token create --for":      "nodedb-join-2.storage.nodedb.",
		"ClusterService/CreateToken":             `"token": "nodedb-join-1.nodedb.`,
		"ClusterService/ListTokens":              `"expires": "`,
		"nodedb cluster token list":              "USES\n",
		"nodedb cluster token revoke":            "is revoked",
		"ClusterService/RevokeToken":             "{}",
	}
	commands := documented(t, "A cluster")
	if len(commands) < 15 {
		t.Fatalf("docs/operations.md has %d commands: the test looks in the wrong place", len(commands))
	}
	for _, line := range commands {
		want := ""
		for part, w := range wants {
			if strings.Contains(line, part) {
				want = w
			}
		}
		if want == "" {
			t.Errorf("nothing is known to come of: %s", line)
			continue
		}
		here := strings.ReplaceAll(strings.ReplaceAll(line, "localhost:7400", first.Control()), "deploy/certs", c.certs)
		if strings.Contains(here, tokenID) {
			here = strings.ReplaceAll(here, tokenID, firstToken(t, c))
		}
		name, args, _ := strings.Cut(here, " ")
		// Joining takes its time: what is not so yet is asked for again.
		var out []byte
		var err error
		for deadline := time.Now().Add(patience); ; {
			out, err = exec.Command("sh", "-c", `"$0" `+args, programs[name]).CombinedOutput()
			if err == nil && strings.Contains(string(out), want) || time.Now().After(deadline) {
				break
			}
			time.Sleep(100 * time.Millisecond) // another process's doings have no event here
		}
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s\n%v\n%s\nwant %q", here, err, out, want)
		}
	}
	for _, name := range []string{"gateway-1", "storage-1"} {
		select {
		case <-c.Named(name).Done():
		case <-time.After(patience):
			t.Errorf("%s does not end although it drains", name)
		}
	}
}
