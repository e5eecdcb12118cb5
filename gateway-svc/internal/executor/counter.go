package executor

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/sequence"
)

// counter replaces a sequence within a transaction block that has restarted it. Other sessions keep
// using the sequence itself, which is set to the counter's value when the block commits.
type counter struct {
	id catalog.ID
	sequence.State
}

// maxCounters limits the counters of a block, including those that are kept for savepoints.
const maxCounters = 16384

// restartSequences gives the block new counters for the sequences that the given tables own.
func (b *block) restartSequences(s *catalog.Snapshot, tables []*catalog.Collection) error {
	for _, q := range s.Collections() {
		if q.OwnedBy == nil || !slices.ContainsFunc(tables, func(c *catalog.Collection) bool { return c.ID == q.OwnedBy.Collection }) {
			continue
		}
		if err := b.countFrom(q.ID, sequence.State{}.Restart(q.Sequence)); err != nil {
			return err
		}
	}
	return nil
}

// countFrom gives the transaction block a new counter for a sequence, starting from the given
// state.
func (b *block) countFrom(id catalog.ID, at sequence.State) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	kept := 0
	if n := len(b.saved); n > 0 {
		kept = b.saved[n-1].counters
	}
	n := kept + len(slices.DeleteFunc(b.counters[kept:], func(k counter) bool { return k.id == id }))
	if n == maxCounters {
		return dberr.New(dberr.ProgramLimitExceeded, "the transaction restarts more than %d sequences", maxCounters)
	}
	b.counters = append(b.counters[:n], counter{id, at})
	return nil
}

// withCounter calls f with the block's counter for a sequence, and reports whether there is one. b may be
// nil.
func (b *block) withCounter(id catalog.ID, f func(*counter)) bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := len(b.counters) - 1; i >= 0; i-- {
		if b.counters[i].id == id {
			f(&b.counters[i])
			return true
		}
	}
	return false
}

// counterStates returns the current state of the block's counters.
func (b *block) counterStates() map[catalog.ID]sequence.State {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.counters) == 0 {
		return nil
	}
	all := map[catalog.ID]sequence.State{}
	for _, k := range b.counters {
		all[k.id] = k.State
	}
	return all
}

// moveSequence sets the value of a sequence, or of the block's counter if it has one.
func (x *execution) moveSequence(ctx context.Context, by wire.Principal, id catalog.ID, last int64, called bool) error {
	if x.block.withCounter(id, func(k *counter) { k.State = k.Set(last, called) }) {
		return nil
	}
	return x.g.deps.Sequences.Set(ctx, by, id, last, called)
}

// advanceSequencesToCounters advances, before the commit, each sequence that its counter has overtaken. If the gateway
// dies between the commit and publishCounters, the sequences are not restarted, but they are at
// least past the values in the block's rows.
func (x *execution) advanceSequencesToCounters(ctx context.Context, counters map[catalog.ID]sequence.State) error {
	for id, own := range counters {
		c, d := x.g.deps.Catalog.Current().Collection(id), x.g.deps.Sequences
		if c == nil || c.Life != catalog.InUse || !own.Called {
			continue
		}
		at, err := d.Storage.State(ctx, id)
		if err == nil { // Allocate at least one value, so that no earlier range can be returned.
			_, err = d.Storage.Allocate(ctx, id, max(at.Behind(c.Sequence, own), 1))
		}
		if err == nil { // Values that gateways have cached may collide with the block's rows.
			err = d.Keep(ctx, id)
		}
		if err != nil {
			return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: sequence %q cannot be restarted now", c.Name)
		}
	}
	return nil
}

// publishCounters sets the sequences to the values of their counters, after the commit. It does so in
// parallel, because each may have to wait for the leases of other gateways.
func (x *execution) publishCounters(ctx context.Context, counters map[catalog.ID]sequence.State) {
	if len(counters) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(64)
	for id, own := range counters {
		all.Go(func() (err error) {
			defer panics.Recover(&err)
			if err := x.g.deps.Sequences.Set(ctx, wire.Principal{}, id, own.Last, own.Called); dberr.CodeOf(err) != dberr.UndefinedTable {
				return err
			}
			return nil // The sequence was dropped.
		})
	}
	if err := all.Wait(); err != nil {
		panics.Log(x.g.log, statementWork, err)
		x.warn(dberr.Warning, "the transaction is committed, but a sequence may not have been restarted: "+err.Error())
	}
}
