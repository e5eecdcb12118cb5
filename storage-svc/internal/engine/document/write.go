package document

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// writer evaluates one write operation, one target at a time. The targets are the operation's rows
// or keys, or the rows that a scan found. A writer belongs to one execution.
type writer struct {
	result  engine.Result
	claimed int        // the size of result.Claims in bytes
	returns *projector // for RETURNING, or nil
	capture *capturer  // nil unless the table's changes are captured

	table  *Table
	op     plan.Op
	shard  uint32
	now    int64
	ctx    *expr.Ctx
	layout *layout // the source's columns; for an insert, those of ON CONFLICT

	filter *exec.Compiled
	update *setter
	write  *plan.Write
	keys   []plan.Key
	index  *index.Index   // the index through which the rows are found, or nil
	span   engine.Span    // the scanned span of index
	rows   [][]byte       // the prefixes passed to SetRows
	at     []uint16       // the vshard of each row
	own    []mvcc.Version // their versions, if only one transaction writes them
	lock   plan.LockMode
	wait   plan.LockWait
	seen   map[string][]byte // by prefix; see saveSeenVersion

	vals, old, next    []value.Value
	before, after      index.Row // the row whose index entries are being computed
	oldItems, newItems kind.Items
	batch              value.Batch
}

// setter computes the new values of a row.
type setter struct {
	at     []int // positions in Table.ids
	exprs  []exec.Compiled
	checks []check
}

type check struct {
	name   string
	expr   *exec.Compiled
	column int // for NOT NULL, the position in Table.ids
}

var _ engine.RowWriter = (*writer)(nil)

// Writer prepares op, which is a write or a locking read.
func (t *Table) Writer(op plan.Op, shard uint32, c *expr.Ctx, now int64) (engine.Writer, error) {
	a := op.About()
	w := &writer{table: t, op: op, shard: shard, ctx: c, now: now, write: a.Write, keys: a.Keys, capture: t.newCapturer(shard, c)}
	src, ret := a.Source, a.Returning
	var err error
	switch {
	case a.Class == plan.Locks:
		ret = lockedRows(src)
	case a.Class != plan.Writes && a.Class != plan.Removes && a.Class != plan.Maintains, engine.Own(&a):
		err = dberr.New(dberr.Internal, "operation %T is not a write", op)
	case a.Update != nil:
		w.update, err = t.newSetter(a.Update.Set, a.Update.Checks)
	}
	if err != nil {
		return nil, err
	}
	if w.write != nil {
		if x := w.write.Conflict; x != nil && len(x.Set) > 0 {
			if w.update, err = t.newSetter(x.Set, x.Checks); err != nil {
				return nil, err
			}
			if x.Where != nil {
				f, err := compile(x.Where)
				if err != nil {
					return nil, err
				}
				w.filter = &f
			}
			if w.layout, err = t.layoutOf(x.Columns); err != nil {
				return nil, err
			}
		}
	}
	if src != nil {
		if w.layout, err = t.newLayout(src.Columns, src.Types); err != nil {
			return nil, err
		}
		if src.Filter != nil {
			f, err := compile(src.Filter)
			if err != nil {
				return nil, err
			}
			w.filter = &f
		}
		w.lock, w.wait = src.Lock, src.LockWait
		if x := a.Access.Index; x != 0 {
			if err := t.inUse(x); err != nil {
				return nil, err
			}
			w.index, w.span = t.index(x), engine.SpanOf(&a, shard)
		}
	}
	if ret != nil {
		l := w.layout
		if src == nil || !equalIDs(ret.Columns, src.Columns) {
			if l, err = t.layoutOf(ret.Columns); err != nil {
				return nil, err
			}
		}
		if w.returns, err = newProjector(l, ret.Project); err != nil {
			return nil, err
		}
		w.result.Rows = w.returns.batch
	}
	return w, nil
}

// lockedRows returns a RETURNING clause that produces the rows of a locking read.
func lockedRows(src *plan.Source) *plan.Returning {
	project := src.Project
	if project == nil {
		project = make([]expr.Expr, len(src.Columns))
		for i := range src.Columns {
			project[i] = &expr.Column{Index: i, Typ: src.Types[i]}
		}
	}
	return &plan.Returning{Columns: src.Columns, Project: project}
}

func equalIDs(a, b []uint32) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}

