package catalog

import (
	"cmp"
	"iter"
	"slices"
)

// Entity is a record that has a name and an owner, and that usually lives in a schema: a collection,
// a type, a schema or an extension. Code that drops, reassigns or moves whatever a role owns or a
// schema contains goes over entities, so that it covers every kind that declares a header.
type Entity struct {
	Record Record
	ID     ID
	// Type is what messages call the entity, such as "materialized view".
	Type string
	// Schema is empty for a schema. An empty Owner is the first superuser.
	Schema, Name, Owner string
	// Object names the entity in ACLs. It is zero if the entity has no privileges.
	Object Object
	// Collection is set if the entity is a collection.
	Collection *Collection
}

// header is how a kind declares that its records are entities. The pointers lead into the record's
// value, so that one declaration serves both to read the fields and to change them in a copy.
type header struct {
	id        ID
	typ, name string
	object    Object
	owner     *string
	schema    *string // nil: the entity is not in a schema
	version   *uint32 // raised by every change; nil: the kind has no versions
	// hidden is set while no name leads to the record, as for a table whose rows are being removed.
	hidden bool
}

func (c *Collection) header() header {
	return header{
		id: c.ID, typ: c.Kind(), name: c.Name, object: c.Object(), owner: &c.Owner, schema: &c.Schema, version: &c.Version,
		hidden: c.Life != InUse && c.Life != Rewriting,
	}
}

func (t *Type) header() header {
	return header{id: t.ID, typ: "type", name: t.Name, object: t.Object(), owner: &t.Owner, schema: &t.Schema, version: &t.Version}
}

func (s *Schema) header() header {
	return header{id: s.ID, typ: "schema", name: s.Name, object: s.Object(), owner: &s.Owner, hidden: s.Dropped}
}

func (e *Extension) header() header {
	return header{id: e.ID, typ: "extension", name: e.Name, owner: &e.Owner, schema: &e.Schema}
}

func (r Record) header() (h header, ok bool) {
	if k := kinds[r.Kind]; k != nil {
		return k.headerOf(r.Value)
	}
	return header{}, false
}

// Entity describes the record. The result is false if the record is not an entity, or is hidden.
func (r Record) Entity() (Entity, bool) {
	h, ok := r.header()
	if !ok || h.hidden {
		return Entity{}, false
	}
	e := Entity{Record: r, ID: h.id, Type: h.typ, Name: h.name, Owner: *h.owner, Object: h.object}
	if h.schema != nil {
		e.Schema = *h.schema
	}
	e.Collection, _ = r.Value.(*Collection)
	return e, true
}

// InputTypes returns what messages show after the entity's name, which is empty except for a routine.
func (e Entity) InputTypes() string {
	if r, ok := e.Record.Value.(*Routine); ok {
		return r.InputTypes()
	}
	return ""
}

// WithOwner returns the record that gives the entity another owner.
func (e Entity) WithOwner(owner string) Record {
	return kinds[e.Record.Kind].withEditedHeader(e.Record.Value, func(h header) { *h.owner = owner })
}

// WithSchema returns the record that moves the entity, which must be in a schema, to another one.
func (e Entity) WithSchema(schema string) Record {
	return kinds[e.Record.Kind].withEditedHeader(e.Record.Value, func(h header) { *h.schema = schema })
}

// Drop returns the record that removes the entity.
func (e Entity) Drop() Record { return Record{Kind: e.Record.Kind, Key: e.Record.Key} }

// Entities returns all entities, ordered by the name of their kind. Within a kind, collections are
// ordered by ID and other entities by key.
func (s *Snapshot) Entities() []Entity {
	var all []Entity
	for r := range s.records(kind.hasHeader) {
		if e, ok := r.Entity(); ok {
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b Entity) int {
		if a.Collection != nil && b.Collection != nil {
			return cmp.Compare(a.ID, b.ID)
		}
		return compareRecords(a.Record, b.Record)
	})
	return all
}

// EntityAt returns the entity that the snapshot has under the kind and key of r.
func (s *Snapshot) EntityAt(r Record) (Entity, bool) { return s.recordAt(r).Entity() }

// recordAt is like Now, but it also finds the public schema, which needs no record.
func (s *Snapshot) recordAt(r Record) Record {
	r = s.Now(&r)
	if r.Value == nil && r.Kind == Schemas.name && r.Key == PublicSchema {
		r.Value = public
	}
	return r
}

// records yields the records of the selected kinds in no particular order. It includes the public schema.
func (s *Snapshot) records(selected func(kind) bool) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if selected(Schemas) && Schemas.Get(s, PublicSchema) == nil && !yield(Schemas.Put(public)) {
			return
		}
		for name, t := range s.tables {
			if k := kinds[name]; k == nil || !selected(k) {
				continue
			}
			for key, value := range t.all {
				if !yield(Record{Kind: name, Key: key, Value: value}) {
					return
				}
			}
		}
	}
}
