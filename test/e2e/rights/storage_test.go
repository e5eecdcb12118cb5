package rights

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"testing"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
)

// operation is a row of the matrix for storage operations. An operation is allowed for a statement
// that has a privilege, for gateways on their own behalf, or only for the membership service.
type operation struct {
	op        plan.Op
	privilege catalog.Privileges
	jobs      bool
}

func operations(t plan.Table) (all []operation) {
	source, write := plan.Source{Table: t}, plan.Write{Table: t}
	for privilege, ops := range map[catalog.Privileges][]plan.Op{
		catalog.SelectPrivilege: {
			&plan.PointGet{Source: source}, &plan.Scan{Source: source}, &plan.RangeScan{Source: source}, &plan.IndexLookup{Source: source},
			&plan.Expand{Source: source}, &plan.Owners{Table: t}, &plan.KVGet{Table: t}, &plan.KVScan{Table: t},
			&plan.KeyspaceRun{Table: t, Privileges: catalog.SelectPrivilege}, &plan.KeyspaceAwait{Table: t}, &plan.KeyspaceGet{Table: t}, &plan.KeyspaceScan{Table: t},
			&plan.SeriesScan{Source: source}, &plan.Search{Source: source}, &plan.SearchCounts{Source: source},
		},
		catalog.InsertPrivilege: {
			&plan.PointInsert{Write: write}, &plan.PointUpsert{Write: write}, &plan.BatchInsert{Write: write}, &plan.Claim{Table: t},
			&plan.KVPut{Table: t}, &plan.Bundle{Ops: []plan.Op{&plan.BatchInsert{Write: write}, &plan.Claim{Table: t}}},
			&plan.Ingest{Table: t, Rows: &series.Batch{}}, &plan.Publish{Table: t},
		},
		catalog.UpdatePrivilege: {
			&plan.PointUpdate{Update: plan.Update{Source: source}}, &plan.BulkUpdate{Update: plan.Update{Source: source}},
			&plan.Scan{Source: plan.Source{Table: t, Lock: plan.ForShare}},
			&plan.KeyspaceLend{Table: t}, &plan.KeyspaceStore{Table: t},
		},
		catalog.DeletePrivilege:   {&plan.PointDelete{Source: source}, &plan.BulkDelete{Source: source}, &plan.KVDelete{Table: t}, &plan.SeriesDelete{Source: source}},
		catalog.TruncatePrivilege: {&plan.Truncate{Table: t}},
		0: {
			&plan.Statistics{Table: t}, &plan.Size{}, &plan.Locking{}, &plan.Feed{}, &plan.ReportShadows{},
			&plan.ReadChanges{}, &plan.AwaitChanges{}, &plan.TrimChanges{}, &plan.WriteMarkers{},
			&plan.DrawValues{Table: t}, &plan.ReadSequence{Table: t}, &plan.SetSequence{Table: t}, &plan.ReturnValues{Table: t},
			&plan.Prepare{}, &plan.Decide{}, &plan.Resolve{}, &plan.Commit{}, &plan.Inquire{}, &plan.Settle{}, &plan.Renew{}, &plan.Release{},
		},
	} {
		for _, op := range ops {
			all = append(all, operation{op: op, privilege: privilege})
		}
	}
	for _, op := range []plan.Op{
		&plan.BackfillIndex{Table: t}, &plan.BackfillKeys{Table: t}, &plan.DropIndex{}, &plan.DropKeys{}, &plan.Floor{}, &plan.Cancel{},
		&plan.AwaitShadow{Table: t},
	} {
		all = append(all, operation{op: op, jobs: true})
	}
	return all
}

// admits reports whether storage authorizes a request. The request names a shard that does not
// exist, so it has no effect.
func (s *server) admits(ctx context.Context, t *testing.T, op plan.Op, by wire.Principal) bool {
	req := &wire.ExecuteRequest{Shard: math.MaxUint32, Op: op, By: by}
	_, err := s.env.Directory().Storage(s.env.Node()).Execute(ctx, req, nil)
	if err == nil && op.Kind() == plan.KindReportShadows { // It needs no shard, and changes nothing.
		return true
	}
	code := dberr.CodeOf(err)
	if code != dberr.NoLeader && code != dberr.InsufficientPrivilege && code != dberr.InvalidAuthorization {
		t.Errorf("%T by %+v: %v", op, by, err)
	}
	return code == dberr.NoLeader
}

func (s *server) table(schema, name string) plan.Table {
	c := s.env.Catalog().Current().Lookup(schema, name)
	return plan.Table{ID: c.ID, Version: c.Version}
}

