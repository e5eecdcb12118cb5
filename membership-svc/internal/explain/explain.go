// Package explain says in words what is wrong with a cluster, and what to do about
// it. It is pure: what the leader of the metadata group has gathered comes in as
// Facts.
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

// Facts are what is known of a cluster.
type Facts struct {
	Now     time.Time
	Nodes   []Node
	Shards  []Shard
	Members []rpcclient.MemberStatus
	// Replication is how many replicas shards should have, StorageNodes for how many
	// processes the first map waits.
	Replication, StorageNodes int
	// ReplaceAfter: see membership.Config.
	ReplaceAfter time.Duration
	// AuthorityEnds is when the authority's certificate ends; zero: there is none.
	AuthorityEnds time.Time
}

// Node is a process.
type Node struct {
	catalog.Node
	Liveness rpcclient.Liveness
	// Seen is what the leader's failure detector has of it.
	Seen rpcclient.Seen
	// Silent and Draining are for how long it is so; 0: it is not.
	Silent, Draining time.Duration
	// Process is what its control interface answered; nil: nothing, because of Err.
	Process *rpcclient.ProcessStatus
	Err     error
}

// Shard is a shard and how its leader says that it stands.
type Shard struct {
	catalog.Shard
	Leader string // empty: nobody leads, as far as the replicas say
	// Lags is by how many entries replicas are behind; who is not in it did not answer
	// its leader.
	Lags map[string]uint64
}

// From when on things are worth a finding.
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
	all   map[string]bool // who hosts all services
}

// Explain returns what is wrong, the worst first.
func Explain(f *Facts) []rpcclient.Finding {
	x := &finder{f: f, dead: map[string]bool{}, all: map[string]bool{}}
	for _, n := range f.Nodes {
		x.dead[n.Name], x.all[n.Name] = n.Liveness == rpcclient.Dead, n.Role == catalog.RoleAll
	}
	for i := range f.Nodes {
		x.node(&f.Nodes[i])
	}
	for i := range f.Shards {
		x.shard(&f.Shards[i])
	}
	x.members()
	x.cluster()
	slices.SortStableFunc(x.found, func(a, b rpcclient.Finding) int { return cmp.Compare(b.Severity.Rank(), a.Severity.Rank()) })
	return x.found
}

func (x *finder) add(s rpcclient.Severity, subject, problem, advice string) {
	x.found = append(x.found, rpcclient.Finding{Severity: s, Subject: subject, Problem: problem, Advice: advice})
}

func (x *finder) node(n *Node) {
	subject := "node " + n.Name
	warn := func(problem, advice string) { x.add(rpcclient.SeverityWarning, subject, problem, advice) }
	if n.State == catalog.Left {
		return
	}
	if n.Liveness == rpcclient.Dead || n.Liveness == rpcclient.Unknown && n.Silent > 0 && n.Process == nil {
		x.deadNode(n, subject)
		return
	}
	if n.Decommissioning {
		x.decommissioning(n, subject)
	}
	p := n.Process
	if n.Liveness == rpcclient.Suspect {
		warn("it is suspected by "+strings.Join(n.Seen.By, " and ")+": they do not hear it",
			"It is back or taken for dead in some seconds. If it is suspected again and again, it has too little of the processor, or packets by UDP are lost.")
		if p == nil {
			return
		}
	}
	if p == nil {
		warn(fmt.Sprintf("its control interface at %s does not answer: %v", n.Control, n.Err),
			"Look at its log, and whether the address can be reached from the membership processes.")
		return
	}
	switch {
	case p.Error != "":
		warn("its start failed: "+p.Error, "Its log has the whole story; it has to be started again.")
	case n.Draining > drainsLong:
		warn(fmt.Sprintf("it drains since %v", n.Draining.Round(time.Second)),
			"Open transactions or a task hold it up: its log names them. A second SIGTERM does not wait.")
	case !p.Ready && !p.Draining && (len(p.Gates) > 0 || len(p.Troubles) == 0): // Otherwise a trouble gives the reason.
		warn(x.notReady(p))
	}
	for _, t := range p.Troubles {
		problem, advice, _ := strings.Cut(t, "\n")
		warn(problem, cmp.Or(advice, "Its log has the whole story."))
	}
	if off := p.Offset.Abs() - p.Uncertain; off > clockOff {
		warn(fmt.Sprintf("its clock is %v off the leader's", p.Offset.Round(time.Millisecond)),
			"Nothing is lost by it, but certificates and now() go by the clock: let NTP set it.")
	}
	if !p.CertificateEnds.IsZero() && p.CertificateEnds.Sub(x.f.Now) < certificateEnds {
		warn(fmt.Sprintf("its certificate ends at %s, and is not renewed", p.CertificateEnds.UTC().Format(time.RFC3339)),
			"It renews it by itself while membership processes answer: its log says what keeps it from that.")
	}
}

