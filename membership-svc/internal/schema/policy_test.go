package schema

import (
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// Before such a change completes, the shards must reject a gateway that has not received it.
func TestWhatHidesRowsRaisesTheFloor(t *testing.T) {
	s, c, _ := fixture(t)
	policy := catalog.Policy{Name: "p", Roles: []catalog.ID{catalog.Everybody}}
	for i, action := range []func() catalog.Action{
		func() catalog.Action { return catalog.Action{SetRowSecurity: new(true)} },
		func() catalog.Action { return catalog.Action{ForceRowSecurity: new(true)} },
		func() catalog.Action { return catalog.Action{PutPolicy: &policy} },
		func() catalog.Action { return catalog.Action{DropPolicy: c.Policies[0].ID} },
		func() catalog.Action { return catalog.Action{SetOwner: "pg_monitor"} },
	} {
		started, err := Begin(s, alter(c, action()), time.Unix(1, 0))
		if err != nil || len(started.Jobs) != 1 {
			t.Fatalf("action %d: got %+v, %v, want a job", i, started, err)
		}
		steps, err := Steps(s.After(started.Records).Jobs[started.Jobs[0]])
		if err != nil || !slices.ContainsFunc(steps, func(st Step) bool { return st.Complete && slices.Contains(st.RaiseMinVersion, c.ID) }) {
			t.Errorf("action %d: got %+v, %v, want a step that raises the minimum schema version", i, steps, err)
		}
		s = finish(t, s, alter(c, action()))
		c = s.Catalog.Collection(c.ID)
	}
}
