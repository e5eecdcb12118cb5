package router

import (
	"context"
	"slices"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// Group is a set of parts of a read whose shards are believed to have the same leader node.
type Group struct {
	Parts []*Part
	node  string
}

// ByNode groups parts so that one request can read each group. Each part must be for a different
// shard.
func (r *Router) ByNode(parts []Part) []Group {
	var groups []Group
	for i := range parts {
		node := r.chooseNode(&parts[i].Shard)
		at := slices.IndexFunc(groups, func(g Group) bool { return g.node == node && len(g.Parts) < wire.MaxTogether })
		if at < 0 {
			at = len(groups)
			groups = append(groups, Group{make([]*Part, 0, min(len(parts)-i, wire.MaxTogether)), node})
		}
		groups[at].Parts = append(groups[at].Parts, &parts[i])
	}
	return groups
}

// TryTogether sends req once, as a small read of a group's shards. req.Op is the operation before
// it was split, and txn returns the transaction descriptor for a shard. An error does not say which
// shard has moved, so the caller must then ask each shard separately.
func (r *Router) TryTogether(ctx context.Context, g Group, req *wire.ExecuteRequest, txn func(shard uint32) wire.Txn, sink func(*value.Batch) error) (err error) {
	req.Together = make([]wire.ReadPart, len(g.Parts))
	for i, p := range g.Parts {
		d, t := &p.Shard, txn(p.Shard.ID)
		req.Together[i] = wire.ReadPart{Shard: d.ID, Epoch: d.Epoch, First: d.First, Last: d.Last, Statement: t.Statement}
		if i == 0 || t.Statement > 0 {
			req.Txn = t
		}
	}
	first := g.Parts[0]
	switch {
	case len(g.Parts) == 1:
		req.Op = first.Op
		_, err = r.Try(ctx, &first.Shard, req, sink)
	case g.node == "":
		err = errNoReplica(&first.Shard)
	default:
		addressRequest(ctx, req, &first.Shard)
		_, err = r.directory.Storage(g.node).Execute(ctx, req, sink)
	}
	return err
}