// notReady says what a process waits for that starts, and what to do about it.
func (x *finder) notReady(p *rpcclient.ProcessStatus) (problem, advice string) {
	awaits := func(what string) bool {
		return slices.ContainsFunc(p.Gates, func(gate string) bool { return strings.HasSuffix(gate, what) })
	}
	switch {
	case awaits(rpcclient.AwaitsStorage):
		return "it is not ready: it waits until there are " + rpcclient.AwaitsStorage,
			"Start storage processes: each shard needs more than half of its replicas. nodedb cluster shards shows where they are."
	case awaits(rpcclient.AwaitsGateway):
		return "it is not ready: it waits for a gateway", "Start a gateway."
	case len(p.Gates) == 0:
		return "it is not ready: phase " + p.Phase, "Ask again in a moment; if nothing changes, its log says what it waits for."
	}
	return fmt.Sprintf("it is not ready: phase %s waits for %s", p.Phase, strings.Join(p.Gates, ", ")),
		"A start takes its time where much is replayed; if nothing changes, its log says what it waits for."
}

func (x *finder) deadNode(n *Node, subject string) {
	since := "since " + n.Silent.Round(time.Second).String()
	if n.Silent == 0 {
		since = "since a moment ago"
	}
	what := "nothing is heard of it " + since
	if n.State == catalog.Draining {
		what = "it was stopped; nothing is heard of it " + since
	}
	if by := n.Seen.By; len(by) > 0 && by[0] != n.Name {
		what += fmt.Sprintf("; %s declared it dead", by[0])
		if n.Seen.Confirmations > 0 {
			what += fmt.Sprintf(", and %d more had not heard it either", n.Seen.Confirmations)
		}
	}
	left := x.replicas(n.Name)
	switch n.Role {
	case catalog.RoleStorage:
		if n.Decommissioning && left == 0 {
			x.add(rpcclient.SeverityNotice, subject, what+"; it was decommissioned and has no replicas",
				"Nothing is to be done: it is taken off the list in time, or at once: nodedb cluster leave "+n.Name)
			return
		}
		if n.Decommissioning {
			x.add(rpcclient.SeverityWarning, subject, fmt.Sprintf("%s; it is decommissioned and has %d replicas still", what, left),
				"They move to other storage processes without it, where a quorum is left; if a shard has none, start it again on its data.")
			return
		}
		advice := "Start it again on its data; where compose removed its container, with NODEDB_STORAGE as high as before."
		if x.f.ReplaceAfter > 0 {
			advice += fmt.Sprintf(" After %v its replicas are placed on other storage processes, if there are enough.", x.f.ReplaceAfter)
		}
		x.add(rpcclient.SeverityWarning, subject, what, advice+" If it is gone for good: nodedb cluster decommission "+n.Name)
	case catalog.RoleMembership:
		x.add(rpcclient.SeverityWarning, subject, what,
			fmt.Sprintf("Start it again on its data. If that is lost: nodedb cluster member remove %s, nodedb cluster leave %s, and add another member.", n.Name, n.Name))
	case catalog.RoleAll:
		if n.Decommissioning && left == 0 {
			x.add(rpcclient.SeverityNotice, subject, what+"; it was decommissioned and has no replicas",
				fmt.Sprintf("If it is a member still: nodedb cluster member remove %s. Then: nodedb cluster leave %s", n.Name, n.Name))
			return
		}
		x.add(rpcclient.SeverityWarning, subject, what,
			fmt.Sprintf("Start it again on its data. If that is lost: nodedb cluster member remove %s, nodedb cluster decommission %s, and add another member.", n.Name, n.Name))
	default:
		x.add(rpcclient.SeverityNotice, subject, what, "It is taken off the list in time, or at once: nodedb cluster leave "+n.Name)
	}
}

// replicas returns how many shards a node has, or gets.
func (x *finder) replicas(node string) (n int) {
	for i := range x.f.Shards {
		if x.f.Shards[i].On(node) || x.f.Shards[i].Learner == node {
			n++
		}
	}
	return n
}

func (x *finder) decommissioning(n *Node, subject string) {
	left := x.replicas(n.Name)
	if left == 0 {
		x.add(rpcclient.SeverityNotice, subject, "it is decommissioned and has no replicas",
			"Stop it: nodedb cluster drain "+n.Name+". Of compose's containers the one with the highest number goes: lower NODEDB_STORAGE by one, and docker compose up -d.")
		return
	}
	x.add(rpcclient.SeverityNotice, subject, fmt.Sprintf("it is decommissioned and has %d replicas still", left),
		"Wait until they have moved: nodedb cluster decommission "+n.Name)
}

