package resp

import (
	"fmt"
	"slices"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/catalog"
)

// transaction holds the state that WATCH and MULTI collect for EXEC.
type transaction struct {
	open    bool
	refused bool   // a command was rejected since MULTI
	queued  []byte // the commands as the client sent them

	watches []byte // a keyspace.Unchanged command for each watched key
	watched keyspaceName
	in      catalog.ID // the ID of the watched keyspace at the time of WATCH
	unsure  bool       // a WATCH failed, so its keys count as changed

	reserved int // bytes reserved from the listener's memory
}

const errAbort = "EXECABORT Transaction discarded because of: "

// rejectCommand writes the error reply for a command that is rejected before execution. Inside MULTI this
// aborts the transaction.
func (c *conn) rejectCommand(o *localCommand, reply string) {
	switch {
	case o != nil && o.name == "exec":
		c.discardAll()
		if reply[:4] == "ERR " {
			reply = reply[4:]
		}
		reply = errAbort + reply
	case c.txn.open:
		c.txn.refused, c.txn.queued = true, nil
	}
	c.w.Error(reply)
}

// reserveTxnMemory reserves memory for a transaction of the given size, or returns an error reply.
func (c *conn) reserveTxnMemory(size int) (refusal string) {
	if size > c.in.max {
		return fmt.Sprintf("ERR the commands and watched keys of a transaction may have at most %d bytes", c.in.max)
	}
	if more := size - keptBuffer - c.txn.reserved; more > 0 {
		if !c.Reserve(more) {
			return c.recordFailure(errNoMemory)
		}
		c.txn.reserved += more
	}
	return ""
}

func (c *conn) discardAll() {
	c.Reserve(-c.txn.reserved)
	c.txn = transaction{queued: resetBuffer(c.txn.queued), watches: resetBuffer(c.txn.watches)}
}

