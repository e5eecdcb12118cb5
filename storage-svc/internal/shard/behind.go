package shard

import (
	"context"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// applied returns a copy of the value that applied entries have left at a key of a keyspace; nil if there
// is none. It waits for no write, and may be called under Shard.mu.
func (s *Shard) applied(key []byte) ([]byte, error) {
	val, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.Clone(val), closer.Close()
}

// writeBehind returns once iterators over the store see all that was applied when it was called. It is not
// called under Shard.mu.
func (s *Shard) writeBehind(context.Context) error { return nil }
