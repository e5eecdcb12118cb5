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

// A shard that was split is not in the catalog any more, but its replicas stay until
// every node that had one has applied the split: by its log the last of them gets
// the state of the new shards, and its votes may be needed for that.

// birthPause is the pause between looks for a new shard's state.
const birthPause = 10 * time.Millisecond

// parentOf returns the shard that d came out of, as it was; nil if there is none.
func parentOf(d *catalog.Shard) *catalog.Shard {
	if d.Parent == 0 {
		return nil
	}
	return &catalog.Shard{ID: d.Parent, First: d.First, Epoch: d.Epoch - 1, Replicas: d.Replicas}
}

// WasSplit tells whether the catalog has the shards that came out of a shard. Others may have
// done with that one, so that nobody leads it any more.
func WasSplit(snap *catalog.Snapshot, id uint32) bool {
	return slices.ContainsFunc(snap.Shards(), func(d catalog.Shard) bool { return d.Parent == id })
}

// awaits tells whether the parent's replica here has yet to apply the split that d
// came out of. If most nodes do not have the parent any more it never will.
func (h *Host) awaits(ctx context.Context, d *catalog.Shard) bool {
	p := h.open[d.Parent]
	if p == nil || p.Status().Epoch >= d.Epoch {
		return false
	}
	left := 0
	for _, node := range d.Replicas {
		if node == h.cfg.Node || !h.gone(ctx, d.Parent, node) {
			left++
		}
		if left > len(d.Replicas)/2 {
			return true
		}
	}
	_, err := h.cfg.API.Look(ctx, d.ID, d.Replicas)
	return err != nil // without a leader nobody is known to have its state
}

// gone tells whether a node says that it has no replica of a shard.
func (h *Host) gone(ctx context.Context, id uint32, node string) bool {
	_, err := h.cfg.API.LookAt(ctx, id, node)
	return dberr.CodeOf(err) == dberr.NoLeader
}

// removeSplit removes the replicas of shards that were split, once nobody needs them.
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
		err := h.needed(ctx, id, s, children)
		if err == nil {
			err = h.discard(ctx, id, s)
		}
		if err != nil && ctx.Err() == nil {
			h.cfg.Logger.Debug("keeps a replica of a shard that was split", "shard", id, "reason", err)
		}
	}
}

// needed says why a replica of a shard that was split has to stay, nil if it may go.
func (h *Host) needed(ctx context.Context, id uint32, s *shard.Shard, children []*catalog.Shard) error {
	for _, d := range children {
		if h.placed(d) && h.open[d.ID] == nil {
			return errors.New("a new shard is not open yet")
		}
		if h.placed(d) && h.open[d.ID].Group().AppliedIndex() == 0 {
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
