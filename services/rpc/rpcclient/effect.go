package rpcclient

import (
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/sqlword"
)

// guessEffect guesses the effect of a request. The gateway parses and plans the statement, and
// declines to run it if its effect is greater than the guess. A wrong guess therefore costs only
// one round trip.
func guessEffect(req *GatewayRequest) wire.Effect {
	var reads, writes, stays, sessionOnly bool
	if op := req.Operation; op != nil {
		reads, writes = !op.Writes(), op.Writes()
	} else {
		switch sqlword.First(req.SQL) {
		case "select", "values", "table", "show", "describe":
			reads = true
		case "insert", "update", "delete", "upsert", "merge", "with", "publish":
			writes = true
		case "copy", "declare", "fetch", "move", "close", "savepoint", "release", "explain",
			"lock", "listen", "unlisten", "notify", "create", "alter", "drop", "truncate", "comment", "refresh":
			stays = true
		case "begin", "start", "set", "reset", "prepare", "deallocate":
			sessionOnly = true
		case "commit":
			stays = sqlword.CommitsOffsets(req.SQL)
		case "rollback", "abort":
			sessionOnly = req.Session.Block == NoBlock
		}
	}
	switch inBlock := req.Session.Block != NoBlock; {
	case reads, sessionOnly, inBlock && (writes || stays):
		return wire.NoEffect
	case writes && !req.Implicit, inBlock && sqlword.Commits(req.SQL) && !sqlword.Chains(req.SQL):
		return wire.KeyedEffect
	}
	return wire.AnyEffect
}