func (c *conn) multi([][]byte) {
	if c.txn.open {
		c.w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.txn.open = true
	c.w.OK()
}

func (c *conn) discard([][]byte) {
	if !c.txn.open {
		c.w.Error("ERR DISCARD without MULTI")
		return
	}
	c.discardAll()
	c.w.OK()
}

// enqueue queues a command between MULTI and EXEC.
func (c *conn) enqueue(o *localCommand, spec *command.Spec, args [][]byte) {
	refusal := ""
	switch {
	case o == nil:
		if c.resolveTarget(&c.db) && spec.Does.RequiredPrivileges()&^c.db.rights != 0 {
			refusal = command.Forbidden(spec.Name)
		}
	case o.name == "flushall" && c.db.number >= 0 && !slices.ContainsFunc(c.existingDatabases(), func(t *target) bool { return t.keyspaceName != c.db.keyspaceName }):
		args[0] = []byte("flushdb")
	case o.name == "select":
		if t, _ := c.parseSelectArg(args[1]); t.keyspaceName != c.db.keyspaceName {
			refusal = "ERR SELECT of another database within MULTI is not supported"
		}
	case o.is&notInMulti != 0:
		refusal = "ERR '" + o.name + "' within MULTI is not supported"
	}
	if refusal == "" && !c.txn.refused {
		c.txn.queued = keyspace.AppendCommand(c.txn.queued, args...)
		refusal = c.reserveTxnMemory(len(c.txn.watches) + len(c.txn.queued))
	}
	if refusal != "" {
		c.rejectCommand(o, refusal)
		return
	}
	c.w.Status("QUEUED")
}

func (c *conn) exec([][]byte) {
	if !c.txn.open {
		c.w.Error("ERR EXEC without MULTI")
		return
	}
	defer c.discardAll()
	switch watches := len(c.txn.watches) > 0; {
	case c.txn.refused:
		c.w.Error("EXECABORT Transaction discarded because of previous errors.")
	case watches && c.txn.watched != c.db.keyspaceName:
		c.w.Error(errAbort + "keys that are watched in another database are not supported")
	case c.txn.unsure, watches && (!c.resolveTarget(&c.db) || c.db.space.ID != c.txn.in):
		c.w.NullArray()
	case !watches && len(c.txn.queued) == 0:
		c.w.Array(0)
	default:
		commands, writes, refusal := c.appendQueuedCommands(append(c.segment, c.txn.watches...))
		if refusal != "" {
			c.w.Error(errAbort + refusal)
			return
		}
		c.executeSegment(&c.db, keyspace.Segment{Flags: c.flags() | keyspace.Atomic, Commands: commands}, writes)
		c.segment = resetBuffer(commands)
	}
}

// appendQueuedCommands appends the queued commands in the form that a shard executes. Commands that the listener
// handles itself run now, and keyspace.Echo commands with their replies take their places.
func (c *conn) appendQueuedCommands(commands []byte) (_ []byte, writes bool, refusal string) {
	var args [][]byte
	for rest := c.txn.queued; len(rest) > 0 && refusal == ""; refusal = c.reserveTxnMemory(len(commands)) {
		args, rest, _ = keyspace.NextCommand(rest, args[:0]) // cannot fail, because enqueue encoded it
		spec := command.Lookup(args[0])
		o, _ := findLocalCommand(spec, args)
		at := len(c.w.Buf)
		if o != nil && o.run != nil {
			c.held = true
			o.run(c, args)
			c.held = false
		} else if spec, failed := c.rewriteEvalSHA(o, spec, args); failed != "" {
			c.w.Error(failed)
		} else {
			commands, writes = keyspace.AppendCommand(commands, args...), writes || spec.Does&command.Writes != 0
			continue
		}
		commands = keyspace.AppendCommand(commands, []byte(keyspace.Echo), c.w.Buf[at:])
		c.w.Buf = c.w.Buf[:at]
	}
	return commands, writes, refusal
}

func (c *conn) watchKeys(args [][]byte) {
	switch {
	case c.txn.open:
		c.w.Error("ERR WATCH inside MULTI is not allowed")
	case len(c.txn.watches) > 0 && c.txn.watched != c.db.keyspaceName:
		c.txn.unsure = true
		c.w.Error("ERR WATCH in more than one database is not supported")
	default:
		if refusal := c.recordWatchVersions(args[1:]); refusal != "" {
			c.txn.unsure = true
			c.w.Error(refusal)
			return
		}
		c.w.OK()
	}
}

// recordWatchVersions records the current versions of keys for WATCH, or returns an error reply.
func (c *conn) recordWatchVersions(keys [][]byte) (refusal string) {
	var commands []byte
	size := len(c.txn.watches)
	for _, key := range keys {
		commands = keyspace.AppendCommand(commands, []byte(keyspace.KeyVersion), key)
		size += len(key) + 48
		if refusal := c.reserveTxnMemory(size); refusal != "" {
			return refusal
		}
	}
	replies := c.executeInternal(&c.db, commands, false)
	for _, key := range keys {
		mark, rest, err := resp.Next(replies)
		switch {
		case err != nil:
			return errorReply(keyspace.ErrMalformed)
		case string(mark.Text) == command.Forbidden(keyspace.KeyVersion):
			return command.Forbidden("watch")
		case mark.Kind != ':':
			return string(mark.Text)
		case c.db.space == nil: // the keyspace was dropped in the meantime
			return errorReply(c.db.resolveError())
		case len(c.txn.watches) == 0:
			c.txn.watched, c.txn.in = c.db.keyspaceName, c.db.space.ID
		}
		c.txn.watches, replies = keyspace.AppendCommand(c.txn.watches, []byte(keyspace.Unchanged), key, mark.Text), rest
	}
	return ""
}

func (c *conn) unwatch([][]byte) {
	if !c.txn.open { // otherwise EXEC is running this command, and has already read the watched keys
		c.discardAll()
	}
	c.w.OK()
}
