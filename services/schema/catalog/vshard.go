package catalog

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/sql/value"
)

// VShard returns the virtual shard of a row: xxhash64 over the collection's PlacementID (4 bytes,
// big-endian) and its encoded partition key, modulo VShards. The function must never change,
// because it determines where rows are stored.
func VShard(id ID, partitionKey []byte) uint16 {
	var d xxhash.Digest
	d.Reset()
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], uint32(id))
	d.Write(b[:])
	d.Write(partitionKey)
	return uint16(d.Sum64() % VShards)
}

// PlacementID returns the number with which the collection's rows are hashed. It starts as the
// collection's ID. PLACED WITH copies it from another collection, so that rows with equal partition
// keys share a vshard.
func (c *Collection) PlacementID() ID {
	if c.Placement != 0 {
		return c.Placement
	}
	return c.ID
}

// CanSharePlacement reports whether the collection can be on either side of PLACED WITH.
func (c *Collection) CanSharePlacement() bool {
	return c.Engine.Has(Reshapes) && c.View == nil && !c.HiddenKey && len(c.PrimaryKey) > 0
}

// KeepPlacement must be called before a collection gets a new ID in a rewrite or a restore. It makes
// sure that the rows stay with those of the collections that were placed with it.
func (c *Collection) KeepPlacement() {
	if c.CanSharePlacement() {
		c.Placement = c.PlacementID()
	}
}

// HiddenVShard returns the vshard that a hidden row ID embeds.
func HiddenVShard(rowID int64) uint16 { return uint16(rowID & (VShards - 1)) }

// EvenShards divides the vshards evenly among n shards, whose IDs start at 1. n is clamped to the
// range from 1 to VShards. Every shard gets the same replicas.
func EvenShards(n int, replicas ...string) []Shard {
	n = min(max(n, 1), VShards)
	shards := make([]Shard, n)
	for i := range shards {
		shards[i] = Shard{
			ID:       uint32(i + 1),
			First:    uint16(i * VShards / n),
			Last:     uint16((i+1)*VShards/n - 1),
			Epoch:    1,
			Replicas: append([]string(nil), replicas...),
		}
	}
	return shards
}

// AppendKey appends a row's encoded primary key. key holds the values of the PrimaryKey columns in
// order. Each value is encoded to sort ascending, with NULLs last.
func (c *Collection) AppendKey(dst []byte, key []value.Value) []byte {
	for _, v := range key {
		dst = value.AppendKey(dst, v, false, false)
	}
	return dst
}

// VShardOf returns the vshard of the row with the given primary key values, which are in the order of
// PrimaryKey. The vshard follows from the hash of the partition columns, or is embedded in a hidden
// row ID.
func (c *Collection) VShardOf(key []value.Value) uint16 {
	if c.HiddenKey {
		return HiddenVShard(key[0].Int())
	}
	var buf [64]byte
	if len(c.PartitionBy) == 0 {
		return VShard(c.PlacementID(), c.AppendKey(buf[:0], key))
	}
	enc := buf[:0]
	for _, column := range c.PartitionBy {
		for i, id := range c.PrimaryKey {
			if id == column {
				enc = value.AppendKey(enc, key[i], false, false)
			}
		}
	}
	return VShard(c.PlacementID(), enc)
}

// On reports whether a node has a replica of the shard.
func (s *Shard) On(node string) bool {
	for _, r := range s.Replicas {
		if r == node {
			return true
		}
	}
	return false
}
