package explain

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func process() *rpcclient.ProcessStatus {
	return &rpcclient.ProcessStatus{Phase: "GatewayEnable", Ready: true, CertificateEnds: now.Add(60 * 24 * time.Hour)}
}

// healthy returns the facts of a cluster without problems.
func healthy() *Facts {
	f := &Facts{
		Now: now, Replication: 3, StorageNodes: 3, ReplaceAfter: time.Hour, CAExpiry: now.AddDate(5, 0, 0),
		Members: []rpcclient.MemberStatus{{Node: "m1", Voter: true, Leader: true}, {Node: "m2", Voter: true}, {Node: "m3", Voter: true}},
	}
	for _, name := range []string{"m1", "m2", "m3", "s1", "s2", "s3", "g1", "f1"} {
		role := map[byte]catalog.Role{'m': catalog.RoleMembership, 's': catalog.RoleStorage, 'g': catalog.RoleGateway, 'f': catalog.RoleFrontend}[name[0]]
		f.Nodes = append(f.Nodes, Node{Node: catalog.Node{Name: name, Role: role, Control: name + ":7400"}, Liveness: rpcclient.Alive, Process: process()})
	}
	for _, sh := range catalog.EvenShards(2, "s1", "s2", "s3") {
		f.Shards = append(f.Shards, Shard{Shard: sh, Leader: "s1", Lags: map[string]uint64{"s1": 0, "s2": 5, "s3": 0}})
	}
	return f
}

// catalogShards returns two healthy shards.
func catalogShards(nodes ...string) (all []Shard) {
	for _, sh := range catalog.EvenShards(2, nodes...) {
		lags := map[string]uint64{}
		for _, n := range nodes {
			lags[n] = 0
		}
		all = append(all, Shard{Shard: sh, Leader: nodes[0], Lags: lags})
	}
	return all
}

func (f *Facts) node(name string) *Node {
	return &f.Nodes[slices.IndexFunc(f.Nodes, func(n Node) bool { return n.Name == name })]
}

func (f *Facts) kill(name string) {
	n := f.node(name)
	n.Liveness, n.Process, n.Unresponsive, n.Err = rpcclient.Dead, nil, 3*time.Minute, errors.New("refused")
}

