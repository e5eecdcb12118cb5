package kv

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// plainColumn returns the only column outside the key, if there is exactly one and its type is text or
// bytea. An entry then stores the bytes of that column. Otherwise it stores a tuple of all such columns.
func plainColumn(c *catalog.Collection) *catalog.Column {
	var only *catalog.Column
	for i := range c.Columns {
		col := &c.Columns[i]
		if c.IsKey(col.ID) || col.State != catalog.Public {
			continue
		}
		if only != nil {
			return nil
		}
		only = col
	}
	if only == nil || only.Type.Kind != value.Text && only.Type.Kind != value.Bytea {
		return nil
	}
	return only
}

// encodeValue returns the stored value of a row that has the columns ids.
func encodeValue(c *catalog.Collection, ids []uint32, vals []value.Value) []byte {
	if only := plainColumn(c); only != nil {
		for i, id := range ids {
			if id == only.ID {
				return []byte(vals[i].Str())
			}
		}
		return nil
	}
	var rids []uint32
	var rvals []value.Value
	for i, id := range ids {
		if !c.IsKey(id) {
			rids, rvals = append(rids, id), append(rvals, vals[i])
		}
	}
	return value.AppendTuple(nil, rids, rvals)
}

// decodeRow returns the columns ids of an entry. ids are in ascending order.
func decodeRow(c *catalog.Collection, ids []uint32, key []byte, val string) ([]value.Value, error) {
	row := make([]value.Value, len(ids))
	keyVals, err := decodeKey(c, key)
	if err != nil {
		return nil, err
	}
	only := plainColumn(c)
	var rids []uint32
	var rtypes []value.Type
	var at []int
	for i, id := range ids {
		if k := slices.Index(c.PrimaryKey, id); k >= 0 {
			row[i] = keyVals[k]
			continue
		}
		if only != nil {
			row[i] = value.NewString(only.Type.Kind, val)
			continue
		}
		rids, rtypes, at = append(rids, id), append(rtypes, c.Column(id).Type), append(at, i)
	}
	if only == nil && len(rids) > 0 {
		vals := make([]value.Value, len(rids))
		if err := value.DecodeTuple([]byte(val), rids, rtypes, vals); err != nil {
			return nil, err
		}
		for i, v := range vals {
			row[at[i]] = v
		}
	}
	return row, nil
}

// decodeKey returns the values of the primary key's columns.
func decodeKey(c *catalog.Collection, key []byte) (vals []value.Value, err error) {
	vals = make([]value.Value, len(c.PrimaryKey))
	for i, id := range c.PrimaryKey {
		if vals[i], key, err = value.DecodeKey(c.KeyType(id), key, false, false); err != nil {
			return nil, err
		}
	}
	return vals, nil
}
