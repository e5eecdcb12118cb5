package membership

import (
	"slices"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/schema/catalog"
)

func TestTheRightsOfEarlierUsersAreGivenOnceAndAudited(t *testing.T) {
	users := catalog.Edit(nil).PutUser(&catalog.User{ID: catalog.FirstUser, Name: "root", Superuser: true}).
		PutUser(&catalog.User{ID: catalog.FirstID, Name: "ada"})
	st := &metagroup.State{Catalog: users.Snapshot(1), Kept: new(catalog.Snapshot), Cluster: &metagroup.Cluster{}}
	records, _ := upgradeToPrivileges(st, time.Now())
	if st = st.After(records); lacksRights(st) {
		t.Error("they would be given again")
	}
	log := auditlog.Newest(st, 0)
	if want := []string{"create membership of ada in pg_own_all_objects"}; len(log) != 1 || !slices.Equal(log[0].Event().Actions, want) {
		t.Errorf("the audit log has %+v, want %q", log, want)
	}
}
