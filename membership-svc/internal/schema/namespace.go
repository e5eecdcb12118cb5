package schema

import (
	"cmp"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// inSchema returns an error if the schema does not exist.
func (b *changeBuilder) inSchema(name string) error {
	if b.s.Catalog.SchemaNamed(name) == nil {
		return dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", name)
	}
	return nil
}

func (b *changeBuilder) freeSchemaName(name string) error {
	if b.s.Catalog.SchemaNamed(name) != nil {
		return dberr.New(dberr.DuplicateSchema, "schema \"%s\" already exists", name)
	}
	return checkName("schema", name)
}

func (b *changeBuilder) createSchema(x *catalog.CreateSchema) error {
	s := x.Schema
	if x.IfNotExists && b.inSchema(s.Name) == nil {
		return nil
	}
	if err := b.freeSchemaName(s.Name); err != nil {
		return err
	}
	s.ID, s.Dropped = b.allocateID(), false
	b.putRecord(catalog.Schemas.Put(&s))
	return nil
}

// schemaRecord drops a schema, or restores it from a backup's record.
func (b *changeBuilder) schemaRecord(r catalog.Record) error {
	v, ok := r.Value.(*catalog.Schema)
	if !ok || v.Dropped {
		return b.dropSchema(r.Key)
	}
	s, old := *v, b.s.Catalog.SchemaNamed(v.Name)
	if old == nil {
		return b.createSchema(&catalog.CreateSchema{Schema: s})
	}
	s.ID = old.ID
	b.putRecord(catalog.Schemas.Put(&s))
	return nil
}

func (b *changeBuilder) dropSchema(name string) error {
	within, err := b.moveSchemaContents(name, name)
	if err != nil {
		return err
	}
	if len(within) > 0 { // The gateway did not know of these objects.
		return errSchemaChanged("an object was created concurrently in schema %q", name)
	}
	b.forgetSchema(name)
	return nil
}

func (b *changeBuilder) forgetSchema(name string) {
	if name == catalog.PublicSchema {
		b.putRecord(catalog.Schemas.Put(&catalog.Schema{Name: name, Dropped: true}))
	} else {
		b.putRecord(catalog.Schemas.Drop(name))
	}
}

func (b *changeBuilder) alterSchema(x *catalog.AlterSchema) error {
	if err := b.inSchema(x.Name); err != nil {
		return err
	}
	s := *b.s.Catalog.SchemaNamed(x.Name)
	s.Owner, s.Comment = cmp.Or(x.Owner, s.Owner), *cmp.Or(x.Comment, &s.Comment)
	if x.RenameTo != "" {
		if err := b.freeSchemaName(x.RenameTo); err != nil {
			return err
		}
		within, err := b.moveSchemaContents(x.Name, x.RenameTo)
		if err != nil {
			return err
		}
		b.Records = append(b.Records, within...)
		b.forgetSchema(x.Name)
		s.Name = x.RenameTo
	}
	b.putRecord(catalog.Schemas.Put(&s))
	return nil
}

// moveSchemaContents returns the records that move every object in schema from to schema to.
func (b *changeBuilder) moveSchemaContents(from, to string) (all []catalog.Record, _ error) {
	for _, e := range b.s.Catalog.Entities() {
		if e.Schema == "" || e.Schema != from {
			continue
		}
		if e.Collection != nil {
			if _, err := b.idleCollection(e.ID); err != nil {
				return nil, err
			}
		}
		all = append(all, e.WithSchema(to))
	}
	return all, nil
}

// schemaMoveRecord returns the record that moves a collection to another schema.
func (b *changeBuilder) schemaMoveRecord(id catalog.ID, to string) (catalog.Record, error) {
	c, err := b.idleCollection(id)
	if err != nil {
		return catalog.Record{}, err
	}
	return catalog.Collections.Put(nextVersion(c, func(n *catalog.Collection) { n.Schema = to })), nil
}

func (b *changeBuilder) moveCollection(x *catalog.MoveCollection) error {
	if err := b.inSchema(x.Schema); err != nil {
		return err
	}
	for _, id := range append([]catalog.ID{x.ID}, ownedSequences(b.s, x.ID, 0)...) {
		r, err := b.schemaMoveRecord(id, x.Schema)
		if err != nil {
			return err
		}
		c := b.s.Catalog.Collection(id)
		if err := checkTopicName(b.s, c, x.Schema, c.Name); err != nil {
			return err
		}
		names := []string{c.Name, c.PrimaryKeyName}
		for i := range c.Indexes {
			names = append(names, c.Indexes[i].Name)
		}
		for _, name := range names {
			if name != "" && c.Schema != x.Schema && isNameTaken(b.s, x.Schema, name) {
				return dberr.New(dberr.DuplicateTable, "relation \"%s\" already exists in schema \"%s\"", name, x.Schema)
			}
		}
		b.putRecord(r)
	}
	return nil
}

func (b *changeBuilder) putExtension(e *catalog.Extension) error {
	if err := checkName("extension", e.Name); err != nil {
		return err
	}
	if old := catalog.Extensions.Get(b.s.Catalog, e.Name); old != nil {
		e.ID = old.ID
	} else {
		e.ID = b.allocateID()
	}
	if e.Schema == "pg_catalog" {
		return nil
	}
	return b.inSchema(e.Schema)
}

// dropExtension always allows the drop, because stored expressions call an extension's functions by
// number.
func (b *changeBuilder) dropExtension(string) error { return nil }
