package streamview

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/sql/value"
)

// The state of a group is a result row of planner.StreamingView.Select: the group's key, its number of
// rows, and the states of its aggregates.

// maxGroupBytes limits the memory for the changed groups of one step. A join can turn one changed row into
// any number of them. More groups cause a rebuild.
const maxGroupBytes = 64 << 20

// partial is the state that a term has computed for a group.
type partial struct {
	effect effect
	state  []value.Value
}

// changedGroup is a group that a step changes.
type changedGroup struct {
	entry
	partials []partial
}

// applyToGroups maintains a view with groups.
func (u *update) applyToGroups(terms []term) error {
	var changed []*changedGroup
	byKey, bytes := map[string]*changedGroup{}, 0
	for _, t := range terms {
		err := u.runQuery(planner.StreamingInput{Instead: t.instead}, func(key string, state []value.Value) error {
			if state[u.shape.Keys].Int() == 0 { // Without GROUP BY, even an empty input has a group.
				return nil
			}
			if bytes += changeOverhead + sizeOf(state); bytes > maxGroupBytes {
				return errRebuild
			}
			if byKey[key] == nil {
				byKey[key] = &changedGroup{entry: entry{key: key}}
				changed = append(changed, byKey[key])
			}
			byKey[key].partials = append(byKey[key].partials, partial{t.effect, state})
			return nil
		})
		if err != nil {
			return err
		}
	}
	return inRounds(changed, u.mergeGroups)
}

// mergeGroups computes the new states of groups and stores them.
func (u *update) mergeGroups(groups []*changedGroup) error {
	entries := make([]*entry, len(groups))
	for i, g := range groups {
		entries[i] = &g.entry
	}
	if err := u.loadEntries(entries); err != nil {
		return err
	}
	// A condition that also matches NULL is less likely to use an index, so those groups get their own query.
	var plain, withNulls []*changedGroup
	for _, g := range groups {
		old, err := decodeValues(g.stored)
		if err != nil {
			return err
		}
		var merged bool
		switch g.state, merged = mergeGroup(&u.shape, old, g.partials); {
		case merged:
			g.exists = g.state != nil
		case slices.ContainsFunc(g.partials[0].state[:u.shape.Keys], value.Value.IsNull):
			withNulls = append(withNulls, g)
		default:
			plain = append(plain, g)
		}
	}
	for _, stale := range [][]*changedGroup{plain, withNulls} {
		if err := u.recomputeGroups(stale); err != nil {
			return err
		}
	}
	var pending pendingEntries // The new states may be much larger than the changes.
	for i, e := range entries {
		if pending.list, pending.bytes = append(pending.list, e), pending.bytes+sizeOf(e.state); pending.isFull() || i == len(entries)-1 {
			if err := u.storeGroups(pending.take()); err != nil {
				return err
			}
		}
	}
	return nil
}

// recomputeGroups computes the states of groups from the tables.
func (u *update) recomputeGroups(groups []*changedGroup) error {
	if len(groups) == 0 {
		return nil
	}
	keys, byKey := make([][]value.Value, len(groups)), make(map[string]*changedGroup, len(groups))
	for i, g := range groups {
		keys[i], byKey[g.key] = g.partials[0].state[:u.shape.Keys], g
	}
	u.recomputed += len(groups)
	return u.runQuery(planner.StreamingInput{Groups: keys}, func(key string, state []value.Value) error {
		if g := byKey[key]; g != nil {
			g.exists, g.state = true, state
		}
		return nil
	})
}

// fillGroups computes and stores all groups.
func (u *update) fillGroups() error {
	var pending pendingEntries
	err := u.runQuery(planner.StreamingInput{}, func(key string, state []value.Value) error {
		e := pending.add(key, state)
		if e.exists, e.state = true, state; pending.isFull() {
			return u.storeGroups(pending.take())
		}
		return nil
	})
	if err != nil {
		return err
	}
	return u.storeGroups(pending.take())
}

// storeGroups computes the view's rows from the states of groups, and stores both.
func (u *update) storeGroups(entries []*entry) error {
	var results [][]value.Value
	for i, e := range entries {
		if !e.exists {
			continue
		}
		row, err := resultsOf(&u.shape, e.state)
		if err != nil {
			return err
		}
		results = append(results, append(row, value.NewInt(value.Int8, int64(i))))
	}
	if results != nil {
		err := u.tx.RunPlan(u.plans.Present(results), func(row []value.Value) error {
			entries[row[0].Int()].row = cloneRow(row)[1:]
			return nil
		})
		if err != nil {
			return err
		}
	}
	return u.storeEntries(entries)
}
