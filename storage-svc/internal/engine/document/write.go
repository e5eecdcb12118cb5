package document

import (
	"strings"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/index"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Tx is the transaction, or the single statement, on whose behalf a write is
// evaluated.
type Tx interface {
	// Lock takes a row's lock. Its error ends the evaluation of the target; the
	// owner may evaluate the same target again once the lock is there.
	Lock(prefix []byte, mode plan.LockMode) error
	// Unlock gives the lock back, if this evaluation took it, of a row that is not
	// concerned; one that was waited for only if the row is gone.
	Unlock(prefix []byte, gone bool)
	// Committed returns the row as the statement may judge it without the lock: what
	// those who hold it have written is not committed. A row that is none of the
	// statement's need not be waited for.
	Committed(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Settled returns the row that is there whatever becomes of those who hold its
	// lock: they have not written it.
	Settled(prefix []byte) (v mvcc.Version, ok bool, err error)
	// Get returns the newest version, own and pending ones included.
	Get(prefix []byte) (mvcc.Version, error)
	// Put writes a value (mvcc.AppendValue and its kin) at a prefix; both are kept.
	Put(prefix, val []byte)
	// Wrote tells whether this statement wrote the prefix before.
	Wrote(prefix []byte) bool
	// Snapshot is REPEATABLE READ's timestamp; 0 at other levels.
	Snapshot() uint64
	// Horizon is the timestamp up to which tombstones may have been removed.
	Horizon() uint64
	// KeyShares is how many KEY SHARE locks the transaction has taken.
	KeyShares() int
}

// Writer evaluates one write operation, target by target: its rows or keys, or
// the rows that a scan found. It belongs to one execution.
type Writer struct {
	// Affected counts the rows written.
	Affected int64
	// Rows has what RETURNING yields; nil without.
	Rows *Rows
	// Claims are the keys that the written rows gain and lose: of unique indexes and
	// foreign keys, and primary keys to which others may refer.
	Claims  plan.OwnedKeys
	claimed int // their size in bytes
	// Missed tells that a row was not there, and not by the transaction's own doing.
	Missed bool
	// Own are, for a backfill, the rows of SetRows as the only one who writes them has them.
	Own []mvcc.Version

	table  *Table
	op     plan.Op
	single bool // op belongs to an engine without columns: it names one key
	shard  uint32
	now    int64
	ctx    *expr.Ctx
	layout *layout // of the source's columns; of an insert, of the conflict's

	filter *exec.Compiled
	update *setter
	write  *plan.Write
	keys   []plan.Key
	index  *index.Index // that the operation finds its rows by; nil: none
	span   Span         // of index
	rows   [][]byte     // prefixes of SetRows
	at     []uint16     // their vshards
	lock   plan.LockMode
	wait   plan.LockWait
	seen   map[string][]byte // by prefix: see saw

	vals, old, next []value.Value
	before, after   index.Row // while their entries are made
	batch           value.Batch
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
	column int // NOT NULL: position in Table.ids
}

// NewWriter prepares op, a write or a read that locks, over t. now is the time,
// in microseconds since 2000, by which expired keys are gone.
func NewWriter(t *Table, op plan.Op, shard uint32, c *expr.Ctx, now int64) (*Writer, error) {
	a := op.About()
	w := &Writer{table: t, op: op, single: a.Engine != "", shard: shard, ctx: c, now: now, write: a.Write, keys: a.Keys}
	src, ret := a.Source, a.Returning
	var err error
	switch {
	case a.Class == plan.Locks:
		ret = lockedRows(src)
	case a.Class != plan.Writes && a.Class != plan.Removes && a.Class != plan.Maintains:
		err = dberr.New(dberr.Internal, "operation %T is no write", op)
	case a.Update != nil:
		w.update, err = t.newSetter(a.Update.Set, a.Update.Checks)
	case a.Engine != "":
		err = t.Keeps(a.Engine)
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
			w.index, w.span = t.index(x), SpanOf(&a, shard)
		}
	}
	if ret != nil {
		l := w.layout
		if src == nil || !equalIDs(ret.Columns, src.Columns) {
			if l, err = t.layoutOf(ret.Columns); err != nil {
				return nil, err
			}
		}
		if w.Rows, err = newRows(l, ret.Project); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// lockedRows is how a read that locks returns its rows.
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
		p := t.position(a.Column)
		if p < 0 {
			return nil, dberr.New(dberr.SchemaChanged, "collection %q has no column %d any more", t.Desc.Name, a.Column)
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
		} else if x.column = t.position(k.NotNull); x.column < 0 {
			continue
		}
		s.checks = append(s.checks, x)
	}
	return s, nil
}

// Targets returns how many rows or keys the operation names.
func (w *Writer) Targets() int {
	if w.single {
		return 1
	}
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
func (w *Writer) SetRows(prefixes [][]byte, vshards []uint16) { w.rows, w.at = prefixes, vshards }

// Do evaluates target i. After an error of Tx.Lock it may be called again.
func (w *Writer) Do(tx Tx, i int) error {
	if w.single {
		return w.one(tx)
	}
	switch op := w.op.(type) {
	case *plan.Claim:
		return w.claim(tx, op, &op.Keys[i])
	case *plan.BackfillKeys:
		return w.backfillKey(tx, op, &op.Keys[i])
	case *plan.BackfillIndex:
		if w.Own != nil {
			return w.backfillRow(tx, op, w.rows[i], w.Own[i])
		}
	}
	if w.write != nil {
		return w.insert(tx, &w.write.Rows[i])
	}
	if w.rows != nil {
		return w.Row(tx, w.rows[i], w.at[i])
	}
	k := &w.keys[i]
	return w.Row(tx, mvcc.AppendRow(nil, w.shard, w.table.Desc.ID, k.Key), k.VShard)
}

// one evaluates an operation on a single key.
func (w *Writer) one(tx Tx) error {
	switch op := w.op.(type) {
	case *plan.KVPut:
		return w.kvPut(tx, op)
	case *plan.KVDelete:
		return w.kvDelete(tx, op)
	case *plan.DrawValues:
		return w.drawValues(tx, op)
	case *plan.SetSequence:
		return w.setSequence(tx, op)
	case *plan.ReturnValues:
		return w.returnValues(tx, op)
	}
	return dberr.New(dberr.Internal, "operation %T is no write", w.op)
}

// Row evaluates an update, a delete or a locking read of the row at prefix,
// which is kept.
func (w *Writer) Row(tx Tx, prefix []byte, vshard uint16) error {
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
		w.Missed = w.Missed || !v.Own
		tx.Unlock(prefix, true)
		return nil
	}
	if ok, err := w.indexed(prefix, vshard, v); err != nil || !ok {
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
		if err := w.change(tx, prefix, pk, vshard, v); err != nil {
			return err
		}
	case w.lock == plan.NoLock:
		if err := w.remove(tx, prefix, pk, vshard, v); err != nil {
			return err
		}
	default:
		w.Affected++
		return w.Rows.add(w.ctx, &w.batch)
	}
	w.Affected++
	return nil
}

func errConcurrent() error {
	return dberr.New(dberr.SerializationFailure, "could not serialize access due to concurrent update")
}

// fill makes batch the one row vals of l.
func (w *Writer) fill(l *layout, vals []value.Value) {
	w.batch.Reset(l.all)
	w.batch.AppendRow(vals)
}

// insert evaluates one row of an insert or upsert.
func (w *Writer) insert(tx Tx, r *plan.Row) error {
	t := w.table
	prefix := mvcc.AppendRow(make([]byte, 0, 12+len(r.Key)), w.shard, t.Desc.ID, r.Key)
	updates, mode := w.write.Overwrite || w.update != nil, plan.ForUpdate
	if updates {
		mode = plan.ForNoKeyUpdate
	}
	if err := tx.Lock(prefix, mode); err != nil {
		if updates {
			return err
		}
		v, settled, e := tx.Settled(prefix)
		switch {
		case e != nil:
			return e
		case !settled || !v.Live(w.now):
			return err
		case w.write.Conflict == nil:
			return w.duplicate(r)
		case tx.Snapshot() > 0 && v.TS > tx.Snapshot():
			return errConcurrent()
		}
		return nil
	}
	v, err := tx.Get(prefix)
	if err != nil {
		return err
	}
	if c := w.write.Conflict; c != nil && c.Arbiter != 0 {
		if same, err := w.conflicts(c.Arbiter, r, v); err != nil || !same {
			tx.Unlock(prefix, !v.Live(w.now))
			w.Affected = -1
			return err
		}
	}
	if v.Live(w.now) {
		switch c := w.write.Conflict; {
		case c == nil && !w.write.Overwrite:
			tx.Unlock(prefix, false)
			return w.duplicate(r)
		case tx.Snapshot() > 0 && v.TS > tx.Snapshot() && !v.Own:
			return errConcurrent()
		case w.write.Overwrite:
			return w.count(w.put(tx, prefix, r.Key, r.VShard, &v, r.Tuple, nil))
		case len(c.Set) == 0:
			tx.Unlock(prefix, true) // it was waited for since another one had written the row
			return nil
		default:
			return w.onConflict(tx, prefix, r, v)
		}
	}
	if updates { // after all the row is new, and so are its keys
		if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
			return err
		}
	}
	w.Affected++
	return w.put(tx, prefix, r.Key, r.VShard, nil, r.Tuple, nil)
}

