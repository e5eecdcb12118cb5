package catalog_test

import (
	"errors"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func TestNodesAreCheckedBeforeTheyAreRegistered(t *testing.T) {
	for _, x := range []struct {
		name string
		n    catalog.Node
		ok   bool
	}{
		{"a storage process", catalog.Node{Name: "storage-1", Role: catalog.RoleStorage, Control: "10.0.0.1:7500", Transport: "[::1]:7501", Epoch: 3}, true},
		{"a name alone", catalog.Node{Name: "n1"}, true},
		{"no name", catalog.Node{Role: catalog.RoleStorage}, false},
		{"a slash in its name", catalog.Node{Name: "a/b"}, false},
		{"too long a name", catalog.Node{Name: strings.Repeat("x", catalog.MaxNodeName+1)}, false},
		{"a name that looks like a flag", catalog.Node{Name: "-x"}, false},
		{"no such role", catalog.Node{Name: "a", Role: "king"}, false},
		{"no such state", catalog.Node{Name: "a", State: "asleep"}, false},
		{"no port", catalog.Node{Name: "a", Control: "10.0.0.1"}, false},
		{"no host", catalog.Node{Name: "a", Transport: ":7501"}, false},
	} {
		err := x.n.Check()
		if (err == nil) != x.ok || err != nil && !errors.Is(err, dberr.InvalidParameterValue) {
			t.Errorf("%s: got %v", x.name, err)
		}
	}
}

func TestNodesAreFoundByName(t *testing.T) {
	base := catalog.Edit(nil).PutNode(&catalog.Node{Name: "b", Role: catalog.RoleAll}).PutNode(&catalog.Node{Name: "a", Role: catalog.RoleGateway}).Snapshot(1)
	s := catalog.Edit(base).DropNode("b").PutNode(&catalog.Node{Name: "a", Epoch: 2}).Snapshot(2)
	if got := base.Nodes(); len(got) != 2 || got[0].Name != "a" || got[0].Epoch != 0 || !got[1].Hosts(catalog.RoleStorage) || got[0].Hosts(catalog.RoleStorage) {
		t.Errorf("base: got %+v", got)
	}
	if got := s.Nodes(); len(got) != 1 || got[0].Epoch != 2 || s.Node("b") != nil || s.Node("a") != got[0] {
		t.Errorf("edited: got %+v", got)
	}
}

// A change of nodes or shards does not change the schema version.
func TestNodesChangeNoSchema(t *testing.T) {
	s := catalog.Edit(nil).PutUser(&catalog.User{Name: "u"}).Snapshot(5)
	s = catalog.Edit(s).PutNode(&catalog.Node{Name: "n"}).SetShards(catalog.EvenShards(1, "n")).Snapshot(6)
	if s.Schema != 5 {
		t.Errorf("after a node: version %d of the schema, want 5", s.Schema)
	}
	b, err := s.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	if read, err := catalog.Decode(b); err != nil || read.Schema != 5 {
		t.Errorf("read again: %+v, %v", read, err)
	}
	if s = catalog.Edit(s).PutSetting("a", "b").Snapshot(7); s.Schema != 7 {
		t.Errorf("after a setting: version %d of the schema, want 7", s.Schema)
	}
}
