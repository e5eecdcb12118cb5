package txn

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// EnforceKeys enforces the unique keys and foreign keys that a statement has changed. It repeats
// until nothing is left to do, because cascaded deletes and updates change further keys. It must
// run before the client gets the first row. After that, the client may close the statement, which
// cancels ctx, and the rows that it has seen must still be written.
func (x *Stmt) EnforceKeys(ctx context.Context) error { return x.settleKeys(ctx, false) }

// constraintWork is the remaining foreign key work of a statement. Referential actions run first and
// checks last, so that the checks see the rows in their final state.
type constraintWork struct {
	x        *Stmt
	losses   []removedKeys // removed keys that await their referential action, in order of removal
	unheld   []removedKeys // removed keys that no row may refer to at the end
	refers   []claims      // parent keys that the written rows refer to
	acted    bool          // an action or a nested statement may have run, so a referencing row may have been deleted or changed
	cascades int           // number of ON UPDATE CASCADE steps so far
	ts       uint64        // fetched after all parents that lost keys were locked; 0 if not fetched yet
}

// settleKeys implements EnforceKeys. If goesOn is set, the statement is not finished, so references
// to missing rows of the same table are checked later.
func (x *Stmt) settleKeys(ctx context.Context, goesOn bool) (err error) {
	defer panics.Recover(&err) // Finish must still end the statement.
	x.settling.Store(true)
	defer x.settling.Store(false)
	s := constraintWork{x: x, acted: x.s.Nesting != nil}
	for {
		if err := s.takeChangedKeys(ctx); err != nil {
			return err
		}
		if len(s.losses) == 0 {
			break
		}
		next := s.losses[0]
		s.losses = s.losses[1:]
		if err := s.runAction(ctx, next); err != nil {
			return err
		}
	}
	for _, l := range s.unheld {
		if err := s.checkLoss(ctx, l); err != nil {
			return err
		}
	}
	var later []claims
	waiting := 0
	for _, c := range s.refers {
		left, err := s.checkParents(ctx, c, goesOn)
		if err != nil {
			return err
		}
		if waiting += len(left); len(left) > 0 {
			later = append(later, claims{table: c.table, keys: left})
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.claims, x.waiting = later, waiting
	return nil
}

// takeChangedKeys takes over the keys that writes have reported. It writes the unique-key entries
// immediately and queues the rest.
func (s *constraintWork) takeChangedKeys(ctx context.Context) error {
	x := s.x
	x.mu.Lock()
	all := x.claims
	x.claims = nil
	x.mu.Unlock()
	for _, c := range all {
		t := x.s.Snapshot.Collection(c.table.ID)
		own, refers, gone := classifyKeys(t, c.keys)
		own, err := x.t.deferClaims(t, own)
		if err != nil {
			return err
		}
		if err := x.writeUniqueKeys(ctx, c.table, own); err != nil {
			return err
		}
		if len(refers) > 0 {
			s.refers = append(s.refers, claims{table: c.table, keys: refers})
		}
		if len(gone) > 0 && !x.s.Shape.Empties {
			s.queueRemovedKeys(t, gone)
		}
	}
	return nil
}

// classifyKeys splits keys into unique keys, references to parents, and referenced keys that were
// removed.
func classifyKeys(c *catalog.Collection, keys plan.OwnedKeys) (own, refers, gone plan.OwnedKeys) {
	for _, k := range keys {
		switch {
		case c.Index(k.Index) != nil:
			own = append(own, k)
		case isGone(c, &k):
			gone = append(gone, k)
		default:
			refers = append(refers, k)
		}
	}
	return own, refers, gone
}

// isGone reports whether k is a key that other rows may refer to and that its row no longer has.
func isGone(c *catalog.Collection, k *plan.OwnedKey) bool {
	return k.Index == c.PrimaryKeyID || len(k.From) > 0 && c.Index(k.Index) == nil
}

// queueRemovedKeys queues the keys that were removed from a parent table, for each foreign key that references
// them. As in PostgreSQL, the oldest foreign key comes first.
func (s *constraintWork) queueRemovedKeys(parent *catalog.Collection, gone plan.OwnedKeys) {
	s.ts = 0
	all := s.x.s.Snapshot.Referring(parent.ID)
	slices.SortFunc(all, func(a, b catalog.Reference) int { return cmp.Compare(a.Key.ID, b.Key.ID) })
	for _, r := range all {
		of := parent.PrimaryKeyID
		if r.Key.Index != 0 {
			of = parent.Index(r.Key.Index).Keys
		}
		deleted, updated := removedKeys{link: link{r, parent}}, removedKeys{link: link{r, parent}}
		for _, k := range gone {
			switch {
			case k.Index != of:
			case len(k.To) == 0:
				deleted.keys = append(deleted.keys, k.Key)
			default:
				updated.keys, updated.rows = append(updated.keys, k.Key), append(updated.rows, k.To)
			}
		}
		for _, l := range []removedKeys{deleted, updated} {
			if len(l.keys) > 0 {
				s.losses = append(s.losses, l)
			}
		}
	}
}

// Moved records that the rows which the last write deleted are reinserted under new keys, so that
// foreign keys treat them as updated.
func (x *Stmt) Moved(c *catalog.Collection, from []plan.Key, to []plan.Row) {
	if !c.Referenced {
		return
	}
	tuples := make(map[string][]byte, len(from))
	for i := range from {
		tuples[string(from[i].Key)] = to[i].Tuple
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	last := &x.claims[len(x.claims)-1]
	keys := last.keys[last.later:]
	for i := range keys {
		switch k := &keys[i]; {
		case len(k.To) > 0: // The key belongs to an earlier part of the statement.
		case k.Index == c.PrimaryKeyID:
			k.To = tuples[string(k.Key)]
		case isGone(c, k):
			k.To = tuples[string(k.From.Row().Key)]
		}
	}
}
