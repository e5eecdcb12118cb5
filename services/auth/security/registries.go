package security

import (
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/schema/catalog"
)

// Snapshot is an immutable snapshot of all registries.
type Snapshot struct {
	from        *catalog.Snapshot
	roles       map[string]*Role
	permissions map[catalog.Object]*catalog.ACL
	policies    map[catalog.ID]*Policies
	keys        map[string]*Key
	denied      map[catalog.Denied]*catalog.Denial
	credentials map[string]*Credential
	retention   map[catalog.ID]catalog.RetentionPolicy
	triggers    map[catalog.ID]Triggers

	streams        map[catalog.ID]*catalog.Stream
	groups         map[catalog.ID]*catalog.Group
	schedules      map[catalog.ID]*catalog.Schedule
	streamingViews map[catalog.ID]*catalog.Collection
	alerts         map[catalog.ID]*catalog.Collection
}

// Registries holds the registries of one process. Their addresses never change, and they are
// safe for concurrent use.
type Registries struct {
	Roles       *Registry[string, *Role]
	Permissions *Registry[catalog.Object, *catalog.ACL]
	Policies    *Registry[catalog.ID, *Policies]
	Keys        *Registry[string, *Key]
	Denied      *Registry[catalog.Denied, *catalog.Denial]
	Credentials *Registry[string, *Credential]
	Retention   *Registry[catalog.ID, catalog.RetentionPolicy]
	Triggers    *Registry[catalog.ID, Triggers]

	Streams        *Registry[catalog.ID, *catalog.Stream]
	Groups         *Registry[catalog.ID, *catalog.Group]
	Schedules      *Registry[catalog.ID, *catalog.Schedule]
	StreamingViews *Registry[catalog.ID, *catalog.Collection]
	Alerts         *Registry[catalog.ID, *catalog.Collection]

	all     []registry
	mu      sync.Mutex // serializes updates of now
	now     atomic.Pointer[Snapshot]
	drafted atomic.Pointer[Snapshot] // caches the last result for a transaction with uncommitted DDL
}

// NewRegistries returns empty registries, which allow nothing.
func NewRegistries() *Registries {
	rs := &Registries{}
	rs.Roles = addRegistry(rs, "roles", loadRoles, func(r *Snapshot) *map[string]*Role { return &r.roles }).
		builtFrom(catalog.Users, catalog.Memberships)
	rs.Roles.update = addRoles
	rs.Permissions = addRegistry(rs, "permissions", loadPermissions, func(r *Snapshot) *map[catalog.Object]*catalog.ACL { return &r.permissions }).
		builtFrom(catalog.ACLs)
	rs.Policies = addRegistry(rs, "policies", loadPolicies, func(r *Snapshot) *map[catalog.ID]*Policies { return &r.policies }).
		builtFrom(catalog.Collections)
	rs.Keys = addRegistry(rs, "API keys", loadKeys, func(r *Snapshot) *map[string]*Key { return &r.keys }).
		builtFrom(catalog.APIKeys, catalog.Users)
	rs.Denied = addRegistry(rs, "deny list", loadDenied, func(r *Snapshot) *map[catalog.Denied]*catalog.Denial { return &r.denied }).
		builtFrom(catalog.Denials)
	rs.Credentials = addRegistry(rs, "credentials", loadCredentials, func(r *Snapshot) *map[string]*Credential { return &r.credentials }).
		builtFrom(catalog.Users, catalog.LoginRules)
	rs.Retention = addRegistry(rs, "retention policies", loadRetention, func(r *Snapshot) *map[catalog.ID]catalog.RetentionPolicy { return &r.retention }).
		builtFrom(catalog.Collections)
	rs.Triggers = addRegistry(rs, "triggers", loadTriggers, func(r *Snapshot) *map[catalog.ID]Triggers { return &r.triggers }).
		builtFrom(catalog.Collections, catalog.Types)
	rs.addEventRegistries()
	rs.now.Store(rs.buildSnapshot(new(Snapshot), new(catalog.Snapshot)))
	return rs
}

