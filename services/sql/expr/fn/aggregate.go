package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Aggregate is the state of one aggregate over one group.
type Aggregate interface {
	// Add takes one row: the values of AggInputs. The caller has applied
	// AggCall.Filter. Values are kept where needed; args itself is not.
	Add(c *Ctx, args []value.Value) error
	// AppendPartial appends the state as values of PartialTypes; nothing if the
	// call is not Splittable.
	AppendPartial(dst []value.Value) []value.Value
	// Merge adds a state that AppendPartial gave.
	Merge(partial []value.Value) error
	// Final returns the result; the state is not used afterwards.
	Final(c *Ctx) (value.Value, error)
	// Size returns the bytes held, for memory limits.
	Size() int
}

// Start is the implementation of an aggregate in the catalogue: it makes an
// empty state.
type Start func(g Aggregation) Aggregate

// Aggregation is what the state of an aggregate depends on.
type Aggregation struct {
	Name string
	Args []value.Type // as declared
	Ret  value.Type   // of this call
	Last *value.Value // the last argument, if it is a constant; not one that is sorted by
	Desc bool         // WITHIN GROUP sorts descending
}

// Splittable is a state with a partial form.
type Splittable interface {
	Aggregate
	PartialTypes() []value.Type
}

// Growing is a Splittable state whose Size depends on its input, and so has to be measured.
type Growing interface {
	Splittable
	Grows()
}

// Whole is what states without a partial form have in its place.
type Whole struct{}

// AppendPartial appends nothing.
func (Whole) AppendPartial(dst []value.Value) []value.Value { return dst }

// Merge fails: there is nothing to merge.
func (Whole) Merge([]value.Value) error {
	return dberr.New(dberr.Internal, "aggregate has no partial form")
}

// Types returns the plain types of kinds.
func Types(kinds ...value.Kind) []value.Type {
	ts := make([]value.Type, len(kinds))
	for i, k := range kinds {
		ts[i] = value.Of(k)
	}
	return ts
}