// onConflict evaluates DO UPDATE over the existing row and the proposed one.
func (w *Writer) onConflict(tx Tx, prefix []byte, r *plan.Row, v mvcc.Version) error {
	if tx.Wrote(prefix) {
		return dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
			WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
	}
	l := w.layout
	existing, err := l.row(nil, prefix, v)
	if err != nil {
		return err
	}
	proposed, err := l.row(nil, prefix, mvcc.Version{Value: mvcc.AppendValue(nil, r.VShard, r.Tuple)})
	if err != nil {
		return err
	}
	w.batch.Reset(append(append([]value.Type(nil), l.all...), l.all...))
	w.batch.AppendRow(append(existing, proposed...))
	if w.filter != nil {
		ok, err := w.filter.Eval(w.ctx, &w.batch, 0)
		if err != nil {
			return err
		}
		if !ok.IsTrue() {
			return nil
		}
	}
	return w.count(w.change(tx, prefix, r.Key, r.VShard, v))
}

// count counts a row once it is written: one that has to wait for a lock comes again.
func (w *Writer) count(err error) error {
	if err == nil {
		w.Affected++
	}
	return err
}

// change writes the row that update makes of v; batch holds what its expressions
// see.
func (w *Writer) change(tx Tx, prefix, pk []byte, vshard uint16, v mvcc.Version) error {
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
	if err := w.check(w.next, prefix); err != nil {
		return err
	}
	tuple := t.encode(w.next)
	if err := wire.CheckRow(pk, tuple); err != nil {
		return err
	}
	return w.put(tx, prefix, pk, vshard, &v, tuple, w.next)
}

