package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Aggregate is the state of one aggregate over one group.
type Aggregate interface {
	// Add adds one row, given as the values of expr.AggInputs. The caller has already applied
	// AggCall.Filter. The state may retain the values, but not the args slice.
	Add(c *Ctx, args []value.Value) error
	// AppendPartial appends the state as values of PartialTypes. It appends nothing if the call is
	// not Splittable.
	AppendPartial(dst []value.Value) []value.Value
	// Merge merges a partial state produced by AppendPartial.
	Merge(partial []value.Value) error
	// Final returns the result; the state is not used afterwards.
	Final(c *Ctx) (value.Value, error)
	// Size returns the bytes held, for memory limits.
	Size() int
}

// Start is how a function table implements an aggregate. It returns the initial state.
type Start func(g Aggregation) Aggregate

// Aggregation describes an aggregate call to the function that creates its state.
type Aggregation struct {
	Name string
	Args []value.Type // declared argument types
	Ret  value.Type   // result type of this call
	Last *value.Value // the last argument if constant; never a sort key
	Desc bool         // WITHIN GROUP sorts descending
}

// Splittable is an aggregate that supports partial aggregation.
type Splittable interface {
	Aggregate
	PartialTypes() []value.Type
}

// Growing is a Splittable state whose Size depends on its input, and so has to be measured.
type Growing interface {
	Splittable
	Grows()
}

// Whole is embedded by aggregates that do not support partial aggregation.
type Whole struct{}

// AppendPartial appends nothing.
func (Whole) AppendPartial(dst []value.Value) []value.Value { return dst }

// Merge always returns an error.
func (Whole) Merge([]value.Value) error {
	return dberr.New(dberr.Internal, "aggregate has no partial form")
}

// Types returns the type, without a typmod, of each kind.
func Types(kinds ...value.Kind) []value.Type {
	ts := make([]value.Type, len(kinds))
	for i, k := range kinds {
		ts[i] = value.Of(k)
	}
	return ts
}
