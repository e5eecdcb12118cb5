package executor

import (
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// check returns a function that performs the privilege check of one point select. The user ada has
// SELECT through a role.
func check(t testing.TB, user string) func() {
	table := &catalog.Collection{ID: 50_000, Version: 1, Schema: "public", Name: "t", Owner: "root", Engine: catalog.Document}
	snap := catalog.Edit(nil).Put(catalog.Collections.Put(table)).
		PutUser(&catalog.User{ID: catalog.FirstUser, Name: "root", Superuser: true}).
		PutUser(&catalog.User{ID: 20_000, Name: "ada"}).PutUser(&catalog.User{ID: 20_001, Name: "readers"}).
		Put(catalog.Memberships.Put(&catalog.Membership{Member: 20_000, Role: 20_001})).
		Put(catalog.ACLs.Put(&catalog.ACL{Object: table.Object(), Grants: []catalog.Grant{{Grantee: 20_001, Privileges: catalog.SelectPrivilege}}})).
		Snapshot(1)
	x := &execution{g: &Gateway{deps: Deps{Registries: security.NewRegistries()}}, req: &rpcclient.GatewayRequest{Session: &rpcclient.Session{User: user}}}
	x.view.x, x.view.snap = x, snap
	const int4eq = 65
	p := &physical.Prepared{Root: &physical.Truncate{}, RequiredPrivileges: []plan.RequiredPrivilege{
		needOn(table, catalog.SelectPrivilege), {Privileges: catalog.ExecutePrivilege, Function: int4eq},
	}}
	return func() {
		if err := x.authorizePlan(p); err != nil {
			t.Fatal(err)
		}
	}
}

func TestACheckCostsNextToNothing(t *testing.T) {
	info, _ := debug.ReadBuildInfo()
	instrumented := testing.CoverMode() != "" || slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	for _, user := range []string{"root", "ada"} {
		f := check(t, user)
		if n := testing.AllocsPerRun(100, f); n != 0 {
			t.Errorf("%s: %v allocations", user, n)
		}
		// Take the best of many short rounds, which is unlikely to have been interrupted.
		const rounds, each = 2000, 20
		best := time.Hour
		for range rounds {
			began := time.Now()
			for range each {
				f()
			}
			best = min(best, time.Since(began)/each)
		}
		if t.Logf("%s: %v", user, best); best > time.Microsecond && !instrumented {
			t.Errorf("%s: a check takes %v", user, best)
		}
	}
}

func BenchmarkCheck(b *testing.B) {
	for _, user := range []string{"root", "ada"} {
		b.Run(user, func(b *testing.B) {
			f := check(b, user)
			b.ReportAllocs()
			for b.Loop() {
				f()
			}
		})
	}
}
