package kv

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// get reads one key.
type get struct {
	key  [1][]byte
	now  int64
	done bool
}

func (g *get) Keys() [][]byte { return g.key[:] }
func (g *get) Close() error   { return nil }

func (g *get) Next(_ context.Context, s engine.Shard) (*value.Batch, error) {
	if g.done {
		return nil, nil
	}
	g.done = true
	v, err := s.View.Get(g.key[0])
	if err != nil || !v.Live(g.now) {
		return nil, err
	}
	b := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
	b.AppendRow([]value.Value{value.NewString(value.Bytea, string(v.Payload()))})
	return b, nil
}

// scan reads a range of keys in key order.
type scan struct {
	coll  catalog.ID
	now   int64
	walk  *engine.Walker // nil before the first batch
	batch value.Batch
	done  bool
}

var scanTypes = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8)}

func (c *scan) Keys() [][]byte { return nil }

func (c *scan) Next(ctx context.Context, s engine.Shard) (_ *value.Batch, err error) {
	if c.walk == nil {
		if c.walk, err = engine.NewWalker(c.coll, s); err != nil {
			return nil, err
		}
	}
	if c.done {
		return nil, nil
	}
	b := &c.batch
	b.Reset(scanTypes)
	for bytes := 0; !c.done && b.N < exec.BatchRows && bytes < exec.BatchBytes; {
		prefix, v, ok, err := c.walk.Next(ctx)
		if err != nil {
			return nil, err
		}
		if c.done = !ok; c.done || !v.Live(c.now) {
			continue
		}
		row := []value.Value{value.NewString(value.Bytea, string(mvcc.UserKey(prefix))), value.NewString(value.Bytea, string(v.Payload())), {}}
		if e := v.Expiry(); e != 0 {
			row[2] = value.NewInt(value.Int8, e)
		}
		b.AppendRow(row)
		bytes += len(prefix) + len(v.Value)
	}
	if b.N == 0 {
		return nil, nil
	}
	return b, nil
}

func (c *scan) Close() error {
	if c.walk == nil {
		return nil
	}
	return c.walk.Close()
}
