package document

import (
	"context"
	"io"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// openCounts returns the result of a plan.SearchCounts.
func (s *searcher) openCounts() exec.Operator {
	done := s.search == nil
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		b.Reset([]value.Type{value.Of(value.Int8), value.Of(value.Int8)})
		if done {
			return io.EOF
		}
		done = true
		counts, err := s.countRows(ctx)
		for i, n := range counts {
			b.AppendRow([]value.Value{value.NewInt(value.Int8, int64(i)), value.NewInt(value.Int8, n)})
		}
		return err
	})
}

// countRows adds up the counters of the rows in the shadow and of the other rows.
func (s *searcher) countRows(ctx context.Context) (counts []int64, err error) {
	counter, ok := s.search.(kind.Counter)
	if !ok {
		return nil, dberr.New(dberr.Internal, "index %q has no counters", s.index.Desc.Name)
	}
	counts = make([]int64, counter.Counters())
	if s.view == nil {
		if s.walk, err = engine.NewWalker(s.table.desc.ID, s.shards...); err != nil {
			return nil, err
		}
		return counts, s.countUnindexed(ctx, counts, s.walk.Next)
	}
	accept := s.view.Accept
	if s.src.Filter != nil {
		passed := map[kind.RowNumber]bool{}
		err = s.eachPassingRow(ctx, s.nextMatch, func([]byte, mvcc.Version) error {
			passed[s.hits[s.taken-1].Row] = true
			return nil
		})
		accept = func(n kind.RowNumber) bool { return passed[n] }
	}
	if err == nil {
		err = counter.Count(ctx, counts, accept)
	}
	if err != nil {
		return nil, err
	}
	return counts, s.countUnindexed(ctx, counts, s.nextUnindexed)
}

// countedAtOnce is the number of rows in the temporary shadow of countUnindexed.
const countedAtOnce = 1024

// countUnindexed adds the counters of rows that are not in the shadow. With a filter, only the rows
// that the terms find count, and a temporary shadow determines which those are.
func (s *searcher) countUnindexed(ctx context.Context, counts []int64, rows rowSource) error {
	indexer, err := s.table.Indexer(s.op.Index, s.ctx)
	if err != nil {
		return err
	}
	var temporary kind.Shadow
	added := 0
	err = s.eachPassingRow(ctx, rows, func(prefix []byte, v mvcc.Version) error {
		parts, ok, err := indexer(prefix, v)
		switch {
		case !ok:
			return err
		case s.src.Filter == nil:
			s.search.(kind.Counter).CountRow(counts, parts)
			return nil
		case added == 0:
			if temporary, _, err = s.newEmptyShadow(); err != nil {
				return err
			}
		}
		temporary.Add(parts)
		if added = (added + 1) % countedAtOnce; added == 0 {
			return s.countHits(ctx, counts, temporary)
		}
		return nil
	})
	if err != nil || added == 0 {
		return err
	}
	return s.countHits(ctx, counts, temporary)
}

// countHits adds the counters of all rows that the terms find in a temporary shadow.
func (s *searcher) countHits(ctx context.Context, counts []int64, in kind.Shadow) error {
	search, err := in.Prepare(s.op.Terms)
	if err != nil {
		return err
	}
	hits, err := search.Find(ctx, nil, kind.Wanted{Limit: countedAtOnce, Accept: func(kind.RowNumber) bool { return true }})
	if err != nil {
		return err
	}
	found := make(map[kind.RowNumber]bool, len(hits))
	for _, h := range hits {
		found[h.Row] = true
	}
	return search.(kind.Counter).Count(ctx, counts, func(n kind.RowNumber) bool { return found[n] })
}

// eachPassingRow calls f for each of the rows that exists and passes the filter.
func (s *searcher) eachPassingRow(ctx context.Context, rows rowSource, f func(prefix []byte, v mvcc.Version) error) error {
	for n := 1; n%256 != 0 || ctx.Err() == nil; n++ {
		prefix, v, ok, err := rows(ctx)
		if err != nil || !ok {
			return err
		}
		if !v.Exists() {
			continue
		}
		if ok, err = s.passesFilter(prefix, v); ok {
			err = f(prefix, v)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}
