package physical

import (
	"context"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Action is the referential action of a foreign key: the update of the child rows whose parent row
// was deleted or had its key changed. The parameters of its expressions are the parent's new key.
type Action struct {
	// InPlace is the update that shards execute, without its filter. It is nil if shards cannot
	// execute the update.
	InPlace *plan.Update
	// RequiredPrivileges are the privileges that the owner of the child table requires for the
	// functions in its defaults and checks.
	RequiredPrivileges []plan.RequiredPrivilege

	// Source reads and locks the child rows, with their old values, as the input of Rewrite. Key
	// holds the positions of the foreign key columns in those rows. The columns at the positions in
	// At are assigned the values of Set.
	Source  plan.Source
	Key, At []int
	Set     []exec.Compiled
	Rewrite Rewrite
}

// Run updates the rows of Source that read passes to its sink. next maps an old parent key to the
// new one.
func (a *Action) Run(ctx context.Context, x *Execution, read func(sink func(*value.Batch) error) error, next func(old []value.Value) []value.Value) error {
	params := x.C.Params
	defer func() { x.C.Params = params }()
	n := &a.Rewrite
	kr := &KeyReader{coll: n.Maker.Coll, encode: KeyOf, vals: make([]value.Value, len(n.KeyTypes)), seen: map[string]bool{}}
	old := make([]value.Value, len(a.Key))
	var row []value.Value
	var w rewrittenRows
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
		return n.collectRows(x, kr, changed, &w, nil)
	})
	if err != nil {
		return err
	}
	return n.writeRows(ctx, x, &w)
}
