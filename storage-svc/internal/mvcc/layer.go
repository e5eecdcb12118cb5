package mvcc

import (
	"bytes"
	"slices"
	"sync"

	"nodedb.internal/services/schema/catalog"
)

// Layer is a set of versions in memory, at most one a prefix, that lies over
// what Pebble holds. A Layer is safe for concurrent use; a nil Layer is empty.
type Layer struct {
	mu     sync.RWMutex // guards all below
	tables map[tableID]map[string]Version
	bytes  int
}

// Put sets the version at a prefix. The layer keeps v.Value.
func (l *Layer) Put(prefix []byte, v Version) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tables == nil {
		l.tables = map[tableID]map[string]Version{}
	}
	id := tableOf(prefix)
	t := l.tables[id]
	if t == nil {
		t = map[string]Version{}
		l.tables[id] = t
	}
	if old, ok := t[string(prefix)]; ok {
		l.bytes -= len(old.Value)
	} else {
		l.bytes += len(prefix) + layerOverhead
	}
	l.bytes += len(v.Value)
	t[string(prefix)] = v
}

// layerOverhead is about what a map entry costs beside its key and value.
const layerOverhead = 96

// Get returns the version at a prefix.
func (l *Layer) Get(prefix []byte) (Version, bool) {
	if l == nil {
		return Version{}, false
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.tables) == 0 {
		return Version{}, false
	}
	v, ok := l.tables[tableOf(prefix)][string(prefix)]
	return v, ok
}

// Delete removes the version at a prefix.
func (l *Layer) Delete(prefix []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delete(prefix)
}

func (l *Layer) delete(prefix []byte) {
	id := tableOf(prefix)
	t := l.tables[id]
	if old, ok := t[string(prefix)]; ok {
		l.bytes -= len(old.Value) + len(prefix) + layerOverhead
		delete(t, string(prefix))
		if len(t) == 0 {
			delete(l.tables, id)
		}
	}
}

// DeleteNumber removes the version at a prefix if entry number wrote it.
func (l *Layer) DeleteNumber(prefix []byte, number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v, ok := l.tables[tableOf(prefix)][string(prefix)]; ok && v.Number == number {
		l.delete(prefix)
	}
}

// Clear empties the layer.
func (l *Layer) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tables, l.bytes = nil, 0
}

// Empty reports a layer that holds nothing.
func (l *Layer) Empty() bool {
	if l == nil {
		return true
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.tables) == 0
}

// Touches reports whether the layer holds something of a collection's rows. As
// every write of an entry comes with one of its row, that is the collection.
func (l *Layer) Touches(coll catalog.ID) bool {
	if l == nil {
		return false
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.tables[tableOf(AppendHeader(make([]byte, 0, headerLen), 0, coll, 0))]) > 0
}

// Bytes returns about the memory in use.
func (l *Layer) Bytes() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes
}

// Each calls f for every version, in no order. f must not change the layer.
func (l *Layer) Each(f func(prefix string, v Version)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, t := range l.tables {
		for p, v := range t {
			f(p, v)
		}
	}
}

// item is a version of a layer with its prefix, for ordered walks.
type item struct {
	prefix  []byte
	version Version
}

// Range returns the versions of [lower, upper), which lie in one index, in
// order.
func (l *Layer) Range(lower, upper []byte) []item {
	if l == nil {
		return nil
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	var items []item
	for p, v := range l.tables[tableOf(lower)] {
		if p >= string(lower) && p < string(upper) {
			items = append(items, item{[]byte(p), v})
		}
	}
	slices.SortFunc(items, func(a, b item) int { return bytes.Compare(a.prefix, b.prefix) })
	return items
}
