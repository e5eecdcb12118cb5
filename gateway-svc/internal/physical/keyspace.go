package physical

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/gateway-svc/internal/redis/keyrow"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// KeyspaceRead reads keys of a keyspace as rows: those that Access names, or all.
type KeyspaceRead struct {
	Coll   *catalog.Collection
	Access Access // ByKey or AllRows
	// Lock is for keys that are named, whether they are there or not.
	Lock bool
	// Columns are the columns returned, by ID.
	Columns []uint32
	Out     []value.Type
}

var _ Node = (*KeyspaceRead)(nil)

// Types are the columns returned.
func (n *KeyspaceRead) Types() []value.Type { return n.Out }

// Explain describes the node.
func (n *KeyspaceRead) Explain(*Explainer) *ExplainNode {
	x := (&ExplainNode{Name: "keyspace scan"}).Add("on", n.Coll.Name)
	if n.Access.Kind != ByKey {
		return x.Add("reads", map[bool]string{true: "values", false: "keys only"}[keyrow.Whole(n.Columns)])
	}
	if x.Name = "keyspace get"; n.Lock {
		x.Add("lock", lockText(plan.ForUpdate))
	}
	return x.Add("key", n.Access.text())
}

// Open asks the shards.
func (n *KeyspaceRead) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if n.Access.Kind != ByKey {
		return n.open(ctx, x, KeyspaceScan(n.Coll, nil, !keyrow.Whole(n.Columns)))
	}
	var keys []plan.Key
	ok, err := combine(x, n.Access.Parts, func(row []value.Value) {
		if key, err := keyrow.Key(n.Coll, row[0].Str()); err == nil { // else no key has that text
			keys = append(keys, key)
		}
	})
	if err == nil && !ok {
		err = tooManyKeys()
	}
	if err != nil {
		return nil, err
	}
	return n.openKeys(ctx, x, sortKeys(keys))
}

func (n *KeyspaceRead) openKeys(ctx context.Context, x *Execution, keys []plan.Key) (exec.Operator, error) {
	switch {
	case len(keys) == 0:
		return exec.Empty{}, nil
	case n.Lock:
		return n.open(ctx, x, &Request{Op: &plan.KeyspaceLend{Table: tableOf(n.Coll), Keys: keys}})
	}
	return n.open(ctx, x, &Request{Op: &plan.KeyspaceGet{Table: tableOf(n.Coll), Keys: keys}})
}

func (n *KeyspaceRead) open(ctx context.Context, x *Execution, r *Request) (exec.Operator, error) {
	keys, err := x.readKeys(ctx, r, keyrow.Whole(n.Columns))
	return &keyRows{n: n, keys: keys}, err
}

// KeyspaceScan returns the request for the keys behind one; nil is the beginning.
func KeyspaceScan(c *catalog.Collection, after []byte, bare bool) *Request {
	r := &Request{Op: &plan.KeyspaceScan{Table: tableOf(c), After: after, Bare: bare}, Many: true}
	if !c.Spread {
		r.VShards = []uint16{keyspace.Home}
	}
	return r
}

// keyStream is the keys that shards return. It takes one shard after the other, since the pieces of
// a key follow each other only there.
type keyStream struct {
	memory *exec.Budget
	whole  bool
	now    *keyrow.Pieces
	rest   []exec.Operator
}

func (x *Execution) readKeys(ctx context.Context, r *Request, whole bool) (*keyStream, error) {
	streams, err := x.Remote.ReadEach(ctx, r)
	return &keyStream{memory: x.Memory, whole: whole, now: &keyrow.Pieces{In: exec.Empty{}}, rest: streams}, err
}

// next is keyrow.Pieces.Key. Who keeps the dump accounts for it.
func (s *keyStream) next(ctx context.Context) (key string, dump []byte, err error) {
	for {
		key, dump, err = s.now.Key(ctx, s.whole, s.memory)
		if !errors.Is(err, io.EOF) || len(s.rest) == 0 {
			_ = s.memory.Use(-len(dump), "") // to give back does not fail
			return key, dump, err
		}
		s.now, s.rest = &keyrow.Pieces{In: s.rest[0]}, s.rest[1:]
	}
}

type keyRows struct {
	n    *KeyspaceRead
	keys *keyStream
	row  []value.Value
}

// Next makes rows of the next keys.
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
