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
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// continued matches a shell line continuation.
var continued = regexp.MustCompile(` \\\n +`)

var (
	// clusterCommand is a line that calls the control API.
	clusterCommand = regexp.MustCompile(`(?m)^(nodedb cluster|grpcurl) .*$`)
	// assignment is a line that sets shell variables for the commands of its page.
	assignment = regexp.MustCompile(`(?m)^(export NODEDB_ADDR|TLS)=.*$`)
)

// documentedCommands returns the commands of the pages on managing a cluster, in the order in which
// a reader meets them, and the shell assignments that they depend on.
func documentedCommands(t *testing.T) (commands []string, assignments string) {
	t.Helper()
	for _, name := range []string{"operate/scale.md", "reference/grpc.md"} {
		text := readManualPage(t, name)
		commands = append(commands, clusterCommand.FindAllString(text, -1)...)
		assignments += assignment.FindString(text) + "\n"
	}
	return commands, assignments
}

// commandsUnder returns the nodedb commands between a heading and the next one of the same level.
func commandsUnder(t *testing.T, name, heading string) []string {
	t.Helper()
	_, section, ok := strings.Cut(readManualPage(t, name), heading+"\n")
	if !ok {
		t.Fatalf("docs/%s has no heading %q", name, heading)
	}
	level, _, _ := strings.Cut(heading, " ")
	section, _, _ = strings.Cut(section, "\n"+level+" ")
	return regexp.MustCompile(`(?m)^nodedb .*$`).FindAllString(section, -1)
}

// readManualPage returns the text of a page under docs, with each command on one line.
func readManualPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return continued.ReplaceAllString(string(page), " ")
}

// grpcurl returns the path of grpcurl: the one that .ci/peers has built, or else the one in PATH.
func grpcurl(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath(filepath.Join("..", "..", "bin", "grpcurl")); err == nil {
		return path
	}
	return peer.Find(t, "grpcurl")
}

// tokenID is the ID of the example join token in the manual.
const tokenID = "4f1c09d2"

// firstToken returns the ID of an existing join token.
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

// Every cluster command in the manual works as described.
func TestDocumentedCommandsOperateACluster(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	programs := map[string]string{"grpcurl": grpcurl(t)}
	c := Start(t, Config{Members: 1, Storage: 2, Gateways: 2, Args: map[string][]string{Membership: {"--replication", "1"}}})
	c.Named("gateway-2").Kill()
	programs["nodedb"] = c.bin
	for range 2 { // these processes wait to be added as members
		p := c.newProcess(Membership, "membership-"+string(rune('1'+len(c.Of(Membership)))))
		c.mu.Lock()
		c.processes = append(c.processes, p)
		c.mu.Unlock()
		p.launch()
	}
	first := c.Of(Membership)[0]
	wants := map[string]string{
		"nodedb cluster status":                          "membership-1, ready",
		"nodedb cluster nodes":                           "gateway-1     gateway     alive  serving",
		"nodedb cluster shards":                          "SHARD  VSHARDS",
		"nodedb cluster members":                         "membership-1  membership  alive",
		"ClusterService/GetLiveness":                     `"liveness": "LIVENESS_ALIVE"`,
		"nodedb cluster explain":                         "notice: node gateway-2: it has been unresponsive",
		"ClusterService/Explain":                         `"subject": "node gateway-2"`,
		"localhost:7400 list":                            "nodedb.membership.v1.ClusterService",
		"ClusterService/ListNodes":                       `"role": "storage"`,
		"ClusterService/ListShards":                      `"replicas"`,
		"ClusterService/GetStatus":                       `"catalogVersion"`,
		"LifecycleService/Get":                           `"GatewayEnable"`,
		"Health/Check":                                   `"SERVING"`,
		"member add membership-2":                        "membership-2  yes",
		"member add membership-3":                        "membership-3  yes",
		"transfer-leader --to membership-1":              "was transferred",
		"nodedb cluster decommission storage-2 --cancel": "storage-2 can receive replicas again",
		"transfer-leader --to membership-2":              "was transferred",
		"member remove membership-3":                     "membership-1  yes",
		"member remove membership-2":                     "membership-1  yes   yes",
		"nodedb cluster drain gateway-1":                 "gateway-1 is draining",
		`{"to": "membership-1"}' localhost:7400`:         "{}",
		`{"node": "storage-1"}' localhost:7400`:          "{}",
		"nodedb cluster leave gateway-1":                 "gateway-1 was removed from the node list",
		"nodedb cluster decommission storage-2":          "storage-2 has no replicas",
		`{"node": "storage-2"}`:                          `"done": true`,
		`"cancel": true}`:                                "{}",
		"nodedb cluster move-replica 1":                  "the replica of shard 1 is moving from storage-1 to storage-2",
		"ClusterService/MoveReplica":                     "{}",
		"nodedb cluster split-shard 1":                   "shard 1 is being split into",
		"ClusterService/SplitShard":                      `"upper"`,
		`{"node": "gateway-2"}' localhost:7400`:          "{}",
		"nodedb cluster token create --expires":          "nodedb-join-1.nodedb.",
		"nodedb cluster token create --for":              "nodedb-join-2.storage.nodedb.",
		"ClusterService/CreateToken":                     `"token": "nodedb-join-1.nodedb.`,
		"ClusterService/ListTokens":                      `"expires": "`,
		"nodedb cluster token list":                      "USES\n",
		"nodedb cluster token revoke":                    "is revoked",
		"ClusterService/RevokeToken":                     "{}",
	}
	commands, assignments := documentedCommands(t)
	localize := strings.NewReplacer("localhost:7400", first.Control(), "deploy/certs", c.certs).Replace
	if len(commands) < 15 {
		t.Fatalf("the pages have %d commands: the test looks in the wrong place", len(commands))
	}
	for _, line := range commands {
		want, matched := "", ""
		for part, w := range wants {
			if strings.Contains(line, part) && len(part) > len(matched) {
				want, matched = w, part
			}
		}
		if want == "" {
			t.Errorf("the test has no expected output for: %s", line)
			continue
		}
		here := localize(line)
		if strings.Contains(here, tokenID) {
			here = strings.ReplaceAll(here, tokenID, firstToken(t, c))
		}
		name, args, _ := strings.Cut(here, " ")
		// Joining takes time, so retry until the output matches.
		var out []byte
		var err error
		for deadline := time.Now().Add(waitTimeout); ; {
			out, err = exec.Command("sh", "-c", localize(assignments)+`"$0" `+args, programs[name]).CombinedOutput()
			if err == nil && strings.Contains(string(out), want) || time.Now().After(deadline) {
				break
			}
			time.Sleep(100 * time.Millisecond) // there is no event to wait for
		}
		if err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("%s\n%v\n%s\nwant %q", here, err, out, want)
		}
	}
	for _, name := range []string{"gateway-1", "storage-1"} {
		select {
		case <-c.Named(name).Done():
		case <-time.After(waitTimeout):
			t.Errorf("%s does not end although it drains", name)
		}
	}
}
