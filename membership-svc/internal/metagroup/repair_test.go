package metagroup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	hraft "github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// aboutAccess returns one record of each kind that affects access control, and an audit entry.
// Records with the same number have the same keys, and variant changes their values.
func aboutAccess(number, variant catalog.ID) []Record {
	id := catalog.FirstID + 10*number
	table := collection(id+1, 1)
	table.RowSecurity, table.Policies = true, []catalog.Policy{{Roles: []catalog.ID{variant}}}
	return []Record{
		catalog.Users.Put(&catalog.User{ID: id, Name: id.Key(), SCRAM: variant.Key()}),
		catalog.Memberships.Put(&catalog.Membership{Member: id, Role: catalog.FirstUser, Grantor: variant}),
		catalog.ACLs.Put(&catalog.ACL{Object: table.Object(), Grants: []catalog.Grant{{Grantee: variant}}}),
		catalog.APIKeys.Put(&catalog.APIKey{Name: id.Key(), Role: variant}),
		catalog.Denials.Put(&catalog.Denial{Denied: catalog.Denied{Role: id}, By: variant.Key()}),
		catalog.Collections.Put(table),
		AuditEntries.Put(&audit.Entry{Number: uint64(id), Text: variant.Key()}),
	}
}

// eachFault runs f with a state machine and a faulty record, once for each way to drop, change or
// add a record.
func eachFault(t *testing.T, f func(t *testing.T, fsm *FSM, dir string, fault Record)) {
	for i, r := range aboutAccess(0, 1) {
		for how, fault := range map[string]Record{"dropped": {Kind: r.Kind, Key: r.Key}, "changed": aboutAccess(0, 2)[i], "added": aboutAccess(1, 1)[i]} {
			t.Run(r.Kind+" "+how, func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				fsm := mustOpen(t, dir)
				defer fsm.Close()
				fsm.ApplyBatch([]*hraft.Log{logOf(t, 1, &Entry{Records: aboutAccess(0, 1)})})
				f(t, fsm, dir, fault)
			})
		}
	}
}

// forge writes a record directly to the file, with a valid checksum.
func forge(t *testing.T, f *FSM, r Record) {
	t.Helper()
	err := f.store.db.Update(func(tx *bbolt.Tx) error {
		key := []byte(r.Kind + "/" + r.Key)
		if r.Value == nil {
			return tx.Bucket(recordBucket).Delete(key)
		}
		payload, _ := json.Marshal(&r)
		return tx.Bucket(recordBucket).Put(key, sealValue(recordBucket, key, payload))
	})
	if err != nil {
		t.Fatal(err)
	}
}

func trusting(*State) error { return nil }

// repairs checks that Repair reports the expected action and restores memory and the file to the
// state before the fault.
func repairs(t *testing.T, f *FSM, dir, says string, want []byte) {
	t.Helper()
	if done, err := f.Repair(trusting); err != nil || !strings.Contains(done, says) {
		t.Fatalf("got %q, %v; want %q", done, err, says)
	}
	if done, err := f.Repair(trusting); done != "" || err != nil || !bytes.Equal(bytesOf(t, f.State()), want) {
		t.Fatalf("it is not repaired: %q, %v", done, err)
	}
	f.ApplyBatch([]*hraft.Log{logOf(t, 2, &Entry{Expect: 1, Records: aboutAccess(2, 1)})})
	f.Close()
	again := mustOpen(t, dir)
	defer again.Close()
	if again.State().Revision != 2 || !bytes.Equal(bytesOf(t, again.State()), bytesOf(t, f.State())) {
		t.Error("the file lacks what was applied after the repair")
	}
}

func TestAFileThatHasDriftedIsWrittenAnew(t *testing.T) {
	eachFault(t, func(t *testing.T, f *FSM, dir string, fault Record) {
		want := bytesOf(t, f.State())
		forge(t, f, fault)
		if _, err := f.Repair(func(*State) error { return errors.New("memory is no better") }); !errors.Is(err, dberr.DataCorrupted) {
			t.Errorf("where memory is not trusted: got %v", err)
		}
		repairs(t, f, dir, "rewritten from memory", want)
	})
}

