package shadow

import (
	"context"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Shard is one of the shards that a search reads. The view must be pinned.
type Shard struct {
	Feed *Feed
	View *mvcc.View
}

// View is a shadow as one search sees it. Every indexed row that the search's mvcc views show is
// either in Unindexed or has exactly one number that Accept accepts. A View belongs to one
// goroutine and must be closed.
type View struct {
	Shadow kind.Shadow
	// Unindexed holds the primary keys of the rows that the shadow may not have as the search sees
	// them, with the position of their shard. The search must examine these rows itself.
	Unindexed map[string]int
	// Rows estimates how many rows the shadow has of the search's shards.
	Rows int64

	x       *index
	rows    *rowTable
	at      uint64
	sources []*source
	vshards [catalog.VShards / 64]uint64
}

const (
	// maxUnindexed is the number of unindexed rows beyond which a search scans.
	maxUnindexed = 1 << 15
	// A search waits up to notesWait for the worker if more than fewNotes rows are noted. The worker
	// needs as long for a row as a search does, but it does the work once for all searches.
	fewNotes  = 32
	notesWait = 20 * time.Millisecond
	// maxSearchWait is how long a search waits for a shadow that is being built or is far behind the
	// writers. Catching up can take a hundred times as long as a scan.
	maxSearchWait = 10 * time.Second
)

// Open returns the shadow of an index for a search of the given shards, whose views have the same
// timestamp. It waits for a limited time if the shadow is being built. It returns nil if the shadow
// cannot serve the search, which must then scan.
func Open(ctx context.Context, coll, id catalog.ID, shards []Shard) (*View, error) {
	for _, s := range shards {
		if s.Feed == nil {
			return nil, nil
		}
	}
	set := shards[0].Feed.set
	v := &View{x: set.find(coll, id), at: shards[0].View.At()}
	ok, err := v.addUnstored(coll, shards)
	if ok = ok && v.x != nil; ok {
		ok, err = v.register(ctx, shards)
	}
	switch {
	case err != nil:
		return nil, err
	case !ok:
		set.metrics.scans.Inc()
		return nil, nil
	}
	set.metrics.searches.Inc()
	return v, nil
}

func (v *View) addUnindexed(key string, shard int) {
	if v.Unindexed == nil {
		v.Unindexed = map[string]int{}
	}
	v.Unindexed[key] = shard
}

// addUnstored adds the rows that the views take from somewhere other than the stored versions: the
// transaction's own writes, and commits that are not resolved yet. It returns false if there are too many.
func (v *View) addUnstored(coll catalog.ID, shards []Shard) (bool, error) {
	for i, s := range shards {
		if s.Feed.writing.Load() {
			s.Feed.awaitWrite()
		}
		err := s.View.EachUnstoredRow(s.Feed.shard, coll, func(key string) bool {
			v.addUnindexed(key, i)
			return len(v.Unindexed) <= maxUnindexed
		})
		if err != nil || len(v.Unindexed) > maxUnindexed {
			return false, err
		}
	}
	return true, nil
}

// register waits until the shadow has the rows that were stored before the call, apart from some
// notes, whose rows it adds to Unindexed. It returns false if the shadow cannot serve the search.
func (v *View) register(ctx context.Context, shards []Shard) (bool, error) {
	x := v.x
	x.mu.Lock()
	defer x.mu.Unlock()
	noted := x.noted
	v.sources = make([]*source, len(shards))
	for i, s := range shards {
		if v.sources[i] = x.sources[s.Feed]; v.sources[i] == nil {
			return false, nil
		}
	}
	earlierNotes := func() []note { return x.notes[:max(0, len(x.notes)-int(x.noted-noted))] }
	if !v.isComplete() || len(x.notes) > fewNotes {
		if ready, err := v.awaitWorker(ctx, earlierNotes); err != nil || !ready {
			return false, err
		}
	}
	if x.failure != nil || x.rows == nil || v.at < x.oldest {
		return false, nil
	}
	var vshards int64
	for _, src := range v.sources {
		if src.detached || src.done == 0 || v.at < src.since {
			return false, nil
		}
		for n := src.feed.first; n <= src.feed.last; {
			if n%64 == 0 && n+63 <= src.feed.last {
				v.vshards[n/64], n = 1<<64-1, n+64
			} else {
				v.vshards[n/64] |= 1 << (n % 64)
				n++
			}
		}
		vshards += int64(src.feed.last-src.feed.first) + 1
	}
	for _, n := range earlierNotes() {
		for i := 0; i < len(v.sources) && n.ts <= v.at; i++ {
			if v.sources[i] == n.source {
				v.addUnindexed(n.key, i)
			}
		}
	}
	v.Shadow, v.rows, v.Rows = x.shadow, x.rows, x.rows.count.Load()*vshards/x.countVShards()
	x.views[v] = struct{}{}
	return true, nil
}

// isComplete reports whether no source of the view needs a pass. Caller holds index.mu.
func (v *View) isComplete() bool {
	for _, src := range v.sources {
		if src.done < src.wanted {
			return false
		}
	}
	return true
}

// awaitWorker waits for the passes that the view's sources need now, and for most of the notes.
// It returns false if that takes too long. Caller holds index.mu.
func (v *View) awaitWorker(ctx context.Context, notes func() []note) (ready bool, err error) {
	x := v.x
	limited, stop := context.WithTimeout(ctx, x.set.maxWait)
	defer stop()
	wanted := make([]uint64, len(v.sources))
	for i, src := range v.sources {
		wanted[i] = src.wanted
	}
	for i, src := range v.sources {
		for x.failure == nil && !src.detached && (src.done < wanted[i] || len(notes()) > maxUnindexed) {
			if x.awaitProgress(limited) != nil {
				return false, ctx.Err()
			}
		}
	}
	briefly, cancel := context.WithTimeout(ctx, notesWait)
	defer cancel()
	for len(notes()) > fewNotes && x.awaitProgress(briefly) == nil {
	}
	return true, ctx.Err()
}

// Accept reports whether the search sees the row with this number.
func (v *View) Accept(n kind.RowNumber) bool {
	p := v.rows.pageOf(n)
	if p == nil {
		return false
	}
	l := &p.lifetimes[n%pageRows]
	if v.at >= l.end.Load() || v.at < l.begin.Load() || v.vshards[l.vshard/64]&(1<<(l.vshard%64)) == 0 {
		return false
	}
	if v.Unindexed == nil {
		return true
	}
	_, unindexed := v.Unindexed[p.rows[n%pageRows].key]
	return !unindexed
}

// Row returns the primary key of an accepted number, and the position of its shard.
func (v *View) Row(n kind.RowNumber) (key string, shard int) {
	vshard := v.rows.lifetime(n).vshard
	for !v.sources[shard].feed.has(vshard) {
		shard++
	}
	return v.rows.row(n).key, shard
}

// Close lets the worker remove the rows that only this search could see. v may be nil.
func (v *View) Close() {
	if v == nil {
		return
	}
	v.x.mu.Lock()
	defer v.x.mu.Unlock()
	delete(v.x.views, v)
}
