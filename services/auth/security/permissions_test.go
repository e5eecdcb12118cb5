package security

import (
	"fmt"
	"testing"

	"nodedb.internal/services/schema/catalog"
)

// crowd returns a Snapshot in which a user is a member of 100 roles, and a table whose ACL grants to
// 100 other roles and, last, to one of the user's roles.
func crowd() (*Snapshot, catalog.Object) {
	const n = 100
	table := catalog.Object{Kind: catalog.TableObject, ID: 50_000}
	acl, b := &catalog.ACL{Object: table}, catalog.Edit(nil).PutUser(&catalog.User{ID: 20_000, Name: "ada"})
	for i := range catalog.ID(2 * n) {
		id := catalog.FirstID + i
		if b.PutUser(&catalog.User{ID: id, Name: fmt.Sprint("r", i)}); i%2 == 0 {
			acl.Grants = append(acl.Grants, catalog.Grant{Grantee: id, Privileges: catalog.DeletePrivilege})
		} else {
			b.Put(catalog.Memberships.Put(&catalog.Membership{Member: 20_000, Role: id}))
		}
	}
	acl.Grants = append(acl.Grants, catalog.Grant{Grantee: catalog.FirstID + 2*n - 1, Privileges: catalog.SelectPrivilege})
	return NewRegistries().For(b.Put(catalog.ACLs.Put(acl)).Snapshot(1)), table
}

func TestACheckAllocatesNothing(t *testing.T) {
	rights, table := crowd()
	var got catalog.Privileges
	if n := testing.AllocsPerRun(100, func() { got = rights.Privileges(rights.Role("ada"), table, "r0") }); n != 0 || got != catalog.SelectPrivilege {
		t.Errorf("got %v with %v allocations, want SELECT with none", got.Names(), n)
	}
}

func BenchmarkPrivileges(b *testing.B) {
	rights, table := crowd()
	b.ReportAllocs()
	for b.Loop() {
		rights.Privileges(rights.Role("ada"), table, "r0")
	}
}

func TestPredefinedRoles(t *testing.T) {
	const write = catalog.InsertPrivilege | catalog.UpdatePrivilege | catalog.DeletePrivilege
	all := func(k catalog.ObjectKind) catalog.Privileges { p, _ := k.Privileges(); return p }
	for role, want := range map[catalog.ID]map[catalog.ObjectKind]catalog.Privileges{
		catalog.Monitor:      {},
		catalog.ReadAllData:  {catalog.TableObject: catalog.SelectPrivilege, catalog.SequenceObject: catalog.SelectPrivilege, catalog.SchemaObject: catalog.UsagePrivilege},
		catalog.WriteAllData: {catalog.TableObject: write, catalog.SequenceObject: catalog.UpdatePrivilege, catalog.SchemaObject: catalog.UsagePrivilege},
		catalog.OwnAllObjects: {
			catalog.TableObject: all(catalog.TableObject), catalog.SequenceObject: all(catalog.SequenceObject),
			catalog.SchemaObject: all(catalog.SchemaObject), catalog.DatabaseObject: all(catalog.DatabaseObject),
		},
	} {
		for _, kind := range []catalog.ObjectKind{catalog.TableObject, catalog.SequenceObject, catalog.SchemaObject, catalog.FunctionObject, catalog.DatabaseObject} {
			o := catalog.Object{Kind: kind, ID: 50_000}
			rights := NewRegistries().For(catalog.Edit(nil).PutUser(&catalog.User{ID: 20_000, Name: "ada"}).
				Put(catalog.Memberships.Put(&catalog.Membership{Member: 20_000, Role: role})).Put(catalog.ACLs.Put(&catalog.ACL{Object: o})).Snapshot(1))
			if got := rights.Privileges(rights.Role("ada"), o, ""); got != want[kind] {
				t.Errorf("a member of %d has %v on a %s, want %v", role, got.Names(), kind, want[kind].Names())
			}
		}
	}
}
