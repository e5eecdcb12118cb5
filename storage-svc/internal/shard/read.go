package shard

import (
	"bytes"
	"context"
	"errors"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// reads creates the views that reads see, on the leader or a follower, and runs the reads through
// the engines. It takes Shard.mu to access other components. undecidedState has its own concurrency
// rules.
type reads struct {
	s         *Shard
	undecided undecidedState
}

// read runs a non-locking read on this shard, or on all shards in together if that is not empty.
func (rd *reads) read(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error, together ...*Shard) (reply *wire.ExecuteReply, err error) {
	s := rd.s
	if req.Unchanged {
		return rd.unchanged(ctx, req)
	}
	table := req.Op.About().Table
	t, err := s.tableFor(ctx, table)
	if err != nil {
		return nil, err
	}
	c := s.newExprContext(ctx, req)
	if req.Session == 0 && req.Op.Kind() == plan.KindRangeScan { // A job's transaction ID names its uncommitted DDL, if any.
		c.Types = s.opts.Catalog.Current().SeenBy(catalog.DraftID(req.Txn.ID))
	}
	r, err := t.Reader(req.Op, c, req.Now)
	if err != nil {
		return nil, err
	}
	searcher, searches := r.(engine.Searcher)
	if searches {
		if req, err = rd.atTimestamp(ctx, req); err != nil {
			return nil, err
		}
	}
	small := 0
	if len(req.Together) > 0 {
		a := req.Op.About()
		small = wire.TogetherRows(len(a.Keys) + len(a.Access.Spans))
	}
	seen := make([]engine.Shard, max(1, len(together)))
	defer func() {
		for i := range seen {
			if v := seen[i].View; v != nil {
				err = errors.Join(err, v.Close())
			}
		}
	}()
	if len(together) > 0 {
		err = openViews(ctx, together, req, seen)
	} else {
		sc := scopeOf(req.Op, s.id)
		sc.query = true
		seen[0] = engine.Shard{ID: s.id, Span: sc.span, Last: catalog.VShards - 1}
		if len(sc.span.Parts) > 0 { // The walk then skips the parts whose rows are in other shards.
			seen[0].First, seen[0].Last = s.opts.First, s.opts.Last
		}
		seen[0].View, err = rd.view(ctx, req, table, sc)
	}
	if err != nil {
		return nil, err
	}
	if searches {
		shards := together
		if len(shards) == 0 {
			shards = []*Shard{s}
		}
		index, err := openShadow(ctx, shards, seen, table.ID, searcher.Index())
		if err != nil {
			return nil, err
		}
		defer index.Close()
		searcher.UseShadow(index)
	}
	memory := s.opts.Memory.Budget(s.cfg.WorkMem)
	defer memory.Close()
	rows, err := r.Open(seen, small, memory)
	defer func() { err = errors.Join(err, r.Close()) }()
	if err != nil {
		return nil, err
	}
	if err := exec.Drain(ctx, rows, sink); err != nil {
		return nil, err
	}
	return s.newReply(), nil
}

// scope describes the keys that a read will access, which determines the intents that affect it.
type scope struct {
	coll    catalog.ID
	span    engine.Span // set only for a scan
	keys    [][]byte    // prefixes, for a read by key
	allRows bool        // The read can also access rows outside span.
	// confirmed is true if a quorum has confirmed leadership since the read's timestamp was issued.
	confirmed bool
	query     bool // The rows are only returned, and no write depends on them.
	// doubts, unless nil, collects the undecided transactions. The read then does not wait for them.
	doubts *[]doubt
}

func scopeOf(op plan.Op, shard uint32) scope {
	a := op.About()
	switch {
	case a.Scans:
		return scope{coll: a.Table.ID, span: engine.SpanOf(&a, shard), allRows: op.Kind() == plan.KindSearch}
	case a.Keys != nil:
		return keyScope(a.Table.ID, a.Keys, shard)
	}
	return scope{coll: a.Table.ID}
}

func keyScope(coll catalog.ID, keys []plan.Key, shard uint32) scope {
	sc := scope{coll: coll, keys: [][]byte{}}
	for i := range keys {
		sc.keys = append(sc.keys, mvcc.AppendRow(nil, shard, coll, keys[i].Key))
	}
	return sc
}

// covers reports whether a written prefix may change what the read sees.
func (sc *scope) covers(prefix []byte) bool {
	if mvcc.CollectionOf(prefix) != sc.coll {
		return false
	}
	if sc.allRows && mvcc.IndexOf(prefix) == 0 {
		return true
	}
	if sc.keys != nil {
		for _, k := range sc.keys {
			if bytes.Equal(k, prefix) {
				return true
			}
		}
		return false
	}
	if mvcc.IndexOf(prefix) != sc.span.Index {
		// An index lookup also reads the rows that its entries point to.
		return sc.span.Index != 0 && mvcc.IndexOf(prefix) == 0
	}
	return sc.span.Contains(prefix)
}
