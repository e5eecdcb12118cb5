// Package router sends plan operations to the shards that own their keys.
//
// It knows nothing about planning or transactions. Split divides an operation among the shards that
// it concerns. Send delivers one part to its shard's leader, and retries until the deadline as long
// as that is provably safe. A Router is safe for concurrent use.
package router

import (
	"sort"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// Part is an operation for one shard.
type Part struct {
	Shard catalog.Shard
	Op    plan.Op
	// VShard is the first vshard that the operation names, or the shard's first vshard if it names
	// none.
	VShard uint16
}

// Split divides an operation into parts, without modifying it. An operation that lists its keys or
// rows is divided by shard, keeping their order, and a large share for one shard is divided
// further. Any other operation goes to every shard that owns one of vshards, or to all shards if
// vshards is nil.
func Split(snap *catalog.Snapshot, op plan.Op, vshards []uint16) ([]Part, error) {
	if n, ok := op.(plan.Named); ok {
		return byItem(snap, n)
	}
	return byVShard(snap, op, vshards)
}

// fitsOneShard reports whether an operation still concerns only one shard, after the shard that it was
// sent to has been split.
func fitsOneShard(snap *catalog.Snapshot, op plan.Op) bool {
	if c := op.About().Class; c == plan.Ends || c == plan.AwaitsOutcome {
		return true // These operations address a single vshard.
	}
	parts, err := Split(snap, op, nil)
	return err == nil && len(parts) == 1
}

// PartsAfterSplit returns the parts that replace p after its shard has been split.
func PartsAfterSplit(snap *catalog.Snapshot, p *Part) []Part {
	var parts []Part
	for _, d := range snap.Shards() {
		if d.First >= p.Shard.First && d.Last <= p.Shard.Last {
			parts = append(parts, Part{d, p.Op, d.First})
		}
	}
	return parts
}

func shardOfVShard(snap *catalog.Snapshot, vshard uint16) (*catalog.Shard, error) {
	d := snap.ShardOf(vshard)
	if d == nil {
		return nil, dberr.New(dberr.NoLeader, "no shard owns vshard %d", vshard)
	}
	return d, nil
}

// partBytes is the size above which the items for one shard are divided into several parts.
const partBytes = 1 << 20

// byItem groups the items of an operation by shard, in order of first appearance. The parts for one
// shard are adjacent.
func byItem(snap *catalog.Snapshot, op plan.Named) ([]Part, error) {
	items := op.Items()
	count := items.Len()
	if count == 0 {
		return nil, nil
	}
	v0, bytes := items.At(0)
	first, err := shardOfVShard(snap, v0)
	if err != nil {
		return nil, err
	}
	same := true
	for i := 1; i < count && same; i++ {
		v, n := items.At(i)
		bytes += n
		same = first.First <= v && v <= first.Last && bytes <= partBytes
	}
	if same {
		return []Part{{*first, op, v0}}, nil
	}
	type list struct {
		shard *catalog.Shard
		items []int
	}
	of := map[uint32]int{}
	var lists []list
	for i := range count {
		v, _ := items.At(i)
		d, err := shardOfVShard(snap, v)
		if err != nil {
			return nil, err
		}
		n, ok := of[d.ID]
		if !ok {
			n = len(lists)
			of[d.ID] = n
			lists = append(lists, list{shard: d})
		}
		lists[n].items = append(lists[n].items, i)
	}
	var parts []Part
	for _, l := range lists {
		from, bytes := 0, 0
		part := func(to int) {
			v, _ := items.At(l.items[from])
			parts = append(parts, Part{*l.shard, op.Only(l.items[from:to]), v})
		}
		for i, at := range l.items {
			_, n := items.At(at)
			if bytes += n; bytes > partBytes && i > from {
				part(i)
				from, bytes = i, n
			}
		}
		part(len(l.items))
	}
	return parts, nil
}

// ByShard groups adjacent parts that belong to the same shard.
func ByShard(parts []Part) [][]Part {
	var out [][]Part
	for i := range parts {
		if i == 0 || parts[i].Shard.ID != parts[i-1].Shard.ID {
			out = append(out, nil)
		}
		out[len(out)-1] = append(out[len(out)-1], parts[i])
	}
	return out
}

func byVShard(snap *catalog.Snapshot, op plan.Op, vshards []uint16) ([]Part, error) {
	shards := snap.Shards()
	if len(shards) == 0 {
		return nil, dberr.New(dberr.NoLeader, "there is no shard map yet")
	}
	var parts []Part
	if vshards == nil {
		parts = make([]Part, 0, len(shards))
		for _, d := range shards {
			parts = append(parts, Part{d, op, d.First})
		}
		return parts, nil
	}
	vs := append([]uint16(nil), vshards...)
	sort.Slice(vs, func(i, j int) bool { return vs[i] < vs[j] })
	for _, v := range vs {
		if n := len(parts); n > 0 && v <= parts[n-1].Shard.Last {
			continue
		}
		d, err := shardOfVShard(snap, v)
		if err != nil {
			return nil, err
		}
		parts = append(parts, Part{*d, op, v})
	}
	return parts, nil
}
