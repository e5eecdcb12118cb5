// Package config fills settings from flags, NODEDB_* environment variables and a
// YAML file, in that order of precedence.
//
// A setting is registered once, beside the code that reads it, as a variable
// with its default. Its flag is --raft-heartbeat, its variable
// NODEDB_RAFT_HEARTBEAT, its key in the file raft-heartbeat, which may also be
// written nested (raft: {heartbeat: 1s}). A key that nobody registered is an
// error: a misspelt setting must not pass for a default.
package config
