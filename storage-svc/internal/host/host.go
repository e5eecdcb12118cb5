package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/api"
	"nodedb.internal/storage-svc/internal/shard"
	"nodedb.internal/storage-svc/internal/state"
)

// Config holds the dependencies of a Host.
type Config struct {
	Node    string
	Catalog *catalog.Follower
	API     *api.API
	Log     *raftlog.Log
	State   *state.Store
	// Shard holds the options that all shards have in common.
	Shard  shard.Options
	Logger *slog.Logger
	// Every is the interval of the checks that no catalog change triggers: whether replicas can be
	// removed, and whether leadership should be transferred. The default is two seconds.
	Every time.Duration
}

// Host runs the replicas of one node.
type Host struct {
	cfg  Config
	open map[uint32]*shard.Shard
	led  map[uint32]time.Time // since when this node has led a shard that prefers another leader
	// unborn is true if a new shard is waiting for the local replica of its parent to finish the
	// split.
	unborn bool
}

// New returns a Host without replicas.
func New(cfg Config) *Host {
	if cfg.Every == 0 {
		cfg.Every = 2 * time.Second
	}
	return &Host{cfg: cfg, open: map[uint32]*shard.Shard{}, led: map[uint32]time.Time{}}
}

// Open opens the replicas that the newest catalog places here, and the existing ones that their
// groups may still depend on.
func (h *Host) Open(ctx context.Context) error {
	snap := h.cfg.Catalog.Current()
	h.unborn = false
	for i := range snap.Shards() {
		d := &snap.Shards()[i]
		if p := parentOf(d); p != nil && h.open[p.ID] == nil && h.hasLog(p.ID) {
			if err := h.startReplica(ctx, p); err != nil {
				return fmt.Errorf("open shard %d, which was split: %w", p.ID, err)
			}
		}
		if h.open[d.ID] != nil || !h.isPlacedHere(d) && !h.hasLog(d.ID) {
			continue
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := h.startReplica(ctx, d); err != nil {
			return fmt.Errorf("open shard %d: %w", d.ID, err)
		}
	}
	h.cfg.API.Opened()
	return nil
}

// AwaitLeaders is called after the first Open. It waits until the shards whose only voter is this
// node are ready, and for a limited time until the others have leaders.
func (h *Host) AwaitLeaders(ctx context.Context, most time.Duration) error {
	patience, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for _, s := range h.cfg.API.Shards() {
		if s.Group().IsOnlyVoter() {
			if err := s.WaitReady(ctx); err != nil {
				return fmt.Errorf("shard %d: %w", s.ID(), err)
			}
			continue
		}
		if !slices.ContainsFunc(h.cfg.Catalog.Current().Shards(), func(d catalog.Shard) bool { return d.ID == s.ID() && h.isPlacedHere(&d) }) {
			continue // It was split or moved, so a leader may never contact this replica again.
		}
		if err := s.WaitLeaderKnown(patience); err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			h.cfg.Logger.Warn("a shard has no leader yet", "shard", s.ID())
		}
	}
	return nil
}

// isPlacedHere reports whether the catalog places a replica of the shard on this node.
func (h *Host) isPlacedHere(d *catalog.Shard) bool {
	return d.On(h.cfg.Node) || d.Learner == h.cfg.Node
}

// hasLog reports whether this node has a log for the shard.
func (h *Host) hasLog(id uint32) bool {
	g := h.cfg.Log.Group(uint64(id))
	last, err := g.LastIndex()
	if err != nil || last > 0 {
		return true
	}
	meta, err := raftgroup.HasSnapshot(g)
	return err != nil || meta
}

// startReplica opens one replica.
func (h *Host) startReplica(ctx context.Context, d *catalog.Shard) error {
	o := h.cfg.Shard
	o.Node, o.Epoch, o.First, o.Last, o.DB, o.Log = h.cfg.Node, d.Epoch, d.First, d.Last, h.cfg.State, h.cfg.Log.Group(uint64(d.ID))
	o.Voters, o.Join = d.Replicas, !d.On(h.cfg.Node)
	if WasSplit(h.cfg.Catalog.Current(), d.ID) { // Its rows reach the shadows through the new shards.
		o.Shadows = nil
	}
	left := h.hasLog(d.ID)
	if !left {
		if begins, err := h.initOptions(ctx, d, &o); !begins {
			return err
		}
	}
	s, err := shard.Open(d.ID, o)
	if err != nil {
		return err
	}
	if err := h.cfg.API.Add(s); err != nil {
		return errors.Join(err, closeReplica(ctx, s))
	}
	h.open[d.ID] = s
	h.cfg.Logger.Info("opened a shard replica", "shard", d.ID, "learner", o.Join, "new", !left)
	return nil
}

