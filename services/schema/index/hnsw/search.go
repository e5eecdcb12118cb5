package hnsw

import (
	"context"
	"slices"
	"strconv"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

const (
	// scanAdvantage is how many times cheaper it is to compare a node in a scan of all nodes than in
	// a walk through the graph. A walk that has cost as much as a scan is replaced by one.
	scanAdvantage = 4
	// visitsPerResult is roughly how many nodes a walk visits for each result that it keeps.
	visitsPerResult = 8
	// scanStep is the number of nodes after which a scan lets writers in and checks for cancellation.
	// It exceeds exactRows, so the records cannot become quantized during a scan.
	scanStep = 2048
	// maxPooledNodes is the size of the largest search whose buffers are kept for the next.
	maxPooledNodes = 1 << 16
)

// search implements kind.Search.
type search struct {
	g     *graph
	query value.Value
	ef    int
}

// Prepare validates the query. The only term has the ID of the distance function as its operator.
// Its arguments are the query vector and, optionally, the values of hnsw.ef_search and enable_indexscan.
func (g *graph) Prepare(terms []plan.SearchTerm) (kind.Search, error) {
	if len(terms) != 1 || fn.ID(terms[0].Operator) != g.distance || len(terms[0].Args) == 0 {
		return nil, dberr.New(dberr.Internal, "a vector index cannot serve this search")
	}
	args := terms[0].Args
	s := &search{g: g, query: args[0], ef: defaultEfSearch}
	switch {
	case s.query.IsNull():
		return nil, nil // Every distance is NULL.
	case s.query.Kind() != g.kind:
		return nil, dberr.New(dberr.Internal, "an index of type %s cannot be searched with type %s", g.kind, s.query.Kind())
	}
	if err := vector.CheckSameLength(g.kind, g.dims, dimsOf(s.query)); err != nil {
		return nil, err
	}
	if len(args) > 2 && args[2].Str() == "off" {
		return nil, nil // Users of pgvector get exact results this way, for example to measure recall.
	}
	if g.metric == cosine && vector.Norm(s.query) == 0 {
		return nil, dberr.New(dberr.DataException, "cannot search by cosine distance with a zero vector").
			WithDetail("The cosine distance between a zero vector and any other vector is undefined.")
	}
	if len(args) > 1 {
		if ef, err := strconv.Atoi(args[1].Str()); err == nil {
			s.ef = min(ef, maxEf)
		}
	}
	return s, nil
}

// Ranking is always approximate, because records have less precision than the distance functions.
func (*search) Ranking() kind.Ranking { return kind.Approximate }

// searcher holds the buffers of one call of Find.
type searcher struct {
	walker
	floats  []float32
	batch   []uint32
	results []neighbor
}

var searchers = sync.Pool{New: func() any { return new(searcher) }}

// Find walks the graph and compares the pending nodes. It scans all nodes instead if that is cheaper,
// and if the walk ends with too few results, because some nodes may be unreachable.
func (s *search) Find(ctx context.Context, dst []kind.Hit, want kind.Wanted) ([]kind.Hit, error) {
	if want.Limit <= 0 {
		return dst, nil
	}
	w := searchers.Get().(*searcher)
	w.g, w.accept = s.g, want.Accept
	s.g.mu.RLock()
	defer s.g.mu.RUnlock()
	err := w.find(ctx, s.query, max(s.ef, want.Limit), want.Limit)
	w.results = w.appendResults(w.results[:0])
	best := w.results[:min(want.Limit, len(w.results))]
	dst = slices.Grow(dst, len(best))
	for _, n := range best {
		far := float64(n.distance())
		dst = append(dst, kind.Hit{Row: kind.RowNumber(n.node()), Rank: far, Error: s.g.enc.errorOf(w.query, n.node(), far)})
	}
	if w.g, w.accept = nil, nil; len(w.visited)+len(w.results) <= maxPooledNodes {
		searchers.Put(w)
	}
	return dst, err
}

// find collects at least limit results, if there are as many. The caller holds the read lock.
func (w *searcher) find(ctx context.Context, query value.Value, ef, limit int) error {
	g := w.g
	w.query = append(w.query[:0], make([]byte, g.enc.records.RecordSize())...)
	w.floats = g.enc.encode(w.query, query, w.floats)
	budget := len(g.states) / scanAdvantage
	if g.entry != noNode && ef < budget/visitsPerResult && len(g.pending) < min(budget, maxPooledNodes) {
		start := w.descend(0)
		w.reset(ef)
		w.startAt(start)
		if w.explore(0, budget) && len(w.best) >= limit {
			w.comparePending()
			return nil
		}
	}
	w.reset(limit)
	return w.scanAll(ctx)
}

// comparePending adds the pending nodes to the results. The walk has already seen some of those that
// are being linked.
func (w *searcher) comparePending() {
	w.batch = w.batch[:0]
	for _, node := range w.g.pending {
		if !w.hasSeen(node) && w.accept(kind.RowNumber(node)) {
			w.batch = append(w.batch, node)
		}
	}
	w.compareBatch()
}

// scanAll compares all accepted nodes. It releases the read lock between its steps.
func (w *searcher) scanAll(ctx context.Context) error {
	g := w.g
	for start, end := 0, len(g.states); start < end; start += scanStep {
		if start > 0 {
			g.mu.RUnlock()
			err := ctx.Err()
			if g.mu.RLock(); err != nil {
				return err
			}
		}
		w.batch = w.batch[:0]
		for i, s := range g.states[start:min(start+scanStep, end)] {
			if s != free && w.accept(kind.RowNumber(start+i)) {
				w.batch = append(w.batch, uint32(start+i))
			}
		}
		w.compareBatch()
	}
	return nil
}

func (w *searcher) compareBatch() {
	const prefetched = 64 // More records would evict each other from the processor's cache.
	for start := 0; start < len(w.batch); start += prefetched {
		nodes := w.batch[start:min(start+prefetched, len(w.batch))]
		for i, d := range w.compare(nodes) {
			if d < w.bound || len(w.best) < w.ef {
				w.keep(newNeighbor(nodes[i], d))
			}
		}
	}
}
