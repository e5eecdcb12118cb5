package kv

import (
	"context"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// backupLayout has the key, the value and the expiry time as shards store them, whatever columns the
// collection has.
var backupLayout = engine.Layout{
	IDs:   []uint32{backup.KeyColumn, backup.ValueColumn, backup.ExpiryColumn},
	Types: []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8)},
	Key:   []int{0},
}

// BackUp sends entries in key order.
func (Engine) BackUp(ctx context.Context, b *engine.Backup) error {
	scan := &plan.KVScan{Table: physical.TableOf(b.Coll), After: b.After}
	return b.SendOrdered(ctx, scan, &backupLayout, func(row []value.Value) []byte { return []byte(row[0].Str()) })
}

// Restore puts the entries that have not expired yet, with their remaining time to live.
func (Engine) Restore(_ context.Context, r *engine.Restore) error {
	c := r.Coll
	return backupLayout.Decode(r.Rows, func(row []value.Value, _ int) error {
		key := []byte(row[0].Str())
		keyValues, err := decodeKey(c, key)
		if err != nil {
			return err
		}
		op := &plan.KVPut{Table: physical.TableOf(c), Key: plan.Key{VShard: c.VShardOf(keyValues), Key: key}, Value: []byte(row[1].Str())}
		if expiry := row[2]; !expiry.IsNull() {
			if op.TTL = (expiry.Int() - r.Now) / 1000; op.TTL <= 0 {
				return nil
			}
		}
		r.Write(op)
		return nil
	})
}
