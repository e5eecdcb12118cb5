package kv

import (
	"context"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
)

// PlanScan reads entries by key, with one request for each key.
func (Engine) PlanScan(s *engine.Scan) (physical.Node, physical.Count, error) {
	if s.Access.Kind != physical.ByKey {
		return nil, physical.None, engine.Unsupported("key-value collection \"%s\" can be read by its key only", s.Coll.Name)
	}
	requests := physical.Many
	if s.Access.OneKey() {
		requests = physical.One
	}
	return &get{Coll: s.Coll, Access: s.Access, Columns: s.Columns, Out: s.Types}, requests, nil
}

func (Engine) PlanList(c *catalog.Collection, columns []uint32, types []value.Type) physical.Node {
	return &list{Coll: c, Columns: columns, Out: types}
}

// get reads the entries that Access names.
type get struct {
	Coll   *catalog.Collection
	Access physical.Access
	// Columns holds the IDs of the columns that the node returns.
	Columns []uint32
	Out     []value.Type
}

var _ physical.Node = (*get)(nil)

// Types returns the types of the output columns.
func (r *get) Types() []value.Type { return r.Out }

// Explain describes the node.
func (r *get) Explain(*physical.Explainer) *physical.ExplainNode {
	return (&physical.ExplainNode{Name: "key-value get"}).Add("on", r.Coll.Name).Add("key", r.Access.Text())
}

// Open reads the keys one after the other.
func (r *get) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	keys, err := r.Access.Keys(x, r.Coll)
	if err != nil {
		return nil, err
	}
	b := new(value.Batch)
	b.Reset(r.Out)
	for _, k := range keys {
		if err := readEntry(ctx, x, r.Coll, k, r.Columns, b); err != nil {
			return nil, err
		}
	}
	return (&exec.Batches{List: []*value.Batch{b}}), nil
}

// readEntry appends the given columns of a key's entry to b, if the entry exists.
func readEntry(ctx context.Context, x *physical.Execution, c *catalog.Collection, k plan.Key, columns []uint32, b *value.Batch) error {
	op, err := x.Remote.Read(ctx, &physical.Request{Op: &plan.KVGet{Table: physical.TableOf(c), Key: k}})
	if err != nil {
		return err
	}
	return exec.Drain(ctx, op, func(in *value.Batch) error {
		for i := range in.N {
			row, err := decodeRow(c, columns, k.Key, in.Cols[0].At(i).Str())
			if err != nil {
				return err
			}
			b.AppendRow(row)
		}
		return nil
	})
}

// list is the plan node that reads a key-value collection in key order. It returns Columns,
// followed by the row's ETag if Out has one more element. If the execution has parameters, they are
// the key after which the node starts.
type list struct {
	Coll    *catalog.Collection
	Columns []uint32
	Out     []value.Type
}

// Types returns the types of the output columns.
func (n *list) Types() []value.Type { return n.Out }

// Explain describes the node.
func (n *list) Explain(*physical.Explainer) *physical.ExplainNode {
	return (&physical.ExplainNode{Name: "key-value list"}).Add("on", n.Coll.Name)
}

// Open scans all shards and merges their entries by key.
func (n *list) Open(ctx context.Context, x *physical.Execution) (exec.Operator, error) {
	op := &plan.KVScan{Table: physical.TableOf(n.Coll)}
	if len(x.C.Params) > 0 {
		op.After = physical.KeyOf(n.Coll, x.C.Params).Key
	}
	order, err := exec.CompileKeys([]expr.SortKey{{X: &expr.Column{Typ: value.Of(value.Bytea)}}})
	if err != nil {
		return nil, err
	}
	streams, err := x.Remote.ReadEach(ctx, &physical.Request{Op: op})
	return &listOperator{n: n, input: &exec.Merge{Inputs: streams, Keys: order, C: x.C}}, err
}

type listOperator struct {
	n     *list
	input exec.Operator
	in    value.Batch
}

// Next decodes the next entries.
func (e *listOperator) Next(ctx context.Context, b *value.Batch) error {
	if err := e.input.Next(ctx, &e.in); err != nil {
		return err
	}
	b.Reset(e.n.Out)
	for i := range e.in.N {
		row, err := decodeRow(e.n.Coll, e.n.Columns, []byte(e.in.Cols[0].At(i).Str()), e.in.Cols[1].At(i).Str())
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
