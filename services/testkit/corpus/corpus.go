// Package corpus reads public test material that is kept outside the repository, such as
// the statements of PostgreSQL's regression tests.
package corpus

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// Read decodes a JSON file from the directory that NODEDB_TEST_DATA names. It skips
// the test if the variable is not set or the file is missing.
func Read[T any](t *testing.T, name string, into *T) {
	t.Helper()
	dir := os.Getenv("NODEDB_TEST_DATA")
	if dir == "" {
		t.Skip("NODEDB_TEST_DATA is not set")
	}
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Skip(err)
	}
	if err := json.Unmarshal(data, into); err != nil {
		t.Fatal(err)
	}
}
