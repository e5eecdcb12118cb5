// Package explain describes the problems of a cluster in words and suggests remedies. It is pure:
// the leader of the metadata group gathers the input and passes it in as Facts.
package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Facts holds everything that is known about a cluster.
type Facts struct {
	Now     time.Time
	Nodes   []Node
	Shards  []Shard
	Members []rpcclient.MemberStatus
	// Replication is the desired number of replicas per shard. StorageNodes is the number of storage
	// processes that must join before the first shard map is created.
	Replication, StorageNodes int
	// ReplaceAfter is the setting of the same name in membership.Config.
	ReplaceAfter time.Duration
	// CAExpiry is when the CA certificate expires. It is zero if there is no CA.
	CAExpiry time.Time
}

// Node is a process.
type Node struct {
	catalog.Node
	Liveness rpcclient.Liveness
	// Seen is what the leader's failure detector knows about the process.
	Seen rpcclient.Seen
	// Unresponsive and Draining are how long the process has been unresponsive and draining. They are
	// 0 if it is not.
	Unresponsive, Draining time.Duration
	// Process is the response from its control interface. It is nil if the call failed with Err.
	Process *rpcclient.ProcessStatus
	Err     error
}

// Shard is a shard together with the status that its leader reports.
type Shard struct {
	catalog.Shard
	Leader string // empty if no replica knows of a leader
	// Lags holds the number of entries by which each replica lags. A replica that is missing did not
	// respond to the leader.
	Lags map[string]uint64
}

// These are the thresholds at which a condition is reported as a finding.
const (
	drainsLong      = time.Minute
	clockOff        = 500 * time.Millisecond
	certificateEnds = 15 * 24 * time.Hour
	authorityEnds   = 90 * 24 * time.Hour
	lagsFar         = 10_000 // entries
)

// finder collects findings.
type finder struct {
	f     *Facts
	found []rpcclient.Finding
	dead  map[string]bool
	all   map[string]bool // true for processes that host all services
}

// Explain returns the cluster's problems, the most severe first.
func Explain(f *Facts) []rpcclient.Finding {
	x := &finder{f: f, dead: map[string]bool{}, all: map[string]bool{}}
	for _, n := range f.Nodes {
		x.dead[n.Name], x.all[n.Name] = n.Liveness == rpcclient.Dead, n.Role == catalog.RoleAll
	}
	for i := range f.Nodes {
		x.checkNode(&f.Nodes[i])
	}
	for i := range f.Shards {
		x.checkShard(&f.Shards[i])
	}
	x.checkMembers()
	x.checkCluster()
	slices.SortStableFunc(x.found, func(a, b rpcclient.Finding) int { return cmp.Compare(b.Severity.Rank(), a.Severity.Rank()) })
	return x.found
}

func (x *finder) add(s rpcclient.Severity, subject, problem, advice string) {
	x.found = append(x.found, rpcclient.Finding{Severity: s, Subject: subject, Problem: problem, Advice: advice})
}

