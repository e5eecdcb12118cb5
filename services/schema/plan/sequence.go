package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
)

// DrawValues takes up to Count values of a sequence for a gateway: one row with the
// fields of a sequence.Range as int8. Whoever does not get the answer draws again.
type DrawValues struct {
	Table   Table
	Gateway string
	Count   int64
}

// ReadSequence reads where a sequence stands: one row of last value (int8), called
// (bool), epoch and stamp (int8). What Gateway, if named, has of this epoch is good for
// another sequence.Lease.
type ReadSequence struct {
	Table   Table
	Gateway string
}

// SetSequence puts a sequence where Last and Called say, or, with Keep, lets it stand
// where it does under its new options. It returns when no other gateway uses what it
// has drawn before.
type SetSequence struct {
	Table   Table
	Gateway string
	Last    int64
	Called  bool
	Keep    bool
}

// ReturnValues gives back what is left of the newest range.
type ReturnValues struct {
	Table Table
	Rest  sequence.Rest
}

// SequenceVShard is where a sequence is kept.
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
		a.Class = Locks // who sets the sequence waits for the gateway
	}
	return a
}
func (o *SetSequence) About() About {
	return About{Class: Writes, Table: o.Table, Open: true, Engine: catalog.Sequence}
}
func (o *ReturnValues) About() About {
	return About{Class: Writes, Table: o.Table, Open: true, Engine: catalog.Sequence}
}

func (o *DrawValues) Items() Items   { return itself(o.Table.ID) }
func (o *ReadSequence) Items() Items { return itself(o.Table.ID) }
func (o *SetSequence) Items() Items  { return itself(o.Table.ID) }
func (o *ReturnValues) Items() Items { return itself(o.Table.ID) }

func (o *DrawValues) Only([]int) Op   { return o }
func (o *ReadSequence) Only([]int) Op { return o }
func (o *SetSequence) Only([]int) Op  { return o }
func (o *ReturnValues) Only([]int) Op { return o }

// itself is a collection that is kept in one place, as the one item of an operation.
type itself catalog.ID

func (itself) Len() int               { return 1 }
func (c itself) At(int) (uint16, int) { return SequenceVShard(catalog.ID(c)), 0 }
