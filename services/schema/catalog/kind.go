package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"nodedb.internal/services/base/dberr"
)

// These are the core record kinds. Snapshots, their encoding and the metadata group all work from
// the table that define fills. A kind's name and key format are stored and must never change.
var (
	Collections = defineKind(Kind[Collection]{
		name: "collection", key: (*Collection).key, id: func(c *Collection) ID { return c.ID }, enter: enterCollection, follow: keepPrevious,
		header: (*Collection).header, references: (*Collection).walkReferences,
	})
	// Previous holds each collection's previous descriptor, which a plan may still use.
	Previous = defineKind(Kind[Collection]{name: "previous", key: (*Collection).key})
	Users    = defineKind(Kind[User]{name: "user", key: func(u *User) string { return u.Name }, id: func(u *User) ID { return u.ID }, public: (*User).withoutSecrets, target: (*User).target})
	Types    = defineKind(Kind[Type]{name: "type", key: func(t *Type) string { return t.ID.Key() }, header: (*Type).header})
	Settings = defineKind(Kind[Setting]{name: "setting", key: func(s *Setting) string { return s.Name }, enter: enterSetting})
	// ShardMap is a single record, because the shards are only consistent as a whole.
	ShardMap = defineKind(Kind[[]Shard]{name: "shards", key: func(*[]Shard) string { return "map" }, check: checkShards, enter: enterShards, placement: true})
	Nodes    = defineKind(Kind[Node]{name: "node", key: func(n *Node) string { return n.Name }, placement: true})
)

// Kind describes one kind of catalog record, whose values have type *V.
type Kind[V any] struct {
	name string
	key  func(*V) string // never empty for a valid record
	// id returns the value's ID, which is unique across all kinds. It is nil if values have no ID.
	id func(*V) ID
	// check validates a decoded value. It may be nil.
	check func(*V) error
	// enter maintains the data that a snapshot derives from its records. old is nil for a new
	// record, and new is nil for a removed one.
	enter func(b *Builder, old, new *V)
	// follow puts the other records that a change of this one implies.
	follow func(b *Builder, old, new *V)
	// public returns a copy without secrets, or the value itself if it has none. It is nil if the
	// kind has no secrets.
	public func(*V) *V
	// placement is true if these records do not affect the meaning of statements.
	placement bool

	// header declares the name, owner and schema of a record. It is nil if records are not entities.
	header func(*V) header
	// target says how other records refer to one that is not an entity. It is nil if none do.
	target func(*V) Target
	// references reports everything that a record refers to. It is nil if there is nothing.
	references func(*V, walker)
	// grantsAccess is set if records do nothing but allow access; see Record.MayBeQuarantined.
	grantsAccess bool
	// uselessAlone is set if a record has no effect and keeps no data once one of its targets is missing.
	uselessAlone bool
	// grants returns the list of grants in a record. It is nil if records have none.
	grants func(*V) *[]Grant
}

// kind is a Kind of any type.
type kind interface {
	decode(key string, value []byte) (any, error)
	runEnterHook(b *Builder, old, new any)
	runFollowHook(b *Builder, old, new any)
	idOf(value any) ID
	affectsPlacement() bool
	withoutSecrets(value any) any
	recordOf(value any) Record
	clone(value any) (any, error)

	hasHeader() bool
	headerOf(value any) (header, bool)
	withEditedHeader(value any, edit func(header)) Record
	targetOf(value any) (Target, bool)
	hasReferences() bool
	walkReferences(value any, w walker)
	mayBeQuarantined() bool
	withGrants(value any, keep func(Grant) bool) any
}

var kinds = map[string]kind{} // by name

func defineKind[V any](k Kind[V]) *Kind[V] {
	kinds[k.name] = &k
	return &k
}

// KindNames returns the names of all kinds.
func KindNames() []string { return slices.Sorted(maps.Keys(kinds)) }

// NewKind returns a kind that is not registered with this package, for records that are stored next
// to a catalog.
func NewKind[V any](name string, key func(*V) string) *Kind[V] { return &Kind[V]{name: name, key: key} }

// Name returns the value of Record.Kind for this kind.
func (k *Kind[V]) Name() string { return k.name }

// Put returns the record that stores v, which must not be modified afterwards.
func (k *Kind[V]) Put(v *V) Record { return Record{Kind: k.name, Key: k.key(v), Value: v} }

