package plan

// Named is an operation on a list of items, each of which belongs to a vshard. It can be split into
// operations on subsets of the items.
type Named interface {
	Op
	Items() Items
	// Only returns the operation restricted to the items at the indexes is, in that order.
	Only(is []int) Op
}

// Items is the list of items of a Named operation.
type Items interface {
	Len() int
	// At returns the vshard of item i, and its size in bytes.
	At(i int) (vshard uint16, bytes int)
}

// Keys lists the keys of the rows that an operation accesses.
type Keys []Key

func (k *Keys) Len() int               { return len(*k) }
func (k *Keys) At(i int) (uint16, int) { return (*k)[i].VShard, len((*k)[i].Key) }

// Rows is the list of rows that an operation writes.
type Rows []Row

func (r *Rows) Len() int               { return len(*r) }
func (r *Rows) At(i int) (uint16, int) { return (*r)[i].VShard, len((*r)[i].Key) + len((*r)[i].Tuple) }

// Len returns 1, because a Key is a single item.
func (k *Key) Len() int             { return 1 }
func (k *Key) At(int) (uint16, int) { return k.VShard, len(k.Key) }

// selectIndexes returns the elements of s at the indexes is.
func selectIndexes[S ~[]T, T any](s S, is []int) S {
	out := make(S, len(is))
	for i, at := range is {
		out[i] = s[at]
	}
	return out
}