func (x *finder) checkNode(n *Node) {
	subject := "node " + n.Name
	warn := func(problem, advice string) { x.add(rpcclient.SeverityWarning, subject, problem, advice) }
	if n.State == catalog.Left {
		return
	}
	if n.Liveness == rpcclient.Dead || n.Liveness == rpcclient.Unknown && n.Unresponsive > 0 && n.Process == nil {
		x.deadNode(n, subject)
		return
	}
	if n.Decommissioning {
		x.checkDecommissioning(n, subject)
	}
	p := n.Process
	if n.Liveness == rpcclient.Suspect {
		warn("it is suspected by "+strings.Join(n.Seen.By, " and ")+" because it does not respond to probes",
			"It will recover or be declared dead within seconds. If this happens repeatedly, check whether it is short of CPU or UDP packets are being lost.")
		if p == nil {
			return
		}
	}
	if p == nil {
		warn(fmt.Sprintf("its control interface at %s does not respond: %v", n.Control, n.Err),
			"Check its log, and check that the membership processes can reach the address.")
		return
	}
	switch {
	case p.Error != "":
		warn("its startup failed: "+p.Error, "See its log for details, then restart it.")
	case n.Draining > drainsLong:
		warn(fmt.Sprintf("it has been draining for %v", n.Draining.Round(time.Second)),
			"Open transactions or a task are delaying the shutdown; its log names them. Send a second SIGTERM to stop it without waiting.")
	case !p.Ready && !p.Draining && (len(p.Gates) > 0 || len(p.Troubles) == 0): // Otherwise a trouble gives the reason.
		warn(x.notReady(p))
	}
	for _, t := range p.Troubles {
		problem, advice, _ := strings.Cut(t, "\n")
		warn(problem, cmp.Or(advice, "See its log for details."))
	}
	if off := p.Offset.Abs() - p.Uncertain; off > clockOff {
		warn(fmt.Sprintf("its clock differs from the metadata leader's by %v", p.Offset.Round(time.Millisecond)),
			"No data is at risk, but certificate checks and now() depend on the clock. Synchronize it with NTP.")
	}
	if !p.CertificateEnds.IsZero() && p.CertificateEnds.Sub(x.f.Now) < certificateEnds {
		warn(fmt.Sprintf("its certificate expires at %s and has not been renewed", p.CertificateEnds.UTC().Format(time.RFC3339)),
			"A process renews its certificate automatically if it can reach a membership process. Its log shows why renewal fails.")
	}
}

// notReady describes what a starting process is waiting for, and suggests a remedy.
func (x *finder) notReady(p *rpcclient.ProcessStatus) (problem, advice string) {
	awaits := func(what string) bool {
		return slices.ContainsFunc(p.Gates, func(gate string) bool { return strings.HasSuffix(gate, what) })
	}
	switch {
	case awaits(rpcclient.AwaitsStorage):
		return "it is not ready: it is waiting until there are " + rpcclient.AwaitsStorage,
			"Start storage processes. Each shard needs a majority of its replicas; nodedb cluster shards shows where they are."
	case awaits(rpcclient.AwaitsGateway):
		return "it is not ready: it is waiting for a gateway", "Start a gateway."
	case len(p.Gates) == 0:
		return "it is not ready: phase " + p.Phase, "Try again in a moment. If nothing changes, its log shows what it is waiting for."
	}
	return fmt.Sprintf("it is not ready: phase %s is waiting for %s", p.Phase, strings.Join(p.Gates, ", ")),
		"Startup can be slow when there is a long log to replay. If nothing changes, its log shows what it is waiting for."
}

func (x *finder) deadNode(n *Node, subject string) {
	since := "for " + n.Unresponsive.Round(time.Second).String()
	if n.Unresponsive == 0 {
		since = "since a moment ago"
	}
	what := "it has been unresponsive " + since
	if n.State == catalog.Draining {
		what = "it was stopped and has been unresponsive " + since
	}
	if by := n.Seen.By; len(by) > 0 && by[0] != n.Name {
		what += fmt.Sprintf("; %s declared it dead", by[0])
		if n.Seen.Confirmations > 0 {
			what += fmt.Sprintf(", and %d more confirmed that", n.Seen.Confirmations)
		}
	}
	left := x.countReplicas(n.Name)
	switch n.Role {
	case catalog.RoleStorage:
		if n.Decommissioning && left == 0 {
			x.add(rpcclient.SeverityNotice, subject, what+"; it was decommissioned and has no replicas",
				"No action is needed: it will be removed from the node list automatically. To remove it now, run: nodedb cluster leave "+n.Name)
			return
		}
		if n.Decommissioning {
			x.add(rpcclient.SeverityWarning, subject, fmt.Sprintf("%s; it is being decommissioned and still has %d replicas", what, left),
				"The replicas are rebuilt on other storage processes as long as their shards have a quorum. If a shard has lost its quorum, restart this process with its data directory.")
			return
		}
		advice := "Restart it with its data directory. If Docker Compose removed its container, set NODEDB_STORAGE back to its previous value."
		if x.f.ReplaceAfter > 0 {
			advice += fmt.Sprintf(" After %v its replicas are rebuilt on other storage processes, if there are enough.", x.f.ReplaceAfter)
		}
		x.add(rpcclient.SeverityWarning, subject, what, advice+" If it is permanently lost, run: nodedb cluster decommission "+n.Name)
	case catalog.RoleMembership:
		x.add(rpcclient.SeverityWarning, subject, what,
			fmt.Sprintf("Restart it with its data directory. If the data is lost, run nodedb cluster member remove %s, nodedb cluster leave %s, and add another member.", n.Name, n.Name))
	case catalog.RoleAll:
		if n.Decommissioning && left == 0 {
			x.add(rpcclient.SeverityNotice, subject, what+"; it was decommissioned and has no replicas",
				fmt.Sprintf("If it is still in the metadata group, run: nodedb cluster member remove %s. Then run: nodedb cluster leave %s", n.Name, n.Name))
			return
		}
		x.add(rpcclient.SeverityWarning, subject, what,
			fmt.Sprintf("Restart it with its data directory. If the data is lost, run nodedb cluster member remove %s, nodedb cluster decommission %s, and add another member.", n.Name, n.Name))
	default:
		x.add(rpcclient.SeverityNotice, subject, what, "It will be removed from the node list automatically. To remove it now, run: nodedb cluster leave "+n.Name)
	}
}

