package catalog

import (
	"bytes"
	"testing"
)

// A verifier appears in the user's record and, while a transaction changes that record, in the lock
// on it.
func TestSecretsAreWithheld(t *testing.T) {
	old, now := &User{ID: 20, Name: "ada", SCRAM: "old secret"}, &User{ID: 20, Name: "ada", SCRAM: "new secret"}
	first := Edit(nil).PutUser(old).PutUser(&User{ID: 21, Name: "group"}).Snapshot(1)
	draft := &Draft{ID: DraftID{1}}
	second := Edit(first).PutUser(now).Put(Drafts.Put(draft)).
		Put(RecordLocks.Put(&RecordLock{Draft: draft.ID, Before: []Before{{Change: 1, Record: Users.Put(old)}}})).Snapshot(2)
	for _, public := range []bool{false, true} {
		to, from := Sender{Public: public}, Receiver{}
		for _, s := range []*Snapshot{first, second} {
			doc, err := to.Append(nil, s)
			if err != nil || bytes.Contains(doc, []byte("secret")) == public {
				t.Fatalf("public %v: %s, %v", public, doc, err)
			}
			got, err := from.Decode(doc)
			if err != nil {
				t.Fatal(err)
			}
			want := map[bool]string{false: "old secret", true: Withheld}[public]
			if got = got.Committed(); got.User("ada").SCRAM != want || got.User("group").SCRAM != "" {
				t.Errorf("public %v: got %+v and %+v", public, got.User("ada"), got.User("group"))
			}
		}
	}
	if old.SCRAM != "old secret" || !Users.Put(old).Secret() || Users.Put(first.User("group")).Secret() {
		t.Errorf("the sender's own record is %+v, or it is not told from one without a secret", old)
	}
}
