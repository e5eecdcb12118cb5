package txn

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// SettleKeys sees to the keys that a statement has changed, until nothing is left to do:
// rows that are deleted along have keys of their own. It comes before a client gets the first
// row: from then on the client may want no more, which ends ctx, and has to find what it was
// told of.
func (x *Stmt) SettleKeys(ctx context.Context) error { return x.settleKeys(ctx, false) }

// settlement is what foreign keys have yet to do about a statement. Actions come first, checks
// last: these judge the rows as the statement leaves them.
type settlement struct {
	x        *Stmt
	losses   []loss   // to be acted on, in the order in which they came about
	unheld   []loss   // to which no row may refer in the end
	refers   []claims // the parents that written rows want
	acted    bool     // a row that wanted a parent may be gone, or want another
	cascades int      // how often new keys were passed on
	ts       uint64   // above the locks of all parents that lost keys; 0: to be fetched
}

// settleKeys leaves for later, if the statement goes on, rows that refer to others of their
// own table which are not there yet.
func (x *Stmt) settleKeys(ctx context.Context, goesOn bool) (err error) {
	defer panics.Recover(&err) // Finish must still end the statement.
	x.settling.Store(true)
	defer x.settling.Store(false)
	s := settlement{x: x}
	for {
		if err := s.gather(ctx); err != nil {
			return err
		}
		if len(s.losses) == 0 {
			break
		}
		next := s.losses[0]
		s.losses = s.losses[1:]
		if err := s.act(ctx, next); err != nil {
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
		left, err := s.refer(ctx, c, goesOn)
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

// gather takes the keys that writes have told of. Those of unique indexes are claimed at once.
func (s *settlement) gather(ctx context.Context) error {
	x := s.x
	x.mu.Lock()
	all := x.claims
	x.claims = nil
	x.mu.Unlock()
	for _, c := range all {
		t := x.s.Snapshot.Collection(c.table.ID)
		own, refers, gone := parted(t, c.keys)
		own, err := x.t.deferClaims(t, own)
		if err != nil {
			return err
		}
		if err := x.claim(ctx, c.table, own); err != nil {
			return err
		}
		if len(refers) > 0 {
			s.refers = append(s.refers, claims{table: c.table, keys: refers})
		}
		if len(gone) > 0 {
			s.lose(t, gone)
		}
	}
	return nil
}

// parted tells apart the keys of unique indexes, those of foreign keys, and those that are gone.
func parted(c *catalog.Collection, keys plan.OwnedKeys) (own, refers, gone plan.OwnedKeys) {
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

// isGone reports whether k is a key that others may refer to, and that its row has no more.
func isGone(c *catalog.Collection, k *plan.OwnedKey) bool {
	return k.Index == c.PrimaryKeyID || len(k.From) > 0 && c.Index(k.Index) == nil
}

// lose notes keys that rows of a parent have no more, for each foreign key that is about them: the
// oldest first, as PostgreSQL goes through them.
func (s *settlement) lose(parent *catalog.Collection, gone plan.OwnedKeys) {
	s.ts = 0
	all := s.x.s.Snapshot.Referring(parent.ID)
	slices.SortFunc(all, func(a, b catalog.Reference) int { return cmp.Compare(a.Key.ID, b.Key.ID) })
	for _, r := range all {
		of := parent.PrimaryKeyID
		if r.Key.Index != 0 {
			of = parent.Index(r.Key.Index).Keys
		}
		deleted, updated := loss{link: link{r, parent}}, loss{link: link{r, parent}}
		for _, k := range gone {
			switch {
			case k.Index != of:
			case len(k.To) == 0:
				deleted.keys = append(deleted.keys, k.Key)
			default:
				updated.keys, updated.rows = append(updated.keys, k.Key), append(updated.rows, k.To)
			}
		}
		for _, l := range []loss{deleted, updated} {
			if len(l.keys) > 0 {
				s.losses = append(s.losses, l)
			}
		}
	}
}

// Moved tells that the rows which the last write deleted come back under other keys.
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
	keys := x.claims[len(x.claims)-1].keys
	for i := range keys {
		switch k := &keys[i]; {
		case len(k.To) > 0: // of an earlier part of the statement
		case k.Index == c.PrimaryKeyID:
			k.To = tuples[string(k.Key)]
		case isGone(c, k):
			k.To = tuples[string(k.From.Row().Key)]
		}
	}
}
