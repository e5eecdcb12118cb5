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

// reads fixes what a read sees, at the leader or at a follower, and has engines run it. It takes
// Shard.mu to look at other parts; standing says itself who may use it.
type reads struct {
	s        *Shard
	standing standing
}

// read runs a read that takes no locks, at s or at those of req.Together if they are several.
func (rd *reads) read(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error, together ...*Shard) (reply *wire.ExecuteReply, err error) {
	s := rd.s
	if req.Unchanged {
		return rd.unchanged(ctx, req)
	}
	table := req.Op.About().Table
	t, err := s.table(ctx, table)
	if err != nil {
		return nil, err
	}
	c := s.env(ctx, req)
	if req.Session == 0 && req.Op.Kind() == plan.KindRangeScan { // of a job, which names its draft if it has one
		c.Types = s.opts.Catalog.Current().SeenBy(catalog.DraftID(req.Txn.ID))
	}
	r, err := t.Reader(req.Op, c, req.Now)
	if err != nil {
		return nil, err
	}
	small := 0
	if len(req.Together) > 0 {
		small = wire.SmallRows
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
		err = views(ctx, together, req, seen)
	} else {
		sc := scopeOf(req.Op, s.id)
		sc.query = true
		seen[0] = engine.Shard{ID: s.id, Span: sc.span, Last: catalog.VShards - 1}
		seen[0].View, err = rd.view(ctx, req, table, sc)
	}
	if err != nil {
		return nil, err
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
	return s.reply(), nil
}

// scope is what a read will look at, to judge which intents concern it.
type scope struct {
	coll catalog.ID
	span engine.Span // of a scan
	keys [][]byte    // prefixes, of a read by key
	// confirmed tells that a quorum has confirmed the lead since the read's timestamp was issued.
	confirmed bool
	query     bool // rows are read, and nothing rests on them but the answer
	// doubts, unless nil, takes the undecided transactions: the read does not wait for them.
	doubts *[]doubt
}

func scopeOf(op plan.Op, shard uint32) scope {
	a := op.About()
	switch {
	case a.Scans:
		return scope{coll: a.Table.ID, span: engine.SpanOf(&a, shard)}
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
	if sc.keys != nil {
		for _, k := range sc.keys {
			if bytes.Equal(k, prefix) {
				return true
			}
		}
		return false
	}
	if mvcc.IndexOf(prefix) != sc.span.Index {
		// A lookup by an index also reads the rows of its entries.
		return sc.span.Index != 0 && mvcc.IndexOf(prefix) == 0
	}
	return sc.span.Contains(prefix)
}