func (t *Table) newSetter(set []plan.Assign, checks []plan.RowCheck) (*setter, error) {
	s := &setter{}
	for _, a := range set {
		p := t.columnPosition(a.Column)
		if p < 0 {
			return nil, dberr.New(dberr.SchemaChanged, "collection %q no longer has column %d", t.desc.Name, a.Column)
		}
		c, err := compile(a.Value)
		if err != nil {
			return nil, err
		}
		s.at, s.exprs = append(s.at, p), append(s.exprs, c)
	}
	for _, k := range checks {
		x := check{name: k.Name, column: -1}
		if k.Expr != nil {
			c, err := compile(k.Expr)
			if err != nil {
				return nil, err
			}
			x.expr = &c
		} else if x.column = t.columnPosition(k.NotNull); x.column < 0 {
			continue
		}
		s.checks = append(s.checks, x)
	}
	return s, nil
}

// Targets returns the number of rows or keys that the operation specifies.
func (w *writer) Targets() int {
	switch op := w.op.(type) {
	case *plan.Claim:
		return len(op.Keys)
	case *plan.BackfillKeys:
		return len(op.Keys)
	}
	if w.write != nil {
		return len(w.write.Rows)
	}
	return len(w.keys) + len(w.rows)
}

// SetRows makes the rows at these prefixes the targets.
func (w *writer) SetRows(prefixes [][]byte, vshards []uint16, own []mvcc.Version) {
	w.rows, w.at, w.own = prefixes, vshards, own
}

// Result returns the result of the targets evaluated so far.
func (w *writer) Result() *engine.Result { return &w.result }

// Do evaluates target i. It may be called again for the same target after Tx.Lock has returned an
// error.
func (w *writer) Do(tx engine.Tx, i int) error {
	switch op := w.op.(type) {
	case *plan.Claim:
		return w.claimUniqueKey(tx, op, &op.Keys[i])
	case *plan.BackfillKeys:
		return w.backfillKey(tx, op, &op.Keys[i])
	case *plan.BackfillIndex:
		if w.own != nil {
			return w.backfillRow(tx, op, w.rows[i], w.own[i])
		}
	}
	if w.write != nil {
		return w.insert(tx, &w.write.Rows[i])
	}
	if w.rows != nil {
		return w.Row(tx, w.rows[i], w.at[i])
	}
	k := &w.keys[i]
	return w.Row(tx, mvcc.AppendRow(nil, w.shard, w.table.desc.ID, k.Key), k.VShard)
}

