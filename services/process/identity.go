package process

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"nodedb.internal/services/base/atomicfile"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
)

// Identity identifies a process across restarts. It is stored in the file "identity" in the data
// directory:
//
//	{"version":2,"node":"storage-k3v9x2ap","role":"storage","epoch":7}
type Identity struct {
	// Node is the process's name in the cluster. A new or wiped directory gets a new name, unless
	// one is configured.
	Node string `json:"node"`
	// Role is "" for a process that runs all services.
	Role pki.Role `json:"role,omitempty"`
	// Epoch counts the starts. It is synced to disk before it is used, so no two starts have the
	// same epoch.
	Epoch uint64 `json:"epoch"`
}

const (
	identityFile = "identity"
	// identityVersion is the format version of the whole data directory. Startup reads and writes it
	// before anything else. A release must raise it if older releases would misread anything in the
	// directory.
	identityVersion = 7
	maxIdentity     = 4096
)

// storedIdentity is the content of the identity file.
type storedIdentity struct {
	Version int `json:"version"`
	Identity
}

// Boot increments the epoch and returns the identity of the process that starts in dir, which must
// be locked. The first start creates the identity with the name node, or with a generated name if
// node is empty. Later starts fail if they request a different name or role.
func Boot(dir string, role pki.Role, node string) (Identity, error) {
	if node != "" {
		if err := pki.ValidateName(node); err != nil {
			return Identity{}, &UsageError{Cause: fmt.Errorf("node: %w", err)}
		}
	}
	path := filepath.Join(dir, identityFile)
	id, err := readIdentity(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if node == "" {
			node = generateName(role, 0)
		}
		id = Identity{Node: node, Role: role}
	case err != nil:
		return Identity{}, err
	case id.Role != role:
		return Identity{}, fmt.Errorf("data directory %s belongs to %s, a process of role %q, not %q; choose another directory",
			dir, id.Node, id.Role, role)
	case node != "" && id.Node != node:
		return Identity{}, fmt.Errorf("data directory %s belongs to node %s, not %s; choose another directory, or omit --node",
			dir, id.Node, node)
	}
	id.Epoch++
	b, err := json.Marshal(storedIdentity{Version: identityVersion, Identity: id})
	if err != nil {
		return Identity{}, err
	}
	if err := atomicfile.Write(path, append(b, '\n'), 0o600); err != nil {
		return Identity{}, fmt.Errorf("write the process's identity: %w", err)
	}
	return id, nil
}

// ReadIdentity returns the identity in a data directory, or fs.ErrNotExist if no process has
// started in it yet.
func ReadIdentity(dir string) (Identity, error) {
	return readIdentity(filepath.Join(dir, identityFile))
}

// removeIdentity removes the identity in a data directory.
func removeIdentity(dir string) error {
	if err := os.Remove(filepath.Join(dir, identityFile)); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

func readIdentity(path string) (Identity, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return Identity{}, err
	}
	damaged := func(why string) error {
		return dberr.New(dberr.DataCorrupted, "%s, the process's identity, is corrupt: %s", path, why).
			WithHint("Restore the file, or remove the whole data directory to start as a new node.")
	}
	if len(b) > maxIdentity {
		return Identity{}, damaged("it is too long")
	}
	var version struct{ Version int }
	if err := json.Unmarshal(b, &version); err != nil {
		return Identity{}, damaged(err.Error())
	}
	if version.Version > identityVersion {
		return Identity{}, dberr.New(dberr.FeatureNotSupported, "%s has version %d, which a later release wrote; this one knows %d",
			path, version.Version, identityVersion).WithHint("Use the version that wrote it, or a newer one.")
	}
	var s storedIdentity
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&s); err != nil {
		return Identity{}, damaged(err.Error())
	}
	if s.Version < 1 || s.Epoch == 0 {
		return Identity{}, damaged("version or epoch is missing")
	}
	if err := pki.ValidateName(s.Node); err != nil {
		return Identity{}, damaged(err.Error())
	}
	if s.Role != "" {
		if err := s.Role.Validate(); err != nil {
			return Identity{}, damaged(err.Error())
		}
	}
	return s.Identity, nil
}

// generateName generates a random node name. The name includes number unless that is 0.
func generateName(role pki.Role, number int) string {
	const letters = "abcdefghijkmnpqrstuvwxyz23456789" // omits characters that are easily confused
	b := make([]byte, 10)
	for i := range b {
		b[i] = letters[rand.IntN(len(letters))]
	}
	if role == "" {
		role = "node"
	}
	if number > 0 {
		return fmt.Sprintf("%s-%d-%s", role, number, b)
	}
	return string(role) + "-" + string(b)
}
