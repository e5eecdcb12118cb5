package locks

import (
	"context"
	"maps"
	"slices"

	"nodedb.internal/services/sql/lock"
)

// Session holds the advisory locks of a session during one statement, and belongs to the
// statement's goroutine. The frontend sends the locks with the request and receives the changes
// with the result. Until then, the gateway renews the newly taken locks.
type Session struct {
	c       *Client
	claims  []lock.Request
	changed map[uint64]lock.Request
	taken   Holder
}

// Session begins a statement of a session that holds the given locks. The caller must call End.
func (c *Client) Session(claims []lock.Request) *Session {
	return &Session{c: c, claims: slices.Clone(claims), changed: map[uint64]lock.Request{}, taken: Holder{lasting: true}}
}

func (s *Session) find(k lock.Key, m lock.Mode) int {
	return slices.IndexFunc(s.claims, func(c lock.Request) bool { return c.Key == k && c.Mode == m })
}

// Lock takes a lock, or increments its count if the session already holds it.
func (s *Session) Lock(ctx context.Context, claim *lock.Request, p WaitOptions) error {
	i := s.find(claim.Key, claim.Mode)
	if i < 0 {
		if i = len(s.claims); i >= lock.MaxOwned {
			return ErrTooMany
		}
		if err := s.c.Take(ctx, &s.taken, claim, p); err != nil {
			return err
		}
		s.claims = append(s.claims, *claim)
	}
	s.claims[i].Count++
	s.changed[s.claims[i].ID] = s.claims[i]
	return nil
}

// Unlock decrements the count of a lock, and reports whether the session held it.
func (s *Session) Unlock(k lock.Key, m lock.Mode) bool {
	i := s.find(k, m)
	if i < 0 {
		return false
	}
	c := &s.claims[i]
	if c.Count--; c.Count > 0 {
		s.changed[c.ID] = *c
	} else {
		s.release(i, i+1)
	}
	return true
}

// UnlockAll releases all locks.
func (s *Session) UnlockAll() { s.release(0, len(s.claims)) }

func (s *Session) release(from, to int) {
	ids := lock.IDs(s.claims[from:to])
	s.claims = slices.Delete(s.claims, from, to)
	for _, id := range ids {
		s.changed[id] = lock.Request{ID: id}
	}
	s.c.mu.Lock()
	for _, id := range s.c.dropHolds(&s.taken, func(x hold) bool { return s.changed[x.ID].Count == 0 }) {
		delete(s.changed, id) // The frontend never knew of this lock.
	}
	s.c.mu.Unlock()
	s.c.Release(ids)
}

// End returns the locks whose counts have changed. An error means that some of them may be lost.
func (s *Session) End() ([]lock.Request, error) {
	defer s.c.abandonLocks(&s.taken)
	return slices.Collect(maps.Values(s.changed)), s.c.Check(context.Background(), &s.taken)
}
