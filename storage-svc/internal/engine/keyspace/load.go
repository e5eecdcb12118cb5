package keyspace

import (
	"bytes"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const (
	// hugeBytes is roughly the object size that takes a millisecond to load.
	hugeBytes = 256 << 10
	// maxBackgroundLoads is the number of huge objects that a Store loads concurrently in the background.
	maxBackgroundLoads = 2
)

// loadSlot creates a slot from a key's head. A missing key also gets a slot, because a command looks up
// its key several times.
func (t *table) loadSlot(hash uint32, key []byte) *slot {
	val, err := t.st.host.Applied(mvcc.AppendVersion(nil, t.appendHeadPrefix(nil, key), 0))
	if val == nil && err == nil {
		s := t.addSlot(hash, key)
		t.chargeStepMemory(t.updateSize(s))
		t.scheduleCleanup(s)
		return s
	}
	s := &slot{key: string(key), hash: hash, version: t.versionOf(hash)}
	if err == nil {
		err = t.fillSlot(s, val)
	}
	if err != nil {
		t.fail(err)
		return nil
	}
	s.flags |= s.countFlags() // the key is already included in the counts
	t.slots.add(s)
	t.chargeStepMemory(t.updateSize(s))
	return s
}

// fillSlot initializes an empty slot from the value of its head.
func (l layout) fillSlot(s *slot, val []byte) error {
	h, err := decodeHead(val)
	brief := h.dump != nil && (h.kind == object.KindString || len(h.dump) <= smallBytes)
	if err == nil && brief {
		s.Object, err = object.Decode(h.dump)
		s.Bytes = bytes.Clone(s.Bytes)
	}
	if err != nil {
		return l.corruptKeyError(s.key, err)
	}
	if s.flags |= present; brief && !isLargeObject(s.Items) {
		return nil
	}
	s.Object, s.kind = object.Object{Bytes: bytes.Clone(h.dump), Expires: h.expires}, h.kind
	if s.flags |= cold; h.dump == nil {
		s.flags |= large
	} else {
		s.flags |= packed
	}
	if h.size > hugeBytes || len(h.dump) > hugeBytes {
		s.flags |= huge
	}
	return nil
}

func (l layout) corruptKeyError(key string, err error) error {
	return dberr.Wrap(err, dberr.CodeOf(err), "key %q of keyspace %q cannot be read", key, l.desc.Name)
}

// flushIfNeeded flushes the write-behind buffer if necessary, so that iterators see all keys without a
// slot and the elements of cold slots.
func (t *table) flushIfNeeded() error {
	if !t.unwritten {
		return nil
	}
	err := t.st.writeBehind()
	t.unwritten = err != nil
	return err
}

// loadElements loads the elements of a cold slot.
func (t *table) loadElements(s *slot) error {
	if s.hasFlag(packed) {
		items, err := t.decodeElements(s.key, s.Bytes)
		if err == nil { // cap the charge, so that an object of any size can be read
			t.chargeStepMemory(min(t.setElements(s, items), t.st.memory.volumeLimit()/2))
		}
		return err
	}
	if err := t.flushIfNeeded(); err != nil {
		return err
	}
	items, err := t.readElements(t.ctx, t.st.host, s.key, s.kind)
	if err == nil {
		t.chargeStepMemory(t.setElements(s, items))
	}
	return err
}

func (t *table) setElements(s *slot, items object.Items) (grown int64) {
	if s.hasFlag(packed) {
		items.Follow(meter{t, len(s.key)})
	} else {
		items.Follow(t.newJournal(s))
	}
	s.Bytes, s.Items, s.flags = nil, items, s.flags&^(cold|huge)|used
	return t.updateSize(s)
}

// notYet is an error that stops a unit until the channel is closed.
type notYet chan struct{}

func (notYet) Error() string { return "the command has to wait" }

func (w notYet) await(ctx context.Context) error {
	select {
	case <-w:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// loadInBackground loads the elements of a slot in the background, so that other commands can proceed. If
// it fails, the waiting request repeats the load within its own step.
func (t *table) loadInBackground(s *slot) notYet {
	if done := t.loading[s]; done != nil {
		return done
	}
	st, done := t.st, make(chan struct{})
	t.loading[s] = done
	at, kind, dump, version := t.layout, s.kind, s.Bytes, s.version
	st.tasks.Go(func() {
		defer close(done)
		st.loads <- struct{}{}
		defer func() { <-st.loads }()
		var items object.Items
		var err error
		if dump != nil {
			items, err = at.decodeElements(s.key, dump)
		} else if err = st.host.WriteBehind(t.ctx); err == nil {
			items, err = at.readElements(t.ctx, st.host, s.key, kind)
		}
		st.mu.Lock()
		defer st.mu.Unlock()
		delete(t.loading, s)
		if err == nil && s.hasFlag(cold) && s.version == version && t.slots.get(s.hash, []byte(s.key)) == s {
			t.setElements(s, items)
		}
	})
	return done
}

func (l layout) decodeElements(key string, dump []byte) (object.Items, error) {
	o, err := object.Decode(dump)
	if err != nil {
		return nil, l.corruptKeyError(key, err)
	}
	return o.Items, nil
}

func (l layout) readElements(ctx context.Context, host engine.Host, key string, kind object.Kind) (object.Items, error) {
	prefix, items := l.elementPrefix(key), object.New(kind)
	it, err := host.Iterate(prefixBounds(prefix))
	if err != nil {
		return nil, err
	}
	err = forEachEntry(it, func(at, val []byte) (bool, error) {
		if err := mvcc.CheckValue(val); err != nil {
			return false, err
		}
		return ctx.Err() == nil, items.Add(at[len(prefix):], mvcc.Version{Value: val}.Payload())
	})
	switch {
	case ctx.Err() != nil:
		return nil, engine.ErrStopped
	case err == nil && items.Empty():
		err = object.ErrCorrupt
	}
	if err != nil {
		return nil, l.corruptKeyError(key, err)
	}
	return items, nil
}

// forEachEntry calls f with each prefix and value of an iterator until f returns false, and then closes the
// iterator.
func forEachEntry(it *pebble.Iterator, f func(prefix, val []byte) (more bool, err error)) (err error) {
	defer func() { err = errors.Join(err, it.Close()) }()
	for more := it.First(); more; more = more && it.Next() {
		val, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		prefix, _, ok := mvcc.Parse(it.Key())
		if !ok {
			return object.ErrCorrupt
		}
		if more, err = f(prefix, val); err != nil {
			return err
		}
	}
	return nil
}
