package rights

import (
	"math"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// A gateway that was frozen in the middle of a retention step sends its request after the policy has changed.
func TestShardsRefuseRetentionByAnOutdatedPolicy(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE TIMESERIES cpu (time timestamptz, v float8) WITH (retention = '1 day')")
	for _, change := range []string{"ALTER RETENTION POLICY retention ON cpu DROP AFTER '1 year'", "DROP RETENTION POLICY retention ON cpu"} {
		old := s.env.Catalog().Current().Lookup("public", "cpu")
		admin.must(t, change)
		admin.must(t, "INSERT INTO cpu VALUES ('2100-01-01', 1)")
		for _, shard := range s.env.Catalog().Current().Shards() {
			_, err := s.env.Directory().Storage(shard.Replicas[0]).Execute(t.Context(), &wire.ExecuteRequest{
				Shard: shard.ID, Epoch: shard.Epoch, TimeoutMS: wire.MaxTimeoutMS, By: wire.Principal{User: old.Owner, Enforcement: true},
				Op: &plan.SeriesDelete{
					Source: plan.Source{Table: plan.Table{ID: old.ID, Version: old.Version}}, Expire: true,
					SeriesSelection: plan.SeriesSelection{From: math.MinInt64, To: math.MaxInt64},
				},
			}, nil)
			if dberr.CodeOf(err) != dberr.SchemaChanged {
				t.Errorf("%s: shard %d answered %v, want a changed schema", change, shard.ID, err)
			}
		}
		if got := admin.must(t, "SELECT count(*) FROM cpu"); got != "[[1]]" {
			t.Errorf("%s: the collection has %s rows, want 1", change, got)
		}
	}
}

func TestCheckCatalogRepairsTheRegistryOfRetentionPolicies(t *testing.T) {
	t.Parallel()
	s := startOwnServer(t, t.TempDir())
	admin := s.admin(t)
	admin.must(t, "CREATE TIMESERIES cpu (time timestamptz, v float8) WITH (retention = '1 day')")
	admin.must(t, "CHECK CATALOG")
	s.env.Registries().Retention.ClearAndInstallFrom(catalog.Edit(nil).Snapshot(1))
	if got := admin.must(t, "CHECK CATALOG"); !strings.Contains(got, "registry retention policies") {
		t.Errorf("the check finds %s", got)
	}
	if got := s.env.Registries().For(s.env.Catalog().Current()).WithRetention(); len(got) != 1 {
		t.Errorf("the repaired registry has %v, want one collection", got)
	}
}
