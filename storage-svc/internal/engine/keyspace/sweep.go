package keyspace

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/redis/keyspace/object"
)

// listed is a key that exists, although it may have expired.
type listed struct {
	hash    uint32
	key     string
	kind    object.Kind
	expires int64
}

func (a listed) compare(b listed) int {
	return cmp.Or(cmp.Compare(a.hash, b.hash), strings.Compare(a.key, b.key))
}

// maxListed limits the number of keys that one call of list examines.
const maxListed = 1 << 14

// list returns about count keys, unordered: all keys whose hash is in [from, end). For lent keys it
// returns the committed state.
func (t *table) list(from uint32, count int) (keys []listed, end uint64, err error) {
	t.st.readVersion = t.st.version
	count, end = min(max(count, 1), maxListed), hashes
	if !t.whole {
		if keys, end, err = t.listStored(from, count); err != nil {
			return nil, 0, err
		}
	}
	var near []*slot
	at := uint64(from)
	for seen := 0; at < end && seen < count; {
		near, at = t.slots.appendBucketSlots(near[:0], uint32(at))
		for _, s := range near {
			if s.hasFlag(lent) {
				if _, err := t.reloadLent(s, true); err != nil {
					return nil, 0, err
				}
			}
			if s.hasFlag(present) {
				keys, seen = append(keys, listed{s.hash, s.key, s.kindOf(), s.Expires}), seen+1
			}
		}
	}
	end = min(end, at)
	return slices.DeleteFunc(keys, func(k listed) bool { return uint64(k.hash) >= end }), end, nil
}

// listStored is like list, but returns only the keys that have no slot.
func (t *table) listStored(from uint32, count int) (keys []listed, end uint64, err error) {
	if err := t.flushIfNeeded(); err != nil {
		return nil, 0, err
	}
	it, err := t.st.host.Iterate(t.headBounds(from))
	if err != nil {
		return nil, 0, err
	}
	end, last := hashes, from
	err = forEachEntry(it, func(prefix, val []byte) (bool, error) {
		hash, key, err := keyOf(prefix)
		if count--; err != nil || count < 0 && hash != last {
			end = uint64(hash)
			return false, err
		}
		if last = hash; t.slots.get(hash, key) != nil {
			return true, nil
		}
		h, err := decodeHead(val)
		keys = append(keys, listed{hash, string(key), h.kind, h.expires})
		return true, err
	})
	return keys, end, err
}

// deleteIfExpired reports whether a listed key has expired, and deletes it if so.
func (t *table) deleteIfExpired(k listed) bool {
	if k.expires == 0 || k.expires >= t.Now() {
		return false
	}
	t.recordRead(t.lookup([]byte(k.key)))
	return true
}

func (t *table) Scan(cursor uint32, count int, visit func(key []byte, k object.Kind)) uint32 {
	if !t.checkNoPrepared() || cursor == 0 && !t.peekAll() { // KEYS starts at cursor 0
		return 0
	}
	var key []byte
	at := uint64(cursor)
	for count = max(count, 1); count > 0 && at < hashes && t.st.err == nil; count -= maxListed {
		keys, end, err := t.list(uint32(at), count)
		if at = end; err != nil {
			t.fail(err)
		}
		for _, k := range keys {
			if !t.deleteIfExpired(k) {
				key = append(key[:0], k.key...)
				visit(key, k.kind)
			}
		}
	}
	if t.st.err != nil {
		return 0
	}
	return uint32(at)
}

func (t *table) CountKeys() (keys, expiring int64) {
	switch {
	case t.counted:
	case t.walk.err != nil:
		t.fail(t.walk.err)
	default:
		t.fail(t.walk.done)
	}
	if !t.checkNoPrepared() || !t.peekAll() {
		return 0, 0
	}
	t.st.readVersion = t.st.version
	return t.keys, t.expiring
}

// peekAll reads a consistent snapshot of the lent keys, which is used for the rest of the unit.
// Commits do not run as steps and may happen between two reads, so it rereads the keys until none
// has changed. This terminates because no transaction can fetch a key in the meantime.
func (t *table) peekAll() bool {
	for again := false; !t.st.peeked; again = true {
		same := again
		for s := range t.lent {
			was, kind, expires := s.hasFlag(present), s.kindOf(), s.Expires
			held, err := t.reloadLent(s, true)
			if err != nil {
				t.fail(err)
				return false
			}
			same = same && held && was == s.hasFlag(present) && kind == s.kindOf() && expires == s.Expires
		}
		t.st.peeked = same
	}
	return true
}

// Flush aborts the transactions that have locked keys, because their writes would be based on
// deleted data.
func (t *table) Flush() {
	st := t.st
	if len(t.lent) > 0 && st.err == nil && st.host.Undecided(t.desc.ID, true) {
		t.fail(errUndecided)
	}
	if st.err != nil {
		return
	}
	st.changes++
	if t.whole && t.keys == 0 && len(t.lent) == 0 { // skip an empty keyspace: test suites flush often, and range tombstones slow down reads
		st.readVersion = st.version
		return
	}
	clear(st.dirty)
	st.dirty, st.wrote, st.flushed = st.dirty[:0], true, true
	st.host.Discard()
	st.host.DeleteRange(t.allBounds())
	t.discardSlots()
	t.whole, t.warming, t.counted = true, false, true
	t.wakeAll()
}
