package security

import (
	"crypto/rand"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

const (
	// KeyUser and a key's name are what its holder gives as his name.
	KeyUser = "key."
	// KeyPrefix begins every key. Its name, an underscore and keyRandom characters follow.
	KeyPrefix = "ndb_"

	keyRandom  = 26 // of base32: 130 bits
	maxKeyName = 63 - len(KeyUser)
)

// CheckKeyName refuses a name that would have to be escaped in a header or a URL.
func CheckKeyName(name string) error {
	if name == "" || len(name) > maxKeyName || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_-") != "" {
		return dberr.New(dberr.InvalidParameterValue, "invalid name for an API key: %.80q", name).
			WithHint("Use up to %d lower-case letters, digits, underscores and hyphens.", maxKeyName)
	}
	return nil
}

// NewKey returns a key of that name, and what is kept of it.
func NewKey(name string) (key, verifier string, err error) {
	key = KeyPrefix + name + "_" + rand.Text()[:keyRandom]
	verifier, err = ScramVerifier(key)
	return key, verifier, err
}

// KeyName returns the name that is in a key; false if the text has not the form of one.
func KeyName(key string) (string, bool) {
	rest, ok := strings.CutPrefix(key, KeyPrefix)
	end := strings.LastIndexByte(rest, '_')
	if !ok || end < 1 || len(rest)-end-1 != keyRandom {
		return "", false
	}
	return rest[:end], true
}

// Key is an API key, with the name of its role.
type Key struct {
	catalog.APIKey
	User string
}

func loadKeys(store *catalog.Snapshot) map[string]*Key {
	keys, stored := map[string]*Key{}, catalog.APIKeys.All(store)
	if len(stored) == 0 {
		return keys
	}
	names := make(map[catalog.ID]string, store.RoleCount())
	for u := range store.EachRole {
		names[u.ID] = u.Name
	}
	for _, k := range stored {
		keys[k.Name] = &Key{APIKey: *k, User: names[k.Role]}
	}
	return keys
}
