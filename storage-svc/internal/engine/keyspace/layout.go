package keyspace

import (
	"bytes"
	"encoding/binary"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/keyspace"
	"nodedb.internal/services/keyspace/object"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const (
	// An object becomes large with more elements, or more bytes of memory, and stays so.
	smallElements = 128
	smallBytes    = 8 << 10

	largeMark = 0xff
)

// layout says where a keyspace lies in a shard. What it returns are prefixes (see package mvcc).
type layout struct {
	shard uint32
	desc  *catalog.Collection
}

// position appends the prefix with which the heads of a hash begin.
func (l layout) position(dst []byte, hash uint32) []byte {
	return binary.BigEndian.AppendUint32(mvcc.AppendHeader(dst, l.shard, l.desc.ID, mvcc.Heads), hash)
}

func (l layout) head(dst, key []byte) []byte {
	return append(l.position(dst, keyspace.Hash(l.desc, key)), key...)
}

// keyOf takes the prefix of a head apart.
func keyOf(prefix []byte) (hash uint32, key []byte, err error) {
	at := mvcc.UserKey(prefix)
	if len(at) < 4 {
		return 0, nil, object.ErrDamaged
	}
	return binary.BigEndian.Uint32(at), at[4:], nil
}

// heads returns the bounds, as keys, of the heads from a hash on.
func (l layout) heads(from uint32) (lower, upper []byte) {
	return mvcc.AppendBare(nil, l.position(nil, from)), mvcc.AppendBare(nil, mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Heads+1))
}

// all returns the bounds, as keys, of heads and elements.
func (l layout) all() (lower, upper []byte) {
	lower, _ = l.heads(0)
	return lower, mvcc.AppendBare(nil, mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Elements+1))
}

// elements returns what the prefixes of a key's elements begin with.
func (l layout) elements(key string) []byte {
	return append(binary.BigEndian.AppendUint32(mvcc.AppendHeader(nil, l.shard, l.desc.ID, mvcc.Elements), uint32(len(key))), key...)
}

// bounds returns those, as keys, of all that begins with a prefix.
func bounds(prefix []byte) (lower, upper []byte) {
	upper = bytes.Clone(prefix)
	for upper[len(upper)-1] == 0xff {
		upper = upper[:len(upper)-1]
	}
	upper[len(upper)-1]++
	return mvcc.AppendBare(bytes.Clone(prefix), nil), mvcc.AppendBare(upper, nil)
}

// head is the value of a head, taken apart.
type head struct {
	kind    object.Kind
	expires int64
	dump    []byte // of a small object
	size    uint64 // of a large one, in memory
}

func decodeHead(val []byte) (h head, err error) {
	if err := mvcc.CheckValue(val); err != nil {
		return h, err
	}
	payload := mvcc.Version{Value: val}.Payload()
	if len(payload) > 0 && payload[0] == largeMark {
		var n int
		if h.size, n = binary.Uvarint(payload[1:]); n <= 0 {
			return h, object.ErrDamaged
		}
		payload = payload[1+n:]
	} else {
		h.dump = payload
	}
	if h.kind, h.expires, _, err = object.Head(payload); err == nil && h.dump == nil && h.kind == object.KindString {
		err = object.ErrDamaged
	}
	return h, err
}

// journal writes the changes of a large object's elements.
type journal struct {
	t      *table
	prefix []byte
	vshard uint16
}

func (t *table) journal(s *slot) *journal {
	return &journal{t, t.elements(s.key), keyspace.VShard(t.desc, []byte(s.key))}
}

func (j *journal) key(name []byte) []byte {
	j.t.st.key = mvcc.AppendVersion(append(append(j.t.st.key[:0], j.prefix...), name...), nil, 0)
	return j.t.st.key
}

func (j *journal) Set(name, value []byte) {
	j.t.st.val = mvcc.AppendValue(j.t.st.val[:0], j.vshard, value)
	j.t.st.host.Set(j.key(name), j.t.st.val)
	j.t.spendWriting(int64(len(j.t.st.key) + len(value)))
}

func (j *journal) Delete(name []byte) {
	j.t.st.host.Delete(j.key(name))
	j.t.spendWriting(int64(len(j.t.st.key)))
}

// fewElements is how many are deleted one by one: a range costs every later read of the store something.
const fewElements = 1024

// dropElements removes those of an object that is large no more.
func (t *table) dropElements(s *slot) {
	if !s.is(large) {
		return
	}
	s.flags &^= large
	if s.Items != nil {
		s.Items.Follow(nil)
	}
	if s.Items == nil || s.Items.Elements() > fewElements {
		t.st.host.DeleteRange(bounds(t.elements(s.key)))
		return
	}
	j := t.journal(s)
	for name := range s.Items.Each {
		j.Delete(name)
	}
}

// write adds a slot that has changed to the entry.
func (t *table) write(s *slot) {
	if s.Items != nil && !s.is(large) && (s.Items.Elements() > smallElements || s.Items.Size() > smallBytes) {
		j := t.journal(s)
		for name, value := range s.Items.Each {
			j.Set(name, value)
		}
		s.Items.Follow(j)
		s.flags |= large
	}
	t.writeHead(s)
}

func (t *table) writeHead(s *slot) {
	st := t.st
	st.key = append(t.position(st.key[:0], s.hash), s.key...)
	vshard := keyspace.VShard(t.desc, st.key[len(st.key)-len(s.key):])
	if st.key = mvcc.AppendVersion(st.key, nil, 0); !s.is(there) {
		st.host.Delete(st.key)
		return
	}
	if st.val = mvcc.AppendValue(st.val[:0], vshard, nil); s.is(large) {
		st.val = binary.AppendUvarint(append(st.val, largeMark), uint64(s.Items.Size()))
		st.val = object.AppendHead(st.val, s.Kind(), s.Expires)
	} else {
		st.val = s.Append(st.val)
	}
	st.host.Set(st.key, st.val)
}
