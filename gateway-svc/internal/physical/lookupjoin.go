package physical

import (
	"context"
	"io"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// LookupJoin is a hash join that reads, for each batch of left rows, only the right rows that have
// their keys. Once the lookups have cost as much as reading the whole right side, it joins the
// remaining rows with all of Right. If Right does not fit in memory, it continues with lookups. In
// both cases it preserves the order of the left rows.
type LookupJoin struct {
	*HashJoin
	// Probed returns at least the rows of Right that match the Keys of a batch. Its accesses read
	// those keys from Slot.
	Probed Node
	Keys   []exec.Compiled
	Slot   int
	// Most is the number of keys up to which lookups are cheaper than a hash join, assuming PerKey
	// rows per key.
	Most, PerKey float64
	// ByHash is set if more than Most keys are expected. Lookups are then used only if the left side
	// turns out to be small.
	ByHash bool
}

// FirstLookups is the number of left rows in the first batch. It is small because a limit may need
// only a few rows.
const FirstLookups = 64

// peekRows is the maximum number of left rows that a ByHash join reads before it commits to the
// hash join.
const peekRows = 2000

// Each batch is four times as large as the previous one, up to these limits on rows, row bytes and
// key bytes.
const (
	lookupRows     = 4096
	lookupBytes    = 1 << 20
	lookupKeyBytes = 256 << 10
)

// Open creates the operator.
func (j *LookupJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	left, err := x.Open(ctx, j.Left)
	l := &lookups{j: j, x: x, left: left, size: int(min(FirstLookups, j.Most)), limit: lookupRows, worth: j.Most}
	if j.ByHash {
		l.worth = min(j.Most, peekRows)
		l.size = int(l.worth) + 1
	}
	return l, err
}

// Explain describes the node. It shows the right input with the access method that the join is
// expected to use.
func (j *LookupJoin) Explain(e *Explainer) *ExplainNode {
	if j.ByHash {
		return j.HashJoin.Explain(e).Add("lookups", "if the left side is small")
	}
	return j.addJoinDetails(&ExplainNode{Name: "lookup join", Inputs: e.explainNodes(j.Left, j.Probed)})
}

type lookups struct {
	j    *LookupJoin
	x    *Execution
	left exec.Operator // nil once it is exhausted
	// waiting buffers left rows. The rows from index at onward are not joined yet.
	waiting     value.Batch
	at          int
	size, limit int            // the size of the next batch, and the maximum batch size
	keys        int            // the number of keys looked up so far
	worth       float64        // the number of further keys that are worth looking up
	tooLarge    bool           // Right does not fit in memory
	join        *exec.HashJoin // the join in progress
}

func (l *lookups) Next(ctx context.Context, b *value.Batch) error {
	for {
		if l.join != nil {
			if err := l.join.Next(ctx, b); err != io.EOF {
				return err
			}
			l.join = nil
		}
		if err := l.fillBuffer(ctx); err != nil {
			return err
		}
		n := min(l.size, l.waiting.N-l.at)
		var err error
		switch {
		case n == 0:
			b.Truncate(0)
			return io.EOF
		case float64(n) > l.worth && !l.tooLarge:
			err = l.switchToHash(ctx)
		default:
			err = l.lookUp(ctx, n)
		}
		if err != nil {
			return err
		}
	}
}

// fillBuffer reads left rows until a full batch is buffered.
func (l *lookups) fillBuffer(ctx context.Context) error {
	if l.left == nil || l.waiting.N-l.at >= l.size {
		return nil
	}
	l.waiting, l.at = *l.next(l.waiting.N - l.at), 0
	var b value.Batch
	for l.waiting.N < l.size && l.waiting.Bytes() < lookupBytes {
		switch err := l.left.Next(ctx, &b); {
		case err == io.EOF:
			l.left = nil
			return nil
		case err != nil:
			return err
		case b.N > 0:
			l.waiting.AppendRange(&b, 0, b.N)
		}
	}
	return nil
}

// next returns the first n buffered rows.
func (l *lookups) next(n int) *value.Batch {
	b := value.NewBatch(l.j.Left.Types(), n)
	if n > 0 {
		b.AppendRange(&l.waiting, l.at, l.at+n)
	}
	return b
}

// lookUp starts to join up to n rows by lookup. If their matches do not fit in memory, it reduces
// the batch size instead.
func (l *lookups) lookUp(ctx context.Context, n int) error {
	keys := make([][]value.Value, 0, n)
	all := make([]value.Value, 0, n*len(l.j.Keys))
	for bytes := 0; len(keys) < n && bytes < lookupKeyBytes; {
		for k := range l.j.Keys {
			v, err := l.j.Keys[k].Eval(l.x.C, &l.waiting, l.at+len(keys))
			if err != nil {
				return err
			}
			all, bytes = append(all, v), bytes+v.Size()
		}
		keys = append(keys, all[len(all)-len(l.j.Keys):])
	}
	n, l.x.slots[l.j.Slot] = len(keys), keys
	rows, err := l.buildHashTable(ctx, l.j.Probed, &exec.Batches{List: []*value.Batch{l.next(n)}})
	if dberr.CodeOf(err) == dberr.OutOfMemory && n > 1 {
		l.size, l.limit = (n+3)/4, (n+3)/4
		return nil
	}
	l.at, l.keys, l.size = l.at+n, l.keys+n, min(4*l.size, l.limit)
	l.worth -= max(float64(n), float64(rows)/l.j.PerKey)
	l.x.Note(l.j, "keys looked up", strconv.Itoa(l.keys))
	return err
}

// switchToHash starts a hash join of all remaining left rows with the whole right side.
func (l *lookups) switchToHash(ctx context.Context) error {
	rest := &exec.UnionAll{Inputs: []exec.Operator{&exec.Batches{List: []*value.Batch{l.next(l.waiting.N - l.at)}}}}
	if l.left != nil {
		rest.Inputs = append(rest.Inputs, l.left)
	}
	_, err := l.buildHashTable(ctx, l.j.Right, rest)
	if l.tooLarge = dberr.CodeOf(err) == dberr.OutOfMemory; l.tooLarge {
		l.x.Note(l.j, "switched to hash", "no: too large")
		return nil
	}
	l.x.Note(l.j, "switched to hash", "yes")
	l.left, l.at = nil, l.waiting.N
	return err
}

// buildHashTable builds the hash table of a join from right, and returns the number of rows read. It
// releases the streams of right and all memory other than the hash table.
func (l *lookups) buildHashTable(ctx context.Context, right Node, left exec.Operator) (rows int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before, kept := l.x.Memory.Used(), 0
	defer func() { _ = l.x.Memory.Use(min(0, int(before-l.x.Memory.Used())+kept), "lookup join") }()
	h := l.j.newOperator(l.x, left)
	if h.Right, err = l.x.Open(ctx, right); err != nil {
		return 0, err
	}
	if rows, kept, err = h.Build(ctx); err == nil {
		l.join = h
	}
	return rows, err
}
