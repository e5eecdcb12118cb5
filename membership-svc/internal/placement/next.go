package placement

import (
	"cmp"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

const (
	// MaxMoves limits both the shards that are moved concurrently for balancing and the copies that
	// one node receives concurrently. A copy takes disk and network bandwidth away from clients.
	MaxMoves = 2
	// maxCopies is the number of copies in progress at which no further repair starts. It exceeds
	// the limit per node, so that a node that is full or unreachable does not block other repairs
	// until its copies are detected as stalled.
	maxCopies = 2 * MaxMoves
)

// View is the input to placement decisions.
type View struct {
	Goal   Goal
	Shards []catalog.Shard
	Nodes  []*catalog.Node
	// Down reports whether a node is considered dead. Gone reports whether it has been dead long
	// enough for its replicas to be replaced.
	Down, Gone func(node string) bool
	// Stuck holds the shards whose copies have stalled, and Avoid holds the nodes that receive no
	// replicas for that reason (see CopyTracker). Both may be nil.
	Stuck map[uint32]bool
	Avoid map[string]bool
}

// plan holds the working state while the next steps are chosen.
type plan struct {
	View
	nodes map[string]*catalog.Node
	// load and leads count the replicas and leaders on each node that is eligible for more. Learners
	// are counted, and leaving replicas are not.
	load, leads map[string]int
	copies      map[string]int // running copies that have not stalled, by receiving node
	handed      int            // leadership transfers started by repair
	steps       []Step
	kept        int             // steps that concern stalled copies
	taken       map[uint32]bool // shards that have a step or a move in progress
}

// Next returns the steps that bring the shards closer to the goal, at most one per shard. Steps of
// moves in progress come first. Nodes that are down receive nothing new.
func Next(v View) []Step {
	p := newPlan(v)
	for i := range v.Shards {
		p.continueMove(&v.Shards[i])
	}
	for i := range v.Shards {
		p.repairShard(&v.Shards[i])
	}
	if len(p.steps)-p.kept < MaxMoves && !p.repairPending() {
		p.balanceReplicas()
	}
	if len(p.steps) == p.kept {
		p.balanceLeaders()
	}
	return p.steps
}

func newPlan(v View) *plan {
	p := &plan{
		View: v, nodes: map[string]*catalog.Node{}, load: map[string]int{}, leads: map[string]int{}, copies: map[string]int{},
		taken: map[uint32]bool{},
	}
	for _, n := range v.Nodes {
		p.nodes[n.Name] = n
	}
	for _, name := range eligibleStorageNodes(v.Nodes) {
		if v.Down(name) {
			continue
		}
		p.leads[name] = 0
		if !v.Avoid[name] {
			p.load[name] = 0
		}
	}
	for i := range v.Shards {
		sh := &v.Shards[i]
		if sh.Learner != "" && !v.Stuck[sh.ID] {
			p.copies[sh.Learner]++
		}
		for _, r := range hostingNodes(sh) {
			if _, ok := p.load[r]; ok && r != sh.Leaving {
				p.load[r]++
			}
		}
		if len(sh.Replicas) > 0 {
			if _, ok := p.leads[sh.Replicas[0]]; ok {
				p.leads[sh.Replicas[0]]++
			}
		}
	}
	return p
}

func (p *plan) addStep(s Step) {
	p.taken[s.Shard] = true
	p.steps = append(p.steps, s)
}

// continueMove adds the next step of a move or split that is in progress.
func (p *plan) continueMove(sh *catalog.Shard) {
	if !isMovingOrSplitting(sh) {
		return
	}
	p.taken[sh.ID] = true
	switch {
	case sh.Split != nil:
		p.addStep(Step{Shard: sh.ID, Do: Split})
	case sh.Learner != "":
		do := Finish
		switch n := p.nodes[sh.Learner]; {
		case n == nil || n.State == catalog.Left || n.Decommissioning || p.Down(sh.Learner):
			do = Abandon
		case p.Stuck[sh.ID]:
			p.kept++
			if !p.needsLearner(sh) || p.repairTarget(sh) != "" {
				do = Abandon
			}
		}
		p.addStep(Step{Shard: sh.ID, Node: sh.Learner, Do: do})
	case sh.Replicas[0] == sh.Leaving:
		heir := p.nextLeader(sh)
		if heir == "" { // All replicas must move, one after another.
			if i := slices.IndexFunc(sh.Replicas[1:], func(r string) bool { return !p.Down(r) }); i >= 0 {
				heir = sh.Replicas[1+i]
			}
		}
		if heir != "" {
			p.assignLeader(sh, heir)
		}
	case p.hasQuorum(sh.Replicas) && p.hasQuorum(withoutNode(sh.Replicas, sh.Leaving)):
		p.addStep(Step{Shard: sh.ID, Node: sh.Leaving, Do: Remove})
	}
}

// needsLearner reports whether a shard still needs the replica that is being added to it.
func (p *plan) needsLearner(sh *catalog.Shard) bool {
	return len(sh.Replicas) < p.Goal.Replication || sh.Leaving != "" && p.mustEvacuate(sh.Leaving)
}

// repairShard starts a move if a shard has too few replicas or has one on a node that must be emptied.
func (p *plan) repairShard(sh *catalog.Shard) {
	if p.taken[sh.ID] || len(sh.Replicas) == 0 || !p.hasQuorum(sh.Replicas) {
		return
	}
	if first := sh.Replicas[0]; p.mustEvacuate(first) {
		if heir := p.nextLeader(sh); heir != "" {
			if p.handed < MaxMoves {
				p.handed++
				p.assignLeader(sh, heir)
			}
			return
		}
	}
	if len(sh.Replicas) < p.Goal.Replication {
		p.beginMove(sh, p.repairTarget(sh), "")
		return
	}
	if i := slices.IndexFunc(sh.Replicas, p.mustEvacuate); i >= 0 {
		p.beginMove(sh, p.repairTarget(sh), sh.Replicas[i])
	}
}

// repairTarget returns the node that should receive a replica for a repair, or "" if no node can now.
func (p *plan) repairTarget(sh *catalog.Shard) string {
	without, underWay := slices.Clone(sh.Replicas), 0
	for node, n := range p.copies {
		if n >= MaxMoves {
			without = append(without, node)
		}
		underWay += min(n, MaxMoves) // An operator may have started more.
	}
	if underWay >= maxCopies {
		return ""
	}
	return leastLoaded(p.load, without)
}

// beginMove starts adding a replica on node. It does nothing if node is empty or the shard would lack a
// quorum.
func (p *plan) beginMove(sh *catalog.Shard, node, from string) {
	if node == "" || !p.hasQuorum(append(slices.Clone(sh.Replicas), node)) {
		return
	}
	p.load[node]++
	p.copies[node]++
	p.addStep(Step{Shard: sh.ID, Node: node, Do: Begin, From: from})
}

func (p *plan) assignLeader(sh *catalog.Shard, node string) {
	p.leads[node]++
	p.addStep(Step{Shard: sh.ID, Node: node, Do: Lead})
}

// mustEvacuate reports whether replicas on a node have to move.
func (p *plan) mustEvacuate(node string) bool {
	n := p.nodes[node]
	return n == nil || n.State == catalog.Left || n.Decommissioning || p.Gone(node)
}

// nextLeader returns the replica that should take over leadership from the first one: the live, staying
// replica whose node leads the fewest shards. It returns "" if there is none.
func (p *plan) nextLeader(sh *catalog.Shard) string {
	able := map[string]int{}
	for _, r := range withoutNode(sh.Replicas[1:], sh.Leaving) {
		if n, ok := p.leads[r]; ok {
			able[r] = n
		}
	}
	return leastLoaded(able, nil)
}

// hasQuorum reports whether a majority of replicas is alive.
func (p *plan) hasQuorum(replicas []string) bool { return p.countAlive(replicas) > len(replicas)/2 }

func (p *plan) countAlive(replicas []string) (n int) {
	for _, r := range replicas {
		if !p.Down(r) {
			n++
		}
	}
	return n
}

// repairPending reports whether some shard needs a repair that has not started. Balancing waits for that,
// because the repair would change the counts.
func (p *plan) repairPending() bool {
	return slices.ContainsFunc(p.Shards, func(sh catalog.Shard) bool {
		return slices.ContainsFunc(withoutNode(sh.Replicas, sh.Leaving), p.mustEvacuate)
	})
}

// balanceReplicas moves replicas from the nodes with the most to those with the fewest. It skips
// shards that have a replica down.
func (p *plan) balanceReplicas() {
	for len(p.steps)-p.kept < MaxMoves {
		from, to := mostLoaded(p.load), leastLoaded(p.load, nil)
		if from == "" || p.load[from]-p.load[to] < 2 {
			return
		}
		var found *catalog.Shard
		for i := range p.Shards {
			sh := &p.Shards[i]
			if p.taken[sh.ID] || !sh.On(from) || sh.On(to) || p.countAlive(sh.Replicas) < len(sh.Replicas) {
				continue
			}
			if found == nil || found.Replicas[0] == from { // Prefer a shard that the node does not lead.
				found = sh
			}
		}
		if found == nil {
			return
		}
		p.load[from]--
		p.beginMove(found, to, from)
	}
}

// balanceLeaders transfers one leadership if some node leads at least two shards more than another. It
// takes the first step of the shortest chain of transfers between such nodes, so the next call
// finds a shorter chain.
func (p *plan) balanceLeaders() {
	top := mostLoaded(p.leads)
	if top == "" {
		return
	}
	var queue []string
	first := map[string]Step{} // first step of the chain to each node
	for _, name := range sortedNodes(p.leads) {
		if p.leads[name] == p.leads[top] {
			first[name] = Step{}
			queue = append(queue, name)
		}
	}
	for len(queue) > 0 {
		node := queue[0]
		queue = queue[1:]
		for i := range p.Shards {
			sh := &p.Shards[i]
			if p.taken[sh.ID] || len(sh.Replicas) == 0 || sh.Replicas[0] != node || p.countAlive(sh.Replicas) < len(sh.Replicas) {
				continue
			}
			for _, next := range sh.Replicas[1:] {
				n, able := p.leads[next]
				if _, seen := first[next]; seen || !able {
					continue
				}
				step := first[node]
				if step == (Step{}) {
					step = Step{Shard: sh.ID, Node: next, Do: Lead}
				}
				if n <= p.leads[top]-2 {
					p.addStep(step)
					return
				}
				first[next] = step
				queue = append(queue, next)
			}
		}
	}
}

func hostingNodes(sh *catalog.Shard) []string {
	if sh.Learner == "" {
		return sh.Replicas
	}
	return append(slices.Clone(sh.Replicas), sh.Learner)
}

func withoutNode(replicas []string, node string) []string {
	return slices.DeleteFunc(slices.Clone(replicas), func(r string) bool { return r == node })
}

// sortedNodes returns the keys of counts in order.
func sortedNodes(counts map[string]int) []string {
	names := make([]string, 0, len(counts))
	for name := range counts {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// leastLoaded returns the node with the smallest count that is not in without, or "" if there is none.
// Ties are broken by name.
func leastLoaded(counts map[string]int, without []string) string {
	best := ""
	for name, n := range counts {
		if slices.Contains(without, name) {
			continue
		}
		if best == "" || cmp.Or(cmp.Compare(n, counts[best]), cmp.Compare(name, best)) < 0 {
			best = name
		}
	}
	return best
}

// mostLoaded returns the node with the largest count, or "" if there is none. Ties are broken by name.
func mostLoaded(counts map[string]int) string {
	best := ""
	for name, n := range counts {
		if best == "" || cmp.Or(-cmp.Compare(n, counts[best]), cmp.Compare(name, best)) < 0 {
			best = name
		}
	}
	return best
}
