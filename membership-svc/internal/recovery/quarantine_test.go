package recovery

import (
	"encoding/json"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

func TestWhatDanglesIsQuarantinedAndOpensNothing(t *testing.T) {
	const ada, gone catalog.ID = 16395, 16399
	_, table := sound()
	on := func(o catalog.Object, grants ...catalog.Grant) catalog.Record {
		return catalog.ACLs.Put(&catalog.ACL{Object: o, Grants: grants})
	}
	grant := func(to, by catalog.ID) catalog.Grant {
		return catalog.Grant{Grantee: to, Grantor: by, Privileges: catalog.SelectPrivilege}
	}
	for name, x := range map[string]struct {
		catalog.Record
		dangles, stays bool
	}{
		"a grant":                   {on(table.Object(), grant(ada, catalog.FirstUser), grant(catalog.Everybody, ada)), false, true},
		"a grant to nobody":         {on(table.Object(), grant(ada, catalog.FirstUser), grant(gone, ada)), true, true},
		"a grant by nobody":         {on(table.Object(), grant(ada, gone)), true, true},
		"the last grant of a thing": {on(catalog.Database, grant(gone, ada)), true, true},
		"a grant on nothing":        {on(catalog.Object{Kind: catalog.TableObject, ID: gone}), true, false},
		"a grant on no column":      {on(catalog.Object{Kind: catalog.TableObject, ID: table.ID, Column: 9}), true, false},
		"a member":                  {catalog.Memberships.Put(&catalog.Membership{Member: ada, Role: catalog.ReadAllStats}), false, true},
		"a member of nothing":       {catalog.Memberships.Put(&catalog.Membership{Member: ada, Role: gone}), true, false},
		"nobody as a member":        {catalog.Memberships.Put(&catalog.Membership{Member: gone, Role: ada}), true, false},
		"a key of nobody":           {catalog.APIKeys.Put(&catalog.APIKey{Name: "k", Role: gone}), true, false},
		"a denial of nobody":        {catalog.Denials.Put(&catalog.Denial{Denied: catalog.Denied{Role: gone}}), false, true},
		"a consumer group":          {catalog.Groups.Put(&catalog.Group{ID: 16398, Name: "g", Source: table.ID}), false, true},
		"a group of nothing":        {catalog.Groups.Put(&catalog.Group{ID: 16398, Name: "g", Source: gone}), true, false},
		"a stream of nothing":       {catalog.Streams.Put(&catalog.Stream{ID: 16398, Name: "s", Tables: []catalog.StreamTable{{Table: gone}}}), false, true},
		"defaults of nobody":        {catalog.DefaultACLs.Put(&catalog.DefaultACL{Role: gone}), true, false},
		"defaults nowhere":          {catalog.DefaultACLs.Put(&catalog.DefaultACL{Role: ada, Schema: gone}), true, false},
		"defaults for nobody":       {catalog.DefaultACLs.Put(&catalog.DefaultACL{Role: ada, Grants: []catalog.Grant{grant(gone, ada)}}), true, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := sound()
			s = s.After([]catalog.Record{catalog.Users.Put(&catalog.User{ID: ada, Name: "ada"}), x.Record})
			records, aside, err := Quarantine(s, time.Now())
			if err != nil || (len(aside) == 1) != x.dangles || (len(records) > 0) != x.dangles {
				t.Fatalf("got %v, %v", aside, err)
			}
			after := s.After(records)
			if stays := after.Catalog.Now(&x.Record).Value != nil; stays != x.stays {
				t.Errorf("something stays in its place: %v", stays)
			}
			whole, _ := json.Marshal(x.Public().Value)
			if kept := metagroup.Quarantine.All(after.Kept); x.dangles && (len(kept) != 1 || string(kept[0].Value) != string(whole) || after.AuditExtent().Last != 1) {
				t.Errorf("it is not kept as it was, or not audited: %v", kept)
			}
			if again, _, _ := Quarantine(after, time.Now()); again != nil {
				t.Errorf("there is more: %v", again)
			}
			old, now := security.NewRegistries().For(s.Catalog), security.NewRegistries().For(after.Catalog)
			for _, o := range []catalog.Object{table.Object(), catalog.Database} {
				if more := now.Privileges(now.Role("ada"), o, "nodedb") &^ old.Privileges(old.Role("ada"), o, "nodedb"); more != 0 {
					t.Errorf("ada has gained %v on %v", more, o)
				}
			}
		})
	}
}

func TestWhatADraftHoldsIsNotJudged(t *testing.T) {
	s, _ := sound()
	r, id := catalog.Memberships.Put(&catalog.Membership{Member: 16399, Role: catalog.FirstUser}), catalog.DraftID{1}
	s = s.After([]catalog.Record{
		r, catalog.Drafts.Put(&catalog.Draft{ID: id}), catalog.RecordLocks.Put(&catalog.RecordLock{Draft: id, Before: []catalog.Before{{Change: 1, Record: r}}}),
	})
	if records, _, err := Quarantine(s, time.Now()); records != nil || err != nil {
		t.Errorf("got %v, %v", records, err)
	}
}
