package logical

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// RelationUse is one reference to a relation in a statement.
type RelationUse struct {
	Relation *catalog.Collection
	As       string       // see plan.RequiredPrivilege.As
	Within   *RelationUse // the view whose definition contains the reference
}

// WithPolicy returns the scan with its row policy moved to the front of its conditions. It does not
// modify r.
func (r *Scan) WithPolicy() *Scan {
	if len(r.Policy) == 0 {
		return r
	}
	s := *r
	s.Conds, s.Policy, s.PolicyConds = slices.Concat(r.Policy, r.Conds), nil, len(r.Policy)
	return &s
}

// Key returns the columns of the scan's primary key.
func (r *Scan) Key() []Column {
	if r.Collection.HiddenKey {
		return []Column{{ID: r.RowKey, Type: value.Of(value.Int8)}}
	}
	var out []Column
	for _, id := range r.Collection.PrimaryKey {
		for _, c := range r.Out {
			if c.Attr == id {
				out = append(out, c)
			}
		}
	}
	return out
}

// CanReorder reports whether the optimizer may add conditions to the scan or move its conditions
// elsewhere.
func (r *Scan) CanReorder() bool {
	return r.Lock == plan.NoLock && r.Collection.Engine.Has(catalog.Scans)
}
