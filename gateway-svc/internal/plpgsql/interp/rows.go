package interp

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Rows is a list of rows in memory.
type Rows struct {
	// Type has a field for each column.
	Type *Type

	batch  *value.Batch
	memory fn.Memory
	bytes  int // charged to memory
}

// cellBytes is the memory of a value in a list, apart from its string.
const cellBytes = 12

// Len returns the number of rows.
func (r *Rows) Len() int {
	if r.batch == nil {
		return 0
	}
	return r.batch.N
}

// Row appends the values of row i to dst.
func (r *Rows) Row(dst []value.Value, i int) []value.Value { return r.batch.Row(dst, i) }

// Add copies a row to the end of the list.
func (r *Rows) Add(row []value.Value) error {
	if r.batch == nil {
		types := make([]value.Type, len(r.Type.Fields))
		for i := range types {
			types[i] = r.Type.Fields[i].Type
		}
		r.batch = value.NewBatch(types, 1)
	}
	n := 1
	for _, v := range row {
		n += cellBytes + len(v.Str())
	}
	r.batch.AppendRow(row)
	r.bytes += n
	return r.memory.Use(n, "rows of a routine")
}

// Release returns the memory of the rows to their budget. They can still be read.
func (r *Rows) Release() {
	if r.bytes > 0 {
		_ = r.memory.Use(-r.bytes, "")
		r.bytes = 0
	}
}

// MoveTo charges the rows to another budget.
func (r *Rows) MoveTo(memory fn.Memory) error {
	n := r.bytes
	r.Release()
	r.memory, r.bytes = memory, n
	return memory.Use(n, "rows of a routine")
}

// NewResult returns a Result that keeps up to keep rows and charges them to memory.
func NewResult(keep int, memory fn.Memory) *Result {
	return &Result{Keep: keep, Rows: Rows{memory: memory}}
}

// Receive stores a row unless the Result has enough.
func (r *Result) Receive(row []value.Value) error {
	if r.Len() == r.Keep {
		return nil
	}
	return r.Add(row)
}
