package plancache

import (
	"slices"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/statcache"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// maxPlans limits the cached plans per statement.
const maxPlans = 4

// Entry holds the plans of one statement. It is immutable, except for the result that Valid caches.
type Entry struct {
	// Plan is the newest plan. Its parameters and result columns apply to all plans. Use For to
	// choose the plan to run.
	Plan *physical.Prepared
	// Basis identifies the statistics that the plans were made with.
	Basis []statcache.Basis
	// guarded holds the plans that were made for particular parameter values, oldest first.
	guarded []guarded
	// valid is the catalog version at which the plans were last found valid.
	valid atomic.Uint64
	// types is the TypesStamp of that catalog. A change to any type invalidates all plans.
	types any
	// routines is like types, for functions and procedures.
	routines catalog.RoutinesStamp
	// planSize is the estimated memory of one of the plans, in bytes.
	planSize int
}

type guarded struct {
	plan *physical.Prepared
	rows float64 // sum of the estimated rows of the plan's nodes
}

// NewEntry returns a cache entry for a plan that was built from the catalog snapshot snap.
func NewEntry(p *physical.Prepared, snap *catalog.Snapshot, basis ...statcache.Basis) *Entry {
	e := &Entry{Plan: p, Basis: basis, types: snap.TypesStamp(), routines: snap.RoutinesStamp()}
	e.valid.Store(snap.Version)
	return e
}

// Sized records the estimated memory of the newest plan, and returns e. Call it before e is cached.
func (e *Entry) Sized(bytes int) *Entry {
	e.planSize = bytes
	return e
}

// With returns an entry with the plans of e, which may be nil, plus a plan that was made with snap
// for particular parameter values. If the entry is full, the new plan replaces the most recent one.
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

// For returns the plan to run with these parameter values, or nil if a new plan is needed. When the
// entry is full and no plan suits the values, it returns the plan for the most rows. That plan
// wastes a bounded time on few rows, whereas a plan for few rows can take arbitrarily long on many.
func (e *Entry) For(params []value.Value) *physical.Prepared {
	for _, g := range e.guarded {
		if g.plan.GuardsHold(params) {
			return g.plan
		}
	}
	if len(e.Plan.Guards) == 0 {
		return e.Plan
	}
	var most guarded
	if len(e.guarded) == maxPlans {
		for _, g := range e.guarded {
			if g.rows >= most.rows && g.plan.ExactGuardsHold(params) {
				most = g
			}
		}
	}
	return most.plan
}

// Valid reports whether the plans are still correct for snap: their collections have the same
// versions, and their names resolve to the same objects.
func (e *Entry) Valid(snap *catalog.Snapshot) bool {
	if e.valid.Load() == snap.Version {
		return true
	}
	if e.types != snap.TypesStamp() || e.routines != snap.RoutinesStamp() {
		return false
	}
	for _, t := range e.Plan.Tables {
		if t.ID < catalog.FirstID {
			continue // Virtual tables never change.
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