// initOptions sets the options for a replica that has no log yet. It returns false if the replica must
// wait for its state.
func (h *Host) initOptions(ctx context.Context, d *catalog.Shard, o *shard.Options) (bool, error) {
	// Check the parent first, because it may still write the new shard's state until it has applied
	// the split.
	if !o.Join && h.awaitsSplit(ctx, d) {
		h.unborn = true
		return false, nil
	}
	if p := h.open[d.Parent]; p != nil && p.Status().Epoch < d.Epoch {
		// The state will come from other nodes. Remove the local parent replica, so that it cannot
		// write to the new shard as well.
		if err := h.discardReplica(ctx, d.Parent, p); err != nil {
			return false, err
		}
	}
	a, err := h.cfg.State.Applied(d.ID)
	if err != nil {
		return false, err
	}
	if o.Founded = a.Founded() && a.Epoch == d.Epoch && !o.Join; o.Founded {
		return true, nil
	}
	if empty, err := h.cfg.State.Empty(d.ID); err != nil {
		return false, err
	} else if !empty {
		// State without a log is left by an interrupted removal, or by a split that did not finish
		// here. It must not become part of the new replica.
		if err := h.cfg.State.Drop(ctx, d.ID); err != nil {
			return false, err
		}
	}
	o.Join = o.Join || d.Parent != 0 // Other nodes have its state.
	return true, nil
}

// Run keeps the replicas in line with the catalog until ctx ends.
func (h *Host) Run(ctx context.Context) error {
	if err := h.removeLeftovers(ctx); err != nil && ctx.Err() == nil {
		h.cfg.Logger.Warn("cannot delete the remaining data of a removed replica", "error", err)
	}
	tick := time.NewTicker(h.cfg.Every)
	defer tick.Stop()
	var gives sync.WaitGroup
	defer gives.Wait()
	var giving atomic.Bool // Transfers take seconds, so they run in the background.
	for {
		version := h.cfg.Catalog.Current().Version
		if err := h.Open(ctx); err != nil && ctx.Err() == nil {
			if errors.Is(err, dberr.DataCorrupted) || errors.Is(err, dberr.IOError) {
				return err
			}
			h.cfg.Logger.Warn("cannot host a shard yet", "error", err)
		}
		h.removeGone(ctx)
		h.removeSplit(ctx)
		if due := h.dueForTransfer(); len(due) > 0 && giving.CompareAndSwap(false, true) {
			for _, s := range due {
				h.led[s.ID()] = time.Now()
			}
			gives.Go(func() {
				defer giving.Store(false)
				h.handOver(ctx, due)
			})
		}
		var born <-chan time.Time
		if h.unborn {
			born = time.After(splitPollInterval)
		}
		newer, stop := context.WithCancel(ctx)
		news := make(chan struct{})
		go func() {
			defer close(news)
			_, _ = h.cfg.Catalog.Newer(newer, version) // It fails only when newer is canceled.
		}()
		select {
		case <-news:
		case <-tick.C:
		case <-born:
		case <-ctx.Done():
		}
		stop()
		<-news
		if ctx.Err() != nil {
			return nil
		}
	}
}

// removeGone removes the replicas that the catalog now places elsewhere.
func (h *Host) removeGone(ctx context.Context) {
	snap := h.cfg.Catalog.Current()
	for i := range snap.Shards() {
		d := &snap.Shards()[i]
		s := h.open[d.ID]
		if s == nil || h.isPlacedHere(d) || ctx.Err() != nil {
			continue
		}
		if err := h.removeReplica(ctx, d, s); err != nil && ctx.Err() == nil {
			h.cfg.Logger.Debug("keeping a replica that is placed elsewhere", "shard", d.ID, "reason", err)
		}
	}
}

// removeReplica closes a replica and deletes its data, unless it is still a member of its group.
func (h *Host) removeReplica(ctx context.Context, d *catalog.Shard, s *shard.Shard) error {
	st, err := h.cfg.API.Look(ctx, d.ID, d.Replicas)
	if err != nil {
		return err
	}
	for _, r := range st.Replicas {
		if r.Node == h.cfg.Node {
			return dberr.New(dberr.ObjectInUse, "the replica is still a member of its Raft group")
		}
	}
	return h.discardReplica(ctx, d.ID, s)
}

// closeFor is the timeout for closing a replica.
const closeFor = 10 * time.Second

// closeReplica waits until a replica has stopped, even if ctx ends, because its log and store are
// closed next.
func closeReplica(ctx context.Context, s *shard.Shard) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeFor)
	defer cancel()
	return s.Close(ctx)
}

// discardReplica closes a replica and deletes its data.
func (h *Host) discardReplica(ctx context.Context, id uint32, s *shard.Shard) error {
	h.cfg.API.Remove(id)
	delete(h.open, id)
	if err := closeReplica(ctx, s); err != nil {
		return err
	}
	// Drop the log first, because a log without its state would look like corruption.
	if err := h.cfg.Log.Group(uint64(id)).Drop(); err != nil {
		return err
	}
	if err := h.cfg.State.Drop(ctx, id); err != nil {
		return err
	}
	h.cfg.Logger.Info("removed a shard replica", "shard", id)
	return nil
}

