package released

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/storage-svc/storage"
)

// A cluster node whose certificates are missing reports that and keeps its name, whether it could
// issue new certificates itself or would have to request them.
func TestMissingCertificatesAreNoticed(t *testing.T) {
	certs := filepath.Join(t.TempDir(), "certs")
	first, second := t.TempDir(), t.TempDir()
	node := func(dir string, role pki.Role, services []process.Service, join ...string) (*process.Process, error) {
		p, err := process.Start(process.Options{
			DataDir: dir, Role: role, Control: "127.0.0.1:0",
			Cluster: &process.Cluster{Certs: certs, Transport: "127.0.0.1:0", Advertise: "127.0.0.1", Join: join},
		}, services...)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { p.Stop(context.Background()) })
		if err := p.Ready(t.Context()); err != nil {
			return nil, errors.Join(err, p.Wait())
		}
		return p, nil
	}
	all := func() []process.Service { return embedded.New(embedded.Config{Password: "secret"}).All }
	rows := func() []process.Service { return []process.Service{storage.New(storage.DefaultConfig())} }
	lost := func(dir string, start func() (*process.Process, error)) {
		t.Helper()
		if found := corruptFiles(t, dir); len(found) > 0 {
			t.Errorf("a check of sound data finds %q", found)
		}
		if err := os.RemoveAll(filepath.Join(dir, "certs")); err != nil {
			t.Fatal(err)
		}
		if found := corruptFiles(t, dir); len(found) != 1 || found[0] != filepath.Join(dir, "certs") {
			t.Errorf("a check finds %q, want %s/certs", found, dir)
		}
		for range 2 {
			if _, err := start(); !errors.Is(err, dberr.DataCorrupted) || !strings.Contains(err.Error(), filepath.Join(dir, "certs")) {
				t.Errorf("got %v, want that %s/certs is gone", err, dir)
			}
		}
	}

	one, err := node(first, "", all())
	if err != nil {
		t.Fatal(err)
	}
	two, err := node(second, pki.Storage, rows(), one.Advertised())
	if err != nil {
		t.Fatal(err)
	}
	if err := two.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	lost(second, func() (*process.Process, error) { return node(second, pki.Storage, rows(), one.Advertised()) })
	if err := one.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	lost(first, func() (*process.Process, error) { return node(first, "", all()) })
}

// corruptFiles returns the files of a data directory that a check reports as corrupt.
func corruptFiles(t *testing.T, dir string) (files []string) {
	t.Helper()
	note := func(file string, _ int64, _ string) { files = append(files, file) }
	id, err := process.ReadIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	if id.Role == "" {
		if _, _, err := membership.Check(dir, &id, note); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := storage.Check(dir, id.Role != "", false, note); err != nil {
		t.Fatal(err)
	}
	return files
}