// countReplicas returns the number of replicas on a node, including learners.
func (x *finder) countReplicas(node string) (n int) {
	for i := range x.f.Shards {
		if x.f.Shards[i].On(node) || x.f.Shards[i].Learner == node {
			n++
		}
	}
	return n
}

func (x *finder) checkDecommissioning(n *Node, subject string) {
	left := x.countReplicas(n.Name)
	if left == 0 {
		x.add(rpcclient.SeverityNotice, subject, "it is decommissioned and has no replicas",
			"To stop it, run: nodedb cluster drain "+n.Name+". Docker Compose removes the container with the highest number: lower NODEDB_STORAGE by one and run docker compose up -d.")
		return
	}
	x.add(rpcclient.SeverityNotice, subject, fmt.Sprintf("it is being decommissioned and still has %d replicas", left),
		"Wait until the replicas have moved. To follow the progress, run: nodedb cluster decommission "+n.Name)
}

func (x *finder) checkShard(s *Shard) {
	subject := fmt.Sprintf("shard %d", s.ID)
	var dead, mute, slow []string
	for _, r := range s.Replicas {
		lag, answered := s.Lags[r]
		switch {
		case x.dead[r]:
			dead = append(dead, r)
		case s.Leader == "":
		case !answered:
			mute = append(mute, r)
		case lag > lagsFar:
			slow = append(slow, fmt.Sprintf("%s by %d entries", r, lag))
		}
	}
	n := len(s.Replicas)
	switch {
	case n-len(dead) <= n/2:
		x.add(rpcclient.SeverityCritical, subject, fmt.Sprintf("it has no quorum and is unavailable: of its %d replicas, those on %s are dead", n, strings.Join(dead, ", ")),
			"Restart one of these processes with its data directory. If Docker Compose removed their containers, set NODEDB_STORAGE back to its previous value.")
	case s.Leader == "":
		x.add(rpcclient.SeverityCritical, subject, "it has no leader and is unavailable",
			"An election takes about a second. If this persists, check the logs of "+strings.Join(s.Replicas, ", ")+" and check that they can reach each other over UDP.")
	case len(mute) > 0:
		x.add(rpcclient.SeverityWarning, subject, "replicas do not respond to its leader: "+strings.Join(mute, ", "),
			"Check their logs, and check that they and "+s.Leader+" can reach each other over UDP.")
	case len(slow) > 0:
		x.add(rpcclient.SeverityWarning, subject, "replicas are lagging: "+strings.Join(slow, ", "),
			"They should catch up automatically. If they do not, their disk or network is too slow.")
	}
	able := 0
	for i := range x.f.Nodes {
		if n := &x.f.Nodes[i]; n.Hosts(catalog.RoleStorage) && n.State == catalog.Serving && !n.Decommissioning && !x.dead[n.Name] {
			able++
		}
	}
	switch {
	case s.Split != nil:
		x.add(rpcclient.SeverityNotice, subject, fmt.Sprintf("it is being split into shards %d and %d", s.Split.Lower, s.Split.Upper),
			"Wait for the split to finish. To follow it, run: nodedb cluster shards")
	case s.Learner != "":
		text := fmt.Sprintf("%s is receiving a new replica", s.Learner)
		if s.Leaving != "" {
			text += ", which will replace the one on " + s.Leaving
		}
		x.add(rpcclient.SeverityNotice, subject, text, "Wait for the copy to finish. To follow it, run: nodedb cluster shards")
	case n < x.f.Replication && able <= n:
		x.add(rpcclient.SeverityWarning, subject, fmt.Sprintf("it has %d of %d replicas, and no storage process is available for another", n, x.f.Replication),
			"Start another storage process.")
	}
}

