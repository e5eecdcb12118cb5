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

// chunk is the number of rows that a statement evaluates before it releases the mutex.
const chunk = 256

// chunkBytes ends a chunk early, so that its writes can be spilled.
const chunkBytes = 16 << 20

// evalNamedRows evaluates the operation on the rows or keys that it specifies.
func (st *statement) evalNamedRows(ctx context.Context) error {
	if st.tx.snapshot != 0 {
		if err := st.findExistingRows(ctx); err != nil {
			return err
		}
	}
	return st.evalTargets(ctx, st.w.Targets(), func(e *eval, i int) error {
		if st.looked && !st.there[i] {
			return nil
		}
		return st.w.Do(e, i)
	})
}

// namesRows reports whether the operation names existing rows by their keys.
func (st *statement) namesRows() bool { return len(st.about.Keys) > 0 }

// findExistingRows determines which of the named rows exist for the statement. It reads at the transaction's
// snapshot if there is one, and otherwise reads the newest state before the first lock wait. The
// statement neither waits for nor locks the other rows, even if they appear in the meantime.
func (st *statement) findExistingRows(ctx context.Context) (err error) {
	if st.looked || !st.namesRows() {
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

// evalTargets evaluates n targets (rows or keys) in order, and waits for row locks where necessary.
//
// # Row locking
//
// Row locks are kept in the leader's memory, in a locktable.Table that Shard.mu guards. A small
// autocommit statement takes none. It is evaluated within one critical section and only checks that
// its rows are unlocked (statement.autocommit). If one is locked, the statement starts again as an
// implicit transaction. Statements in transactions go through these steps:
//
//  1. Under Shard.mu, the engine evaluates up to chunk targets. For each one it calls eval.Lock,
//     then reads the newest version, including pending writes, and writes to the write buffer.
//
//  2. If another transaction holds a conflicting lock, eval.Lock returns a *blocked error without
//     waiting. NOWAIT then fails and SKIP LOCKED skips the row, but both first check whether a
//     prepared holder has already been decided.
//
//  3. Any other statement joins the lock's queue, which also reports the wait to the deadlock
//     detector. It releases Shard.mu and starts an inquiry if the holder is prepared, because the
//     holder's gateway may be gone.
//
//  4. The wait ends with a grant, a lock timeout, a deadlock error or the end of the leader epoch.
//     After a grant, the same target is evaluated again against the newest version. Earlier
//     targets are not.
//
//  5. The locks are released when the commit or the resolution is queued for the log, before it is
//     durable. The next holder reads the pending write and records the dependency in txn.dep, so
//     that no response reveals the write before it is durable.
//
// Row locking maintains these invariants:
//
//   - No goroutine waits for a row lock while it holds Shard.mu.
//   - A transaction's locks are lost only together with its ability to commit, so a commit need not
//     check its rows again.
//   - Each lock remembers which statement took or strengthened it, so a rollback to a savepoint
//     restores the earlier mode.
//   - The locks of prepared transactions are stored in their prepare records, and a new leader
//     reacquires them before it serves.
//   - A spilled row is locked even if the lock table has no entry for it. eval.Lock restores such
//     locks on demand.
func (st *statement) evalTargets(ctx context.Context, n int, do func(e *eval, i int) error) error {
	s := st.s
	waited := "" // the key of the lock that the current target waited for
	asked := map[*prepared]bool{}
	for next := 0; next < n; {
		var b *blocked
		look := false
		var ask []*prepared
		var full *command
		w, err := func() (w *locktable.Waiter[*txn], err error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			e := eval{s: s, tx: st.tx, waited: waited, triggerDepth: st.req.TriggerDepth}
			defer func() { err = errors.Join(err, e.close()) }()
			if st.tx.lost || !s.lead.ready {
				return nil, st.lostTxn()
			}
			for stop, most := min(next+chunk, n), st.tx.buffer.Bytes()+chunkBytes; next < stop && st.tx.buffer.Bytes() < most; next++ {
				err := do(&e, next)
				st.tx.dep = max(st.tx.dep, e.dep)
				if err == nil {
					continue
				}
				if !errors.As(err, &b) {
					return nil, err
				}
				if look = st.namesRows() && !st.looked; look {
					return nil, nil
				}
				if skip, err := st.checkNoWait(); skip || err != nil {
					// A holder that has committed no longer counts, although its Resolve may not have
					// arrived yet.
					if ask = s.prepared.undecidedHolders(b.key, asked); len(ask) > 0 {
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
			full, err = s.areas.spillIfLarge(st.tx, st.about.Class)
			return nil, err
		}()
		if err != nil {
			return err
		}
		for _, p := range ask {
			asked[p] = true
		}
		if len(ask) > 0 {
			if _, err := s.prepared.fetchOutcomes(ctx, ask, false); err != nil {
				return err
			}
		}
		if look {
			if err := st.findExistingRows(ctx); err != nil {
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
			s.prepared.inquireAboutHolders(b.key)
			s.metrics.Waiting.Add(1)
			err := s.txns.awaitLock(ctx, w, time.Duration(st.req.LockTimeoutMS)*time.Millisecond)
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

// checkNoWait decides what a statement that must not wait does with a locked row: it fails or skips
// the row. For a statement that may wait, it returns false and nil.
func (st *statement) checkNoWait() (skip bool, err error) {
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

// evalScannedRows evaluates the rows that a scan finds. The scan reads the statement's snapshot, and each
// row is re-evaluated once it is locked.
func (st *statement) evalScannedRows(ctx context.Context) (err error) {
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
		err := st.evalTargets(ctx, len(keys), func(e *eval, i int) error {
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
		// A row counts toward Top only once it is locked.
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
