package keyspace

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// PlanScan reads the keys that the access path names, or else all keys.
func (Engine) PlanScan(s *engine.Scan) (physical.Node, physical.Count, error) {
	n, err := newRead(s)
	return n, physical.One, err
}

func (Engine) PlanLock(s *engine.Scan) (physical.KeyLocker, error) { return newRead(s) }

func newRead(s *engine.Scan) (*read, error) {
	if s.Wait != plan.Wait {
		return nil, engine.Unsupported("NOWAIT and SKIP LOCKED are not supported on keyspace \"%s\"", s.Coll.Name)
	}
	return &read{Coll: s.Coll, Access: s.Access, Lock: s.Lock != plan.NoLock, Columns: s.Columns, Out: s.Types}, nil
}

// encodeKey is the physical.KeyEncoder of keyspaces. Its input comes from rows that were read, so it is valid.
func encodeKey(c *catalog.Collection, vals []value.Value) plan.Key {
	key, _ := keyrow.Key(c, vals[0].Str())
	return key
}

// read is the plan node that returns the keys of a keyspace as rows. It reads the keys that Access
// names, or else all keys.
type read struct {
	Coll   *catalog.Collection
	Access physical.Access // ByKey or AllRows
	// Lock locks the keys that Access names, even those that do not exist.
	Lock bool
	// Columns holds the IDs of the columns that the node returns.
	Columns []uint32
	Out     []value.Type
}

var _ physical.Node = (*read)(nil)

// Types returns the types of the output columns.
func (n *read) Types() []value.Type { return n.Out }

// Explain describes the node.
func (n *read) Explain(*physical.Explainer) *physical.ExplainNode {
	x := (&physical.ExplainNode{Name: "keyspace scan"}).Add("on", n.Coll.Name)
	if n.Access.Kind != physical.ByKey {
		return x.Add("reads", map[bool]string{true: "values", false: "keys only"}[keyrow.Whole(n.Columns)])
	}
	if x.Name = "keyspace get"; n.Lock {
		x.Add("lock", physical.LockText(plan.ForUpdate))
	}
	return x.Add("key", n.Access.Text())
}

// Open sends the read requests to the shards.
func (n *read) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	if n.Access.Kind != physical.ByKey {
		return n.open(ctx, x, scanRequest(n.Coll, nil, !keyrow.Whole(n.Columns)))
	}
	var keys []plan.Key
	err := n.Access.EachKey(x, func(row []value.Value) {
		if key, err := keyrow.Key(n.Coll, row[0].Str()); err == nil { // Invalid text matches no key.
			keys = append(keys, key)
		}
	})
	if err != nil {
		return nil, err
	}
	return n.OpenKeys(ctx, x, physical.SortKeys(keys))
}

func (n *read) EncodeKey(vals []value.Value) plan.Key { return encodeKey(n.Coll, vals) }

func (n *read) OpenKeys(ctx context.Context, x *physical.Execution, keys []plan.Key) (exec.Operator, error) {
	switch {
	case len(keys) == 0:
		return exec.Empty{}, nil
	case n.Lock:
		return n.open(ctx, x, &physical.Request{Op: &plan.KeyspaceLend{Table: physical.TableOf(n.Coll), Keys: keys}})
	}
	return n.open(ctx, x, &physical.Request{Op: &plan.KeyspaceGet{Table: physical.TableOf(n.Coll), Keys: keys}})
}

func (n *read) open(ctx context.Context, x *physical.Execution, r *physical.Request) (exec.Operator, error) {
	keys, err := readKeys(ctx, x, r, keyrow.Whole(n.Columns))
	return &keyRows{n: n, keys: keys}, err
}

// scanRequest returns the request for all keys that follow after. If after is nil, the scan starts
// at the first key.
func scanRequest(c *catalog.Collection, after []byte, bare bool) *physical.Request {
	r := &physical.Request{Op: &plan.KeyspaceScan{Table: physical.TableOf(c), After: after, Bare: bare}, Many: true}
	if !c.Spread {
		r.VShards = []uint16{keyspace.Home}
	}
	return r
}

// keyStream yields the keys that the shards return. It reads one shard at a time, because the
// pieces of a key are consecutive only within the stream of one shard.
type keyStream struct {
	memory *exec.Budget
	whole  bool
	now    *keyrow.Pieces
	rest   []exec.Operator
}

func readKeys(ctx context.Context, x *physical.Execution, r *physical.Request, whole bool) (*keyStream, error) {
	streams, err := x.Remote.ReadEach(ctx, r)
	return &keyStream{memory: x.Memory, whole: whole, now: &keyrow.Pieces{In: exec.Empty{}}, rest: streams}, err
}

// next returns the next key and its dump, like keyrow.Pieces.Key. It releases the dump from the
// memory budget, so a caller that keeps the dump must charge for it again.
func (s *keyStream) next(ctx context.Context) (key string, dump []byte, err error) {
	for {
		key, dump, err = s.now.Key(ctx, s.whole, s.memory)
		if !errors.Is(err, io.EOF) || len(s.rest) == 0 {
			_ = s.memory.Use(-len(dump), "") // Releasing memory cannot fail.
			return key, dump, err
		}
		s.now, s.rest = &keyrow.Pieces{In: s.rest[0]}, s.rest[1:]
	}
}

type keyRows struct {
	n    *read
	keys *keyStream
	row  []value.Value
}

// Next fills b with the rows of the next keys.
func (r *keyRows) Next(ctx context.Context, b *value.Batch) error {
	b.Reset(r.n.Out)
	for size := 0; b.N < exec.BatchRows && size < exec.BatchBytes; {
		key, dump, err := r.keys.next(ctx)
		if errors.Is(err, io.EOF) && b.N > 0 {
			return nil
		}
		if err == nil {
			r.row, err = keyrow.Append(r.row[:0], r.n.Columns, key, dump)
		}
		if err != nil {
			return err
		}
		b.AppendRow(r.row)
		size += len(key) + len(dump)
	}
	return nil
}