func (x *finder) checkMembers() {
	voters, alive, waiting := 0, 0, 0
	for _, m := range x.f.Members {
		if !m.Voter && x.all[m.Node] {
			waiting++ // It gets a vote when a third node joins.
			continue
		}
		if !m.Voter {
			x.add(rpcclient.SeverityNotice, "node "+m.Node, "it is a learner in the metadata group and has no vote yet", "It becomes a voter once it has caught up. If it does not, run: nodedb cluster member remove "+m.Node)
			continue
		}
		if voters++; !x.dead[m.Node] {
			alive++
		}
	}
	switch {
	case voters == 1 && waiting == 1:
		x.add(rpcclient.SeverityNotice, "cluster", "only one of two nodes has a vote in the metadata group: if it fails, the catalog cannot change and transactions cannot begin",
			"Start a third node. All three then become voters.")
	case voters > 1 && alive == voters/2+1 && alive < voters:
		x.add(rpcclient.SeverityWarning, "cluster", fmt.Sprintf("%d of %d voters of the metadata group are alive: if one more fails, the catalog cannot change and transactions cannot begin", alive, voters),
			"Restart the dead voters.")
	case voters%2 == 0 && voters > 0:
		x.add(rpcclient.SeverityNotice, "cluster", fmt.Sprintf("the metadata group has %d voters, which tolerates no more failures than %d", voters, voters-1),
			"Add another member, or remove one.")
	}
}

func (x *finder) checkCluster() {
	if len(x.f.Shards) == 0 {
		joined := 0
		for i := range x.f.Nodes {
			if x.f.Nodes[i].Hosts(catalog.RoleStorage) {
				joined++
			}
		}
		x.add(rpcclient.SeverityCritical, "cluster", fmt.Sprintf("there are no shards: they are created when %d storage processes have joined, and %d have joined so far", x.f.StorageNodes, joined),
			"Start storage processes.")
	}
	if end := x.f.CAExpiry; !end.IsZero() && end.Sub(x.f.Now) < authorityEnds {
		x.add(rpcclient.SeverityWarning, "cluster", "the CA certificate expires at "+end.UTC().Format(time.RFC3339),
			"Replace the CA. This takes three steps and no downtime; see docs/operate/certificates.md.")
	}
}

// Leaderless returns the finding that a member reports when it knows of no leader.
func Leaderless(node string, members []rpcclient.MemberStatus) []rpcclient.Finding {
	var names []string
	for _, m := range members {
		if m.Voter {
			names = append(names, m.Node)
		}
	}
	return []rpcclient.Finding{{
		Severity: rpcclient.SeverityCritical, Subject: "cluster",
		Problem: fmt.Sprintf("%s sees no leader of the metadata group: the catalog cannot change and transactions cannot begin", node),
		Advice:  fmt.Sprintf("An election takes about a second. If this persists, make sure that a majority of %s are running and can reach each other over UDP.", strings.Join(names, ", ")),
	}}
}
