package security

import (
	"crypto/rand"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

const (
	// KeyUser, followed by an API key's name, is the user name for logging in with that key.
	KeyUser = "key."
	// KeyPrefix starts every API key. It is followed by the key's name, an underscore and keyRandom
	// random characters.
	KeyPrefix = "ndb_"

	keyRandom  = 26 // base32 characters, which hold 130 bits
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

// NewKey generates an API key with the given name, and returns it with the verifier to store.
func NewKey(name string) (key, verifier string, err error) {
	key = KeyPrefix + name + "_" + rand.Text()[:keyRandom]
	verifier, err = ScramVerifier(key)
	return key, verifier, err
}

// KeyName returns the name embedded in an API key, or false if the text is not a well-formed key.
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