// removeLeftovers removes the data of shards that no longer belong here. That covers state without a log,
// which remains if the process stopped in the middle of discard. It also covers replicas that the
// catalog no longer mentions, because the shard was moved and split twice while this node was down.
func (h *Host) removeLeftovers(ctx context.Context) error {
	ids, err := h.cfg.State.Shards()
	if err != nil {
		return err
	}
	snap := h.cfg.Catalog.Current()
	for _, id := range ids {
		if h.open[id] != nil || !h.isObsolete(snap, id) {
			continue
		}
		if h.hasLog(id) {
			if inCatalog(snap, id) {
				continue
			}
			if err := h.cfg.Log.Group(uint64(id)).Drop(); err != nil {
				return fmt.Errorf("shard %d: %w", id, err)
			}
		}
		if err := h.cfg.State.Drop(ctx, id); err != nil {
			return fmt.Errorf("shard %d: %w", id, err)
		}
		h.cfg.Logger.Info("deleted the remaining data of a shard replica", "shard", id)
	}
	return nil
}

// inCatalog reports whether the catalog has a shard or one of its direct children.
func inCatalog(snap *catalog.Snapshot, id uint32) bool {
	return WasSplit(snap, id) || slices.ContainsFunc(snap.Shards(), func(d catalog.Shard) bool { return d.ID == id })
}

// isObsolete reports whether a shard has moved elsewhere or was split. A shard that is not in the catalog
// may instead be the future result of a split. IDs only increase, so such a shard is either named
// in a pending split or has an ID above all listed ones.
func (h *Host) isObsolete(snap *catalog.Snapshot, id uint32) bool {
	last := uint32(0)
	for i := range snap.Shards() {
		d := &snap.Shards()[i]
		if d.ID == id {
			return !h.isPlacedHere(d) && h.open[d.Parent] == nil // The parent's log may still write to it.
		}
		if d.Split != nil && (d.Split.Lower == id || d.Split.Upper == id) {
			return false
		}
		last = max(last, d.ID)
	}
	return id < last
}

const (
	// transferDelay is how long this node leads a shard before it transfers leadership to the preferred
	// node. The delay keeps leadership stable while processes start and stop.
	transferDelay = 5 * time.Second
	// maxLag is the maximum number of entries by which the preferred node may lag.
	maxLag = 1000
)

// dueForTransfer returns the shards whose leadership should now be transferred to the preferred node, which is
// the first replica in the catalog.
func (h *Host) dueForTransfer() (all []*shard.Shard) {
	snap := h.cfg.Catalog.Current()
	now := time.Now()
	for i := range snap.Shards() {
		d := &snap.Shards()[i]
		s := h.open[d.ID]
		if s == nil || len(d.Replicas) == 0 || d.Replicas[0] == h.cfg.Node || s.Leading() != nil || s.Draining() {
			delete(h.led, d.ID)
			continue
		}
		since, ok := h.led[d.ID]
		if !ok {
			h.led[d.ID] = now
		} else if now.Sub(since) >= transferDelay {
			all = append(all, s)
		}
	}
	return all
}

// handOver transfers the leadership of each shard to its preferred node according to the current
// catalog.
func (h *Host) handOver(ctx context.Context, due []*shard.Shard) {
	for _, s := range due {
		snap := h.cfg.Catalog.Current()
		i := slices.IndexFunc(snap.Shards(), func(d catalog.Shard) bool { return d.ID == s.ID() })
		if i < 0 || ctx.Err() != nil {
			continue
		}
		if d := &snap.Shards()[i]; len(d.Replicas) == 0 || d.Replicas[0] == h.cfg.Node {
			continue
		}
		if err := h.transferLeadership(ctx, snap, &snap.Shards()[i], s); err != nil && ctx.Err() == nil {
			h.cfg.Logger.Debug("cannot transfer shard leadership", "shard", s.ID(), "reason", err)
		}
	}
}

func (h *Host) transferLeadership(ctx context.Context, snap *catalog.Snapshot, d *catalog.Shard, s *shard.Shard) error {
	to := d.Replicas[0]
	if n := snap.Node(to); n != nil && n.State != catalog.Serving {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is %s", to, n.State)
	}
	st := h.cfg.API.StatusOf(ctx, s)
	i := slices.IndexFunc(st.Replicas, func(r wire.ShardReplica) bool { return r.Node == to })
	if i < 0 || !st.Replicas[i].Voter || !st.Replicas[i].Reached || st.Replicas[i].Applied+maxLag < st.Commit {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is not ready to become the leader", to)
	}
	ctx, cancel := context.WithTimeout(ctx, transferDelay)
	defer cancel()
	return s.Transfer(ctx, to, shard.TransferGrace)
}
