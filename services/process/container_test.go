package process

import (
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/rpc/pki"
)

func TestAContainerKnowsItsNumber(t *testing.T) {
	for name, want := range map[string]int{
		"nodedb_storage-svc_3.nodedb_default.": 3,
		"nodedb-storage-svc-12.nodedb_default": 12,
		"my-own-storage-svc-1":                 1,
		"nodedb_gateway-svc_3.nodedb_default.": 0, // another service
		"storage-svc.example.com.":             0,
		"db-7.example.com.":                    0,
		"host.storage-svc-3.example.com.":      0,
	} {
		if got := containerNumberIn("storage-svc", []string{"other.", name}); got != want {
			t.Errorf("%s: number %d, want %d", name, got, want)
		}
	}
}

func TestAProcessTakesTheDirectoryOfItsNumber(t *testing.T) {
	pool := t.TempDir()
	dir, lock, err := ClaimDir(pool, 3)
	if err != nil || dir != filepath.Join(pool, "3") {
		t.Fatalf("number 3 took %s, %v", dir, err)
	}
	defer lock.Close()
	// If its directory is locked, the process takes another one instead of failing.
	dir, other, err := ClaimDir(pool, 3)
	if err != nil || dir != filepath.Join(pool, "1") {
		t.Fatalf("the second number 3 took %s, %v", dir, err)
	}
	other.Close()
	if name := generateName(pki.Storage, 3); !strings.HasPrefix(name, "storage-3-") || pki.ValidateName(name) != nil {
		t.Errorf("it is called %q", name)
	}
}
