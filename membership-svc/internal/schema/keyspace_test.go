package schema

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func keyspaceOf(name string, edit func(*catalog.Collection)) *catalog.Change {
	c := tableOf(name)
	c.Engine, c.Columns, c.PrimaryKey = catalog.Keyspace, catalog.KeyspaceColumns(), []uint32{catalog.KeyColumn}
	edit(&c)
	return create(c)
}

func TestAKeyspaceKeepsItsSeedAndItsForm(t *testing.T) {
	s, table, _ := fixture(t)
	s = finish(t, s, keyspaceOf("k", func(*catalog.Collection) {}))
	made := s.Catalog.Lookup("public", "k")
	s = finish(t, s, alter(made, catalog.Action{SetEvents: new("KKEA")}))
	s = finish(t, s, &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{made.ID}}})
	k := s.Catalog.Lookup("public", "k")
	if k.Seed == 0 || k.Seed != made.Seed || k.Events != "AKE" {
		t.Errorf("got seed %d and events %q, want %d and AKE", k.Seed, k.Events, made.Seed)
	}
	for name, change := range map[string]*catalog.Change{
		"fewer columns":      keyspaceOf("n", func(c *catalog.Collection) { c.Columns = c.Columns[:4] }),
		"a default":          keyspaceOf("n", func(c *catalog.Collection) { c.Columns[1].Default = new(overB(2)) }),
		"another key":        keyspaceOf("n", func(c *catalog.Collection) { c.PrimaryKey = []uint32{2} }),
		"a check":            keyspaceOf("n", func(c *catalog.Collection) { c.Checks = []catalog.Check{{Expr: overB(2)}} }),
		"row security":       keyspaceOf("n", func(c *catalog.Collection) { c.RowSecurity = true }),
		"a dropped column":   alter(k, catalog.Action{DropColumn: 2}),
		"a renamed column":   alter(k, catalog.Action{RenameColumn: &catalog.Rename{ID: 2, To: "x"}}),
		"a policy":           alter(k, catalog.Action{PutPolicy: &catalog.Policy{Name: "p"}}),
		"a foreign key":      alter(k, catalog.Action{AddForeignKey: &catalog.ForeignKey{Name: "f", Parent: table.ID}}),
		"a reference to it":  alter(table, catalog.Action{AddForeignKey: &catalog.ForeignKey{Name: "f", Parent: k.ID}}),
		"an audit level":     {AuditTable: &catalog.AuditTable{Collection: k.ID, Level: catalog.AuditAll}},
		"rights on a column": {Record: new(catalog.ACLs.Put(&catalog.ACL{Object: catalog.Object{Kind: catalog.TableObject, ID: k.Object().ID, Column: 1}}))},
	} {
		if _, err := Begin(s, change, time.Unix(1, 0)); !errors.Is(err, dberr.FeatureNotSupported) {
			t.Errorf("%s: got %v, want feature_not_supported", name, err)
		}
	}
}
