// Package keyspace is the gateway's half of the keyspace engine: SQL, backup and restore on the keys of
// Redis clients. The Redis commands themselves go through package redis/keyspace.
//
// Shards return a key with a dump of its object, and package keyrow converts between dumps and rows. The
// gateway evaluates all conditions other than those on the key. A write first locks and fetches its keys
// (plan.KeyspaceLend), and then stores their new dumps (plan.KeyspaceStore).
package keyspace

import (
	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/services/schema/catalog"
)

// Engine implements engine.Engine for keyspaces.
type Engine struct{ engine.Defaults }

var (
	_ engine.Scanner = Engine{}
	_ engine.Locker  = Engine{}
)

func (Engine) Name() catalog.Engine { return catalog.Keyspace }

func (Engine) CheckUse(c *catalog.Collection, u engine.Use) error {
	switch u {
	case engine.ReadAsOf:
		return engine.Unsupported("AS OF SYSTEM TIME is not supported on keyspace \"%s\": it keeps no versions", c.Name)
	case engine.TruncateInTransaction:
		return engine.Unsupported("keyspace \"%s\" cannot be truncated within a transaction", c.Name).WithHint("Use DELETE.")
	case engine.ConflictCheckAtGateway:
		return engine.Unsupported("ON CONFLICT DO UPDATE on keyspace \"%s\" is not supported through a view with this condition", c.Name).
			WithHint("Remove correlated subqueries and functions that are not immutable from the view's WHERE clause.")
	case engine.DocumentOperation:
		return engine.Unsupported("operations on documents are not supported on keyspace \"%s\"", c.Name).
			WithHint("Use SQL, or a client for Redis.")
	}
	return nil
}
