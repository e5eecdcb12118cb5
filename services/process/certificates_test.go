package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/rpc/pki"
)

func initCerts(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "certs")
	names, err := pki.ParseNames("db.example.com")
	if err != nil {
		t.Fatal(err)
	}
	if err := pki.InitFiles(dir, "prod", names, time.Now()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// move copies the named files from one certificate directory to another.
func move(t *testing.T, from, to string, names ...string) {
	t.Helper()
	for _, name := range names {
		b, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(to, name), b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// A restarted process derives the same secret, with which it resets the connections of its previous
// run. No other process has that secret.
func TestSecretOutlivesRestarts(t *testing.T) {
	dir, data := initCerts(t), t.TempDir()
	secret := func(data, purpose string) [32]byte {
		t.Helper()
		c, err := newCertificates(Cluster{Certs: dir}, Identity{Node: "m1", Role: pki.Membership, Epoch: 1}, data)
		if err != nil {
			t.Fatal(err)
		}
		s, err := c.own.Secret(purpose)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	first := secret(data, "a")
	if again := secret(data, "a"); again != first || first == [32]byte{} {
		t.Errorf("a restart has %x, not %x", again, first)
	}
	if secret(data, "b") == first || secret(t.TempDir(), "a") == first {
		t.Error("another purpose or process has the same secret")
	}
}

// A process with the CA key issues its own certificate, keeps it across a restart, and picks up
// changes to the directory while it runs.
func TestOwnCertificateFollowsTheDirectory(t *testing.T) {
	dir, next, data := initCerts(t), initCerts(t), t.TempDir()
	id := Identity{Node: "m1", Role: pki.Membership, Epoch: 1}
	cfg := Cluster{Certs: dir, Advertise: "membership-1"}
	c, err := newCertificates(cfg, id, data)
	if err != nil {
		t.Fatal(err)
	}
	first := c.keys.Credentials()
	if got, _ := c.keys.Identity(); got != (pki.Identity{Cluster: "prod", Role: pki.Membership, Node: "m1"}) {
		t.Errorf("identity %v", got)
	}
	for _, host := range []string{"membership-1", "localhost", "127.0.0.1", "db.example.com"} {
		if err := first.Leaf.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	if err := c.reload(); err != nil || !c.keys.Credentials().Leaf.Equal(first.Leaf) {
		t.Errorf("nothing has changed, and there is another certificate: %v", err)
	}
	again, err := newCertificates(cfg, id, data)
	if err != nil || !again.keys.Credentials().Leaf.Equal(first.Leaf) {
		t.Errorf("a restart makes another certificate: %v", err)
	}

	// First both CAs are trusted, then the new one signs, and finally only the new one is trusted.
	both, err := os.ReadFile(filepath.Join(dir, pki.CACertFile))
	if err != nil {
		t.Fatal(err)
	}
	more, err := os.ReadFile(filepath.Join(next, pki.CACertFile))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, pki.CACertFile), append(both, more...), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.reload(); err != nil {
		t.Fatal(err)
	}
	if now := c.keys.Credentials(); len(now.CAs) != 2 || !now.Leaf.Equal(first.Leaf) {
		t.Errorf("%d authorities", len(now.CAs))
	}
	move(t, next, dir, pki.CAKeyFile, pki.TokenFile)
	if err := c.reload(); err != nil {
		t.Fatal(err)
	}
	now := c.keys.Credentials()
	if err := now.Leaf.CheckSignatureFrom(now.CAs[0]); err != nil || now.Leaf.Equal(first.Leaf) {
		t.Errorf("the new authority does not sign: %v", err)
	}
	if pki.KeyID(now.Leaf.PublicKey) != pki.KeyID(first.Leaf.PublicKey) {
		t.Error("the process has another key")
	}
	move(t, next, dir, pki.CACertFile)
	if err := c.reload(); err != nil || len(c.keys.Credentials().CAs) != 1 {
		t.Errorf("the old authority stays: %v", err)
	}

	// A corrupt file is reported and changes nothing.
	now = c.keys.Credentials()
	if err := os.WriteFile(filepath.Join(dir, pki.CACertFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := c.reload(); err == nil || c.keys.Credentials() != now || c.admission().CA() == nil {
		t.Errorf("damage: %v", err)
	}
	// The certificate is renewed when it is due.
	late := pki.RenewAt(now.Leaf).Add(time.Minute)
	if fresh, err := c.own.Ensure(c.files.Load(), "m1", pki.Membership, c.names, late); err != nil || !fresh.Leaf.NotAfter.After(now.Leaf.NotAfter) {
		t.Errorf("not renewed: %v", err)
	}
}

func TestClusterSettingsThatCannotWork(t *testing.T) {
	dir := initCerts(t)
	for _, c := range []struct {
		name string
		cfg  Cluster
		id   Identity
		want string
	}{
		{"no role", Cluster{Certs: dir}, Identity{Node: "n1"}, "role"},
		{"a member without a directory", Cluster{}, Identity{Node: "m1", Role: pki.Membership}, "certs init"},
		{"a member with an empty directory", Cluster{Certs: t.TempDir()}, Identity{Node: "m1", Role: pki.Membership}, "ca.key"},
		{"nobody to join", Cluster{Certs: dir}, Identity{Node: "s1", Role: pki.Storage}, "--join"},
		{"a name that is none", Cluster{Certs: dir, Names: []string{"*.com"}}, Identity{Node: "m1", Role: pki.Membership}, "*.com"},
	} {
		if _, err := newCertificates(c.cfg, c.id, t.TempDir()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
	// A data directory that belongs to another process is refused.
	data := t.TempDir()
	id := Identity{Node: "m1", Role: pki.Membership}
	if _, err := newCertificates(Cluster{Certs: dir}, id, data); err != nil {
		t.Fatal(err)
	}
	id.Node = "m2"
	if _, err := newCertificates(Cluster{Certs: dir}, id, data); err == nil || !strings.Contains(err.Error(), "this process is") {
		t.Errorf("another process's directory: %v", err)
	}
}
