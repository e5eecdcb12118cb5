package mvcc

import (
	"errors"

	"nodedb.internal/services/schema/catalog"
)

// EachUnstoredRow calls f with the primary key of each row of a collection that one of the view's
// layers or spill areas has, until f returns false. It includes deleted rows, and may repeat a key.
func (v *View) EachUnstoredRow(shard uint32, coll catalog.ID, f func(key string) bool) error {
	for _, l := range v.layers {
		if !l.eachRow(coll, f) {
			return nil
		}
	}
	for i := range v.areas {
		if err := v.Pin(); err != nil {
			return err
		}
		lower, upper := IndexSpan(shard, coll, 0, nil, nil)
		c, err := v.scanArea(&v.areas[i], lower, upper, false)
		if err != nil {
			return err
		}
		for c.first(); c.valid && f(string(UserKey(c.prefix))); {
			c.next()
		}
		if err := errors.Join(c.err, c.iter.Close()); err != nil || c.valid {
			return err
		}
	}
	return nil
}

// eachRow calls f with the primary key of each row of a collection. It stops and returns false if f does.
func (l *Layer) eachRow(coll catalog.ID, f func(key string) bool) bool {
	if l == nil {
		return true
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	for prefix := range l.tables[tableOf(AppendHeader(make([]byte, 0, headerLen), 0, coll, 0))] {
		if !f(prefix[headerLen:]) {
			return false
		}
	}
	return true
}
