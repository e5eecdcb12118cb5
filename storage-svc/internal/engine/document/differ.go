package document

import (
	"bytes"
	"context"

	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Differs implements engine.Reader.
func (r *reader) Differs(ctx context.Context, seen [2]engine.Shard) (row []byte, err error) {
	for i := 0; i < len(seen) && row == nil && err == nil; i++ {
		err = r.forEachRow(ctx, &seen[i], func(prefix []byte, v mvcc.Version) (bool, error) {
			// A version that is not newer than the first view is also in that view, so the first pass
			// has checked it.
			if i == 1 && v.TS <= seen[0].View.At() || !r.mayPass(prefix, v) {
				return true, nil
			}
			other, err := seen[1-i].View.Get(prefix)
			if err == nil && other.TS != v.TS {
				row = bytes.Clone(prefix)
			}
			return row == nil, err
		})
	}
	return row, err
}

// forEachRow is like engine.Walk, for the rows that the read accesses.
func (r *reader) forEachRow(ctx context.Context, s *engine.Shard, f func(prefix []byte, v mvcc.Version) (bool, error)) error {
	if r.about.Scans {
		return engine.Walk(ctx, s.View, s.Span, s.ID, r.table.desc.ID, f)
	}
	for _, k := range r.about.Keys {
		r.key = mvcc.AppendRow(r.key[:0], s.ID, r.table.desc.ID, k.Key)
		v, err := s.View.Get(r.key)
		if err != nil {
			return err
		}
		if !v.Exists() {
			continue
		}
		if more, err := f(r.key, v); err != nil || !more {
			return err
		}
	}
	return nil
}

// mayPass reports whether a row passes the filter or would make the read fail.
func (r *reader) mayPass(prefix []byte, v mvcc.Version) bool {
	passes, err := r.passesFilter(prefix, v)
	return passes || err != nil
}

func (r *reader) passesFilter(prefix []byte, v mvcc.Version) (_ bool, err error) {
	if r.src.Filter == nil {
		return true, nil
	}
	if r.vals, err = r.layout.decodeRow(r.vals, prefix, v); err != nil {
		return false, err
	}
	r.spare.Reset(r.layout.all)
	r.spare.AppendRow(r.vals)
	passes, err := r.filter.Eval(r.ctx, &r.spare, 0)
	return err == nil && passes.IsTrue(), err
}
