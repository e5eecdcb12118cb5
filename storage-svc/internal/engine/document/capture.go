package document

import (
	"bytes"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// capturer writes the change records of one statement on a captured table. It has its own scratch
// space, so that the writers of other tables do not grow.
type capturer struct {
	table *Table
	shard uint32
	ctx   *expr.Ctx

	old, next []value.Value
	row       index.Row
	key       []byte
}

// newCapturer returns nil if the table's changes are not captured. The rows that a rewrite copies
// into a new collection are not changes.
func (t *Table) newCapturer(shard uint32, c *expr.Ctx) *capturer {
	if t.desc.Log == 0 || t.desc.Life == catalog.Building {
		return nil
	}
	return &capturer{table: t, shard: shard, ctx: c}
}

// image is the state of a row before or after a write.
type image struct {
	exists bool
	tuple  []byte
}

// imageOf returns the image of a live version, or that of a missing row if v is nil.
func imageOf(v *mvcc.Version) image {
	if v == nil {
		return image{}
	}
	return image{true, v.Payload()}
}

// writeRecord writes the transaction's net change of a row. If the transaction has already changed the
// row, the new record replaces the earlier one and keeps its before image. It must be called after
// the last step of the write that can wait for a lock, because such a write is evaluated again.
func (c *capturer) writeRecord(tx engine.Tx, pk []byte, vshard uint16, before, after image) error {
	desc := c.table.desc
	prefix := mvcc.NewChangePrefix(c.shard, desc.Log, 0, desc.ID, pk)
	earlier, found, err := tx.Own(prefix)
	if err != nil {
		return err
	}
	if found {
		if before, err = firstImage(earlier); err != nil {
			return err
		}
	}
	if !before.exists && !after.exists {
		tx.Put(prefix, mvcc.AppendTombstone(nil, vshard))
		return nil
	}
	body := change.Body{Depth: tx.TriggerDepth(), Version: desc.Version, Before: before.tuple, After: after.tuple}
	if body.Class, err = c.classify(pk, vshard, before, after); err != nil {
		return err
	}
	if !after.exists {
		after = before // The partition key is the same in both images.
	}
	if body.Hash, err = c.hashPartitionKey(pk, after.tuple); err != nil {
		return err
	}
	tx.Put(prefix, mvcc.NewChangeValue(vshard, &body))
	return nil
}

// firstImage returns the row as it was before the transaction, given the transaction's earlier record. A
// tombstone stands for an insert that a delete has undone.
func firstImage(record mvcc.Version) (image, error) {
	if !record.Exists() {
		return image{}, nil
	}
	body, err := change.DecodeBody(record.Payload())
	return image{body.HasBefore(), body.Before}, err
}

// classify returns the class of a change, in which at least one image exists.
func (c *capturer) classify(pk []byte, vshard uint16, before, after image) (class change.Class, err error) {
	switch {
	case !before.exists:
		return change.Insert, nil
	case !after.exists:
		return change.Delete, nil
	}
	decoded := false
	for _, x := range c.table.indexes {
		if !x.Desc.Unique {
			continue
		}
		if !decoded {
			if c.old, err = c.table.decode(c.old, before.tuple); err != nil {
				return 0, err
			}
			if c.next, err = c.table.decode(c.next, after.tuple); err != nil {
				return 0, err
			}
			decoded = true
		}
		from, err := c.uniqueKey(x, c.old, pk, vshard)
		if err != nil {
			return 0, err
		}
		to, err := c.uniqueKey(x, c.next, pk, vshard)
		if err != nil || !bytes.Equal(from, to) {
			return change.KeyUpdate, err
		}
	}
	return change.Update, nil
}

// uniqueKey returns a row's key in a unique index, or nil if it has none.
func (c *capturer) uniqueKey(x *index.Index, vals []value.Value, pk []byte, vshard uint16) ([]byte, error) {
	c.row.Set(vals, vshard, pk)
	_, key, _, err := x.UniqueKey(c.ctx, &c.row)
	if isDataException(err) { // As in updateIndexEntries, the row has no key then.
		return nil, nil
	}
	return key, err
}

// hashPartitionKey returns change.Body.Hash for a row.
func (c *capturer) hashPartitionKey(pk, tuple []byte) (hash uint32, err error) {
	t := c.table
	if len(t.desc.PartitionBy) == 0 {
		return uint32(xxhash.Sum64(pk)), nil
	}
	if c.next, err = t.decode(c.next, tuple); err != nil {
		return 0, err
	}
	c.key = c.key[:0]
	for _, column := range t.desc.PartitionBy {
		c.key = value.AppendKey(c.key, c.next[t.columnPosition(column)], false, false)
	}
	return uint32(xxhash.Sum64(c.key)), nil
}