// Row evaluates an update, a delete or a locking read of the row at prefix. It retains prefix.
func (w *writer) Row(tx engine.Tx, prefix []byte, vshard uint16) error {
	mode := plan.ForUpdate
	if w.lock != plan.NoLock {
		mode = w.lock
	} else if w.update != nil {
		mode = plan.ForNoKeyUpdate
	}
	if op, ok := w.op.(*plan.BackfillIndex); ok {
		return w.backfill(tx, op, prefix)
	}
	if err := w.lockRow(tx, prefix, mode); err != nil {
		if v, ok, e := tx.Committed(prefix); e != nil {
			return e
		} else if ok {
			if hit, e := w.matches(prefix, v); e != nil || !hit {
				return e
			}
		}
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil {
		return err
	}
	if v, err = w.asSeen(tx, prefix, v); err != nil {
		return err
	}
	if !v.Live(w.now) {
		w.result.Missed = w.result.Missed || !v.Own
		tx.Unlock(prefix, true)
		return nil
	}
	if ok, err := w.isInIndexSpan(prefix, vshard, v); err != nil || !ok {
		tx.Unlock(prefix, false)
		return err
	}
	if ok, err := w.matches(prefix, v); err != nil || !ok {
		tx.Unlock(prefix, false)
		return err
	}
	pk := mvcc.UserKey(prefix)
	switch {
	case w.update != nil:
		if err := w.updateRow(tx, prefix, pk, vshard, v); err != nil {
			return err
		}
	case w.lock == plan.NoLock:
		if err := w.removeRow(tx, prefix, pk, vshard, v); err != nil {
			return err
		}
	default:
		w.result.Affected++
		return w.returns.add(w.ctx, &w.batch)
	}
	w.result.Affected++
	return nil
}

func errConcurrent() error {
	return dberr.New(dberr.SerializationFailure, "could not serialize access due to concurrent update")
}

// setBatchRow sets w.batch to the single row vals in layout l.
func (w *writer) setBatchRow(l *layout, vals []value.Value) {
	w.batch.Reset(l.all)
	w.batch.AppendRow(vals)
}

// countIfWritten counts a row only if its write succeeded, because a row that must wait for a lock is
// evaluated again.
func (w *writer) countIfWritten(err error) error {
	if err == nil {
		w.result.Affected++
	}
	return err
}

// updateRow applies the update to row v and writes the result. w.batch must hold the input of the
// update's expressions.
func (w *writer) updateRow(tx engine.Tx, prefix, pk []byte, vshard uint16, v mvcc.Version) error {
	t := w.table
	var err error
	if w.old, err = t.decode(w.old, v.Payload()); err != nil {
		return err
	}
	w.next = append(w.next[:0], w.old...)
	for i, at := range w.update.at {
		x, err := w.update.exprs[i].Eval(w.ctx, &w.batch, 0)
		if err != nil {
			return err
		}
		w.next[at] = x
	}
	if err := w.checkRow(w.next, prefix); err != nil {
		return err
	}
	tuple := t.encode(w.next)
	if err := wire.CheckRow(pk, tuple); err != nil {
		return err
	}
	return w.putRow(tx, prefix, pk, vshard, &v, tuple, w.next)
}

// checkRow applies the row checks of an update to the new values.
func (w *writer) checkRow(vals []value.Value, prefix []byte) error {
	t := w.table
	filled := false
	for _, k := range w.update.checks {
		if k.expr == nil {
			if vals[k.column].IsNull() {
				return notNull(t, k.column, vals)
			}
			continue
		}
		if !filled {
			filled = true
			row := make([]value.Value, 0, len(w.layout.all))
			if w.layout.hidden {
				id, _, err := value.DecodeKey(value.Of(value.Int8), mvcc.UserKey(prefix), false, false)
				if err != nil {
					return err
				}
				row = append(row, id)
			}
			for _, id := range w.layout.ids {
				row = append(row, vals[t.columnPosition(id)])
			}
			w.setBatchRow(w.layout, row)
		}
		ok, err := k.expr.Eval(w.ctx, &w.batch, 0)
		if err != nil {
			return err
		}
		if !ok.IsNull() && !ok.Bool() {
			return dberr.New(dberr.CheckViolation, "new row for relation %q violates check constraint %q", t.desc.Name, k.name).
				WithRow(t.describeRow(vals)).
				On(t.desc.Schema, t.desc.Name).WithConstraint(k.name)
		}
	}
	return nil
}

// isDataException reports whether an expression failed because of its input values.
func isDataException(err error) bool {
	e, ok := dberr.As(err)
	return ok && strings.HasPrefix(e.Code.SQLState(), "22")
}

// Matches reports whether a scanned row passes the operation's filter. The shard locks only such
// rows.
func (w *writer) Matches(prefix []byte, v mvcc.Version) (bool, error) {
	ok, err := w.matches(prefix, v)
	if ok && w.lock == plan.ForKeyShare {
		w.saveSeenVersion(prefix, v)
	}
	return ok, err
}

// matches reports whether a row is live and passes the filter. It leaves the row's values in
// w.batch.
func (w *writer) matches(prefix []byte, v mvcc.Version) (bool, error) {
	if !v.Live(w.now) {
		return false, nil
	}
	if w.layout == nil {
		return true, nil
	}
	var err error
	if w.vals, err = w.layout.decodeRow(w.vals, prefix, v); err != nil {
		return false, err
	}
	w.setBatchRow(w.layout, w.vals)
	if w.filter == nil {
		return true, nil
	}
	ok, err := w.filter.Eval(w.ctx, &w.batch, 0)
	return ok.IsTrue(), err
}

// isInIndexSpan reports whether a row's index entry is still within the scanned span. This needs a
// separate check, because the filter omits the condition that the span represents. The filter
// does include the conditions of an inverted index.
func (w *writer) isInIndexSpan(prefix []byte, vshard uint16, v mvcc.Version) (bool, error) {
	if w.index == nil || !w.index.Ranged() {
		return true, nil
	}
	var err error
	if w.old, err = w.table.decode(w.old, v.Payload()); err != nil {
		return false, err
	}
	w.before.Set(w.old, vshard, mvcc.UserKey(prefix))
	key, _, err := w.index.Entry(w.indexHeader(w.index), w.ctx, &w.before)
	if err != nil || key == nil {
		return false, err
	}
	return w.span.Contains(key), nil
}
