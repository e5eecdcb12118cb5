package catalog

import (
	"cmp"
	"slices"
	"sort"
	"sync"

	"nodedb.internal/services/base/dberr"
)

// Snapshot is the catalog at one version. It is immutable.
type Snapshot struct {
	Version uint64
	// Schema is the last version that changed more than shards and nodes. Snapshots with the same
	// Schema give statements the same meaning.
	Schema uint64
	tables map[string]*table[string, any] // records by kind name and key
	// The following fields are derived from the records by Kind.enter.
	names    *table[[2]string, *Collection] // collections in use, by schema and name
	routines *table[string, []*Routine]     // by name
	shards   []Shard                        // sorted by First
	settings map[string]string
	// See SeenBy.
	sights *sync.Map
	sight  draftVisibility
}

// Len returns how many records there are.
func (s *Snapshot) Len() int {
	n := 0
	for _, t := range s.tables {
		n += t.len
	}
	return n
}

// Collection returns the current descriptor of a collection in any Life, or nil if there is none.
func (s *Snapshot) Collection(id ID) *Collection { return Collections.Get(s, id.Key()) }

// Previous returns the descriptor that preceded a collection's current one, or nil if there is
// none.
func (s *Snapshot) Previous(id ID) *Collection { return Previous.Get(s, id.Key()) }

// At returns the given version of a collection's descriptor if it is the current or the previous
// version. A plan can only have been built with one of those two.
func (s *Snapshot) At(id ID, version uint32) *Collection {
	if c := s.Collection(id); c != nil && c.Version == version {
		return c
	}
	if c := s.Previous(id); c != nil && c.Version == version {
		return c
	}
	return nil
}

// Lookup returns the collection with the given schema and name, if it is in use.
func (s *Snapshot) Lookup(schema, name string) *Collection {
	return s.names.get([2]string{schema, name})
}

// ErrRewriting makes a statement wait for a later snapshot, because it names a collection that is
// being replaced, or one of its indexes.
var ErrRewriting = dberr.New(dberr.SchemaChanged, "the table is being rewritten")

// Rewriting returns ErrRewriting if the named collection, or the collection that owns the named
// index, is being replaced by a copy. Lookup does not find a collection during that time.
func (s *Snapshot) Rewriting(schema, name string) error {
	for _, c := range Collections.unsortedValues(s) {
		if c.Life == Rewriting && c.Schema == schema &&
			(c.Name == name || slices.ContainsFunc(c.Indexes, func(ix Index) bool { return ix.Name == name })) {
			return ErrRewriting
		}
	}
	return nil
}

// Collections returns the descriptors that are in use, sorted by ID.
// It omits the tables of EventSchema.
func (s *Snapshot) Collections() []*Collection {
	return slices.DeleteFunc(s.AllCollections(), func(c *Collection) bool { return c.Life != InUse || c.Schema == EventSchema })
}

// AllCollections returns all descriptors regardless of their Life, sorted by ID.
func (s *Snapshot) AllCollections() []*Collection {
	all := Collections.unsortedValues(s)
	slices.SortFunc(all, func(a, b *Collection) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Users returns the roles that are not predefined, sorted by name.
func (s *Snapshot) Users() []*User { return Users.All(s) }

// Shards returns the shard map, sorted by vshard. The caller must not modify the slice.
func (s *Snapshot) Shards() []Shard { return s.shards }

// ShardOf returns the shard that owns a vshard, or nil if there is no shard map yet.
func (s *Snapshot) ShardOf(vshard uint16) *Shard {
	i := sort.Search(len(s.shards), func(i int) bool { return s.shards[i].Last >= vshard })
	if i == len(s.shards) || s.shards[i].First > vshard {
		return nil
	}
	return &s.shards[i]
}

// Node returns the registered process with the given name, or nil if there is none.
func (s *Snapshot) Node(name string) *Node { return Nodes.Get(s, name) }

// Nodes returns the processes of the cluster, sorted by name.
func (s *Snapshot) Nodes() []*Node { return Nodes.All(s) }

// Settings returns all cluster settings. The caller must not modify the map.
func (s *Snapshot) Settings() map[string]string { return s.settings }

// Setting returns a cluster setting.
func (s *Snapshot) Setting(name string) (string, bool) {
	v, ok := s.settings[name]
	return v, ok
}
