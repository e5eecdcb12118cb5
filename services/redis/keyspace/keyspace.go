// Package keyspace is what doors, gateways and shards agree on about keyspaces, the collections that
// Redis's clients use: where a key lies, and how commands, answers and messages travel.
//
// What a key holds is package object, what a command does package command. Shards keep keyspaces
// (storage-svc/internal/engine/keyspace); docs/internals/keyspaces.md has the way of a command.
package keyspace

import (
	"bytes"
	"strconv"
	"strings"

	"nodedb.internal/services/schema/catalog"
)

const (
	// Home is the vshard of all keyspaces that are not spread, and of subscriptions.
	Home = 0
	// Databases is how many have a number, for SELECT.
	Databases = 16

	// MaxKey is the longest key, in bytes.
	MaxKey = 64 << 10
	// MaxValue bounds a string, a command, and the commands of a MULTI together: they travel in one message.
	MaxValue = 30 << 20
	// MaxReply bounds the reply to one command.
	MaxReply = 256 << 20
)

// Schema is that of the numbered databases.
const Schema = "public"

// Name returns the name of a numbered database.
func Name(number int) string { return "db" + strconv.Itoa(number) }

// Number tells which numbered database a collection is.
func Number(c *catalog.Collection) (int, bool) {
	n, err := strconv.Atoi(strings.TrimPrefix(c.Name, "db"))
	return n, err == nil && n >= 0 && n < Databases && c.Name == Name(n) && c.Schema == Schema
}

// VShard returns where a key lies. Of a key with a {tag} that is not empty only the first tag counts.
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
