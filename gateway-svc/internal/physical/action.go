package physical

import (
	"context"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Action is the update by which a foreign key changes the rows whose parent went, or got
// another key. That key is the parameters of its expressions.
type Action struct {
	// InPlace is the update as shards carry it out, but for its filter; nil: they cannot.
	InPlace *plan.Update
	// Needs are those of the children's owner: the functions of their defaults and checks.
	Needs []plan.Need

	// Source reads and locks the input of Rewrite, with the old values. The foreign key's columns
	// are at Key in it, and those at At get Set.
	Source  plan.Source
	Key, At []int
	Set     []exec.Compiled
	Rewrite Rewrite
}

// Run changes the rows of Source that read hands to its sink. next returns the parent's new key
// for an old one.
func (a *Action) Run(ctx context.Context, x *Execution, read func(sink func(*value.Batch) error) error, next func(old []value.Value) []value.Value) error {
	params := x.C.Params
	defer func() { x.C.Params = params }()
	n := &a.Rewrite
	kr := &KeyReader{coll: n.Maker.Coll, encode: KeyOf, vals: make([]value.Value, len(n.KeyTypes)), seen: map[string]bool{}}
	old := make([]value.Value, len(a.Key))
	var row []value.Value
	var w rewritten
	err := read(func(b *value.Batch) (err error) {
		changed := value.NewBatch(b.Types(), b.N)
		for r := range b.N {
			row = b.Row(row[:0], r)
			for i, at := range a.Key {
				old[i] = row[at]
			}
			x.C.Params = next(old)
			for i, at := range a.At {
				if row[at], err = a.Set[i].Eval(x.C, nil, 0); err != nil {
					return err
				}
			}
			changed.AppendRow(row)
		}
		return n.take(x, kr, changed, &w, nil)
	})
	if err != nil {
		return err
	}
	return n.write(ctx, x, &w)
}
