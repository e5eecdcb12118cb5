package host

import (
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/shard"
)

// A shard that was split is no longer in the catalog, but its replicas stay until every node that
// had one has applied the split. A lagging replica gets the state of the new shards from the old
// shard's log, and may need the other replicas' votes for that.

// splitPollInterval is the interval at which the host checks whether a new shard's state exists.
const splitPollInterval = 10 * time.Millisecond

// parentOf reconstructs the descriptor of the shard that d was split from. It returns nil if there
// is none.
func parentOf(d *catalog.Shard) *catalog.Shard {
	if d.Parent == 0 {
		return nil
	}
	return &catalog.Shard{ID: d.Parent, First: d.First, Epoch: d.Epoch - 1, Replicas: d.Replicas}
}

// WasSplit reports whether the catalog has the children of a shard. If so, other nodes may have
// removed their replicas of that shard, and it may never have a leader again.
func WasSplit(snap *catalog.Snapshot, id uint32) bool {
	return slices.ContainsFunc(snap.Shards(), func(d catalog.Shard) bool { return d.Parent == id })
}

// awaitsSplit reports whether the local replica of d's parent has yet to apply the split that created d.
// It never will if a majority of the nodes has already removed the parent.
func (h *Host) awaitsSplit(ctx context.Context, d *catalog.Shard) bool {
	p := h.open[d.Parent]
	if p == nil || p.Status().Epoch >= d.Epoch {
		return false
	}
	left := 0
	for _, node := range d.Replicas {
		if node == h.cfg.Node || !h.lacksReplica(ctx, d.Parent, node) {
			left++
		}
		if left > len(d.Replicas)/2 {
			return true
		}
	}
	_, err := h.cfg.API.Look(ctx, d.ID, d.Replicas)
	return err != nil // Without a leader, no other node is known to have the state.
}

// lacksReplica reports whether a node confirms that it has no replica of a shard.
func (h *Host) lacksReplica(ctx context.Context, id uint32, node string) bool {
	_, err := h.cfg.API.LookAt(ctx, id, node)
	return dberr.CodeOf(err) == dberr.NoLeader
}

// removeSplit removes the replicas of shards that were split, once no node needs them.
func (h *Host) removeSplit(ctx context.Context) {
	snap := h.cfg.Catalog.Current()
	for id, s := range h.open {
		var children []*catalog.Shard
		known := len(snap.Shards()) == 0
		for i := range snap.Shards() {
			d := &snap.Shards()[i]
			known = known || d.ID == id
			if d.Parent == id {
				children = append(children, d)
			}
		}
		if known || len(children) == 0 || ctx.Err() != nil {
			continue
		}
		err := h.checkRemovable(ctx, id, s, children)
		if err == nil {
			err = h.discardReplica(ctx, id, s)
		}
		if err != nil && ctx.Err() == nil {
			h.cfg.Logger.Debug("keeping the replica of a shard that was split", "shard", id, "reason", err)
		}
	}
}

// checkRemovable returns the reason why the replica of a split shard must stay, or nil if it can be
// removed.
func (h *Host) checkRemovable(ctx context.Context, id uint32, s *shard.Shard, children []*catalog.Shard) error {
	for _, d := range children {
		if h.isPlacedHere(d) && h.open[d.ID] == nil {
			return errors.New("a new shard is not open yet")
		}
		if h.isPlacedHere(d) && h.open[d.ID].Group().AppliedIndex() == 0 {
			return errors.New("a new shard has no state yet")
		}
		for _, node := range d.Replicas {
			if node == h.cfg.Node {
				continue
			}
			st, err := h.cfg.API.LookAt(ctx, id, node)
			if err == nil && st.Epoch < d.Epoch {
				err = errors.New(node + " has not applied the split")
			}
			if err != nil && dberr.CodeOf(err) != dberr.NoLeader {
				return err
			}
		}
	}
	return nil
}
