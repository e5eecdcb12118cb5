package plan

import "nodedb.internal/services/schema/catalog"

// Class categorizes an operation for the code that routes and admits it.
type Class uint8

const (
	// Reads is for operations that change and lock nothing.
	Reads Class = iota + 1
	// Locks is for operations that read rows and lock them.
	Locks
	// Writes is for operations that change rows.
	Writes
	// Removes is for operations that only delete. They are allowed while the disk is full.
	Removes
	// Maintains is for operations that maintain a collection's storage during a schema change.
	Maintains
	// Ends is for operations that renew, commit or abort transactions. They are never rejected,
	// because other transactions wait for their locks.
	Ends
	// AwaitsOutcome is for operations that request a transaction's outcome, and may have to wait for
	// it.
	AwaitsOutcome
)

// About describes an operation, so that the code that routes, admits or prepares it does not need
// to know its type.
type About struct {
	Class Class
	Table Table // zero if the operation concerns no table
	// RequiresAny is the set of privileges on Table of which the requester must have at least one. An
	// Open operation requires none, because a gateway sends it for all of its sessions and checks
	// privileges before a session gets any result. Apart from these, gateways may send only the
	// operations that end transactions or ask about them.
	RequiresAny catalog.Privileges
	Open        bool
	// RequiresAll is the set of privileges that the requester must all have.
	RequiresAll catalog.Privileges
	// Engine is the only engine that supports the operation. If it is empty, any engine that stores
	// rows does.
	Engine catalog.Engine
	// Few is true if the result is too small to need a stream.
	Few bool
	// AtLeader is true if a follower cannot serve the operation, even if it only reads.
	AtLeader bool

	// Source describes how the operation reads and filters rows, if it has one.
	Source *Source
	// Keys lists the rows that the operation accesses by key.
	Keys []Key
	// Scans is true if the operation reads the rows that Access finds, backwards if Reverse is set.
	Scans   bool
	Access  Access
	Reverse bool
	Top     int64 // see Expand

	// Write is set if the operation inserts rows, and Update if it updates them.
	Write     *Write
	Update    *Update
	Returning *Returning
}

// aboutRead returns the About of a read from this source.
func (s *Source) aboutRead() About {
	a := About{Class: Reads, Table: s.Table, RequiresAny: toRead, Source: s}
	if s.Lock != NoLock {
		a.Class, a.RequiresAny = Locks, toLock
	}
	return a
}

func (w *Write) about() About {
	return About{Class: Writes, Table: w.Table, RequiresAny: toInsert, Write: w, Returning: w.Returning}
}

func (u *Update) about() About {
	return About{Class: Writes, Table: u.Source.Table, RequiresAny: catalog.UpdatePrivilege, Source: &u.Source, Update: u, Returning: u.Returning}
}

// withKeys returns a copy of a with the keys of the rows that the operation accesses.
func (a About) withKeys(keys []Key) About {
	a.Keys = keys
	return a
}

// withScan marks the operation as a scan with the given access.
func (a About) withScan(x Access) About {
	a.Scans, a.Access = true, x
	return a
}

// accessAfter returns the Access for all rows after a key, or for all rows if key is empty.
func accessAfter(key []byte) Access {
	if len(key) == 0 {
		return Access{}
	}
	return Access{Span: Span{Lower: append(append([]byte(nil), key...), 0)}}
}
