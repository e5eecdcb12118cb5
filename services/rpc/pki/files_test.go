package pki

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestDirectoryOfCertificates(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "certs")
	names, err := ParseNames("db.example.com")
	if err != nil {
		t.Fatal(err)
	}
	if err := InitFiles(dir, "prod", names, time.Now()); err != nil {
		t.Fatal(err)
	}
	for name, mode := range map[string]os.FileMode{
		CACertFile: 0o644, CAKeyFile: 0o600, TokenFile: 0o600, NamesFile: 0o644, AdminCertFile: 0o644, AdminKeyFile: 0o600,
	} {
		if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s: %v, %v; want mode %v", name, info, err, mode)
		}
	}
	f, err := LoadFiles(dir)
	if err != nil {
		t.Fatal(err)
	}
	if f.CA.Cluster() != "prod" || len(f.Trusted) != 1 || len(f.Tokens) != 1 || f.Tokens[0].CA != FingerprintOf(f.CA.Certificate()) {
		t.Errorf("got %+v", f)
	}
	if got := strings.Join(f.Names.Strings(), " "); got != "db.example.com" {
		t.Errorf("names %s", got)
	}
	admin, err := LoadAdmin(dir)
	if err != nil {
		t.Fatal(err)
	}
	k := keyring(t, admin)
	if id, _ := k.Identity(); id != (Identity{"prod", Admin, "admin"}) {
		t.Errorf("admin is %v", id)
	}

	// Nothing is overwritten.
	before := content(t, dir)
	if err := InitFiles(dir, "prod", names, time.Now()); !errors.Is(err, ErrExists) {
		t.Errorf("got %v", err)
	}
	if wrote, err := EnsureFiles(dir, "prod", names, time.Now()); wrote || err != nil {
		t.Errorf("got %v, %v", wrote, err)
	}
	if content(t, dir) != before {
		t.Error("files were overwritten")
	}

	// An interrupted run is completed with the existing key.
	key, err := os.ReadFile(filepath.Join(dir, CAKeyFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{CACertFile, TokenFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := InitFiles(dir, "prod", names, time.Now()); !errors.Is(err, ErrExists) {
		t.Errorf("an authority's key would be lost: %v", err)
	}
	if wrote, err := EnsureFiles(dir, "prod", names, time.Now()); !wrote || err != nil {
		t.Errorf("got %v, %v", wrote, err)
	}
	if again, _ := os.ReadFile(filepath.Join(dir, CAKeyFile)); string(again) != string(key) {
		t.Error("the authority's key was overwritten")
	}
	if _, err := LoadFiles(dir); err != nil {
		t.Error(err)
	}
}

func content(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		all.WriteString(e.Name() + "\n" + string(b))
	}
	return all.String()
}

func TestDamagedFilesAreNamed(t *testing.T) {
	for _, c := range []struct{ file, content, want string }{
		{CAKeyFile, "", "ca.key"},
		{CAKeyFile, "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n", "ca.key"},
		{CACertFile, "", "ca.crt"},
		{CACertFile, strings.Repeat("x", maxFile+1), "too long"},
		{TokenFile, "hunter2\n", "join-token"},
		{NamesFile, "*.example.com\n", "names"},
	} {
		dir := t.TempDir()
		if err := InitFiles(dir, "prod", Names{}, time.Now()); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadFiles(dir); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s %.20q: %v", c.file, c.content, err)
		}
	}
	// The key belongs to a different CA.
	dir, other := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, other} {
		if err := InitFiles(d, "prod", Names{}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(filepath.Join(other, CAKeyFile), filepath.Join(dir, CAKeyFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadFiles(dir); err == nil || !strings.Contains(err.Error(), "none of the authorities") {
		t.Errorf("got %v", err)
	}
}

// During a rotation, ca.crt may hold several CAs and join-token may hold several tokens.
func TestSeveralAuthoritiesAndTokens(t *testing.T) {
	dir, next := t.TempDir(), t.TempDir()
	for _, d := range []string{dir, next} {
		if err := InitFiles(d, "prod", Names{}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{CACertFile, TokenFile} {
		a, err := os.ReadFile(filepath.Join(next, name))
		if err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(string(a)+"\n# the one before\n"+string(b)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	f, err := LoadFiles(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Trusted) != 2 || len(f.Tokens) != 2 || FingerprintOf(f.CA.Certificate()) != FingerprintOf(f.Trusted[0]) {
		t.Errorf("%d authorities, %d tokens", len(f.Trusted), len(f.Tokens))
	}
}

func TestProcessKeepsItsKeyAndCertificate(t *testing.T) {
	own := Own{Dir: filepath.Join(t.TempDir(), "certs")}
	key, err := own.Key()
	if err != nil {
		t.Fatal(err)
	}
	again, err := own.Key()
	if err != nil || KeyID(again.Public()) != KeyID(key.Public()) {
		t.Errorf("the second start has another key: %v", err)
	}
	if c, err := own.Load(); c != nil || err != nil {
		t.Errorf("before there is a certificate: %v, %v", c, err)
	}
	a := authority(t, "prod")
	leaf, err := a.Issue(Identity{"prod", Storage, "s1"}, key.Public(), Names{}, time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &Credentials{Key: key, Leaf: leaf, CAs: f509(a, authority(t, "prod"))}
	if err := own.Save(c); err != nil {
		t.Fatal(err)
	}
	got, err := own.Load()
	if err != nil || !got.Leaf.Equal(leaf) || len(got.CAs) != 2 || NewKeyring(nil).Install(got) != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, name := range []string{processKeyFile, processCertFile} {
		if info, err := os.Stat(filepath.Join(own.Dir, name)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
		if err := os.WriteFile(filepath.Join(own.Dir, name), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := own.Load(); err == nil || !strings.Contains(err.Error(), "process.") {
			t.Errorf("%s is damaged: %v", name, err)
		}
	}
	if _, err := own.Key(); err == nil {
		t.Error("a damaged key is replaced")
	}
}
