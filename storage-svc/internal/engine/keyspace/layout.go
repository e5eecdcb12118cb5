package keyspace

import (
	"bytes"
	"encoding/binary"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const (
	// An object becomes large when it exceeds either limit, the number of elements or the bytes of
	// memory, and then stays large.
	smallElements = 128
	smallBytes    = 8 << 10

	largeMark = 0xff
)

// layout computes the storage keys of a keyspace in a shard. Unless noted, its methods return
// prefixes (see package mvcc).
type layout struct {
	shard uint32
	desc  *catalog.Collection
}

// appendHashPrefix appends the prefix that all heads with the given hash share.
func (l layout) appendHashPrefix(dst []byte, hash uint32) []byte {
	return binary.BigEndian.AppendUint32(mvcc.AppendHeader(dst, l.shard, l.desc.ID, mvcc.Heads), hash)
}

func (l layout) appendHeadPrefix(dst, key []byte) []byte {
	return append(l.appendHashPrefix(dst, keyspace.Hash(l.desc, key)), key...)
}

// keyOf splits the prefix of a head into hash and key.
func keyOf(prefix []byte) (hash uint32, key []byte, err error) {
	at := mvcc.UserKey(prefix)
	if len(at) < 4 {
		return 0, nil, object.ErrCorrupt
	}
	return binary.BigEndian.Uint32(at), at[4:], nil
}

// headBounds returns iterator bounds (full keys) for the heads starting at a hash.
func (l layout) headBounds(from uint32) (lower, upper []byte) {
	return mvcc.AppendBare(nil, l.appendHashPrefix(nil, from)), mvcc.AppendBare(nil, mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Heads+1))
}

// allBounds returns iterator bounds (full keys) for all heads and elements.
func (l layout) allBounds() (lower, upper []byte) {
	lower, _ = l.headBounds(0)
	return lower, mvcc.AppendBare(nil, mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Elements+1))
}

// elementPrefix returns the prefix that all elements of a key share.
func (l layout) elementPrefix(key string) []byte {
	return append(binary.BigEndian.AppendUint32(mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Elements), uint32(len(key))), key...)
}

// prefixBounds returns iterator bounds (full keys) for everything that starts with prefix.
func prefixBounds(prefix []byte) (lower, upper []byte) {
	upper = bytes.Clone(prefix)
	for upper[len(upper)-1] == 0xff {
		upper = upper[:len(upper)-1]
	}
	upper[len(upper)-1]++
	return mvcc.AppendBare(bytes.Clone(prefix), nil), mvcc.AppendBare(upper, nil)
}

// head is the decoded value of a head.
type head struct {
	kind    object.Kind
	expires int64
	dump    []byte // set for a small or packed object
	size    uint64 // memory size of a large object
}

func decodeHead(val []byte) (h head, err error) {
	if err := mvcc.CheckValue(val); err != nil {
		return h, err
	}
	payload := mvcc.Version{Value: val}.Payload()
	if len(payload) > 0 && payload[0] == largeMark {
		var n int
		if h.size, n = binary.Uvarint(payload[1:]); n <= 0 {
			return h, object.ErrCorrupt
		}
		payload = payload[1+n:]
	} else {
		h.dump = payload
	}
	if h.kind, h.expires, _, err = object.Head(payload); err == nil && h.dump == nil && h.kind == object.KindString {
		err = object.ErrCorrupt
	}
	return h, err
}

// isLargeObject reports whether an object is big enough to be stored as separate elements.
func isLargeObject(items object.Items) bool {
	return items != nil && (items.Elements() > smallElements || items.Size() > smallBytes)
}

// measureItems returns the total size of the elements' names and values, plus each bytes per element. It
// stops once the total exceeds most.
func measureItems(items object.Items, each int, most int64) (n int64) {
	for name, value := range items.Each {
		if n += int64(each + len(name) + len(value)); n > most {
			break
		}
	}
	return n
}

// journal writes the changes to a large object's elements. Once the step has exceeded its write
// limit, the journal only counts bytes: the unit will be rolled back, but its current command runs
// to completion.
type journal struct {
	t      *table
	prefix []byte
	vshard uint16
}

func (t *table) newJournal(s *slot) *journal {
	return &journal{t, t.elementPrefix(s.key), keyspace.VShard(t.desc, []byte(s.key))}
}

