package schema

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// putGroup creates a consumer group if g has no ID, and otherwise stores its next version.
func (b *changeBuilder) putGroup(g *catalog.Group) error {
	if err := checkName("consumer group", g.Name); err != nil {
		return err
	}
	if err := g.Check(); err != nil {
		return err
	}
	if g.ID != 0 {
		old := b.s.Catalog.Group(g.ID)
		if old == nil || old.Version != g.Version || old.Name != g.Name || old.Source != g.Source || old.Partitions != g.Partitions {
			return errSchemaChanged("consumer group %q was changed concurrently", g.Name)
		}
		g.Version++
		return nil
	}
	if c := b.s.Catalog.Collection(g.Source); b.s.Catalog.Stream(g.Source) == nil && (c == nil || !c.IsTopic() || c.Life != catalog.InUse) {
		return errSchemaChanged("the source of consumer group %q was dropped", g.Name)
	}
	if b.s.Catalog.GroupNamed(g.Source, g.Name) != nil {
		return dberr.New(dberr.DuplicateObject, "consumer group \"%s\" already exists", g.Name)
	}
	g.ID, g.Version = b.allocateID(), 1
	return nil
}

// dropGroup accepts a group that no longer exists, because DROP OWNED may have dropped it with its source.
func (b *changeBuilder) dropGroup(string) error { return nil }
