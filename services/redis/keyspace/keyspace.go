// Package keyspace defines what listeners, gateways and shards share about keyspaces, the
// collections that Redis clients use: which vshard stores a key, and how commands, responses and
// pub/sub messages are encoded.
//
// Package object implements the values of keys, and package command implements the commands. Shards
// store keyspaces with storage-svc/internal/engine/keyspace. docs/internals/keyspaces.md follows a
// command through the system.
package keyspace

import (
	"bytes"
	"strconv"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

const (
	// Home is the vshard that stores all keyspaces that are not spread, and all subscriptions.
	Home = 0
	// Databases is the count of numbered databases that SELECT accepts.
	Databases = 16

	// MaxKey is the maximum length of a key, in bytes.
	MaxKey = 64 << 10
	// MaxValue limits the size of a string, of a command, and of all commands of a MULTI together,
	// because each is sent in one message.
	MaxValue = 30 << 20
	// MaxReply bounds the reply to one command.
	MaxReply = 256 << 20
)

// Schema is the schema that contains the numbered databases.
const Schema = "public"

// Name returns the name of a numbered database.
func Name(number int) string { return "db" + strconv.Itoa(number) }

// Number returns the database number of a collection, and false if it is not a numbered database.
func Number(c *catalog.Collection) (int, bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(c.Name, "db"))
	return n, err == nil && n >= 0 && n < Databases && c.Name == Name(n) && c.Schema == Schema
}

// VShard returns the vshard that stores a key. If the key's first {tag} is not empty, only that tag
// is hashed.
func VShard(c *catalog.Collection, key []byte) uint16 {
	if !c.Spread {
		return Home
	}
	if _, behind, ok := bytes.Cut(key, []byte{'{'}); ok {
		if end := bytes.IndexByte(behind, '}'); end > 0 {
			key = behind[:end]
		}
	}
	return catalog.VShard(c.ID, key)
}
