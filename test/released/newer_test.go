package released

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/services/schema/catalog"
)

// A version rejects directories and backups whose format numbers are higher than its own, so the
// current version must write higher numbers.
func TestOlderVersionsAreToldOfNewerData(t *testing.T) {
	const older = "testdata/e725bfd"
	numbers := func(file string) (n struct{ Version, Catalog int }) {
		t.Helper()
		_, object, _ := strings.Cut(read(t, file), "{")
		if err := json.Unmarshal([]byte("{"+object), &n); err != nil {
			t.Fatal(err)
		}
		return n
	}

	dir := open(t, "testdata/0655f96/stopped.tgz") // the newest release that would misread the directory
	before := numbers(dir + "/identity").Version
	runSteps(t, dir, "", nil)
	if after := numbers(dir + "/identity").Version; after <= before {
		t.Errorf("a directory has version %d after a start, want more than %d", after, before)
	}

	manifests, err := filepath.Glob(open(t, older+"/backups.tgz") + "/backups/*")
	if err != nil || len(manifests) == 0 {
		t.Fatalf("no manifest: %v", err)
	}
	if before := numbers(manifests[0]).Catalog; catalog.Format <= before {
		t.Errorf("descriptors have format %d, want more than %d", catalog.Format, before)
	}
}