// check applies the row checks of an update to the new values.
func (w *Writer) check(vals []value.Value, prefix []byte) error {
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
				row = append(row, vals[t.position(id)])
			}
			w.fill(w.layout, row)
		}
		ok, err := k.expr.Eval(w.ctx, &w.batch, 0)
		if err != nil {
			return err
		}
		if !ok.IsNull() && !ok.Bool() {
			return dberr.New(dberr.CheckViolation, "new row for relation %q violates check constraint %q", t.Desc.Name, k.name).
				WithRow(t.shown(vals)).
				On(t.Desc.Schema, t.Desc.Name).WithConstraint(k.name)
		}
	}
	return nil
}

// isDataException tells whether an expression failed over its values.
func isDataException(err error) bool {
	e, ok := dberr.As(err)
	return ok && strings.HasPrefix(e.Code.SQLState(), "22")
}

// backfill adds the entry of an old row to an index that is being built. Rows
// that are written meanwhile add theirs themselves.
func (w *Writer) backfill(tx Tx, op *plan.BackfillIndex, prefix []byte) error {
	// Not while somebody is about to write the row: his timestamp may lie below
	// ours, and his tombstone for an old entry with it.
	if err := tx.Lock(prefix, plan.ForShare); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil || !v.Exists() {
		return err
	}
	return w.backfillRow(tx, op, prefix, v)
}

func (w *Writer) backfillRow(tx Tx, op *plan.BackfillIndex, prefix []byte, v mvcc.Version) (err error) {
	t := w.table
	if w.old, err = t.decode(w.old, v.Payload()); err != nil {
		return err
	}
	x := t.index(op.Index)
	if x == nil {
		return dberr.New(dberr.SchemaChanged, "index %d is gone", op.Index)
	}
	w.after.Set(w.old, v.VShard(), mvcc.UserKey(prefix))
	key, val, err := x.Entry(w.header(x), w.ctx, &w.after)
	if err != nil || key == nil {
		return err
	}
	have, err := tx.Get(key)
	if err != nil {
		return err
	}
	if !have.Exists() {
		tx.Put(key, mvcc.AppendValue(nil, v.VShard(), val))
	}
	return nil
}

// Names reports whether the operation names existing rows, by their keys.
func (w *Writer) Names() bool { return len(w.keys) > 0 }

// Sees tells whether the row that target i names is there in a view, and passes
// the filter.
func (w *Writer) Sees(view *mvcc.View, i int) (bool, error) {
	prefix := mvcc.AppendRow(nil, w.shard, w.table.Desc.ID, w.keys[i].Key)
	v, err := view.Get(prefix)
	if err != nil {
		return false, err
	}
	return w.Matches(prefix, v)
}

// Matches tells whether a scanned row passes the operation's filter, so that only
// rows that do are locked.
func (w *Writer) Matches(prefix []byte, v mvcc.Version) (bool, error) {
	ok, err := w.matches(prefix, v)
	if ok && w.lock == plan.ForKeyShare {
		w.saw(prefix, v)
	}
	return ok, err
}

// matches tells whether a row is live and passes the filter. Afterwards batch has
// its values.
func (w *Writer) matches(prefix []byte, v mvcc.Version) (bool, error) {
	if !v.Live(w.now) {
		return false, nil
	}
	if w.layout == nil {
		return true, nil
	}
	var err error
	if w.vals, err = w.layout.row(w.vals, prefix, v); err != nil {
		return false, err
	}
	w.fill(w.layout, w.vals)
	if w.filter == nil {
		return true, nil
	}
	ok, err := w.filter.Eval(w.ctx, &w.batch, 0)
	return ok.IsTrue(), err
}

// indexed tells whether a row still has its entry in the span of the index that
// it was found by: the condition that the span stands for is not in the filter.
func (w *Writer) indexed(prefix []byte, vshard uint16, v mvcc.Version) (bool, error) {
	if w.index == nil {
		return true, nil
	}
	var err error
	if w.old, err = w.table.decode(w.old, v.Payload()); err != nil {
		return false, err
	}
	w.before.Set(w.old, vshard, mvcc.UserKey(prefix))
	key, _, err := w.index.Entry(w.header(w.index), w.ctx, &w.before)
	if err != nil || key == nil {
		return false, err
	}
	return w.span.Contains(key), nil
}
