package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
)

// DrawValues allocates up to Count values of a sequence for a gateway. It returns one row with the
// fields of a sequence.Range as int8. If the response is lost, the caller allocates again.
type DrawValues struct {
	Table   Table
	Gateway string
	Count   int64
}

// ReadSequence reads the position of a sequence. It returns one row with the last value (int8),
// called (bool), epoch and stamp (int8). If Gateway is set, its cached values from this epoch stay
// valid for another sequence.Lease.
type ReadSequence struct {
	Table   Table
	Gateway string
}

// SetSequence sets a sequence's position to Last and Called. With Keep, it keeps the position and
// applies the sequence's new options. It returns once no other gateway can use values that it
// allocated earlier.
type SetSequence struct {
	Table   Table
	Gateway string
	Last    int64
	Called  bool
	Keep    bool
}

// ReturnValues gives back the unused part of the most recently allocated range.
type ReturnValues struct {
	Table  Table
	Unused sequence.Unused
}

// SequenceVShard returns the vshard that stores a sequence.
func SequenceVShard(id catalog.ID) uint16 { return catalog.VShard(id, nil) }

func (*DrawValues) Kind() Kind   { return KindDrawValues }
func (*ReadSequence) Kind() Kind { return KindReadSequence }
func (*SetSequence) Kind() Kind  { return KindSetSequence }
func (*ReturnValues) Kind() Kind { return KindReturnValues }

func (o *DrawValues) About() About {
	return About{Class: Writes, Table: o.Table, Open: true, Engine: catalog.Sequence}
}
func (o *ReadSequence) About() About {
	a := About{Class: Reads, Table: o.Table, Open: true, Engine: catalog.Sequence, Few: true}
	if o.Gateway != "" {
		a.Class = Locks // SetSequence must wait for this gateway's lease.
	}
	return a
}
func (o *SetSequence) About() About {
	return About{Class: Writes, Table: o.Table, Open: true, Engine: catalog.Sequence}
}
func (o *ReturnValues) About() About {
	return About{Class: Writes, Table: o.Table, Open: true, Engine: catalog.Sequence}
}

func (o *DrawValues) Items() Items   { return singleItem(o.Table.ID) }
func (o *ReadSequence) Items() Items { return singleItem(o.Table.ID) }
func (o *SetSequence) Items() Items  { return singleItem(o.Table.ID) }
func (o *ReturnValues) Items() Items { return singleItem(o.Table.ID) }

func (o *DrawValues) Only([]int) Op   { return o }
func (o *ReadSequence) Only([]int) Op { return o }
func (o *SetSequence) Only([]int) Op  { return o }
func (o *ReturnValues) Only([]int) Op { return o }

// singleItem is the single item of an operation on a collection that is stored in one vshard.
type singleItem catalog.ID

func (singleItem) Len() int               { return 1 }
func (c singleItem) At(int) (uint16, int) { return SequenceVShard(catalog.ID(c)), 0 }