func (x *finder) shard(s *Shard) {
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
		x.add(rpcclient.SeverityCritical, subject, fmt.Sprintf("it has no quorum and is not served: of its %d replicas those on %s are dead", n, strings.Join(dead, ", ")),
			"Start one of these processes again on its data; where compose removed their containers, with NODEDB_STORAGE as high as before.")
	case s.Leader == "":
		x.add(rpcclient.SeverityCritical, subject, "nobody leads it, so that it is not served",
			"An election takes about a second. If it stays so, look at the logs of "+strings.Join(s.Replicas, ", ")+" and whether they reach each other by UDP.")
	case len(mute) > 0:
		x.add(rpcclient.SeverityWarning, subject, "replicas do not answer its leader: "+strings.Join(mute, ", "),
			"Look at their logs, and whether they and "+s.Leader+" reach each other by UDP.")
	case len(slow) > 0:
		x.add(rpcclient.SeverityWarning, subject, "replicas are behind: "+strings.Join(slow, ", "),
			"They catch up by themselves. If not, their disk or network is too slow.")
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
			"Wait until they are there: nodedb cluster shards")
	case s.Learner != "":
		text := fmt.Sprintf("%s receives a copy", s.Learner)
		if s.Leaving != "" {
			text += ", and the one on " + s.Leaving + " goes for it"
		}
		x.add(rpcclient.SeverityNotice, subject, text, "Wait until it is there: nodedb cluster shards")
	case n < x.f.Replication && able <= n:
		x.add(rpcclient.SeverityWarning, subject, fmt.Sprintf("it has %d of %d replicas, and there is no storage process for another", n, x.f.Replication),
			"Start another storage process.")
	}
}

func (x *finder) members() {
	voters, alive, waiting := 0, 0, 0
	for _, m := range x.f.Members {
		if !m.Voter && x.all[m.Node] {
			waiting++ // for a third one
			continue
		}
		if !m.Voter {
			x.add(rpcclient.SeverityNotice, "node "+m.Node, "it learns the metadata and has no vote yet", "It gets one once it has caught up; else: nodedb cluster member remove "+m.Node)
			continue
		}
		if voters++; !x.dead[m.Node] {
			alive++
		}
	}
	switch {
	case voters == 1 && waiting == 1:
		x.add(rpcclient.SeverityNotice, "cluster", "one of two nodes has a vote on the metadata: without it nothing can be changed, nor a transaction begun",
			"Start a third node: then all three have one.")
	case voters > 1 && alive == voters/2+1 && alive < voters:
		x.add(rpcclient.SeverityWarning, "cluster", fmt.Sprintf("%d of %d voters of the metadata group are alive: one less, and nothing can be changed, nor a transaction begun", alive, voters),
			"Start the others again.")
	case voters%2 == 0 && voters > 0:
		x.add(rpcclient.SeverityNotice, "cluster", fmt.Sprintf("the metadata group has %d voters: as many may fail as with %d", voters, voters-1),
			"Add another member, or remove one.")
	}
}

func (x *finder) cluster() {
	if len(x.f.Shards) == 0 {
		joined := 0
		for i := range x.f.Nodes {
			if x.f.Nodes[i].Hosts(catalog.RoleStorage) {
				joined++
			}
		}
		x.add(rpcclient.SeverityCritical, "cluster", fmt.Sprintf("there are no shards: they are made when %d storage processes have joined, and %d have", x.f.StorageNodes, joined),
			"Start storage processes.")
	}
	if end := x.f.AuthorityEnds; !end.IsZero() && end.Sub(x.f.Now) < authorityEnds {
		x.add(rpcclient.SeverityWarning, "cluster", "the authority's certificate ends at "+end.UTC().Format(time.RFC3339),
			"Replace the authority, in three steps without downtime: see docs/operate/certificates.md.")
	}
}

// Leaderless is the finding of a member that knows no leader.
func Leaderless(node string, members []rpcclient.MemberStatus) []rpcclient.Finding {
	var names []string
	for _, m := range members {
		if m.Voter {
			names = append(names, m.Node)
		}
	}
	return []rpcclient.Finding{{
		Severity: rpcclient.SeverityCritical, Subject: "cluster",
		Problem: fmt.Sprintf("%s knows no leader of the metadata group: nothing can be changed, nor a transaction begun", node),
		Advice:  fmt.Sprintf("An election takes about a second. If it stays so, more than half of %s have to run and to reach each other by UDP.", strings.Join(names, ", ")),
	}}
}
