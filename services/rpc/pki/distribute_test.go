package pki

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestEachKindIsDealtWhatItNeeds(t *testing.T) {
	dir, to := t.TempDir(), t.TempDir()
	if err := InitFiles(dir, "prod", Names{}, time.Now()); err != nil {
		t.Fatal(err)
	}
	before, err := LoadFiles(dir)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // this runs at every startup
		if err := Distribute(dir, to); err != nil {
			t.Fatal(err)
		}
	}
	has := func(r Role, want ...string) {
		t.Helper()
		entries, err := os.ReadDir(filepath.Join(to, string(r)))
		if err != nil || !slices.EqualFunc(entries, want, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
			t.Errorf("%s has %v, %v; want %v", r, entries, err, want)
		}
	}
	has(Membership, CACertFile, CAKeyFile, TokenFile, NamesFile)
	members, err := LoadFiles(filepath.Join(to, string(Membership)))
	if err != nil || len(members.Tokens) != 4 || !members.Tokens[0].Equal(before.Tokens[0]) {
		t.Fatalf("members have %v, %v; want the first token, and one for each kind", members, err)
	}
	for _, r := range Joiners() {
		has(r, TokenFile)
		own, err := LoadTokens(filepath.Join(to, string(r), TokenFile))
		if err != nil || len(own) != 1 || !slices.Equal(own[0].Roles(), []string{string(r)}) || !slices.ContainsFunc(members.Tokens, own[0].Equal) {
			t.Errorf("%s has %v, %v", r, own, err)
		}
	}
}
