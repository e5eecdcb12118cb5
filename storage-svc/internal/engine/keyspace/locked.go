package keyspace

import (
	"cmp"
	"context"
	"errors"
	"math"

	"github.com/cespare/xxhash/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// A transaction writes heads like rows, bypassing the in-memory table. So before it reads a key
// that it has locked, the key is packed into its head and its slot is marked as lent. A command
// that finds a lent slot checks whether the lock is still held, and reloads the head once it is
// not.

// FetchLocked yields the rows for keys that a transaction has locked, and marks them as lent. own
// holds the transaction's uncommitted writes.
func (st *Store) FetchLocked(ctx context.Context, c *catalog.Collection, op *plan.KeyspaceLend, own Own, propose Propose, yield Yield) error {
	left := cmp.Or(op.Limit, math.MaxInt64)
	return st.readKeys(ctx, c, op.Keys, propose, yield, func(t *table, key []byte, out *rows) {
		s := t.lookup(key)
		if s == nil && st.err == nil {
			s = t.addSlot(keyspace.Hash(c, key), key)
		}
		if s == nil {
			return
		}
		digest := uint64(0)
		defer func() {
			if _, waits := st.err.(notYet); st.err == nil || !waits && !s.hasFlag(large) { // otherwise the transaction has not read the key
				t.markLent(s, digest)
			}
		}()
		if s.hasFlag(lent) {
			if _, err := t.reloadLent(s, true); err != nil {
				t.fail(err)
				return
			}
			t.takeBack(s)
		}
		if !s.hasFlag(packed) { // the transaction may have read a packed key before, so it must stay lent and cannot be loaded in the background
			t.Expect(key)
		}
		if t.recordRead(s) == nil {
			return
		}
		size, err := t.checkLendable(s, left)
		if err != nil {
			t.fail(err)
			return
		}
		o := t.loadObject(s)
		if left -= size; st.err != nil {
			return
		}
		if out.addOwn(t, own, key, s.version, false, true) {
			t.pack(s)
			return
		}
		out.add(t, key, o, s.version, false)
		digest = t.pack(s)
	})
}

// checkLendable returns a close lower bound for the size of a key and its dump. It fails if that exceeds
// left, or if the object cannot be packed.
func (t *table) checkLendable(s *slot, left int64) (size int64, _ error) {
	st := t.st
	if s.hasFlag(large) && t.loadObject(s) == nil {
		return 0, st.err
	}
	if size = int64(len(s.key) + len(s.Bytes)); s.Items != nil {
		size += measureItems(s.Items, 2, min(left, st.memory.entryLimit()))
	}
	switch most := st.memory.entryLimit(); {
	case size > left:
		return 0, dberr.New(dberr.ProgramLimitExceeded, "the keys of keyspace %q exceed the transaction's size limit", t.desc.Name)
	case !s.hasFlag(large):
	case max(size, int64(s.Items.Size())) > most:
		return 0, dberr.New(dberr.ProgramLimitExceeded, "key %.100q of keyspace %q is larger than the %d MiB that a transaction can lock", s.key, t.desc.Name, most>>20).
			WithHint("Use Redis commands for this key, such as DEL.")
	case size > pieceBytes: // smaller objects are packed even on a full disk, because DELETE starts this way
		if err := st.host.Space(); err != nil {
			return 0, dberr.Wrap(err, dberr.CodeOf(err), "key %.100q of keyspace %q cannot be locked", s.key, t.desc.Name).
				WithHint("The Redis command DEL does not need disk space.")
		}
	}
	return size, nil
}

// pack stores a whole object in its head and returns the digest of the dump.
func (t *table) pack(s *slot) uint64 {
	st := t.st
	if s.hasFlag(large) {
		t.dropElements(s)
		s.flags |= packed
		t.markChanged(s)
	}
	if s.hasFlag(dirty) {
		t.writeHead(s)
		s.flags &^= dirty
	}
	if st.val = st.val[:0]; s.hasFlag(present) {
		st.val = s.Append(st.val)
	}
	return digestOf(st.val)
}

// BeforeWrite must be called before a transaction writes keys, which must be lent. The keys then
// count as changed for WATCH, whatever is written.
func (st *Store) BeforeWrite(ctx context.Context, c *catalog.Collection, keys plan.Keys, propose Propose) error {
	return st.runStep(ctx, c, propose, func(t *table) error {
		for _, k := range keys {
			s := t.slots.get(keyspace.Hash(c, k.Key), k.Key)
			if s == nil || !s.hasFlag(lent) {
				return dberr.New(dberr.SerializationFailure, "could not serialize access: transaction lost its key locks in keyspace %q", c.Name)
			}
			t.lent[s] = 0
		}
		return nil
	})
}

// digestOf returns a hash of a dump that is never 0.
func digestOf(dump []byte) uint64 { return xxhash.Sum64(dump) | 1 }

// markLent discards a slot's contents and marks it as lent. The key counts as changed unless it has the
// same digest when it is reloaded.
func (t *table) markLent(s *slot, digest uint64) {
	if s.Items != nil {
		s.Items.Follow(nil)
	}
	s.clear()
	s.flags, s.due, t.lent[s] = s.flags|lent|modified, 0, digest
	t.updateSize(s)
	t.st.scheduleMaintenance()
}

// reloadLent reloads the head of a lent key, and clears the lent flag if the lock was released. While
// the lock is held it reads the committed value only if peek is set.
func (t *table) reloadLent(s *slot, peek bool) (held bool, err error) {
	if t.st.peeked {
		return true, nil
	}
	st, prefix := t.st, t.appendHeadPrefix(nil, []byte(s.key))
	held, pending := st.host.LockState(prefix)
	if held && !peek {
		return true, nil
	}
	if pending || st.inFlight(s.version) {
		if err := st.awaitApplied(); err != nil {
			return held, err
		}
	}
	val, err := st.host.Applied(mvcc.AppendVersion(nil, prefix, 0))
	var dump []byte
	if s.clear(); err == nil && val != nil {
		if err = t.fillSlot(s, val); err == nil {
			dump = mvcc.Version{Value: val}.Payload()
		}
	}
	if err != nil {
		return held, err
	}
	if digestOf(dump) != t.lent[s] {
		st.version++
		s.version = st.version
	}
	t.unwritten = t.unwritten || s.hasFlag(cold)
	t.updateKeyCounts(s)
	if t.chargeStepMemory(t.updateSize(s)); !held {
		t.takeBack(s)
	}
	return held, nil
}

func (t *table) takeBack(s *slot) {
	s.flags &^= lent
	delete(t.lent, s)
	t.scheduleCleanup(s)
	if t.waitQueues[s.key] != nil {
		t.recheck[s.key] = struct{}{}
	}
}

// errUndecided stops a unit that covers all keys until the transactions that have prepared any of
// them are resolved.
var errUndecided = errors.New("the command has to wait for transactions")

// checkNoPrepared fails the unit if a prepared transaction is unresolved, because its client may
// already have seen it commit.
func (t *table) checkNoPrepared() bool {
	if st := t.st; len(t.lent) > 0 && !st.awaited && st.host.Undecided(t.desc.ID, false) {
		t.fail(errUndecided)
	}
	return t.st.err == nil
}

// recallPortion is the number of lent keys that one step checks.
const recallPortion = 1000

// reloadSomeLent reloads lent keys whose transactions have ended, and reports whether there may be
// more.
func (t *table) reloadSomeLent() (more bool) {
	asked, before := 0, len(t.lent)
	for s := range t.lent {
		_, _ = t.reloadLent(s, false) // a read error is reported when the key is next used
		if asked++; asked == recallPortion {
			return len(t.lent) < before
		}
	}
	return false
}