func TestMemoryThatHasDriftedIsReadAgain(t *testing.T) {
	eachFault(t, func(t *testing.T, f *FSM, dir string, fault Record) {
		sound := f.State()
		drifted := sound.After([]Record{fault})
		drifted.Revision, drifted.Catalog.Version, drifted.Catalog.Schema = sound.Revision, 1, 1
		f.applied.state, f.stored.state = drifted, drifted
		f.publishState(drifted)
		repairs(t, f, dir, "read again", bytesOf(t, sound))
	})
}

func TestAFileThatHasDriftedStopsTheStart(t *testing.T) {
	eachFault(t, func(t *testing.T, f *FSM, dir string, fault Record) {
		forge(t, f, fault)
		f.Close()
		if _, err := Open(dir, nil); !errors.Is(err, dberr.DataCorrupted) {
			t.Errorf("got %v", err)
		}
	})
}

func TestAFileThatIsGoneOrBehindIsWrittenAnew(t *testing.T) {
	for name, spoil := range map[string]func(f *FSM) error{
		"gone":   func(f *FSM) error { return os.Remove(f.store.path) },
		"behind": func(f *FSM) error { return f.store.writeChanges(0, 0, f.State(), f.State()) },
	} {
		dir := t.TempDir()
		f := mustOpen(t, dir)
		f.ApplyBatch([]*hraft.Log{logOf(t, 1, &Entry{Records: aboutAccess(0, 1)})})
		// A leftover from an interrupted repair must not block this one.
		left := filepath.Join(dir, FileName+".new")
		if err := errors.Join(spoil(f), os.Mkdir(left, 0o700), os.WriteFile(filepath.Join(left, FileName), []byte("half"), 0o600)); err != nil {
			t.Fatal(name, err)
		}
		repairs(t, f, dir, "rewritten from memory", bytesOf(t, f.State()))
	}
}

// crashes returns the file contents that a crash can leave during a write from before to after.
// bbolt writes to free pages, syncs, and then writes one of the two meta pages. Any page write may
// be torn.
func crashes(before, after []byte) (all [][]byte) {
	now := append(slices.Clone(before), make([]byte, max(0, len(after)-len(before)))...)
	pages := len(after) / pageSize
	for i := range pages {
		at := (i + 2) % pages * pageSize
		for _, n := range []int{40, pageSize} { // 40 tears a meta page within its used bytes.
			if !bytes.Equal(now[at:at+n], after[at:at+n]) {
				copy(now[at:at+n], after[at:])
				all = append(all, slices.Clone(now))
			}
		}
	}
	return all
}

func TestACrashAtAnyWriteOfTheFileLosesNothing(t *testing.T) {
	var log []*hraft.Log
	for i, records := range [][]Record{
		aboutAccess(0, 1), slices.Concat(aboutAccess(0, 2), aboutAccess(1, 1), aboutAccess(2, 1), aboutAccess(3, 1)),
		{catalog.Users.Drop(catalog.FirstID.Key()), AuditEntries.Drop(NumberKey(uint64(catalog.FirstID)))},
	} {
		log = append(log, logOf(t, uint64(i+1), &Entry{Expect: uint64(i), Records: records}))
	}
	f := mustOpen(t, t.TempDir())
	defer f.Close()
	content := func() []byte {
		b, err := os.ReadFile(f.store.path)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	images := [][]byte{{}}
	for i := range len(log) + 1 {
		before := content()
		if i < len(log) {
			f.ApplyBatch(log[i : i+1])
		} else if err := f.store.replaceState(f.applied.index, f.applied.term, f.State()); err != nil { // as when a Raft snapshot is installed
			t.Fatal(err)
		}
		images = append(images, crashes(before, content())...)
	}
	if len(images) < 20 {
		t.Fatalf("there are %d points of writing", len(images))
	}
	for i, image := range images {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, FileName), image, 0o600); err != nil {
				t.Fatal(err)
			}
			again := mustOpen(t, dir)
			defer again.Close()
			again.ApplyBatch(log)
			if err := again.Verify(); err != nil || !bytes.Equal(bytesOf(t, again.State()), bytesOf(t, f.State())) {
				t.Errorf("its log does not bring it to the same state: %v", err)
			}
		})
	}
}
