package document

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// reportsKeys reports whether writes to the table must report the keys that foreign key checks need.
func (t *Table) reportsKeys() bool {
	return t.desc.Life == catalog.InUse && (t.desc.Referenced || len(t.desc.ForeignKeys) > 0)
}

// referable is a unique index that foreign keys may refer to.
type referable struct {
	index   *catalog.Index
	columns []uint32
}

// columnsDiffer reports whether two rows differ in any of the given columns.
func (t *Table) columnsDiffer(columns []uint32, a, b []value.Value) bool {
	for _, id := range columns {
		at := t.columnPosition(id)
		if a[at].IsNull() != b[at].IsNull() || !a[at].IsNull() && value.Compare(a[at], b[at]) != 0 {
			return true
		}
	}
	return false
}

// encodeKey encodes the given columns of a row as a key, and counts how many of them are NULL.
func (t *Table) encodeKey(columns []uint32, row []value.Value) (key []byte, nulls int) {
	for _, id := range columns {
		v := row[t.columnPosition(id)]
		if v.IsNull() {
			nulls++
		}
		key = value.AppendKey(key, v, false, false)
	}
	return key, nulls
}

// reportForeignKeys reports the parent keys that a changed row now references, and the keys that it loses and
// other rows may reference. The gateway checks both at the end of the statement.
func (w *writer) reportForeignKeys(before, after []value.Value, pk []byte, vshard uint16) error {
	d := w.table.desc
	if d.Referenced && before != nil {
		if err := w.reportLostKeys(before, after, pk, vshard); err != nil {
			return err
		}
	}
	if after == nil {
		return nil
	}
	for i := range d.ForeignKeys {
		k := &d.ForeignKeys[i]
		if before != nil && !w.table.columnsDiffer(k.Columns, before, after) {
			continue
		}
		switch key, nulls := w.table.encodeKey(k.Columns, after); {
		case nulls == 0:
			if err := w.reportChangedKey(plan.OwnedKey{Index: k.ID, Key: key}); err != nil {
				return err
			}
		case k.MatchFull && nulls < len(k.Columns):
			return catalog.Reference{Child: d, Key: k}.MixedNulls()
		}
	}
	return nil
}

// reportLostKeys reports the keys that a row no longer has, in the format that plan.ReadClaims describes.
func (w *writer) reportLostKeys(before, after []value.Value, pk []byte, vshard uint16) error {
	t := w.table
	for _, k := range t.keys {
		if !k.index.Referenced || after != nil && !t.columnsDiffer(k.columns, before, after) {
			continue
		}
		key, nulls := t.encodeKey(k.columns, before)
		if nulls > 0 {
			continue
		}
		gone := plan.OwnedKey{Index: k.index.Keys, Key: key, From: plan.OwnerOf(vshard, pk)}
		if after != nil {
			ids := slices.Sorted(slices.Values(k.columns))
			vals := make([]value.Value, len(ids))
			for i, id := range ids {
				vals[i] = after[t.columnPosition(id)]
			}
			gone.To = value.AppendTupleNulls(nil, ids, vals, ids...)
		}
		if err := w.reportChangedKey(gone); err != nil {
			return err
		}
	}
	if after != nil || t.desc.HiddenKey {
		return nil
	}
	return w.reportChangedKey(plan.OwnedKey{Index: t.desc.PrimaryKeyID, VShard: vshard, Key: slices.Clone(pk)})
}
