package plancache

import (
	"slices"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// maxPlans is how many plans of one statement are kept.
const maxPlans = 4

// Entry is the plans of a statement. It is immutable but for what Valid remembers.
type Entry struct {
	// Plan is the newest. It says what all take and yield; For says which one to run.
	Plan *physical.Prepared
	// Basis is the statistics that they were made with.
	Basis []statcache.Basis
	// guarded are those that were made for certain values, the oldest first.
	guarded []guarded
	// valid is the catalog version at which the plans were last found good.
	valid atomic.Uint64
	// types is the TypesStamp of that catalog: no plan outlives a change of any type.
	types any
	// planSize is the estimated memory of one of the plans, in bytes.
	planSize int
}

type guarded struct {
	plan *physical.Prepared
	rows float64 // that its nodes are expected to yield
}

// NewEntry returns an entry for a plan that was made with snap.
func NewEntry(p *physical.Prepared, snap *catalog.Snapshot, basis ...statcache.Basis) *Entry {
	e := &Entry{Plan: p, Basis: basis, types: snap.TypesStamp()}
	e.valid.Store(snap.Version)
	return e
}

// Sized records the estimated memory of the newest plan, and returns e. Call it before e is cached.
func (e *Entry) Sized(bytes int) *Entry {
	e.planSize = bytes
	return e
}

// With returns an entry with the plans of e, which may be nil, and one that was made
// with snap for the values of an execution. Of too many the last one goes.
func (e *Entry) With(p *physical.Prepared, snap *catalog.Snapshot, basis ...statcache.Basis) *Entry {
	next := NewEntry(p, snap, basis...)
	if e != nil && e.Valid(snap) {
		next.guarded = slices.Clone(e.guarded[:min(len(e.guarded), maxPlans-1)])
		next.Basis = slices.Clone(e.Basis)
		for _, b := range basis {
			if !slices.ContainsFunc(e.Basis, func(old statcache.Basis) bool { return old.ID == b.ID }) {
				next.Basis = append(next.Basis, b)
			}
		}
	}
	g := guarded{plan: p}
	for _, n := range p.Estimates {
		g.rows += n.Rows
	}
	next.guarded = append(next.guarded, g)
	return next
}

// For returns the plan to run with these values; nil if one is to be made. When no
// more are kept, the one for most rows serves the values that none suits: it wastes
// a known time on few rows, where one for few may take any time on many.
func (e *Entry) For(params []value.Value) *physical.Prepared {
	for _, g := range e.guarded {
		if g.plan.Suits(params) {
			return g.plan
		}
	}
	if len(e.Plan.Guards) == 0 {
		return e.Plan
	}
	var most guarded
	if len(e.guarded) == maxPlans {
		for _, g := range e.guarded {
			if g.rows >= most.rows && g.plan.Serves(params) {
				most = g
			}
		}
	}
	return most.plan
}

// Valid reports whether the plan is what planning with snap would yield: its
// collections have the versions, and its names lead where they led.
func (e *Entry) Valid(snap *catalog.Snapshot) bool {
	if e.valid.Load() == snap.Version {
		return true
	}
	if e.types != snap.TypesStamp() {
		return false
	}
	for _, t := range e.Plan.Tables {
		if t.ID < catalog.FirstID {
			continue // a virtual table: those do not change
		}
		if c := snap.Collection(t.ID); c == nil || c.Version != t.Version {
			return false
		}
	}
	for _, n := range e.Plan.Names {
		id := catalog.ID(0)
		if c := snap.Lookup(n.Schema, n.Name); c != nil {
			id = c.ID
		}
		if id != n.ID && (n.ID == 0 || n.ID >= catalog.FirstID) {
			return false
		}
	}
	e.valid.Store(snap.Version)
	return true
}
