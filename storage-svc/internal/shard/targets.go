package shard

import (
	"bytes"
	"context"
	"errors"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

// chunk is how many rows are evaluated before others get the mutex.
const chunk = 256

// keyed evaluates the rows or keys that the operation names.
func (st *statement) keyed(ctx context.Context) error {
	if st.tx.snapshot != 0 {
		if err := st.look(ctx); err != nil {
			return err
		}
	}
	return st.targets(ctx, st.w.Targets(), func(e *eval, i int) error {
		if st.looked && !st.there[i] {
			return nil
		}
		return st.w.Do(e, i)
	})
}

// names tells whether the operation names existing rows, by their keys.
func (st *statement) names() bool { return len(st.about.Keys) > 0 }

// look finds out which of the rows that the operation names are there for the
// statement: at the transaction's snapshot, or, before the first wait, in the
// newest state. Others are neither waited for nor locked, whatever becomes of
// them meanwhile.
func (st *statement) look(ctx context.Context) (err error) {
	if st.looked || !st.names() {
		return nil
	}
	req := *st.req
	req.Txn.Statement = st.tx.Statements
	view, err := st.s.reads.view(ctx, &req, st.table, scopeOf(st.op, st.s.id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	w := st.w.(engine.RowWriter)
	st.there = make([]bool, st.w.Targets())
	for i := range st.there {
		prefix := mvcc.AppendRow(nil, st.s.id, st.table.ID, st.about.Keys[i].Key)
		v, err := view.Get(prefix)
		if err != nil {
			return err
		}
		if st.there[i], err = w.Matches(prefix, v); err != nil {
			return err
		}
	}
	st.looked = true
	return nil
}

// targets evaluates n targets in order, waiting for locks where it must. A
// target that had to wait is evaluated again; those before it are not.
func (st *statement) targets(ctx context.Context, n int, do func(e *eval, i int) error) error {
	s := st.s
	waited := "" // the key of the lock that target next waited for
	asked := map[*prepared]bool{}
	for next := 0; next < n; {
		var b *blocked
		look := false
		var ask []*prepared
		var full *command
		w, err := func() (w *locktable.Waiter[*txn], err error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			e := eval{s: s, tx: st.tx, waited: waited}
			defer func() { err = errors.Join(err, e.close()) }()
			if st.tx.lost || !s.lead.ready {
				return nil, st.lostTxn()
			}
			for stop := min(next+chunk, n); next < stop; next++ {
				err := do(&e, next)
				st.tx.dep = max(st.tx.dep, e.dep)
				if err == nil {
					continue
				}
				if !errors.As(err, &b) {
					return nil, err
				}
				if look = st.names() && !st.looked; look {
					return nil, nil
				}
				if skip, err := st.unwilling(); skip || err != nil {
					// Who has committed has the lock no more, though the news may be on its way.
					if ask = s.prepared.undecided(b.key, asked); len(ask) > 0 {
						return nil, nil
					}
					if err != nil {
						return nil, err
					}
					continue
				}
				waited = ""
				if s.locks.Holder(&st.tx.Owner, []byte(b.key)) == nil {
					waited = b.key
				}
				return s.locks.Enqueue(&st.tx.Owner, b.key, b.mode), nil
			}
			full, err = s.areas.spill(st.tx, st.about.Class)
			return nil, err
		}()
		if err != nil {
			return err
		}
		for _, p := range ask {
			asked[p] = true
		}
		if len(ask) > 0 {
			if _, err := s.prepared.ask(ctx, ask, false); err != nil {
				return err
			}
		}
		if look {
			if err := st.look(ctx); err != nil {
				return err
			}
		}
		if full != nil {
			if err := s.proposer.waitFor(ctx, full, false); err != nil {
				if ctx.Err() != nil {
					return err
				}
				s.mu.Lock()
				defer s.mu.Unlock()
				return st.lostTxn()
			}
		}
		if w != nil {
			s.metrics.lockWaits.Inc()
			s.prepared.chase(b.key)
			s.metrics.Waiting.Add(1)
			err := s.txns.await(ctx, w, time.Duration(st.req.LockTimeoutMS)*time.Millisecond)
			s.metrics.Waiting.Add(-1)
			if err != nil {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// unwilling says what a statement does that must not wait: fail, or skip the row.
func (st *statement) unwilling() (skip bool, err error) {
	if st.req.Prepare != nil || st.bundle != nil && !st.tx.implicit {
		return false, dberr.New(dberr.WouldWait, "a row is locked by another transaction")
	}
	if src := st.about.Source; src != nil {
		switch src.LockWait {
		case plan.NoWait:
			d := st.s.opts.Catalog.Current().Collection(st.table.ID)
			name := ""
			if d != nil {
				name = d.Name
			}
			return false, dberr.New(dberr.LockNotAvailable, "could not obtain lock on row in relation %q", name)
		case plan.SkipLocked:
			return true, nil
		}
	}
	return false, nil
}

// scanned evaluates the rows that a scan finds: the scan sees the statement's
// snapshot; each row is judged again once it is locked.
func (st *statement) scanned(ctx context.Context) (err error) {
	s := st.s
	src := st.about.Source
	if len(src.OrderBy) > 0 || src.Aggregate != nil {
		return dberr.New(dberr.Internal, "a read that locks rows cannot order or aggregate them in storage")
	}
	most := src.Limit
	req := *st.req
	req.Txn.Statement = st.tx.Statements
	view, err := s.reads.view(ctx, &req, st.table, scopeOf(st.req.Op, s.id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	walk, err := engine.NewWalker(st.table.ID, engine.Shard{ID: s.id, View: view, Span: engine.SpanOf(&st.about, s.id)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, walk.Close()) }()
	w := st.w.(engine.RowWriter)
	var keys [][]byte
	var vshards []uint16
	flush := func() error {
		err := st.targets(ctx, len(keys), func(e *eval, i int) error {
			if most > 0 && st.result.Affected >= most {
				return nil
			}
			return w.Row(e, keys[i], vshards[i])
		})
		keys, vshards = keys[:0:0], vshards[:0]
		return err
	}
	batch := int64(chunk)
	if most > 0 {
		batch = min(most, chunk)
	}
	for most == 0 || st.result.Affected < most {
		prefix, v, ok, err := walk.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if ok, err = w.Matches(prefix, v); err != nil {
			return err
		} else if !ok {
			continue
		}
		keys, vshards = append(keys, bytes.Clone(prefix)), append(vshards, v.VShard())
		// A row counts for Top once it is locked.
		if top, before := st.about.Top, st.result.Affected; top > 0 || int64(len(keys)) == batch {
			if err := flush(); err != nil {
				return err
			}
			if st.result.Affected > before {
				walk.Count(top)
			}
			batch = min(4*batch, chunk)
		}
	}
	return flush()
}
