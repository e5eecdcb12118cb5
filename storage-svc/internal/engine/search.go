package engine

import (
	"context"
	"errors"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/shadow"
)

// Searchable is a Table whose indexes can have shadows.
type Searchable interface {
	// Indexer returns the function that computes a row's values for the shadow of an index.
	Indexer(index catalog.ID, c *expr.Ctx) (shadow.Indexer, error)
}

// Searcher is the Reader of a plan.Search or a plan.SearchCounts.
type Searcher interface {
	Reader
	// Index returns the index that is searched.
	Index() catalog.ID
	// UseShadow must be called before Open. If v is nil, the Searcher scans.
	UseShadow(v *shadow.View)
}

// CountEntries returns the number of rows or index entries in the spans of the shards, but stops at limit.
func CountEntries(ctx context.Context, coll catalog.ID, shards []Shard, limit int) (n int, err error) {
	w, err := NewWalker(coll, shards...)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, w.Close()) }()
	for w.EntriesOnly = true; n < limit; n++ {
		if _, _, ok, err := w.Next(ctx); err != nil || !ok {
			return n, err
		}
	}
	return n, nil
}
