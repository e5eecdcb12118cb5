package rpcclient

import (
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/sqlword"
)

// expected guesses the effect of a request. The gateway, which has parsed and planned the
// statement, does not run one that has more: a wrong guess costs a round trip, and nothing else.
func expected(req *GatewayRequest) wire.Effect {
	var reads, writes, stays bool
	if op := req.Operation; op != nil {
		reads, writes = !op.Writes(), op.Writes()
	} else {
		switch sqlword.First(req.SQL) {
		case "select", "values", "table", "show", "describe":
			reads = true
		case "insert", "update", "delete", "upsert", "merge", "with":
			writes = true
		case "copy", "declare", "fetch", "move", "close", "savepoint", "release", "set", "reset", "explain",
			"lock", "listen", "unlisten", "notify", "create", "alter", "drop", "truncate", "comment", "refresh":
			stays = true
		}
	}
	switch inBlock := req.Session.Block != NoBlock; {
	case reads, inBlock && (writes || stays):
		return wire.NoEffect
	case writes && !req.Implicit, inBlock && sqlword.Commits(req.SQL) && !sqlword.Chains(req.SQL):
		return wire.KeyedEffect
	}
	return wire.AnyEffect
}
