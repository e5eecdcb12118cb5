package mvcc

import (
	"bytes"
	"slices"
	"sync"

	"nodedb.internal/services/schema/catalog"
)

// Layer is an in-memory set of versions, at most one per prefix, that a view reads on top of
// Pebble. It is safe for concurrent use. A nil Layer is empty.
type Layer struct {
	mu     sync.RWMutex // guards the fields below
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

// layerOverhead is the approximate size of a map entry, not counting its key and value.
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

// DeleteNumber removes the version at a prefix if the log entry with this number wrote it.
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

// Empty reports whether the layer has no versions.
func (l *Layer) Empty() bool {
	if l == nil {
		return true
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.tables) == 0
}

// Touches reports whether the layer has any row of a collection. This covers its indexes too,
// because an index entry is always written together with its row.
func (l *Layer) Touches(coll catalog.ID) bool {
	if l == nil {
		return false
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return len(l.tables[tableOf(AppendHeader(make([]byte, 0, headerLen), 0, coll, 0))]) > 0
}

// Bytes returns the approximate memory use.
func (l *Layer) Bytes() int {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.bytes
}

// Each calls f for every version, in unspecified order. f must not modify the layer.
func (l *Layer) Each(f func(prefix string, v Version)) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, t := range l.tables {
		for p, v := range t {
			f(p, v)
		}
	}
}

// item pairs a version in a layer with its prefix, for iteration in key order.
type item struct {
	prefix  []byte
	version Version
}

// Range returns the versions in [lower, upper), in order. The range must be within one index.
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
