package physical

import (
	"bytes"
	"context"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// LockRows locks the rows of one collection that its input has found, and replaces them with their
// latest versions, like PostgreSQL's node of the same name. It omits a row that has been deleted,
// or whose latest version fails the filter of Rows or Recheck.
type LockRows struct {
	Input Node
	On    string // name of the collection, for EXPLAIN
	// Key holds the positions of the key columns in the input, and RowsKey holds their positions in
	// Rows. A row whose key is NULL, which comes from an outer join, is passed on unchanged.
	Key, RowsKey []int
	KeyTypes     []value.Type
	// Rows reads and locks rows by key. Keys does so instead if the collection's engine supplies it.
	Rows *Read
	Keys KeyLocker
	// The columns of Rows at the positions in From replace the input columns at the positions in To.
	From, To []int
	// Joined holds the positions of the columns that left joins have added. For a row that has
	// changed, they are recomputed with Rejoin.
	Joined []int
	Rejoin []exec.Compiled
	// Recheck is the condition that a changed row must still satisfy. It may be nil.
	Recheck *exec.Compiled
	// One locks rows one at a time, as they are requested.
	One bool
	// Outer keeps a row that would otherwise be omitted, with NULLs in the columns of To.
	Outer bool
}

var _ Node = (*LockRows)(nil)

// KeyLocker locks and reads rows by key for LockRows.
type KeyLocker interface {
	Types() []value.Type
	// EncodeKey returns the key that has these column values. It does not retain vals.
	EncodeKey(vals []value.Value) plan.Key
	// OpenKeys locks sorted keys and returns the rows that exist.
	OpenKeys(ctx context.Context, x *Execution, keys []plan.Key) (exec.Operator, error)
}

// EncodeKey implements KeyLocker.
func (r *Read) EncodeKey(vals []value.Value) plan.Key { return KeyOf(r.Coll, vals) }

// Types returns the column types of the input.
func (n *LockRows) Types() []value.Type { return n.Input.Types() }

// Open creates the operator.
func (n *LockRows) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	if n.Keys != nil {
		return &rowLocker{n: n, x: x, in: in, rows: n.Keys}, nil
	}
	return &rowLocker{n: n, x: x, in: in, rows: n.Rows}, nil
}

// Explain describes the node.
func (n *LockRows) Explain(e *Explainer) *ExplainNode {
	x := (&ExplainNode{Name: "lock rows", Inputs: e.explainNodes(n.Input)}).Add("of", n.On)
	if n.Keys != nil {
		return x.Add("lock", LockText(plan.ForUpdate))
	}
	x.Add("lock", LockText(n.Rows.Source.Lock))
	return x.Add("filter", textOf(n.Rows.Source.Filter))
}

type rowLocker struct {
	n    *LockRows
	x    *Execution
	in   exec.Operator
	rows KeyLocker
	// found is a batch of input rows. The rows from index next onward are not locked yet.
	found value.Batch
	next  int
}

func (l *rowLocker) Next(ctx context.Context, b *value.Batch) error {
	b.Reset(l.n.Types())
	for b.N == 0 {
		if l.next >= l.found.N {
			l.next = 0
			if err := l.in.Next(ctx, &l.found); err != nil {
				l.found.Truncate(0)
				return err
			}
		}
		to := l.found.N
		if l.n.One {
			to = min(l.next+1, to)
		}
		if err := l.lockRows(ctx, l.next, to, b); err != nil {
			return err
		}
		l.next = to
	}
	return nil
}

// lockRows locks the rows of l.found in the range [from, to), and appends those that still qualify to
// b.
func (l *rowLocker) lockRows(ctx context.Context, from, to int, b *value.Batch) error {
	n := l.n
	keys, at := l.distinctKeys(from, to)
	rows, where, err := l.lockAndRead(ctx, keys)
	if err != nil {
		return err
	}
	var row []value.Value
	for i := from; i < to; i++ {
		key := at[i-from]
		if key == nil {
			b.AppendRange(&l.found, i, i+1)
			continue
		}
		r, ok := where[string(key)]
		row = l.found.Row(row[:0], i)
		same := true
		for k := 0; ok && k < len(n.From); k++ {
			v := rows.Cols[n.From[k]].At(r)
			same = same && sameEncoding(row[n.To[k]], v)
			row[n.To[k]] = v
		}
		if !same {
			if ok, err = l.recheckRow(row); err != nil {
				return err
			}
		}
		if !ok {
			if !n.Outer {
				continue
			}
			for _, c := range n.To {
				row[c] = value.Value{}
			}
		}
		b.AppendRow(row)
	}
	return nil
}

// recheckRow recomputes the joined columns of a changed row, and reports whether the row still
// qualifies.
func (l *rowLocker) recheckRow(row []value.Value) (ok bool, err error) {
	n := l.n
	now := value.NewBatch(n.Types(), 2)
	now.AppendRow(row)
	for i, c := range n.Joined {
		if row[c], err = n.Rejoin[i].Eval(l.x.C, now, 0); err != nil {
			return false, err
		}
	}
	if n.Recheck == nil {
		return true, nil
	}
	now.AppendRow(row)
	v, err := n.Recheck.Eval(l.x.C, now, 1)
	return v.IsTrue(), err
}

// distinctKeys returns the distinct keys of the rows in [from, to), and the key of each row, which is nil
// if it contains NULL.
func (l *rowLocker) distinctKeys(from, to int) (keys []plan.Key, at [][]byte) {
	vals := make([]value.Value, len(l.n.Key))
rows:
	for i := from; i < to; i++ {
		for k, c := range l.n.Key {
			if vals[k] = l.found.Cols[c].At(i); vals[k].IsNull() {
				at = append(at, nil)
				continue rows
			}
		}
		key := l.rows.EncodeKey(vals)
		keys = append(keys, key)
		at = append(at, key.Key)
	}
	return SortKeys(keys), at
}

// lockAndRead locks the rows with the given keys. It returns them, and a map from key to row index.
func (l *rowLocker) lockAndRead(ctx context.Context, keys []plan.Key) (*value.Batch, map[string]int, error) {
	rows := value.NewBatch(l.rows.Types(), len(keys))
	where := make(map[string]int, len(keys))
	if len(keys) == 0 {
		return rows, where, nil
	}
	op, err := l.rows.OpenKeys(ctx, l.x, keys)
	if err != nil {
		return nil, nil, err
	}
	vals := make([]value.Value, len(l.n.RowsKey))
	err = exec.Drain(ctx, op, func(b *value.Batch) error {
		for i := range b.N {
			for k, c := range l.n.RowsKey {
				vals[k] = b.Cols[c].At(i)
			}
			where[string(l.rows.EncodeKey(vals).Key)] = rows.N + i
		}
		rows.AppendRange(b, 0, b.N)
		return nil
	})
	return rows, where, err
}

// sameEncoding reports whether two values of one column have the same stored encoding.
func sameEncoding(a, b value.Value) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() && b.IsNull()
	}
	var bufA, bufB [64]byte
	id := []uint32{0}
	return bytes.Equal(value.AppendTuple(bufA[:0], id, []value.Value{a}), value.AppendTuple(bufB[:0], id, []value.Value{b}))
}
