package catalog

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"
)

// FuzzParseACLRecord checks that the one-pass reader takes what json.Marshal writes, and that it agrees
// with encoding/json on everything that it takes.
func FuzzParseACLRecord(f *testing.F) {
	for _, acl := range []*ACL{
		{Object: Database, Grants: []Grant{{}}},
		{Object: Object{Kind: TableObject, ID: FirstID, Column: 3}, Grants: []Grant{
			{Grantee: math.MaxUint32, Grantor: FirstUser, Privileges: SelectPrivilege | UpdatePrivilege, Grantable: SelectPrivilege},
			{Grantee: FirstID, Grantor: FirstUser, Privileges: math.MaxUint16},
		}},
	} {
		b, err := json.Marshal(ACLs.Put(acl))
		if got := parseACLRecord(b); err != nil || !reflect.DeepEqual(got, acl) {
			f.Fatalf("%s: got %+v, %v, want %+v", b, got, err, acl)
		}
		f.Add(b)
	}
	f.Add([]byte(`{"kind":"acl","key":"database 5 0","value":{"object":{"kind":"database","id":5},"grants":[{"grantee":4294967296,"grantor":0,"privileges":0}]}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		got := parseACLRecord(b)
		if got == nil || !json.Valid(b) { // encoding/json validates its input before it calls UnmarshalJSON.
			return
		}
		var want struct {
			Key   string `json:"key"`
			Value *ACL   `json:"value"`
		}
		if err := json.Unmarshal(b, &want); err != nil || !reflect.DeepEqual(got, want.Value) || got.Object.Key() != want.Key {
			t.Errorf("%s: got %+v, want %+v, %v", b, got, want, err)
		}
	})
}
