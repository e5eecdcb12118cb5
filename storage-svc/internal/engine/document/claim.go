package document

import (
	"bytes"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// maxClaims limits the size in bytes of the keys that one statement changes in one shard.
const maxClaims = 64 << 20

// reportUniqueKeys reports the unique keys that a row gains and loses in one index. w.before and w.after hold
// the old and new row.
func (w *writer) reportUniqueKeys(x *index.Index, before, after bool, pk []byte, vshard uint16) error {
	if !x.Desc.Unique || w.table.desc.Life != catalog.InUse {
		return nil // A table that is being built gets its unique-key entries afterwards.
	}
	var from, to plan.OwnedKey
	var had, has bool
	var err error
	if before {
		from.VShard, from.Key, had, err = x.UniqueKey(w.ctx, &w.before)
		if isDataException(err) { // As in updateIndexEntries, the row has no key then.
			had, err = false, nil
		}
		if err != nil {
			return err
		}
	}
	if after && x.Desc.Claimed() {
		if to.VShard, to.Key, has, err = x.UniqueKey(w.ctx, &w.after); err != nil {
			return err
		}
	}
	if had && has && from.VShard == to.VShard && bytes.Equal(from.Key, to.Key) {
		return nil
	}
	row := plan.OwnerOf(vshard, pk)
	if had {
		from.Index, from.From = x.Desc.ID, row
		err = w.reportChangedKey(from)
	}
	if has && err == nil {
		to.Index, to.To = x.Desc.ID, row
		err = w.reportChangedKey(to)
	}
	return err
}

// reportChangedKey adds a changed key to the result, for the gateway to process.
func (w *writer) reportChangedKey(k plan.OwnedKey) error {
	w.result.Claims = append(w.result.Claims, k)
	if w.claimed += len(k.Key) + len(k.From) + len(k.To) + 32; w.claimed > maxClaims {
		return dberr.New(dberr.ProgramLimitExceeded, "the statement changes more than %d MB of keys", maxClaims>>20).
			WithHint("Change fewer rows at once.")
	}
	return nil
}

// claimUniqueKey transfers a unique key to the row that k names, or releases it. It fails if another row
// owns the key.
func (w *writer) claimUniqueKey(tx engine.Tx, op *plan.Claim, k *plan.OwnedKey) error {
	x := w.table.index(k.Index)
	if x == nil || !x.Desc.Unique {
		return dberr.New(dberr.SchemaChanged, "unique index %d is gone", k.Index)
	}
	prefix := mvcc.AppendRow(make([]byte, 0, 12+len(k.Key)), w.shard, x.Desc.Keys, k.Key)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		return err
	}
	v, err := tx.Get(prefix)
	if err != nil {
		return err
	}
	var owner plan.Owner
	if v.Exists() {
		owner = v.Payload()
	}
	// During a backfill, existing rows have keys without unique-key entries. Releasing a key must
	// then always write a version, from which backfillKey learns that its earlier read is stale.
	tells := x.Desc.State == catalog.Backfilling
	// With op.Ask, the caller is about to insert the row. If that row already owns the key, it
	// exists, which is a conflict too.
	if owner != nil && !bytes.Equal(owner, k.From) && (op.Ask || !bytes.Equal(owner, k.To)) {
		switch { // A statement that waited for the lock did not hold it before.
		case len(k.To) == 0 && tells:
			tx.Put(prefix, bytes.Clone(v.Value))
		case len(k.To) == 0: // Another row owns the key, so there is nothing to release.
			tx.Unlock(prefix, true)
		case op.Ask:
			tx.Unlock(prefix, true)
			w.appendResult(value.NewString(value.Bytea, string(owner)))
		default:
			return w.errKeyTaken(x, k.Key)
		}
		return nil
	}
	if op.Ask {
		w.appendResult(value.Value{})
	}
	switch {
	case len(k.To) > 0:
		tx.Put(prefix, mvcc.AppendValue(nil, k.VShard, k.To))
	case owner != nil || tells:
		tx.Put(prefix, mvcc.AppendTombstone(nil, k.VShard))
	}
	return nil
}

// backfillKey writes the unique-key entry for a key that an existing row had at op.At, or responds
// that the row must be read again.
func (w *writer) backfillKey(tx engine.Tx, op *plan.BackfillKeys, k *plan.OwnedKey) error {
	x := w.table.index(k.Index)
	if x == nil || !x.Desc.Claimed() {
		return dberr.New(dberr.SchemaChanged, "unique index %d is gone", k.Index)
	}
	prefix := mvcc.AppendRow(make([]byte, 0, 12+len(k.Key)), w.shard, x.Desc.Keys, k.Key)
	if err := tx.Lock(prefix, plan.ForUpdate); err != nil {
		if len(op.Keys) == 1 {
			return err
		}
		w.appendResult(value.NewString(value.Bytea, string(k.To)))
		return nil
	}
	switch v, err := tx.Get(prefix); {
	case err != nil:
		return err
	case v.Exists() && bytes.Equal(v.Payload(), k.To):
	case v.TS > op.At && !v.Own, op.At < tx.Horizon():
		w.appendResult(value.NewString(value.Bytea, string(k.To)))
	case v.Exists():
		return w.errKeyTaken(x, k.Key)
	default:
		tx.Put(prefix, mvcc.AppendValue(nil, k.VShard, k.To))
	}
	return nil
}

// appendResult appends a single-column row to the operation's result.
func (w *writer) appendResult(v value.Value) {
	if w.result.Rows == nil {
		w.result.Rows = value.NewBatch([]value.Type{value.Of(value.Bytea)}, 0)
	}
	w.result.Rows.AppendRow([]value.Value{v})
}

// errKeyTaken returns the error for a unique key that another row owns.
func (w *writer) errKeyTaken(x *index.Index, key []byte) error {
	d := w.table.desc
	var names, texts []string
	for _, p := range x.Desc.Parts {
		v, rest, err := value.DecodeKey(p.Type, key, false, false)
		if err != nil {
			return err
		}
		key = rest
		if p.Expr != nil {
			names = append(names, p.Expr.SQL)
		} else {
			names = append(names, d.Column(p.Column).Name)
		}
		if v.IsNull() {
			texts = append(texts, "null")
		} else {
			texts = append(texts, value.TextOf(v, nil))
		}
	}
	return dberr.New(dberr.UniqueViolation, "duplicate key value violates unique constraint %q", x.Desc.Name).
		WithDetail("Key (%s)=(%s) already exists.", strings.Join(names, ", "), strings.Join(texts, ", ")).
		On(d.Schema, d.Name).WithConstraint(x.Desc.Name)
}

// hasUniqueConflict reports whether row v exists and has the same key in a unique index as the proposed row
// r.
func (w *writer) hasUniqueConflict(id catalog.ID, r *plan.Row, v mvcc.Version) (bool, error) {
	x := w.table.index(id)
	if x == nil {
		return false, dberr.New(dberr.SchemaChanged, "unique index %d is gone", id)
	}
	if !v.Live(w.now) {
		return false, nil
	}
	key := func(tuple []byte) ([]byte, bool, error) {
		vals, err := w.table.decode(nil, tuple)
		if err != nil {
			return nil, false, err
		}
		w.before.Set(vals, r.VShard, r.Key)
		_, k, ok, err := x.UniqueKey(w.ctx, &w.before)
		return k, ok, err
	}
	has, there, err := key(v.Payload())
	if err != nil || !there {
		return false, err
	}
	wants, ok, err := key(r.Tuple)
	return ok && bytes.Equal(has, wants), err
}