// Drop returns the record that removes a key.
func (k *Kind[V]) Drop(key string) Record { return Record{Kind: k.name, Key: key} }

// Get returns the value for a key, or nil if there is none.
func (k *Kind[V]) Get(s *Snapshot, key string) *V {
	v, _ := s.tables[k.name].get(key).(*V)
	return v
}

// All returns all values of the kind, sorted by key.
func (k *Kind[V]) All(s *Snapshot) []*V {
	all := k.unsortedValues(s)
	slices.SortFunc(all, func(a, b *V) int { return cmp.Compare(k.key(a), k.key(b)) })
	return all
}

func (k *Kind[V]) unsortedValues(s *Snapshot) []*V {
	t := s.tables[k.name]
	if t == nil {
		return []*V{}
	}
	all := make([]*V, 0, t.len)
	for _, p := range t.parts {
		if p != nil {
			for _, v := range *p {
				all = append(all, v.(*V))
			}
		}
	}
	return all
}

// Decode reads the value of a record.
func (k *Kind[V]) Decode(key string, value []byte) (*V, error) {
	v := new(V)
	if err := json.Unmarshal(value, v); err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog record %s %q cannot be read", k.name, key)
	}
	if own := k.key(v); own != key {
		return nil, dberr.New(dberr.DataCorrupted, "catalog record %s %q has the value of %q", k.name, key, own)
	}
	if k.check != nil {
		return v, k.check(v)
	}
	return v, nil
}

func (k *Kind[V]) decode(key string, value []byte) (any, error) { return k.Decode(key, value) }

func (k *Kind[V]) runEnterHook(b *Builder, old, new any)  { callHook(k.enter, b, old, new) }
func (k *Kind[V]) runFollowHook(b *Builder, old, new any) { callHook(k.follow, b, old, new) }

func callHook[V any](f func(b *Builder, old, new *V), b *Builder, old, new any) {
	if f != nil {
		o, _ := old.(*V)
		n, _ := new.(*V)
		f(b, o, n)
	}
}

func (k *Kind[V]) idOf(value any) ID {
	if v, ok := value.(*V); ok && k.id != nil {
		return k.id(v)
	}
	return 0
}

func (k *Kind[V]) affectsPlacement() bool    { return k.placement }
func (k *Kind[V]) hasHeader() bool           { return k.header != nil }
func (k *Kind[V]) hasReferences() bool       { return k.references != nil }
func (k *Kind[V]) mayBeQuarantined() bool    { return k.grantsAccess || k.uselessAlone }
func (k *Kind[V]) recordOf(value any) Record { return k.Put(value.(*V)) }

// clone returns a deep copy of a value, made through its stored form.
func (k *Kind[V]) clone(value any) (any, error) {
	copied := new(V)
	stored, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(stored, copied)
	}
	if err != nil {
		return nil, dberr.Wrap(err, dberr.DataCorrupted, "catalog record of kind %s cannot be copied", k.name)
	}
	return copied, nil
}

func (k *Kind[V]) headerOf(value any) (header, bool) {
	if v, ok := value.(*V); ok && k.header != nil {
		return k.header(v), true
	}
	return header{}, false
}

// withEditedHeader returns the next version of an entity, after edit has changed its header.
func (k *Kind[V]) withEditedHeader(value any, edit func(header)) Record {
	next := *value.(*V)
	h := k.header(&next)
	if edit(h); h.version != nil {
		*h.version++
	}
	return k.Put(&next)
}

func (k *Kind[V]) targetOf(value any) (Target, bool) {
	if v, ok := value.(*V); ok && k.target != nil {
		return k.target(v), true
	}
	return Target{}, false
}

func (k *Kind[V]) walkReferences(value any, w walker) {
	if v, ok := value.(*V); ok && k.references != nil {
		k.references(v, w)
	}
}

// withGrants returns a copy of a value with only the grants to keep, or nil if the kind has no grants.
func (k *Kind[V]) withGrants(value any, keep func(Grant) bool) any {
	if k.grants == nil {
		return nil
	}
	next := *value.(*V)
	grants := k.grants(&next)
	*grants = slices.DeleteFunc(slices.Clone(*grants), func(g Grant) bool { return !keep(g) })
	return &next
}

// Key returns the ID as the key of a record.
func (id ID) Key() string {
	var b [10]byte
	return string(strconv.AppendUint(b[:0], uint64(id), 10))
}
