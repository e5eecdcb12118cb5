package shard

import (
	"context"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/engines"
)

// engineState manages the state that a stateful engine keeps while this replica leads. Shard.mu guards
// the fields that change.
type engineState struct {
	s       *Shard
	runtime engines.Runtime
	host    *engineHost // nil until the state is started in this leader epoch
	// stored caches the engine's collections that may have data here, as of a catalog version.
	stored  []*catalog.Collection
	version uint64
	stopped time.Time // when the state was last stopped, or else when the replica was opened
}

// engineStates has one element for each stateful engine.
type engineStates []*engineState

func newEngineStates(s *Shard, runtimes []engines.Runtime) (all engineStates) {
	if runtimes == nil {
		runtimes = engines.NewRuntimes(engine.Config{KeyMemory: 1 << 30, SeriesMemory: 1 << 30})
	}
	for _, r := range runtimes {
		all = append(all, &engineState{s: s, runtime: r, stopped: time.Now()})
	}
	return all
}

// stateFor returns the element for an engine, or nil if the engine is not stateful.
func (all engineStates) stateFor(name catalog.Engine) *engineState {
	for _, e := range all {
		if e.runtime.Name == name {
			return e
		}
	}
	return nil
}

// beginRun starts the engines that have collections here, after an election. Caller holds Shard.mu.
func (all engineStates) beginRun() {
	for _, e := range all {
		if len(e.collections()) == 0 {
			continue
		}
		lostUntil := e.stopped
		if e.s.opts.Network != nil { // The last leader may have been another replica.
			lostUntil = time.Now()
		}
		e.start(lostUntil)
	}
}

// startIdle starts the engines whose first collection has appeared since the election, so that their
// background work does not wait for a request. Caller holds Shard.mu, and leads.
func (all engineStates) startIdle() {
	for _, e := range all {
		if len(e.collections()) > 0 {
			e.start(time.Time{})
		}
	}
}

// endRun stops all engines. Caller holds Shard.mu.
func (all engineStates) endRun() {
	for _, e := range all {
		if e.host != nil {
			e.host.leader.Stop()
			e.host, e.stopped = nil, time.Now()
		}
	}
}

// forgetCollection reports to the running engines that the keys of a collection are being removed. Caller holds Shard.mu.
func (all engineStates) forgetCollection(id catalog.ID) {
	for _, e := range all {
		if e.host == nil {
			continue
		}
		if f, ok := e.host.leader.(engine.Forgetter); ok {
			f.Forget(id)
		}
	}
}

// collections returns the engine's collections that may have data here. Caller holds Shard.mu.
func (e *engineState) collections() []*catalog.Collection {
	if snap := e.s.opts.Catalog.Current(); snap.Version != e.version {
		e.stored, e.version = nil, snap.Version
		for _, c := range snap.AllCollections() {
			if c.Life != catalog.Dropping && e.runtime.Stores(c, e.s.opts.First) {
				e.stored = append(e.stored, c)
			}
		}
	}
	return e.stored
}

// start starts the state unless it is running, and returns its host. Caller holds Shard.mu, and leads.
func (e *engineState) start(lostUntil time.Time) *engineHost {
	if s := e.s; e.host == nil {
		e.host = &engineHost{s: s, state: e, run: s.lead.run}
		e.host.leader = e.runtime.Start(s.ctx, engine.Epoch{
			Shard: s.id, FirstVShard: s.opts.First, LastVShard: s.opts.Last,
			Host: e.host, Store: s.db, Logger: s.log, LostUntil: lostUntil, Go: s.tasks.Go,
		})
	}
	return e.host
}

// execute admits one of the engine's own operations and passes it to the engine.
func (e *engineState) execute(ctx context.Context, req *wire.ExecuteRequest, a *plan.About, sink func(*value.Batch) error, interrupted func() error) (*wire.ExecuteReply, error) {
	s, r := e.s, &engineRequest{req: req, table: a.Table, sink: sink, interrupted: interrupted}
	if a.Class != plan.AwaitsOutcome {
		t, err := s.tableFor(ctx, a.Table)
		if err != nil {
			return nil, err
		}
		r.desc = t.Desc()
		if err := engines.Check(a, r.desc); err != nil {
			return nil, err
		}
	}
	if err := s.clock.correctAfterJump(ctx, s); err != nil {
		return nil, err
	}
	if err := e.admit(r, a.Class); err != nil {
		return nil, err
	}
	return r.host.leader.Execute(ctx, r)
}

// admit refuses a request that this replica cannot evaluate, and otherwise binds it to the running state.
func (e *engineState) admit(r *engineRequest, class plan.Class) error {
	s := e.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := r.check(s); err != nil {
		return err
	}
	if class == plan.Writes {
		if err := s.proposer.checkQueueSize(); err != nil {
			return err
		}
	}
	r.host = e.start(time.Time{})
	return nil
}
