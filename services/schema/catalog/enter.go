package catalog

import (
	"maps"
	"slices"

	"nodedb.internal/services/base/dberr"
)

// enterCollection maintains the index of collections by name.
func enterCollection(b *Builder, old, new *Collection) {
	if b.names == nil {
		b.names = editTable(b.s.names)
	}
	if old != nil {
		name := [2]string{old.Schema, old.Name}
		if n := b.names.get(name); n != nil && n.ID == old.ID { // Another collection may have taken the name.
			b.names.remove(name)
		}
	}
	if new != nil && new.Life == InUse {
		b.names.set([2]string{new.Schema, new.Name}, new)
	}
}

// keepPrevious records the descriptor that preceded a collection's current one.
func keepPrevious(b *Builder, old, new *Collection) {
	switch {
	case old == nil:
	case new == nil:
		b.setRecord(Previous.Drop(old.key()))
	case old.Version < new.Version:
		b.setRecord(Previous.Put(old))
	}
}

func enterSetting(b *Builder, old, new *Setting) {
	settings := maps.Clone(b.s.settings)
	if settings == nil {
		settings = map[string]string{}
	}
	if new != nil {
		settings[new.Name] = new.Value
	} else if old != nil {
		delete(settings, old.Name)
	}
	b.s.settings = settings
}

func enterShards(b *Builder, _, new *[]Shard) {
	b.s.shards = nil
	if new != nil {
		b.s.shards = slices.Clone(*new)
		slices.SortFunc(b.s.shards, func(x, y Shard) int { return int(x.First) - int(y.First) })
	}
}

// checkConsistency returns an error if the snapshot's collections contradict each other.
func (s *Snapshot) checkConsistency() error {
	for _, c := range s.Collections() {
		if n := s.Lookup(c.Schema, c.Name); n != c {
			return dberr.New(dberr.DataCorrupted, "catalog: collections %d and %d are both named %q", n.ID, c.ID, c.Name)
		}
	}
	for _, p := range Previous.unsortedValues(s) {
		if s.Collection(p.ID) == nil {
			return dberr.New(dberr.DataCorrupted, "catalog: collection %d has a previous descriptor but no current one", p.ID)
		}
	}
	return nil
}
