// Package textstats caches the word statistics with which a gateway weights the queries of the function
// search. They are sums over all shards, which is what makes the scores of different shards comparable.
// With cached statistics, a search needs only one request to each node.
//
// A Cache is safe for concurrent use. It must keep only statistics that every reader of the text
// may see: those of all rows, in a committed and recent state.
package textstats

import (
	"sync"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/fulltext/bm25"
)

const (
	// lifetime is how long the statistics of a text are used.
	lifetime = time.Minute
	// minTexts is the number of texts from which statistics are cached. In a smaller table, a few
	// writes change the scores noticeably, and counting is cheap.
	minTexts = 1000
	// maxBytes limits the whole cache, which is emptied when it is full.
	maxBytes = 16 << 20
	// entryBytes estimates the memory of a map entry without its key.
	entryBytes = 64
)

// Source identifies an indexed text.
type Source struct {
	Collection, Index catalog.ID
	Part              int
}

// Cache holds statistics. The zero Cache is empty and ready to use.
type Cache struct {
	mu      sync.RWMutex // guards everything below, including the statistics
	sources map[Source]*statistics
	bytes   int
}

// statistics holds the counters of one source. They all expire together.
type statistics struct {
	expires        time.Time
	texts, lexemes int64
	clauses        map[string]int64 // by bm25.Clause.AppendKey
	bytes          int
}

// Counts returns the counters for a query, which bm25.Query.SetWeights takes. It calls count for
// those that it lacks, and keeps them if share is set.
func (c *Cache) Counts(source Source, q *bm25.Query, count func(*bm25.Query, bm25.Scope) ([]int64, error), share bool) ([]int64, error) {
	counts := make([]int64, bm25.ClauseCounters+len(q.Clauses))
	known, missing := c.lookUp(source, q, counts)
	if known == nil {
		counts, err := count(q, bm25.AllTexts)
		if err == nil && share && counts[bm25.TextsCounter] >= minTexts {
			c.store(source, nil, q, counts)
		}
		return counts, err
	}
	if len(missing) == 0 {
		return counts, nil
	}
	rest := &bm25.Query{Config: q.Config, MeanLength: q.MeanLength}
	for _, i := range missing {
		rest.Clauses = append(rest.Clauses, q.Clauses[i])
	}
	more, err := count(rest, bm25.NoTexts)
	if err != nil {
		return nil, err
	}
	for n, i := range missing {
		counts[bm25.ClauseCounters+i] = more[bm25.ClauseCounters+n]
	}
	if share {
		c.store(source, known, rest, more)
	}
	return counts, nil
}

// lookUp fills in the cached counters, and returns the positions of the clauses that have none. known
// is nil if nothing is cached for the source.
func (c *Cache) lookUp(source Source, q *bm25.Query, counts []int64) (known *statistics, missing []int) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if known = c.sources[source]; known == nil || time.Now().After(known.expires) {
		return nil, nil
	}
	counts[bm25.TextsCounter], counts[bm25.LexemesCounter] = known.texts, known.lexemes
	var key [64]byte
	for i := range q.Clauses {
		n, ok := known.clauses[string(q.Clauses[i].AppendKey(key[:0]))]
		if counts[bm25.ClauseCounters+i] = n; !ok {
			missing = append(missing, i)
		}
	}
	return known, missing
}

// store adds the counters of a query to known, or replaces the statistics of the source if known is nil.
func (c *Cache) store(source Source, known *statistics, q *bm25.Query, counts []int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sources == nil || c.bytes > maxBytes {
		c.sources, c.bytes = map[Source]*statistics{}, 0
	}
	current := c.sources[source]
	if known != nil && known != current {
		return
	}
	if current != nil {
		c.bytes -= current.bytes
	}
	if known == nil {
		current = &statistics{
			expires: time.Now().Add(lifetime), texts: counts[bm25.TextsCounter], lexemes: counts[bm25.LexemesCounter], clauses: map[string]int64{},
		}
		c.sources[source] = current
	}
	for i := range q.Clauses {
		key := string(q.Clauses[i].AppendKey(nil))
		current.clauses[key], current.bytes = counts[bm25.ClauseCounters+i], current.bytes+entryBytes+len(key)
	}
	c.bytes += current.bytes
}
