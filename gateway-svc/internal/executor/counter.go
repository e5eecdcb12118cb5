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

// counter stands for a sequence in a block that has restarted it. Others go on with
// the sequence itself, which is put where the counter is once the block is committed.
type counter struct {
	id catalog.ID
	sequence.State
}

// maxCounters bounds a block's, those that savepoints keep included.
const maxCounters = 16384

// restart gives the block new counters for the sequences that some tables own.
func (b *block) restart(s *catalog.Snapshot, tables []*catalog.Collection) error {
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

// countFrom gives the block a new counter for a sequence.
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

// count calls f with the counter of a sequence, if there is a block and it has one.
func (b *block) count(id catalog.ID, f func(*counter)) bool {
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

// counted returns where the block's counters stand.
func (b *block) counted() map[catalog.ID]sequence.State {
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

// moveSequence puts a sequence somewhere, or the counter that stands for it.
func (x *execution) moveSequence(ctx context.Context, by wire.Authority, id catalog.ID, last int64, called bool) error {
	if x.block.count(id, func(k *counter) { k.State = k.Set(last, called) }) {
		return nil
	}
	return x.g.deps.Sequences.Set(ctx, by, id, last, called)
}

// catchUp draws from sequences that their counters have overtaken, before the commit. If the
// gateway dies between that and adopt, they have not begun anew, but stand behind the block's rows.
func (x *execution) catchUp(ctx context.Context, counters map[catalog.ID]sequence.State) error {
	for id, own := range counters {
		c, d := x.g.deps.Catalog.Current().Collection(id), x.g.deps.Sequences
		if c == nil || c.Life != catalog.InUse || !own.Called {
			continue
		}
		at, err := d.Storage.State(ctx, id)
		if err == nil { // one at least, so that nothing can be given back
			_, err = d.Storage.Draw(ctx, id, max(at.Behind(c.Sequence, own), 1))
		}
		if err == nil { // what gateways have in stock may be numbers of the block's rows
			err = d.Keep(ctx, id)
		}
		if err != nil {
			return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: sequence %q cannot be restarted now", c.Name)
		}
	}
	return nil
}

// adopt puts sequences where their counters are, after the commit. All at once: each may wait for
// the leases of other gateways.
func (x *execution) adopt(ctx context.Context, counters map[catalog.ID]sequence.State) {
	if len(counters) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), afterTime)
	defer cancel()
	var all errgroup.Group
	all.SetLimit(64)
	for id, own := range counters {
		all.Go(func() (err error) {
			defer panics.Recover(&err)
			if err := x.g.deps.Sequences.Set(ctx, wire.Authority{}, id, own.Last, own.Called); dberr.CodeOf(err) != dberr.UndefinedTable {
				return err
			}
			return nil // it was dropped
		})
	}
	if err := all.Wait(); err != nil {
		panics.Log(x.g.log, statementWork, err)
		x.warn(dberr.Warning, "the transaction is committed, but a sequence may not have been restarted: "+err.Error())
	}
}
