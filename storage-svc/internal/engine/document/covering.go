package document

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// entryLayout describes the columns whose exact values the entries of an index contain. A read that
// needs no other column builds its rows from the entries and does not look them up. That is correct
// because an entry and its row are always written in the same transaction.
type entryLayout struct {
	index *catalog.Index
	kind  kind.Covering
	// columns lists the first parts of the index, followed by the first columns of the primary key.
	columns  []uint32
	keyTypes []value.Type
}

// addEntryLayout records the layout of an index, if its entries can be decoded. Keys are decoded from
// their start, so only the columns before the first expression or inexact type are usable.
func (t *Table) addEntryLayout(x *catalog.Index) {
	k, ok := index.As[kind.Covering](x)
	if !ok || t.opaque != nil {
		return
	}
	l := entryLayout{index: x, kind: k}
	for _, p := range x.Parts {
		if at := t.columnPosition(p.Column); at < 0 || p.Type != t.types[at] || !value.KeyExact(p.Type) {
			break
		}
		l.columns = append(l.columns, p.Column)
	}
	for _, column := range t.desc.PrimaryKey {
		typ := value.Of(value.Int8)
		if column != catalog.RowID {
			typ = t.types[t.columnPosition(column)]
		}
		if !value.KeyExact(typ) {
			break
		}
		l.columns, l.keyTypes = append(l.columns, column), append(l.keyTypes, typ)
	}
	t.entryLayouts = append(t.entryLayouts, l)
}

// entryDecoder builds the rows of one read from index entries.
type entryDecoder struct {
	*entryLayout
	values []value.Value // by position in columns
	from   []int         // the position in values of each column of the read
}

// newEntryDecoder returns nil unless the entries of an index contain all the given columns.
func (t *Table) newEntryDecoder(id catalog.ID, columns []uint32) *entryDecoder {
	at := slices.IndexFunc(t.entryLayouts, func(l entryLayout) bool { return l.index.ID == id })
	if at < 0 {
		return nil
	}
	l := &t.entryLayouts[at]
	if slices.ContainsFunc(columns, func(c uint32) bool { return !slices.Contains(l.columns, c) }) {
		return nil
	}
	d := &entryDecoder{entryLayout: l, values: make([]value.Value, len(l.columns)), from: make([]int, len(columns))}
	for i, c := range columns {
		d.from[i] = slices.Index(l.columns, c)
	}
	return d
}

// decodeRow appends the values of an entry's row to dst[:0]. The values share memory with the arguments.
func (d *entryDecoder) decodeRow(dst []value.Value, prefix []byte, entry mvcc.Version) ([]value.Value, error) {
	parts := len(d.columns) - len(d.keyTypes)
	err := d.kind.DecodeParts(d.values[:parts], d.index, mvcc.UserKey(prefix))
	for i, key := 0, entry.Payload(); err == nil && i < len(d.keyTypes); i++ {
		d.values[parts+i], key, err = value.DecodeKey(d.keyTypes[i], key, false, false)
	}
	dst = dst[:0]
	for _, at := range d.from {
		dst = append(dst, d.values[at])
	}
	return dst, err
}
