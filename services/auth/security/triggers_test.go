package security

import (
	"maps"
	"testing"

	"nodedb.internal/services/schema/catalog"
)

func TestTriggerMarksFollowReferentialActions(t *testing.T) {
	const grandparent, parent, child, restricted, disabled = catalog.FirstID, catalog.FirstID + 1, catalog.FirstID + 2, catalog.FirstID + 3, catalog.FirstID + 4
	onUpdate := func(m catalog.TriggerMode) []catalog.Trigger {
		return []catalog.Trigger{{Events: catalog.UpdateEvent, Mode: m}}
	}
	b := catalog.Edit(nil)
	for _, c := range []*catalog.Collection{
		{ID: grandparent, ForeignKeys: []catalog.ForeignKey{{Parent: grandparent, OnDelete: catalog.RefCascade}}},
		{ID: parent, ForeignKeys: []catalog.ForeignKey{{Parent: grandparent, OnDelete: catalog.RefCascade, OnUpdate: catalog.RefCascade}}},
		{ID: child, Triggers: onUpdate(catalog.FiresOnReplica), ForeignKeys: []catalog.ForeignKey{
			{Parent: parent, OnDelete: catalog.RefSetNull},
			{Parent: restricted, OnDelete: catalog.RefCascade, OnUpdate: catalog.RefRestrict},
		}},
		{ID: restricted},
		{ID: disabled, Triggers: onUpdate(catalog.FiresNever), ForeignKeys: []catalog.ForeignKey{{Parent: restricted, OnUpdate: catalog.RefCascade}}},
	} {
		c.Name, c.Version = "t"+c.ID.Key(), 1
		b.PutCollection(c)
	}
	want := map[catalog.ID]Triggers{
		child: {Own: catalog.UpdateEvent}, parent: {Cascading: catalog.DeleteEvent}, grandparent: {Cascading: catalog.DeleteEvent},
	}
	if got := loadTriggers(b.Snapshot(1)); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
