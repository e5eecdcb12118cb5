package plan

import "nodedb.internal/services/schema/catalog"

// Class says what an operation does, as far as those care who carry it.
type Class uint8

const (
	// Reads change nothing and lock nothing.
	Reads Class = iota + 1
	// Locks read rows and lock them.
	Locks
	// Writes change rows.
	Writes
	// Removes only delete: they go on while the disk is full.
	Removes
	// Maintains the storage of a collection, on behalf of a change of its schema.
	Maintains
	// Ends is what keeps, commits or gives up transactions: it is never refused, since
	// others wait for what they hold.
	Ends
	// Asks how a transaction ended. It may have to wait for that.
	Asks
)

// About is what an operation says of itself, so that whoever routes, admits or
// prepares it need not know which one it is.
type About struct {
	Class Class
	Table Table // that it is about; zero: none
	// Needs are the privileges on Table of which who asks must have one. An Open operation needs
	// none: a gateway asks for all its sessions, and checks before one of them gets anything of it.
	// Beside these only operations that end transactions, or ask for them, are for gateways.
	Needs catalog.Privileges
	Open  bool
	// NeedsAll are privileges of which he must have each.
	NeedsAll catalog.Privileges
	// Engine is the only one that knows the operation; empty: any that has rows.
	Engine catalog.Engine
	// Few: it returns so few rows that they need no stream.
	Few bool
	// AtLeader: no follower can serve it, even if it only reads.
	AtLeader bool

	// Source is how it finds and judges rows; nil: otherwise.
	Source *Source
	// Keys are the rows that it looks at, by name.
	Keys []Key
	// Scans: it looks at those that Access finds, from the end on with Reverse.
	Scans   bool
	Access  Access
	Reverse bool
	Top     int64 // see Expand

	// What it does with the rows: Write inserts them, Update changes them.
	Write     *Write
	Update    *Update
	Returning *Returning
}

// read is what reads say of themselves.
func (s *Source) read() About {
	a := About{Class: Reads, Table: s.Table, Needs: toRead, Source: s}
	if s.Lock != NoLock {
		a.Class, a.Needs = Locks, toLock
	}
	return a
}

func (w *Write) about() About {
	return About{Class: Writes, Table: w.Table, Needs: toInsert, Write: w, Returning: w.Returning}
}

func (u *Update) about() About {
	return About{Class: Writes, Table: u.Source.Table, Needs: catalog.UpdateRight, Source: &u.Source, Update: u, Returning: u.Returning}
}

// naming adds the keys of rows.
func (a About) naming(keys []Key) About {
	a.Keys = keys
	return a
}

// scanning adds that rows are looked for.
func (a About) scanning(x Access) About {
	a.Scans, a.Access = true, x
	return a
}

// behind is the span of what follows a key; nil: of everything.
func behind(key []byte) Access {
	if len(key) == 0 {
		return Access{}
	}
	return Access{Span: Span{Lower: append(append([]byte(nil), key...), 0)}}
}
