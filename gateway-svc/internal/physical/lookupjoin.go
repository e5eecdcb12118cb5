package physical

import (
	"context"
	"io"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// LookupJoin is a hash join that reads, for each batch of left rows, only the right rows with
// their keys. When that has cost as much as reading all, the remaining rows are joined with Right;
// if that outgrows memory, lookups go on. Either way the left order stays.
type LookupJoin struct {
	*HashJoin
	// Probed yields at least those rows of Right that have the Keys of a batch, which its accesses
	// find in Slot.
	Probed Node
	Keys   []exec.Compiled
	Slot   int
	// Most is how many keys are worth looking up, if each has PerKey rows.
	Most, PerKey float64
	// ByHash tells that more are expected: none is looked up unless the left side ends soon.
	ByHash bool
}

// FirstLookups is how many left rows are looked up first: a limit may want few.
const FirstLookups = 64

// peekRows is how many left rows are read at most before a join goes ByHash.
const peekRows = 2000

// Batches grow fourfold, up to so many rows, bytes of rows, and bytes of keys.
const (
	lookupRows     = 4096
	lookupBytes    = 1 << 20
	lookupKeyBytes = 256 << 10
)

// Open makes the operator.
func (j *LookupJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	left, err := x.Open(ctx, j.Left)
	l := &lookups{j: j, x: x, left: left, size: int(min(FirstLookups, j.Most)), limit: lookupRows, worth: j.Most}
	if j.ByHash {
		l.worth = min(j.Most, peekRows)
		l.size = int(l.worth) + 1
	}
	return l, err
}

// Explain describes the node, with the right side as it is expected to be read.
func (j *LookupJoin) Explain(e *Explainer) *ExplainNode {
	if j.ByHash {
		return j.HashJoin.Explain(e).Add("lookups", "if the left side is small")
	}
	return j.describe(&ExplainNode{Name: "lookup join", Inputs: e.nodes(j.Left, j.Probed)})
}

type lookups struct {
	j    *LookupJoin
	x    *Execution
	left exec.Operator // nil at its end
	// waiting are left rows, from at on not joined yet.
	waiting     value.Batch
	at          int
	size, limit int            // of the next batch, and of all
	keys        int            // how many were looked up
	worth       float64        // how many more are worth it
	tooLarge    bool           // all of Right does not fit into memory
	join        *exec.HashJoin // under way
}

func (l *lookups) Next(ctx context.Context, b *value.Batch) error {
	for {
		if l.join != nil {
			if err := l.join.Next(ctx, b); err != io.EOF {
				return err
			}
			l.join = nil
		}
		if err := l.fill(ctx); err != nil {
			return err
		}
		n := min(l.size, l.waiting.N-l.at)
		var err error
		switch {
		case n == 0:
			b.Truncate(0)
			return io.EOF
		case float64(n) > l.worth && !l.tooLarge:
			err = l.giveWay(ctx)
		default:
			err = l.lookUp(ctx, n)
		}
		if err != nil {
			return err
		}
	}
}

// fill reads left rows until a batch of them waits.
func (l *lookups) fill(ctx context.Context) error {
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

// next returns the first n of the rows that wait.
func (l *lookups) next(n int) *value.Batch {
	b := value.NewBatch(l.j.Left.Types(), n)
	if n > 0 {
		b.AppendRange(&l.waiting, l.at, l.at+n)
	}
	return b
}

// lookUp begins to join up to n rows. If their partners do not fit into memory, batches get smaller.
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
	rows, err := l.begin(ctx, l.j.Probed, &exec.Batches{List: []*value.Batch{l.next(n)}})
	if dberr.CodeOf(err) == dberr.OutOfMemory && n > 1 {
		l.size, l.limit = (n+3)/4, (n+3)/4
		return nil
	}
	l.at, l.keys, l.size = l.at+n, l.keys+n, min(4*l.size, l.limit)
	l.worth -= max(float64(n), float64(rows)/l.j.PerKey)
	l.x.Note(l.j, "keys looked up", strconv.Itoa(l.keys))
	return err
}

// giveWay begins to join all remaining rows by hash.
func (l *lookups) giveWay(ctx context.Context) error {
	rest := &exec.UnionAll{Inputs: []exec.Operator{&exec.Batches{List: []*value.Batch{l.next(l.waiting.N - l.at)}}}}
	if l.left != nil {
		rest.Inputs = append(rest.Inputs, l.left)
	}
	_, err := l.begin(ctx, l.j.Right, rest)
	if l.tooLarge = dberr.CodeOf(err) == dberr.OutOfMemory; l.tooLarge {
		l.x.Note(l.j, "switched to hash", "no: too large")
		return nil
	}
	l.x.Note(l.j, "switched to hash", "yes")
	l.left, l.at = nil, l.waiting.N
	return err
}

// begin reads a right side into the hash table of a join, and returns how many rows it had. Nothing
// else of it stays: no stream, no memory.
func (l *lookups) begin(ctx context.Context, right Node, left exec.Operator) (rows int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	before, kept := l.x.Memory.Used(), 0
	defer func() { _ = l.x.Memory.Use(min(0, int(before-l.x.Memory.Used())+kept), "lookup join") }()
	h := l.j.operator(l.x, left)
	if h.Right, err = l.x.Open(ctx, right); err != nil {
		return 0, err
	}
	if rows, kept, err = h.Build(ctx); err == nil {
		l.join = h
	}
	return rows, err
}
