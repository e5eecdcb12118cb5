package physical

import (
	"context"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/expr/json"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
)

// KVLocked runs a node that reads an entry of a key-value collection and then writes it, so
// that nobody comes in between. The first parameters are the key.
type KVLocked struct {
	Node
	Coll *catalog.Collection
}

// Open locks the key.
func (n *KVLocked) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if err := x.lockEntry(ctx, n.Coll, keyOf(n.Coll, x.C.Params[:len(n.Coll.PrimaryKey)])); err != nil {
		return nil, err
	}
	return x.Open(ctx, n.Node)
}

// lockEntry locks a key, by a put whose conditions never hold.
func (x *Execution) lockEntry(ctx context.Context, c *catalog.Collection, key plan.Key) error {
	_, err := x.Remote.Write(ctx, &Request{Op: &plan.KVPut{Table: tableOf(c), Key: key, NX: true, XX: true}}, nil)
	return err
}

// KVList reads a key-value collection in the order of its keys: Columns, and their ETag if
// Out has room for it. If there are parameters, they are the key behind which it begins.
type KVList struct {
	Coll    *catalog.Collection
	Columns []uint32
	Out     []value.Type
}

// Types are the columns returned.
func (n *KVList) Types() []value.Type { return n.Out }

// Explain describes the node.
func (n *KVList) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "key-value list"}).Add("on", n.Coll.Name)
}

// Open merges what the shards have.
func (n *KVList) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	op := &plan.KVScan{Table: tableOf(n.Coll)}
	if len(x.C.Params) > 0 {
		op.After = keyOf(n.Coll, x.C.Params).Key
	}
	order, err := exec.CompileKeys([]expr.SortKey{{X: &expr.Column{Typ: value.Of(value.Bytea)}}})
	if err != nil {
		return nil, err
	}
	streams, err := x.Remote.ReadEach(ctx, &Request{Op: op})
	return &kvEntries{n: n, input: &exec.Merge{Inputs: streams, Keys: order, C: x.C}}, err
}

type kvEntries struct {
	n     *KVList
	input exec.Operator
	in    value.Batch
}

// Next decodes the next entries.
func (e *kvEntries) Next(ctx context.Context, b *value.Batch) error {
	if err := e.input.Next(ctx, &e.in); err != nil {
		return err
	}
	b.Reset(e.n.Out)
	for i := range e.in.N {
		row, err := decodeKV(e.n.Coll, e.n.Columns, []byte(e.in.Cols[0].At(i).Str()), e.in.Cols[1].At(i).Str())
		if err != nil {
			return err
		}
		if len(e.n.Out) > len(row) {
			row = append(row, json.ETag(row))
		}
		b.AppendRow(row)
	}
	return nil
}