func TestWhatIsWrongIsSaid(t *testing.T) {
	for _, x := range []struct {
		name string
		make func(f *Facts)
		want []string // "severity|subject|substring of the text"
	}{
		{"nothing", func(*Facts) {}, nil},
		{"a gateway is dead", func(f *Facts) { f.kill("g1") }, []string{"notice|node g1|it has been unresponsive for 3m0s"}},
		{"a gateway was declared dead", func(f *Facts) {
			f.kill("g1")
			f.node("g1").Seen = rpcclient.Seen{By: []string{"s1"}, Confirmations: 1}
		}, []string{"notice|node g1|for 3m0s; s1 declared it dead, and 1 more confirmed that"}},
		{"a gateway announced that it is leaving", func(f *Facts) {
			f.kill("g1")
			f.node("g1").Seen = rpcclient.Seen{By: []string{"g1"}}
		}, []string{"notice|node g1|it has been unresponsive for 3m0s"}},
		{"a storage process is suspected", func(f *Facts) {
			f.kill("s2")
			f.node("s2").Liveness, f.node("s2").Seen = rpcclient.Suspect, rpcclient.Seen{By: []string{"g1", "f1"}}
		}, []string{"warning|node s2|it is suspected by g1 and f1"}},
		{"a storage process is dead", func(f *Facts) { f.kill("s2") }, []string{"warning|node s2|After 1h0m0s its replicas are rebuilt"}},
		{"a process of all services is dead", func(f *Facts) { f.node("s2").Role = catalog.RoleAll; f.kill("s2") },
			[]string{"warning|node s2|member remove s2, nodedb cluster decommission s2"}},
		{"a storage process was stopped", func(f *Facts) { f.kill("s2"); f.node("s2").State = catalog.Draining }, []string{"warning|node s2|it was stopped"}},
		{"two are dead", func(f *Facts) { f.kill("s2"); f.kill("s3") }, []string{
			"critical|shard 1|of its 3 replicas, those on s2, s3 are dead", "critical|shard 2|no quorum", "warning|node s2|", "warning|node s3|"}},
		{"a shard has no leader", func(f *Facts) { f.Shards[1].Leader = "" }, []string{"critical|shard 2|it has no leader"}},
		{"a replica is behind", func(f *Facts) { f.Shards[0].Lags["s2"] = 20_000 }, []string{"warning|shard 1|s2 by 20000 entries"}},
		{"a replica does not answer", func(f *Facts) { delete(f.Shards[0].Lags, "s3") }, []string{"warning|shard 1|do not respond to its leader: s3"}},
		{"a shard is split", func(f *Facts) { f.Shards[0].Split = &catalog.Split{At: 9, Lower: 4, Upper: 5} }, []string{"notice|shard 1|it is being split into shards 4 and 5"}},
		{"a replica moves", func(f *Facts) { f.Shards[0].Learner, f.Shards[0].Leaving = "s4", "s1" }, []string{"notice|shard 1|s4 is receiving a new replica, which will replace the one on s1"}},
		{"too few replicas", func(f *Facts) {
			f.Nodes = slices.DeleteFunc(f.Nodes, func(n Node) bool { return n.Name == "s3" })
			f.Shards = f.Shards[:1]
			f.Shards[0].Replicas = []string{"s1", "s2"}
		},
			[]string{"warning|shard 1|it has 2 of 3 replicas"}},
		{"a process is starting", func(f *Facts) {
			*f.node("s1").Process = rpcclient.ProcessStatus{Phase: "ShardReplay", Gates: []string{"storage-svc: shards"}}
		},
			[]string{"warning|node s1|phase ShardReplay is waiting for storage-svc: shards"}},
		{"a process failed to start", func(f *Facts) { f.node("g1").Process.Error = "a gate failed" }, []string{"warning|node g1|its startup failed: a gate failed"}},
		{"a process does not respond", func(f *Facts) { f.node("g1").Process, f.node("g1").Err = nil, errors.New("refused") }, []string{"warning|node g1|g1:7400 does not respond: refused"}},
		{"a process drains for too long", func(f *Facts) { f.node("g1").Draining = 2 * time.Minute }, []string{"warning|node g1|it has been draining for 2m0s"}},
		{"a gateway waits for storage", func(f *Facts) {
			*f.node("g1").Process = rpcclient.ProcessStatus{Phase: "GatewayEnable", Gates: []string{"process: " + rpcclient.AwaitsStorage}}
		},
			[]string{"warning|node g1|enough storage processes for the shards Start storage processes"}},
		{"a frontend waits for a gateway", func(f *Facts) {
			*f.node("f1").Process = rpcclient.ProcessStatus{Phase: "GatewayEnable", Gates: []string{"process: " + rpcclient.AwaitsGateway}}
		},
			[]string{"warning|node f1|it is waiting for a gateway Start a gateway"}},
		{"a disk is full", func(f *Facts) { f.node("s1").Process.Troubles = []string{"the disk is full\nFree disk space."} }, []string{"warning|node s1|the disk is full Free disk space."}},
		{"a process of an earlier version has a full disk", func(f *Facts) { f.node("s1").Process.Troubles = []string{"the disk is full"} }, []string{"warning|node s1|the disk is full"}},
		{"a clock is off", func(f *Facts) { f.node("s1").Process.Offset = -2 * time.Second }, []string{"warning|node s1|its clock differs from the metadata leader's by -2s"}},
		{"a clock offset is uncertain", func(f *Facts) { f.node("s1").Process.Offset, f.node("s1").Process.Uncertain = time.Second, time.Second }, nil},
		{"a certificate expires soon", func(f *Facts) { f.node("s1").Process.CertificateEnds = now.Add(time.Hour) }, []string{"warning|node s1|its certificate expires at 2030-01-01T01:00:00Z"}},
		{"the CA expires soon", func(f *Facts) { f.CAExpiry = now.Add(time.Hour) }, []string{"warning|cluster|the CA certificate expires"}},
		{"a process is being decommissioned", func(f *Facts) { f.node("s1").Decommissioning = true }, []string{"notice|node s1|still has 2 replicas"}},
		{"a process is decommissioned", func(f *Facts) { f.node("s1").Decommissioning, f.Shards = true, catalogShards("s2", "s3", "g1") }, []string{"notice|node s1|lower NODEDB_STORAGE by one"}},
		{"a process was decommissioned and stopped", func(f *Facts) {
			f.kill("s1")
			f.node("s1").Decommissioning, f.Shards = true, catalogShards("s2", "s3", "g1")
		}, []string{"notice|node s1|it was decommissioned and has no replicas No action is needed"}},
		{"a process of all services was emptied and stopped", func(f *Facts) {
			f.kill("s1")
			f.node("s1").Role, f.node("s1").Decommissioning, f.Shards = catalog.RoleAll, true, catalogShards("s2", "s3", "g1")
		}, []string{"notice|node s1|Then run: nodedb cluster leave s1"}},
		{"a process was stopped while being decommissioned", func(f *Facts) { f.kill("s2"); f.node("s2").Decommissioning = true }, []string{"warning|node s2|still has 2 replicas The replicas are rebuilt"}},
		{"a member is dead", func(f *Facts) { f.kill("m3") }, []string{"warning|node m3|nodedb cluster member remove m3", "warning|cluster|2 of 3 voters"}},
		{"two members", func(f *Facts) { f.Members = f.Members[:2] }, []string{"notice|cluster|2 voters, which tolerates no more failures than 1"}},
		{"a member is a learner", func(f *Facts) { f.Members = append(f.Members, rpcclient.MemberStatus{Node: "m4"}) }, []string{"notice|node m4|has no vote yet"}},
		{"the second node", func(f *Facts) {
			f.node("m1").Role, f.node("m2").Role, f.Members = catalog.RoleAll, catalog.RoleAll, f.Members[:2]
			f.Members[1].Voter = false
		}, []string{"notice|cluster|one of two nodes has a vote"}},
		{"the fourth node", func(f *Facts) {
			f.node("s1").Role, f.Members = catalog.RoleAll, append(f.Members, rpcclient.MemberStatus{Node: "s1"})
		}, nil},
		{"no shards", func(f *Facts) { f.Shards = nil }, []string{"critical|cluster|when 3 storage processes have joined, and 3 have"}},
		{"a process that has left is ignored", func(f *Facts) { f.kill("g1"); f.node("g1").State = catalog.Left }, nil},
	} {
		t.Run(x.name, func(t *testing.T) {
			f := healthy()
			x.make(f)
			found := Explain(f)
			if len(found) != len(x.want) {
				t.Fatalf("got %+v, want %v", found, x.want)
			}
			for i, w := range x.want {
				p := strings.SplitN(w, "|", 3)
				if g := found[i]; string(g.Severity) != p[0] || g.Subject != p[1] || !strings.Contains(g.Problem+" "+g.Advice, p[2]) {
					t.Errorf("got %+v, want %q", g, w)
				}
				if found[i].Advice == "" {
					t.Errorf("nothing to do about %+v", found[i])
				}
			}
		})
	}
}