func (j *journal) Set(name, value []byte) {
	if j.t.spendWriting(int64(len(j.prefix) + len(name) + len(value))) {
		j.set(name, value)
	}
}

func (j *journal) Delete(name []byte) {
	if j.t.spendWriting(int64(len(j.prefix) + len(name))) {
		j.t.st.host.Delete(j.key(name))
	}
}

func (j *journal) key(name []byte) []byte {
	j.t.st.key = mvcc.AppendVersion(append(append(j.t.st.key[:0], j.prefix...), name...), nil, 0)
	return j.t.st.key
}

func (j *journal) set(name, value []byte) {
	j.t.st.val = mvcc.AppendValue(j.t.st.val[:0], j.vshard, value)
	j.t.st.host.Set(j.key(name), j.t.st.val)
}

// meter counts the growth of an object that is bulky but not yet stored as elements. Its elements
// are written at the end of the step, when no unit can fail any more, so they must be charged in
// advance. Each stored element repeats the key.
type meter struct {
	t   *table
	key int
}

func (m meter) Set(name, value []byte) { m.t.spendWriting(int64(m.key + len(name) + len(value))) }
func (m meter) Delete([]byte)          {}

// fewElements is the maximum number of elements that are deleted individually, because a range
// tombstone slows down later reads.
const fewElements = 1024

// dropElements deletes the stored elements of a large object. It ignores the step's write limit,
// because the removal of an expired key is never rolled back.
func (t *table) dropElements(s *slot) {
	if !s.hasFlag(large) {
		return
	}
	s.flags &^= large
	if s.Items != nil {
		s.Items.Follow(nil)
	}
	st := t.st
	if s.Items == nil || s.Items.Elements() > fewElements || s.repeatedKeyBytes()+int64(s.Items.Size()) > st.memory.entryLimit()/32 {
		st.host.DeleteRange(prefixBounds(t.elementPrefix(s.key)))
		return
	}
	j := t.newJournal(s)
	for name := range s.Items.Each {
		st.host.Delete(j.key(name))
		t.spendWriting(int64(len(st.key)))
	}
}

// repeatedKeyBytes returns the total size of the copies of the key in an object's stored elements.
func (s *slot) repeatedKeyBytes() int64 { return int64(s.Items.Elements()) * int64(len(s.key)) }

// staysPacked reports whether the elements of a packed object are too big for any step to write
// separately.
func (t *table) staysPacked(s *slot) bool {
	return s.hasFlag(packed) && s.Items != nil && s.repeatedKeyBytes() > t.st.memory.entryLimit()
}

// writeSlot adds a modified slot to the log entry. No unit was charged for the elements of a packed
// object, so it is unpacked only if the step is still within its write limit.
func (t *table) writeSlot(s *slot) {
	switch st := t.st; {
	case s.hasFlag(large):
	case !isLargeObject(s.Items):
		if s.hasFlag(packed | metered) {
			s.Items.Follow(nil)
			s.flags &^= packed | metered
		}
	case !s.hasFlag(packed):
		t.unpack(s)
	case st.writing <= st.memory.entryLimit() && !t.staysPacked(s):
		st.writing += t.unpack(s)
	}
	t.writeHead(s)
}

// unpack stores an object as separate elements and returns their size in bytes.
func (t *table) unpack(s *slot) (n int64) {
	j := t.newJournal(s)
	for name, value := range s.Items.Each {
		j.set(name, value)
		n += int64(len(t.st.key) + len(t.st.val))
	}
	s.Items.Follow(j)
	s.flags = s.flags&^(packed|metered) | large
	return n
}

func (t *table) writeHead(s *slot) {
	st := t.st
	st.key = append(t.appendHashPrefix(st.key[:0], s.hash), s.key...)
	vshard := keyspace.VShard(t.desc, st.key[len(st.key)-len(s.key):])
	if st.key = mvcc.AppendVersion(st.key, nil, 0); !s.hasFlag(present) {
		st.host.Delete(st.key)
		return
	}
	if st.val = mvcc.AppendValue(st.val[:0], vshard, nil); s.hasFlag(large) {
		st.val = binary.AppendUvarint(append(st.val, largeMark), uint64(s.Items.Size()))
		st.val = object.AppendHead(st.val, s.Kind(), s.Expires)
	} else {
		st.val = s.Append(st.val)
	}
	st.host.Set(st.key, st.val)
}
