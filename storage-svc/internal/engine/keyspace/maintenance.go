package keyspace

import (
	"maps"
	"slices"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/schema/catalog"
)

const (
	// Background maintenance runs every tendEvery, or after tendSoon while keys are lent or after
	// blocked clients were woken.
	tendEvery = 500 * time.Millisecond
	tendSoon  = 25 * time.Millisecond
)

// scheduleMaintenance schedules the next round of RunMaintenance early.
func (st *Store) scheduleMaintenance() {
	select {
	case st.wake <- struct{}{}:
	default:
	}
}

// RunMaintenance runs background maintenance (eviction, expiry and message forwarding) until the
// leader epoch ends, and then releases the Store's resources.
func (st *Store) RunMaintenance() {
	defer st.close()
	st.tasks.Go(st.drainOutbox)
	for st.ctx.Err() == nil {
		keyspaces := st.host.Collections()
		st.dropOthers(keyspaces)
		for _, c := range keyspaces {
			st.maintainKeyspace(c)
		}
		st.hub.expireFeeds(time.Now())
		select {
		case <-st.ctx.Done():
		case <-time.After(clock.Until(tendEvery)):
		case <-st.wake:
			time.Sleep(tendSoon)
		}
	}
}

// tendPortions is the maximum number of maintenance steps for one keyspace per round.
const tendPortions = 64

func (st *Store) maintainKeyspace(c *catalog.Collection) {
	for range tendPortions {
		var more bool
		err := st.runStep(st.ctx, c, st.host.Propose, func(t *table) (err error) {
			evicts, recalls := st.evict(st.memory.softLimit()), t.reloadSomeLent()
			for _, key := range slices.Collect(maps.Keys(t.recheck)) {
				delete(t.recheck, key)
				t.wakeWaitersForKey(key)
			}
			if len(t.lent) > 0 {
				st.scheduleMaintenance()
			}
			more, err = t.deleteExpiredKeys()
			more = more || evicts || recalls
			return err
		})
		if err != nil || !more || st.host.AwaitApplied(st.ctx) != nil {
			return
		}
	}
	st.scheduleMaintenance()
}

// dropOthers discards the tables of keyspaces that are not in the list.
func (st *Store) dropOthers(keyspaces []*catalog.Collection) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for id, t := range st.tables {
		if !slices.ContainsFunc(keyspaces, func(c *catalog.Collection) bool { return c.ID == id }) {
			t.drop()
		}
	}
}

func (st *Store) close() {
	st.dropOthers(nil)
	st.hub.close()
	st.tasks.Wait()
}