// withPolicies returns a copy of needs with the policies that currently apply to the user's statement.
func (s *server) withPolicies(user string, needs ...plan.RequiredPrivilege) []plan.RequiredPrivilege {
	snap := s.env.Catalog().Current()
	rights, needs := security.NewRegistries().For(snap), slices.Clone(needs)
	for i, n := range needs {
		needs[i].Policies = rights.PolicyDigest(rights.Role(cmp.Or(n.As, user)), snap.Collection(n.Table.ID))
	}
	return needs
}

// The test acts as a gateway that has not checked any privileges.
func TestOperations(t *testing.T) {
	if os.Getenv("NODEDB_TEST_TRANSPORT") != "" {
		t.Skip("the operations are too empty to be encoded, and only their context says who sends them")
	}
	s := matrix(t)
	table, gateway := s.table("m", "t"), rpcclient.WithoutJobs(bounded(t))
	for _, o := range operations(table) {
		expect := func(who string, ctx context.Context, by wire.Principal, want bool) {
			if got := s.admits(ctx, t, o.op, by); got != want {
				t.Errorf("%T of %s: admitted is %v", o.op, who, got)
			}
		}
		open := o.privilege == 0 && !o.jobs
		expect("nobody", gateway, wire.Principal{}, open)
		expect("nobody's upkeep", gateway, wire.Principal{Enforcement: true}, open)
		expect("a gateway that says it is a job", gateway, wire.Principal{Job: true}, false)
		expect("membership", bounded(t), wire.Principal{Job: true}, true)
		expect("a superuser", gateway, wire.Principal{User: "nodedb"}, !o.jobs)
		if o.privilege == 0 {
			continue
		}
		needs := []plan.RequiredPrivilege{{Table: table, Privileges: o.privilege}}
		for _, c := range columns {
			expect(c.user, gateway, wire.Principal{User: c.user, RequiredPrivileges: s.withPolicies(c.user, needs...)}, c.is >= granted)
			expect(c.user+" without needs", gateway, wire.Principal{User: c.user}, false)
		}
		for who, by := range map[string]wire.Principal{
			"a denied user":           {User: denied, RequiredPrivileges: needs},
			"a role that is not":      {User: "m_nobody", RequiredPrivileges: needs},
			"no member of his role":   {User: "m_granted", Login: "m_stranger", RequiredPrivileges: needs},
			"another privilege":       {User: "m_granted", RequiredPrivileges: []plan.RequiredPrivilege{{Table: table, Privileges: catalog.TriggerPrivilege}}},
			"another table":           {User: "m_granted", RequiredPrivileges: []plan.RequiredPrivilege{{Table: s.table("m", "plain"), Privileges: o.privilege}}},
			"a view that is not open": {User: "m_stranger", RequiredPrivileges: []plan.RequiredPrivilege{{Table: s.table("m", "shown"), Privileges: o.privilege}, {As: "m_owner", Table: table, Privileges: o.privilege}}},
		} {
			by.RequiredPrivileges = s.withPolicies(by.User, by.RequiredPrivileges...)
			expect(who, gateway, by, false)
		}
	}
}

func TestStorageGoesByTheNewerCatalog(t *testing.T) {
	s, ctx := shared(t), bounded(t)
	admin := s.admin(t)
	admin.must(t, "CREATE ROLE lagging; CREATE TABLE lagged (a int, b int); GRANT SELECT (a) ON lagged TO lagging")
	table := s.table("public", "lagged")
	reads := func(version uint64, columns ...uint32) bool {
		needs := []plan.RequiredPrivilege{{Table: table, Privileges: catalog.SelectPrivilege, Columns: columns}}
		return s.admits(ctx, t, &plan.Scan{Source: plan.Source{Table: table}}, wire.Principal{User: "lagging", RequiredPrivileges: needs, Catalog: version})
	}
	old := s.env.Catalog().Current().Version
	if got := fmt.Sprint(reads(old, 1), reads(old, 1, 2)); got != "true false" {
		t.Errorf("of one column, and of both: %s", got)
	}
	admin.must(t, "REVOKE ALL ON lagged FROM lagging")
	if reads(old, 1) {
		t.Error("storage accepts a request from a gateway that missed the REVOKE")
	}
	// The gateway receives the grant before storage does.
	ahead, admitted := s.env.Catalog().Current().Version+1, make(chan bool)
	go func() { admitted <- reads(ahead, 1) }()
	if admin.must(t, "GRANT SELECT ON lagged TO lagging"); !<-admitted {
		t.Error("what a fresh grant allows is refused")
	}
}

