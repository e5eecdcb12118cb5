package keyspace

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine evaluates transactional operations on keyspaces, which lock and write heads in the same
// way as rows. The Store handles all other operations.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Keyspace }
func (Engine) Noun() string         { return "a keyspace" }

// Open returns the engine.Table for a keyspace.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	rows, err := document.NewTable(c, nil)
	return collection{rows}, err
}

// collection is the engine.Table of a keyspace. It rejects row reads.
type collection struct{ rows *document.Table }

func (c collection) Desc() *catalog.Collection { return c.rows.Desc() }

func (c collection) errUnsupported() error {
	return dberr.New(dberr.FeatureNotSupported, "this operation is not supported on keyspace %q", c.Desc().Name)
}

func (c collection) Reader(plan.Op, *expr.Ctx, int64) (engine.Reader, error) {
	return nil, c.errUnsupported()
}
func (c collection) Query(plan.Op, uint32, int64) (engine.Query, error) {
	return nil, c.errUnsupported()
}

func (c collection) Summarize(ctx context.Context, view *mvcc.View, shard uint32, d engine.Depth) (*stats.Summary, error) {
	return c.rows.Summarize(ctx, view, shard, d)
}

func (c collection) Writer(op plan.Op, shard uint32, _ *expr.Ctx, _ int64) (engine.Writer, error) {
	w, at := new(writer), layout{shard, c.Desc()}
	switch op := op.(type) {
	case *plan.KeyspaceLend:
		for _, k := range op.Keys {
			if err := at.checkKey(k); err != nil {
				return nil, err
			}
			w.heads = append(w.heads, at.appendHeadPrefix(nil, k.Key))
		}
	case *plan.KeyspaceStore:
		for _, r := range op.Rows {
			if err := at.checkKey(plan.Key{VShard: r.VShard, Key: r.Key}); err != nil {
				return nil, err
			}
			val, err := storedHeadValue(r)
			if err != nil {
				return nil, err
			}
			w.heads, w.values = append(w.heads, at.appendHeadPrefix(nil, r.Key)), append(w.values, val)
		}
	default:
		return nil, c.errUnsupported()
	}
	return w, nil
}

// checkKey rejects a key that could never be looked up again, because it is too long or in the wrong
// vshard.
func (l layout) checkKey(k plan.Key) error {
	switch {
	case len(k.Key) > keyspace.MaxKey:
		return dberr.New(dberr.ProgramLimitExceeded, "a key of keyspace %q may have at most %d bytes", l.desc.Name, keyspace.MaxKey)
	case k.VShard != keyspace.VShard(l.desc, k.Key):
		return keyspace.ErrMalformed
	}
	return nil
}

// storedHeadValue returns the stored value of a head that a transaction writes.
func storedHeadValue(r plan.Row) ([]byte, error) {
	if len(r.Tuple) == 0 {
		return mvcc.AppendTombstone(nil, r.VShard), nil
	}
	if o, err := object.Decode(r.Tuple); err != nil || o.Items != nil && o.Items.Empty() {
		return nil, keyspace.ErrMalformed
	}
	return mvcc.AppendValue(nil, r.VShard, r.Tuple), nil
}

// writer locks heads, and also writes them if values is set.
type writer struct {
	result        engine.Result
	heads, values [][]byte
}

func (w *writer) Targets() int           { return len(w.heads) }
func (w *writer) Result() *engine.Result { return &w.result }

func (w *writer) Do(tx engine.Tx, i int) error {
	if err := tx.Lock(w.heads[i], plan.ForUpdate); err != nil || w.values == nil {
		return err
	}
	tx.Put(w.heads[i], w.values[i])
	w.result.Affected++
	return nil
}
