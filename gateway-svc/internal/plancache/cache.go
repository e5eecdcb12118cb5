// Package plancache caches query plans. The key consists of the statement text, its parameter
// types, and the session state that name resolution depends on.
//
// An entry records the collection versions and names that its plans depend on. Before use, it is
// checked against the statement's catalog snapshot (Valid). EvictStale also drops entries whose
// collections have changed, to free their memory. A Cache is bounded, evicts the least recently
// used entry first, and is safe for concurrent use.
package plancache

import (
	"container/list"
	"hash/maphash"
	"sync"

	"nodedb.internal/services/schema/catalog"
)

// Key identifies a cached statement.
type Key struct {
	SQL            string
	Params         string // OIDs, 4 bytes each
	SearchPath     string
	SkippedSchemas string // schemas in SearchPath that the user may not use
	Temp           string // the session's temporary schema, if it has one
	Draft          string // transaction whose uncommitted DDL the plan sees
	User           string
	Database       string
	// These are the session settings that affect planning.
	LookupKeys   int32
	WrittenOrder bool
	Replica      bool // session_replication_role is replica
	// Internal is set for the server's own statements, which can use the schema pg_nodedb_events.
	Internal bool
}

// Stats holds the counters of a Cache.
type Stats struct{ Hits, Misses, Invalid, Evicted uint64 }

// These limit the estimated memory of all cached plans, and of those of one statement, in bytes.
const (
	maxBytes      = 128 << 20
	maxEntryBytes = maxBytes / 4
)

// Cache is a bounded LRU cache of plans.
type Cache struct {
	limit int
	seed  maphash.Seed

	mu      sync.Mutex
	entries map[Key]*list.Element // values are *item
	order   *list.List            // most recently used first
	tables  map[catalog.ID]map[*list.Element]struct{}
	stats   Stats
	bytes   int // the sum of the items' sizes
	// seen holds the hashes of recently offered keys. See Offer.
	seen [8192]uint64
}

type item struct {
	key   Key
	entry *Entry
}

// size returns the estimated memory of the item, in bytes.
func (it *item) size() int { return len(it.key.SQL) + it.entry.planSize*max(1, len(it.entry.guarded)) }

// New returns a cache that holds at most limit plans.
func New(limit int) *Cache {
	return &Cache{
		limit: max(1, limit), seed: maphash.MakeSeed(), entries: map[Key]*list.Element{}, order: list.New(),
		tables: map[catalog.ID]map[*list.Element]struct{}{},
	}
}

// Get returns the entry for k, or nil if there is none that is valid for snap.
func (c *Cache) Get(k Key, snap *catalog.Snapshot) *Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	el := c.entries[k]
	if el == nil {
		c.stats.Misses++
		return nil
	}
	e := el.Value.(*item).entry
	if !e.Valid(snap) {
		c.stats.Invalid++
		c.stats.Misses++
		c.remove(el)
		return nil
	}
	c.stats.Hits++
	c.order.MoveToFront(el)
	return e
}

// Offer caches a plan only if its key has been seen before. Texts with inline constants usually
// occur once, and would otherwise evict all other plans.
func (c *Cache) Offer(k Key, e *Entry) {
	if c.SeenRecently(k) {
		c.Put(k, e)
	}
}

// SeenRecently records a key and reports whether it was seen recently. It may forget keys.
func (c *Cache) SeenRecently(k Key) bool {
	h := maphash.Comparable(c.seed, k)
	c.mu.Lock()
	defer c.mu.Unlock()
	slot := &c.seen[h%uint64(len(c.seen))]
	again := *slot == h
	*slot = h
	return again
}

// Put caches a plan, unless it is too large.
func (c *Cache) Put(k Key, e *Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[k]; old != nil {
		c.remove(old)
	}
	it := &item{k, e}
	if it.size() > maxEntryBytes {
		return
	}
	el := c.order.PushFront(it)
	c.bytes += it.size()
	c.entries[k] = el
	for _, t := range e.Plan.Tables {
		set := c.tables[t.ID]
		if set == nil {
			set = map[*list.Element]struct{}{}
			c.tables[t.ID] = set
		}
		set[el] = struct{}{}
	}
	for len(c.entries) > c.limit || c.bytes > maxBytes {
		c.stats.Evicted++
		c.remove(c.order.Back())
	}
}

// Drop removes the plans that depend on a collection.
func (c *Cache) Drop(id catalog.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for el := range c.tables[id] {
		c.stats.Invalid++
		c.remove(el)
	}
}

// Clear removes all plans.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.entries)
	clear(c.tables)
	c.order.Init()
	c.bytes = 0
}

// Len returns the number of entries.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.entries)
}

// Stats returns the cache's current counters.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// remove deletes an element. The caller holds c.mu.
func (c *Cache) remove(el *list.Element) {
	it := el.Value.(*item)
	c.order.Remove(el)
	c.bytes -= it.size()
	delete(c.entries, it.key)
	for _, t := range it.entry.Plan.Tables {
		set := c.tables[t.ID]
		delete(set, el)
		if len(set) == 0 {
			delete(c.tables, t.ID)
		}
	}
}
