package catalog

import (
	"hash/maphash"
	"maps"
)

// parts is the number of maps in a table. With a thousand entries, a change copies about fifteen.
const parts = 64

// table is an immutable map. Tables that are derived from each other share their unchanged parts.
// An empty part is nil.
type table[K comparable, V any] struct {
	parts [parts]*map[K]V
	len   int
}

var seed = maphash.MakeSeed()

func partOf[K comparable](k K) int { return int(maphash.Comparable(seed, k) % parts) }

// get returns the value for k. A nil table is empty.
func (t *table[K, V]) get(k K) (v V) {
	if t != nil {
		if p := t.parts[partOf(k)]; p != nil {
			v = (*p)[k]
		}
	}
	return v
}

// all yields the entries in no particular order.
func (t *table[K, V]) all(yield func(K, V) bool) {
	for _, p := range t.parts {
		if p == nil {
			continue
		}
		for k, v := range *p {
			if !yield(k, v) {
				return
			}
		}
	}
}

// draft is a copy-on-write table that is being derived from another one.
type draft[K comparable, V any] struct {
	table[K, V]
	own [parts]bool // parts that have already been copied
}

func editTable[K comparable, V any](t *table[K, V]) *draft[K, V] {
	d := &draft[K, V]{}
	if t != nil {
		d.table = *t
	}
	return d
}

func (d *draft[K, V]) writablePart(k K) map[K]V {
	i := partOf(k)
	if !d.own[i] {
		m := map[K]V{}
		if p := d.parts[i]; p != nil {
			m = maps.Clone(*p)
		}
		d.parts[i], d.own[i] = &m, true
	}
	return *d.parts[i]
}

func (d *draft[K, V]) set(k K, v V) {
	m := d.writablePart(k)
	d.len -= len(m)
	m[k] = v
	d.len += len(m)
}

func (d *draft[K, V]) remove(k K) {
	m := d.writablePart(k)
	d.len -= len(m)
	delete(m, k)
	d.len += len(m)
}

// forEachDifference calls f for each key whose value may differ between two tables. It passes the zero
// value for a missing entry.
func forEachDifference[K comparable, V any](from, to *table[K, V], f func(k K, old, new V)) {
	var none table[K, V]
	if from == nil {
		from = &none
	}
	if to == nil {
		to = &none
	}
	for i := range parts {
		if from.parts[i] == to.parts[i] {
			continue
		}
		var old, new map[K]V
		if p := from.parts[i]; p != nil {
			old = *p
		}
		if p := to.parts[i]; p != nil {
			new = *p
		}
		for k, v := range new {
			f(k, old[k], v)
		}
		for k, v := range old {
			if _, kept := new[k]; !kept {
				var gone V
				f(k, v, gone)
			}
		}
	}
}
