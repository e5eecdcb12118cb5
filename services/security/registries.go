package security

import (
	"sync"
	"sync/atomic"

	"nodedb.internal/services/catalog"
)

// Rights is what all registries have at one moment. It is immutable.
type Rights struct {
	from        *catalog.Snapshot
	roles       map[string]*Role
	permissions map[catalog.Object]*catalog.ACL
}

// Registries are those of one process. Their addresses never change, and they are safe for
// concurrent use.
type Registries struct {
	Roles       *Registry[string, *Role]
	Permissions *Registry[catalog.Object, *catalog.ACL]

	all     []registry
	mu      sync.Mutex // of those who replace now
	now     atomic.Pointer[Rights]
	drafted atomic.Pointer[Rights] // the last that a transaction with changes of its own has asked for
}

// NewRegistries returns empty ones, which allow nothing.
func NewRegistries() *Registries {
	rs := &Registries{}
	rs.Roles = register(rs, "roles", loadRoles, func(r *Rights) *map[string]*Role { return &r.roles })
	rs.Permissions = register(rs, "permissions", loadPermissions, func(r *Rights) *map[catalog.Object]*catalog.ACL { return &r.permissions })
	rs.now.Store(rs.load(new(catalog.Snapshot)))
	return rs
}

// For returns the rights of somebody who works by a snapshot: the newest that are committed, never
// older than the snapshot's; or, where it has a transaction's own changes, exactly its.
func (rs *Registries) For(snap *catalog.Snapshot) *Rights {
	if snap.Viewer() != "" {
		r := rs.drafted.Load()
		if r == nil || r.from != snap {
			r = rs.load(snap)
			rs.drafted.Store(r)
		}
		return r
	}
	if r := rs.now.Load(); r.from.Schema >= snap.Schema {
		return r
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.now.Load().from.Schema < snap.Schema {
		rs.now.Store(rs.load(snap.Committed()))
	}
	return rs.now.Load()
}

func (rs *Registries) load(store *catalog.Snapshot) *Rights {
	r := &Rights{from: store}
	for _, one := range rs.all {
		one.fill(r, store)
	}
	return r
}

// registry is a Registry of whatever type.
type registry interface {
	fill(r *Rights, store *catalog.Snapshot)
}

// Registry is one part of Rights, made of the catalog.
type Registry[K comparable, V any] struct {
	Name string

	of      *Registries
	load    func(*catalog.Snapshot) map[K]V
	entries func(*Rights) *map[K]V
}

func register[K comparable, V any](rs *Registries, name string, load func(*catalog.Snapshot) map[K]V, entries func(*Rights) *map[K]V) *Registry[K, V] {
	g := &Registry[K, V]{Name: name, of: rs, load: load, entries: entries}
	rs.all = append(rs.all, g)
	return g
}

func (g *Registry[K, V]) fill(r *Rights, store *catalog.Snapshot) { *g.entries(r) = g.load(store) }

// ClearAndInstallFrom replaces the content by what store has, at one stroke.
func (g *Registry[K, V]) ClearAndInstallFrom(store *catalog.Snapshot) {
	g.of.mu.Lock()
	defer g.of.mu.Unlock()
	r := *g.of.now.Load()
	g.fill(&r, store.Committed())
	g.of.now.Store(&r)
}
