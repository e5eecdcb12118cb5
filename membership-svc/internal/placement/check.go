package placement

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// CheckDecommission returns an error if a node cannot safely be decommissioned.
func CheckDecommission(v View, node string) error {
	p := newPlan(v)
	n := p.nodes[node]
	switch {
	case n == nil:
		return dberr.New(dberr.UndefinedObject, "there is no node %q", node)
	case !n.Hosts(catalog.RoleStorage):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "node %q is a %s process, and has no replicas", node, n.Role)
	}
	delete(p.load, node)
	for i := range v.Shards {
		sh := &v.Shards[i]
		if !sh.On(node) {
			continue
		}
		if err := p.checkQuorum(sh); err != nil {
			return err
		}
		if need := len(withoutNode(sh.Replicas, sh.Leaving)); need > len(p.load) {
			return dberr.New(dberr.ObjectNotInPrerequisiteState, "shard %d has %d replicas, but without %s there are %d storage processes to hold them",
				sh.ID, need, node, len(p.load)).
				WithHint("Start another storage process first.")
		}
	}
	return nil
}

// CheckMove returns an error if a replica cannot safely be moved.
func CheckMove(v View, shard uint32, from, to string) error {
	p := newPlan(v)
	i := slices.IndexFunc(v.Shards, func(sh catalog.Shard) bool { return sh.ID == shard })
	if i < 0 {
		return dberr.New(dberr.UndefinedObject, "there is no shard %d", shard)
	}
	sh := &v.Shards[i]
	n := p.nodes[to]
	_, able := p.load[to]
	switch {
	case isMovingOrSplitting(sh):
		return dberr.New(dberr.ObjectInUse, "a replica of shard %d is already being moved", shard).WithHint("Wait for the move to finish. To follow it, run: nodedb cluster shards")
	case !sh.On(from):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%q has no replica of shard %d", from, shard)
	case n == nil:
		return dberr.New(dberr.UndefinedObject, "there is no node %q", to)
	case sh.On(to):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%q already has a replica of shard %d", to, shard)
	case !able:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%q cannot receive replicas: it must be a live storage process that is not draining or being decommissioned", to)
	}
	return p.checkQuorum(sh)
}

// CheckSplit checks that a shard can be split at a vshard, and returns the split. If at is 0, the
// shard is split in the middle.
func CheckSplit(v View, shard uint32, at uint16) (*catalog.Split, error) {
	i := slices.IndexFunc(v.Shards, func(sh catalog.Shard) bool { return sh.ID == shard })
	if i < 0 {
		return nil, dberr.New(dberr.UndefinedObject, "there is no shard %d", shard)
	}
	sh := &v.Shards[i]
	if at == 0 {
		at = sh.First + (sh.Last-sh.First)/2 + 1
	}
	switch {
	case isMovingOrSplitting(sh):
		return nil, dberr.New(dberr.ObjectInUse, "shard %d is already being moved or split", shard).WithHint("Wait for that to finish. To follow it, run: nodedb cluster shards")
	case sh.First == sh.Last:
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "shard %d has a single vshard", shard)
	case at <= sh.First || at > sh.Last:
		return nil, dberr.New(dberr.InvalidParameterValue, "shard %d has vshards %d to %d: it can be split at %d to %d, not at %d",
			shard, sh.First, sh.Last, sh.First+1, sh.Last, at)
	}
	last := uint32(0) // IDs are never reused, because shards are never merged.
	for i := range v.Shards {
		last = max(last, v.Shards[i].ID)
		if s := v.Shards[i].Split; s != nil {
			last = max(last, s.Upper)
		}
	}
	return &catalog.Split{At: at, Lower: last + 1, Upper: last + 2}, newPlan(v).checkQuorum(sh)
}

// checkQuorum returns an error if a shard has no quorum and therefore cannot change its replicas.
func (p *plan) checkQuorum(sh *catalog.Shard) error {
	if p.hasQuorum(sh.Replicas) {
		return nil
	}
	var dead []string
	for _, r := range sh.Replicas {
		if p.Down(r) {
			dead = append(dead, r)
		}
	}
	return dberr.New(dberr.ObjectNotInPrerequisiteState, "shard %d has no quorum: of its %d replicas those on %s are dead",
		sh.ID, len(sh.Replicas), strings.Join(dead, ", ")).
		WithHint("Restart one of these processes first.")
}
