package physical

import (
	"context"
	"encoding/binary"
	"math"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Fuse combines rankings by reciprocal rank fusion (Cormack, Clarke and Büttcher, 2009). It returns
// each row of its inputs once, with the sum of 1 / (60 + rank) as its last column. Rows with equal
// sort keys have equal ranks, so the sum does not depend on the order in which ties arrive.
type Fuse struct {
	Inputs []FuseInput
	Key    []int // the columns that identify a row
	Out    []value.Type
}

// FuseInput is a ranking. Its rows have the sort key as their last column, and come best first.
type FuseInput struct {
	Node
	Scores bool // the key is a score, and rows for which it is not positive have no rank
}

var _ Node = (*Fuse)(nil)

// rankOffset limits the influence of the first few ranks.
const rankOffset = 60

// Types returns the types of the output columns.
func (n *Fuse) Types() []value.Type { return n.Out }

// Open creates the operator.
func (n *Fuse) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	var result *exec.Batches
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		if result == nil {
			f := fusion{node: n, x: x, byKey: map[string]int{}}
			for _, in := range n.Inputs {
				if err := f.addRanking(ctx, in); err != nil {
					return err
				}
			}
			result = f.batches()
		}
		return result.Next(ctx, b)
	}), nil
}

// Explain describes the node.
func (n *Fuse) Explain(e *Explainer) *ExplainNode {
	x := &ExplainNode{Name: "rank fusion"}
	for _, in := range n.Inputs {
		x.Inputs = append(x.Inputs, e.explainNode(in.Node))
	}
	return x
}

// fusion collects the rows of one execution.
type fusion struct {
	node  *Fuse
	x     *Execution
	rows  []fusedRow
	byKey map[string]int // positions in rows
	key   []byte
}

type fusedRow struct {
	vals  []value.Value
	score float64
}

// fusedRowBytes estimates the memory of a fusedRow without its values.
const fusedRowBytes = 128

func (f *fusion) addRanking(ctx context.Context, in FuseInput) error {
	op, err := f.x.Open(ctx, in.Node)
	if err != nil {
		return err
	}
	seen := map[string]uint32{}
	rows, rank, previous := 0, 0, math.NaN()
	return exec.Drain(ctx, op, func(b *value.Batch) error {
		for i := range b.N {
			v := b.Cols[len(b.Cols)-1].At(i)
			if v.IsNull() || math.IsNaN(v.Float()) || in.Scores && v.Float() <= 0 {
				continue
			}
			if rows++; v.Float() != previous {
				rank, previous = rows, v.Float()
			}
			row, err := f.findOrAddRow(b, i, seen)
			if err != nil {
				return err
			}
			row.score += 1 / float64(rankOffset+rank)
		}
		return nil
	})
}

// findOrAddRow returns the entry for row i of b. seen counts the rows of the current ranking by key:
// rows without a primary key can be identical, and the nth of them is the same row in every ranking.
func (f *fusion) findOrAddRow(b *value.Batch, i int, seen map[string]uint32) (*fusedRow, error) {
	f.key = f.key[:0]
	for _, at := range f.node.Key {
		f.key = value.AppendKey(f.key, b.Cols[at].At(i), false, false)
	}
	key := string(f.key)
	seen[key]++
	key = string(binary.BigEndian.AppendUint32(f.key, seen[key]))
	if at, ok := f.byKey[key]; ok {
		return &f.rows[at], nil
	}
	vals, size := b.Row(nil, i), fusedRowBytes+2*len(key)
	for j, v := range vals {
		vals[j], size = v.Clone(), size+v.Size()
	}
	f.byKey[key], f.rows = len(f.rows), append(f.rows, fusedRow{vals: vals})
	return &f.rows[len(f.rows)-1], f.x.Memory.Use(size, "rank fusion")
}

func (f *fusion) batches() *exec.Batches {
	all := &exec.Batches{}
	var b *value.Batch
	bytes := 0
	for i, row := range f.rows {
		if b == nil || b.N == exec.BatchRows || bytes > exec.BatchBytes {
			b, bytes = value.NewBatch(f.node.Out, min(len(f.rows)-i, exec.BatchRows)), 0
			all.List = append(all.List, b)
		}
		row.vals[len(row.vals)-1] = value.NewFloat(value.Float8, row.score)
		b.AppendRow(row.vals)
		for _, v := range row.vals {
			bytes += v.Size()
		}
	}
	return all
}
