package membership

import (
	"context"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// asRegistered merges what a process reports about itself (self) with its existing record (known).
// A state that an operator set is kept for the same nonzero epoch. The decommissioning flag is kept
// until the process has left.
func asRegistered(self catalog.Node, known *catalog.Node) catalog.Node {
	self.Decommissioning = known != nil && known.Decommissioning && known.State != catalog.Left
	if known != nil && known.Epoch == self.Epoch && self.Epoch != 0 && self.State == catalog.Serving {
		self.State = known.State
	}
	if known != nil {
		self.Number = known.Number
	}
	return self
}

// registrationRecords returns the records that add a process to the catalog, or none if its record is up to
// date. It rejects a name that belongs to another process, and a registration from an earlier start
// of a process that has since restarted.
func registrationRecords(st *metagroup.State, self catalog.Node) ([]metagroup.Record, error) {
	if err := self.Check(); err != nil {
		return nil, err
	}
	known := st.Catalog.Node(self.Name)
	if known != nil {
		switch {
		case known.Key != "" && known.Key != self.Key:
			return nil, dberr.New(dberr.DuplicateObject, "node %q already exists with a different key", self.Name).
				WithHint("A node that has lost its data directory cannot reuse its name. Choose another name.")
		case known.Role != "" && known.Role != self.Role:
			return nil, dberr.New(dberr.DuplicateObject, "node %q exists with role %s", self.Name, known.Role).
				WithHint("Choose another name.")
		case known.Epoch > self.Epoch:
			return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q has been started %d times, but its data directory counts %d starts", self.Name, known.Epoch, self.Epoch).
				WithHint("Its data directory is an old copy, or was lost: choose another name.")
		case known.State == catalog.Left && known.Epoch == self.Epoch:
			return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q has left the cluster", self.Name).
				WithHint("Restart it to rejoin.")
		}
		if self = asRegistered(self, known); self == *known {
			return nil, nil
		}
	}
	if self.State == catalog.Left && !leavesOnStop(st.Catalog.Shards(), &self) {
		self.State = catalog.Draining // Stopping does not remove this process from the cluster.
		if known != nil && self == *known {
			return nil, nil
		}
	}
	if self.Number == 0 && self.Hosts(catalog.RoleFrontend) && self.Transport != "" {
		if self.Number = freeNumber(st.Catalog); self.Number == 0 {
			return nil, dberr.New(dberr.ProgramLimitExceeded, "a cluster can have at most %d frontends", catalog.MaxNodeNumber)
		}
	}
	return []metagroup.Record{catalog.Nodes.Put(&self)}, nil
}

// freeNumber returns a number that no node has, or 0 if there is none. The search starts at a
// different point each time, so that a removed node's number is not reused soon.
func freeNumber(snap *catalog.Snapshot) int {
	taken := map[int]bool{}
	for _, n := range snap.Nodes() {
		taken[n.Number] = true
	}
	for i := range uint64(catalog.MaxNodeNumber) {
		if n := int((snap.Version+i)%catalog.MaxNodeNumber) + 1; !taken[n] {
			return n
		}
	}
	return 0
}

// Register adds a process to the catalog or updates its record. The function register describes
// which requests are rejected.
func (s *Service) Register(ctx context.Context, self catalog.Node) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		if st.Cluster == nil {
			return nil, dberr.New(dberr.CannotConnectNow, "the cluster is still being created")
		}
		return registrationRecords(st, self)
	})
	if err != nil || self.Role != catalog.RoleAll || self.State != catalog.Serving {
		return err
	}
	// A process with all roles gets the catalog from its own membership service.
	err = s.raft.AddLearner(ctx, self.Name)
	select {
	case s.enrolled <- struct{}{}:
	default:
	}
	return err
}

// ownVoters is the number of voters in the metadata group up to which processes with all roles are
// promoted automatically.
const ownVoters = 3

// learnersToPromote returns the learners to promote so that there are three voters. It returns none until enough
// learners are available, because two voters are less available than one.
func learnersToPromote(members []rpcclient.MemberStatus, able func(node string) bool) []string {
	missing := ownVoters
	var learners []string
	for _, m := range members {
		switch {
		case m.Voter:
			missing--
		case able(m.Node):
			learners = append(learners, m.Node)
		}
	}
	if missing <= 0 || len(learners) < missing {
		return nil
	}
	return learners[:missing]
}

// promoteTime is how long a learner may take to catch up and become a voter.
const promoteTime = 10 * time.Second

// promoteLearners promotes the learners that learnersToPromote selects.
func (s *Service) promoteLearners(ctx context.Context, state *metagroup.State, m *movers) {
	able := func(node string) bool {
		n := state.Catalog.Node(node)
		return n != nil && n.Role == catalog.RoleAll && n.State == catalog.Serving && !n.Decommissioning && s.nodeLiveness(node) == rpcclient.Alive
	}
	nodes := learnersToPromote(s.Members(), able)
	if len(nodes) == 0 {
		return
	}
	m.tryStep(ctx, raftnet.Metadata, func() error {
		ctx, cancel := context.WithTimeout(ctx, promoteTime)
		defer cancel()
		for _, node := range nodes {
			if err := s.raft.Promote(ctx, node); err != nil {
				s.log.Warn("could not promote a member to voter; retrying", "node", node, "error", err)
				return err
			}
			s.log.Info("promoted a member to voter", "node", node)
		}
		return nil
	})
}