// The test acts as a gateway that has missed a change which affects the role's policies but not its
// privileges.
func TestStorageChecksTheChoiceOfPolicies(t *testing.T) {
	s, ctx := shared(t), bounded(t)
	admin := s.admin(t)
	admin.must(t, `CREATE ROLE c_staff; CREATE ROLE c_temps; CREATE ROLE c_heir; CREATE ROLE c_other; CREATE ROLE c_viewer BYPASSRLS;
		CREATE ROLE c_user BYPASSRLS IN ROLE c_staff; CREATE TABLE chosen (a int); GRANT SELECT ON chosen TO PUBLIC`)
	admin.must(t, `ALTER TABLE chosen ENABLE ROW LEVEL SECURITY; CREATE POLICY wide ON chosen TO c_staff USING (true);
		CREATE POLICY narrow ON chosen AS RESTRICTIVE TO c_temps USING (a = 1); ALTER TABLE chosen OWNER TO c_heir`)
	planned := func(user, as string) wire.Principal {
		need := plan.RequiredPrivilege{As: as, Table: s.table("public", "chosen"), Privileges: catalog.SelectPrivilege}
		return wire.Principal{User: user, RequiredPrivileges: s.withPolicies(user, need), Catalog: s.env.Catalog().Current().Version}
	}
	answer := func(by wire.Principal) dberr.Code { // returns NoLeader if the request is authorized
		req := &wire.ExecuteRequest{Shard: math.MaxUint32, Op: &plan.Scan{Source: plan.Source{Table: by.RequiredPrivileges[0].Table}}, By: by}
		_, err := s.env.Directory().Storage(s.env.Node()).Execute(ctx, req, nil)
		return dberr.CodeOf(err)
	}
	for _, c := range []struct {
		user, as, change string
		want             dberr.Code
	}{
		{"c_user", "", "ALTER ROLE c_user NOBYPASSRLS", dberr.SchemaChanged},
		{"c_user", "", "GRANT c_other TO c_user", dberr.NoLeader},
		{"c_user", "", "GRANT c_temps TO c_user", dberr.SchemaChanged},
		{"c_user", "", "REVOKE c_staff FROM c_user", dberr.SchemaChanged},
		{"c_heir", "", "REASSIGN OWNED BY c_heir TO c_other", dberr.SchemaChanged},
		{"c_user", "", "REVOKE c_other FROM c_user", dberr.SchemaChanged}, // c_other owns the table by now
		{"c_user", "", "ALTER ROLE c_user SUPERUSER", dberr.SchemaChanged},
		{"c_user", "", "ALTER ROLE c_user NOSUPERUSER", dberr.SchemaChanged},
		{"nodedb", "c_viewer", "ALTER ROLE c_viewer NOBYPASSRLS", dberr.SchemaChanged},
	} {
		old := planned(c.user, c.as)
		admin.must(t, c.change)
		if got, anew := answer(old), answer(planned(c.user, c.as)); got != c.want || anew != dberr.NoLeader {
			t.Errorf("%s: the old plan gets %v, want %v; a new one gets %v", c.change, got, c.want, anew)
		}
	}
	if s.admits(ctx, t, &plan.Scan{Source: plan.Source{Table: s.table("public", "chosen")}}, wire.Principal{User: "c_user"}) {
		t.Error("a former superuser gets in without needs")
	}

	by, snap := planned("c_user", ""), s.env.Catalog().Current()
	rights := security.NewRegistries().For(snap)
	if n := testing.AllocsPerRun(1000, func() { rights.FirstPolicyMismatch(snap, rights.Role(by.User), by.RequiredPrivileges) }); n != 0 {
		t.Errorf("the check takes %v allocations", n)
	}

	// The gateway receives the change before storage does.
	by.RequiredPrivileges[0].Policies, by.Catalog = 0, by.Catalog+1
	got := make(chan dberr.Code)
	go func() { got <- answer(by) }()
	if admin.must(t, "ALTER ROLE c_user BYPASSRLS"); <-got != dberr.NoLeader {
		t.Error("a plan by a fresh BYPASSRLS is refused")
	}
}

// A batch declares the privileges of its commands, and storage accepts only those that the
// request's required privileges cover.
func TestABatchHasNoMoreRightsThanItsNeeds(t *testing.T) {
	s := matrix(t)
	table := s.table("m", "plain")
	op := &plan.KeyspaceRun{Table: table, Privileges: catalog.SelectPrivilege | catalog.DeletePrivilege}
	reads, deletes := plan.RequiredPrivilege{Table: table, Privileges: catalog.SelectPrivilege}, plan.RequiredPrivilege{Table: table, Privileges: catalog.DeletePrivilege}
	for _, needs := range [][]plan.RequiredPrivilege{{reads}, {{Table: table, Privileges: op.Privileges}}, {reads, deletes}} {
		if got := s.admits(rpcclient.WithoutJobs(bounded(t)), t, op, wire.Principal{User: "m_granted", RequiredPrivileges: needs}); got != (len(needs) == 2) {
			t.Errorf("with %+v admitted is %v", needs, got)
		}
	}
}