// For returns the Snapshot for a statement that uses a catalog snapshot. It is the newest
// committed Snapshot, and never older than snap. If snap includes a transaction's own uncommitted
// changes, the result is built from exactly snap.
func (rs *Registries) For(snap *catalog.Snapshot) *Snapshot {
	if snap.Viewer() != "" {
		r := rs.drafted.Load()
		if r == nil || r.from != snap {
			r = rs.buildSnapshot(rs.now.Load(), snap)
			rs.drafted.Store(r)
		}
		return r
	}
	if r := rs.now.Load(); r.from.Schema >= snap.Schema {
		return r
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if r := rs.now.Load(); r.from.Schema < snap.Schema {
		rs.now.Store(rs.buildSnapshot(r, snap.Committed()))
	}
	return rs.now.Load()
}

// At is like For, but the result is never newer than snap either. Callers that compare two catalog
// snapshots need that.
func (rs *Registries) At(snap *catalog.Snapshot) *Snapshot {
	r := rs.For(snap)
	if r.from.Schema == snap.Schema {
		return r
	}
	return rs.buildSnapshot(r, snap.Committed())
}

// buildSnapshot builds the Snapshot for a catalog snapshot. Unchanged registries are shared with old.
func (rs *Registries) buildSnapshot(old *Snapshot, store *catalog.Snapshot) *Snapshot {
	r := *old
	r.from = store
	anew := old.from == nil || old.from.DatabaseOwner() != store.DatabaseOwner() // This setting implies a membership.
	for _, one := range rs.all {
		if anew || one.isAffected(old.from, store) && !one.tryUpdate(&r, old, store) {
			one.loadEntries(&r, store)
		}
	}
	return &r
}

// Drift describes a registry entry that differed from the catalog.
type Drift struct {
	Registry, Key string
	Problem       string
}

// Repair compares every registry entry with the newest catalog, reinstalls the registries, and
// returns the differences.
func (rs *Registries) Repair(newest func() *catalog.Snapshot) (found []Drift) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	have, store := rs.now.Load(), newest().Committed()
	if have.from.Schema < store.Schema {
		have = rs.buildSnapshot(have, store)
	} else if have.from.Schema > store.Schema { // A member's own state may be ahead of its process's catalog.
		store = have.from
	}
	want := rs.buildSnapshot(new(Snapshot), store)
	for _, one := range rs.all {
		found = append(found, one.findDrift(have, want)...)
	}
	if len(found) == 0 { // Keep the entries, so that data derived from them stays valid.
		kept := *have
		kept.from, want = store, &kept
	}
	rs.now.Store(want)
	rs.drafted.Store(nil)
	return found
}

// registry is a Registry of any type.
type registry interface {
	isAffected(from, to *catalog.Snapshot) bool
	loadEntries(r *Snapshot, store *catalog.Snapshot)
	tryUpdate(r, old *Snapshot, store *catalog.Snapshot) bool
	findDrift(have, want *Snapshot) []Drift
}

// Registry is one part of a Snapshot, built from the catalog. Its keys must not be secrets, and
// values built from equal records must be equal under reflect.DeepEqual.
type Registry[K comparable, V any] struct {
	Name string

	in      *Registries
	kinds   []kind // record kinds that load reads; nil means any
	load    func(*catalog.Snapshot) map[K]V
	entries func(*Snapshot) *map[K]V
	// update is an optional shortcut that derives the result of load from earlier rights, where it can.
	update func(old *Snapshot, store *catalog.Snapshot) (map[K]V, bool)
}

type kind interface{ Name() string }

func addRegistry[K comparable, V any](rs *Registries, name string, load func(*catalog.Snapshot) map[K]V, entries func(*Snapshot) *map[K]V) *Registry[K, V] {
	g := &Registry[K, V]{Name: name, in: rs, load: load, entries: entries}
	rs.all = append(rs.all, g)
	return g
}

// builtFrom declares the record kinds from which the registry is built. Changes of other kinds do not
// rebuild it.
func (g *Registry[K, V]) builtFrom(kinds ...kind) *Registry[K, V] {
	g.kinds = kinds
	return g
}

func (g *Registry[K, V]) isAffected(from, to *catalog.Snapshot) bool {
	return g.kinds == nil || slices.ContainsFunc(g.kinds, func(k kind) bool { return catalog.Changed(from, to, k.Name()) })
}

func (g *Registry[K, V]) loadEntries(r *Snapshot, store *catalog.Snapshot) {
	*g.entries(r) = g.load(store)
}

func (g *Registry[K, V]) tryUpdate(r, old *Snapshot, store *catalog.Snapshot) bool {
	if g.update == nil {
		return false
	}
	entries, ok := g.update(old, store)
	if ok {
		*g.entries(r) = entries
	}
	return ok
}

func (g *Registry[K, V]) findDrift(have, want *Snapshot) (found []Drift) {
	had, wanted := *g.entries(have), *g.entries(want)
	for key, w := range wanted {
		if h, ok := had[key]; !ok {
			found = append(found, Drift{g.Name, fmt.Sprint(key), "it was missing"})
		} else if !reflect.DeepEqual(h, w) {
			found = append(found, Drift{g.Name, fmt.Sprint(key), "it differed from the catalog"})
		}
	}
	for key := range had {
		if _, ok := wanted[key]; !ok {
			found = append(found, Drift{g.Name, fmt.Sprint(key), "it was not in the catalog"})
		}
	}
	return found
}

// ClearAndInstallFrom atomically rebuilds the registry from store.
func (g *Registry[K, V]) ClearAndInstallFrom(store *catalog.Snapshot) {
	g.in.mu.Lock()
	defer g.in.mu.Unlock()
	r := *g.in.now.Load()
	g.loadEntries(&r, store.Committed())
	g.in.now.Store(&r)
}
