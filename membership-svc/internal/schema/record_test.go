package schema

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func TestRecordsAreChangedByTheRulesOfTheirKind(t *testing.T) {
	s := &metagroup.State{
		Catalog:  catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "nodedb", Superuser: true}).Snapshot(1),
		Jobs:     map[uint64]*metagroup.Job{},
		Counters: metagroup.Counters{NextID: catalog.FirstID, NextJob: 1},
	}
	for _, x := range []struct {
		name string
		r    catalog.Record
		want error // nil if the change succeeds
	}{
		{"a user", catalog.Users.Put(&catalog.User{Name: "ada"}), nil},
		{"a user goes unjudged", catalog.Users.Drop("nodedb"), dberr.FeatureNotSupported},
		{"a membership of nobody", catalog.Memberships.Put(&catalog.Membership{Member: 77, Role: 10}), dberr.UndefinedObject},
		{"a setting", catalog.Settings.Put(&catalog.Setting{Name: GCWindow, Value: "2h"}), nil},
		{"a setting that cannot be", catalog.Settings.Put(&catalog.Setting{Name: GCWindow, Value: "1s"}), dberr.InvalidParameterValue},
		{"a setting goes", catalog.Settings.Drop(GCWindow), dberr.FeatureNotSupported},
		{"a node", catalog.Nodes.Put(&catalog.Node{Name: "n1"}), dberr.FeatureNotSupported},
		{"a kind of a newer version", catalog.Record{Kind: "unheard of", Key: "k"}, dberr.FeatureNotSupported},
	} {
		started, err := Begin(s, &catalog.Change{Record: &x.r}, time.Unix(1, 0))
		if !errors.Is(err, x.want) {
			t.Errorf("%s: got %v, want %v", x.name, err, x.want)
		}
		if err == nil {
			s = s.After(started.Records)
		}
	}
	if u := s.Catalog.User("ada"); u == nil || u.ID != catalog.FirstID || s.Counters.NextID != catalog.FirstID+1 {
		t.Errorf("got user %+v, next ID %d", u, s.Counters.NextID)
	}
	if v, _ := s.Catalog.Setting(GCWindow); v != "2h" {
		t.Errorf("got %q", v)
	}
}
