package catalog

import (
	"context"
	"sync"
)

// Follower holds the newest catalog snapshot that a process has received. It is safe for concurrent
// use. The zero value holds an empty snapshot.
type Follower struct {
	mu      sync.Mutex
	current *Snapshot
	changed chan struct{} // closed, and replaced, at each new snapshot
}

// Put installs a snapshot unless a newer one is already installed. Pass it to Membership.Watch.
func (f *Follower) Put(s *Snapshot) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil && f.current.Version >= s.Version {
		return nil
	}
	f.current = s
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
	return nil
}

// Replace installs a snapshot in place of a corrupt one, unless the corrupt one is newer.
func (f *Follower) Replace(s *Snapshot) bool {
	_ = f.Put(s) // Put never fails.
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current.Version > s.Version {
		return false
	}
	f.current = s
	return true
}

var empty = &Snapshot{}

// Current returns the newest snapshot, never nil.
func (f *Follower) Current() *Snapshot {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil {
		return empty
	}
	return f.current
}

// Newer waits for a snapshot above version.
func (f *Follower) Newer(ctx context.Context, version uint64) (*Snapshot, error) {
	return f.AtLeast(ctx, version+1)
}

// AtLeast waits for a snapshot at or above version.
func (f *Follower) AtLeast(ctx context.Context, version uint64) (*Snapshot, error) {
	for {
		f.mu.Lock()
		s := f.current
		if s != nil && s.Version >= version {
			f.mu.Unlock()
			return s, nil
		}
		if f.changed == nil {
			f.changed = make(chan struct{})
		}
		changed := f.changed
		f.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
