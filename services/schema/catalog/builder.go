package catalog

import "maps"

// Builder creates a Snapshot by applying changes to another one. The two share their unchanged
// data. A Builder is used once, by one goroutine.
type Builder struct {
	s      Snapshot
	tables map[string]*draft[string, any] // the tables that were changed
	names  *draft[[2]string, *Collection] // nil if no name has changed
	// routines is nil if no routine has changed.
	routines *draft[string, []*Routine]
}

// Edit returns a builder for a new snapshot that starts as a copy of base. A nil base is the empty
// catalog. The base is not modified.
func Edit(base *Snapshot) *Builder {
	b := &Builder{tables: map[string]*draft[string, any]{}}
	if base != nil {
		b.s = *base
	}
	return b
}

// Build returns a catalog for tests. It has version 1, the given collections, and one shard with the
// replica "n1".
func Build(collections ...*Collection) *Snapshot {
	b := Edit(nil).SetShards(EvenShards(1, "n1"))
	for _, c := range collections {
		b.PutCollection(c)
	}
	return b.Snapshot(1)
}

// Put applies a record and the changes that follow from it. The Builder keeps the record's value,
// which must not be modified afterwards.
func (b *Builder) Put(r Record) *Builder {
	old := b.setRecord(r)
	if k := kinds[r.Kind]; k != nil {
		k.runFollowHook(b, old, r.Value)
	}
	return b
}

// setRecord changes one record, and returns its previous value.
func (b *Builder) setRecord(r Record) (old any) {
	t := b.tables[r.Kind]
	if t == nil {
		t = editTable(b.s.tables[r.Kind])
		b.tables[r.Kind] = t
	}
	old = t.get(r.Key)
	if r.Value == nil {
		t.remove(r.Key)
	} else {
		t.set(r.Key, r.Value)
	}
	if k := kinds[r.Kind]; k != nil {
		k.runEnterHook(b, old, r.Value)
	}
	return old
}

// Snapshot returns the result with the given version. The Builder must not be used afterwards.
func (b *Builder) Snapshot(version uint64) *Snapshot {
	s := b.s
	s.Version = version
	s.tables = maps.Clone(s.tables)
	if s.tables == nil {
		s.tables = map[string]*table[string, any]{}
	}
	for name, t := range b.tables {
		s.tables[name] = &t.table
		if r := (Record{Kind: name}); !r.Places() {
			s.Schema = version
		}
	}
	if b.names != nil {
		s.names = &b.names.table
	}
	if b.routines != nil {
		s.routines = &b.routines.table
	}
	s.sights = newVisibilityCache(&s)
	return &s
}

// PutCollection adds or replaces a descriptor. If the replaced descriptor has a lower version, it
// is kept as the collection's previous descriptor.
func (b *Builder) PutCollection(c *Collection) *Builder { return b.Put(Collections.Put(c)) }

// DropCollection removes a descriptor and its previous version.
func (b *Builder) DropCollection(id ID) *Builder { return b.Put(Collections.Drop(id.Key())) }

// PutUser adds or replaces a user, found by name.
func (b *Builder) PutUser(u *User) *Builder { return b.Put(Users.Put(u)) }

// DropUser removes a user.
func (b *Builder) DropUser(name string) *Builder { return b.Put(Users.Drop(name)) }

// SetShards replaces the shard map.
func (b *Builder) SetShards(shards []Shard) *Builder { return b.Put(ShardMap.Put(&shards)) }

// PutNode adds or replaces a node, found by name.
func (b *Builder) PutNode(n *Node) *Builder { return b.Put(Nodes.Put(n)) }

// DropNode removes a node.
func (b *Builder) DropNode(name string) *Builder { return b.Put(Nodes.Drop(name)) }

// PutSetting sets a cluster setting.
func (b *Builder) PutSetting(name, val string) *Builder {
	return b.Put(Settings.Put(&Setting{Name: name, Value: val}))
}
