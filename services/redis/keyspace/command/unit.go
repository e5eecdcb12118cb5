package command

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"nodedb.internal/services/redis/keyspace"
)

// Undone is the error of a unit that exceeded a limit or cannot complete. All its changes must be
// rolled back, and the client gets the text as an error reply.
type Undone string

func (u Undone) Error() string { return string(u) }

// ErrBlocked is the error of a blocking command that found no data. See Call.Retry and
// Call.Timeout. Its changes are kept.
var ErrBlocked = errors.New("the command waits for a key")

// ErrReplyTooLarge is the error of a unit whose reply is longer than Call.ReplyLimit. All its
// changes must be rolled back.
var ErrReplyTooLarge = errors.New("the reply is long")

var errLongReply = Undone(fmt.Sprintf("ERR the reply would be longer than %d MiB, so nothing was done: request less data", keyspace.MaxReply>>20))

// RunGroup executes the first atomic command group (unit) of a pipeline segment, appends its reply
// to c.Buf, and returns the unit's length in bytes. If it fails, it writes no reply and returns
// ErrBlocked, ErrReplyTooLarge, an Undone, DB.Err or keyspace.ErrMalformed.
func (c *Call) RunGroup(t keyspace.Segment) (n int, err error) {
	before := len(c.Buf)
	c.V3, c.atOnce, c.stopped = t.Flags&keyspace.V3 != 0, false, nil
	c.Limit, c.Left = before+cmp.Or(c.ReplyLimit, keyspace.MaxReply), 0
	if c.pace = (pace{}); t.Flags&keyspace.Atomic != 0 {
		n, err = len(t.Commands), c.runAtomically(t.Commands)
	} else if rest, e := c.decodeNextCommand(t.Commands); e != nil {
		err = e
	} else if n = len(t.Commands) - len(rest); c.announceKeys() {
		c.runCommand()
	}
	switch {
	case err != nil:
	case c.DB.Err() != nil:
		err = c.DB.Err()
	case c.stopped != nil:
		err = c.stopped
	case c.Full() && c.ReplyLimit > 0 && c.Left < 2*keyspace.MaxReply:
		err = ErrReplyTooLarge
	case c.Full():
		err = errLongReply
	default:
		return n, nil
	}
	c.Buf, c.Limit = c.Buf[:before], 0
	return n, err
}

// Quick reports whether the last unit was a single command on a single string.
func (c *Call) Quick() bool {
	return !c.atOnce && c.spec != nil && c.spec.Group == "string" && len(c.keys) == 1
}

// Release drops the references to the commands, their replies and the DB.
func (c *Call) Release() {
	if cap(c.args) > 1024 || cap(c.keys) > 1024 || cap(c.Retry) > 1024 {
		c.args, c.keys, c.Retry = nil, nil, nil
	}
	c.Buf, c.DB, c.Args = nil, nil, nil
}

// decodeNextCommand decodes the first command and makes it the current one.
func (c *Call) decodeNextCommand(commands []byte) (rest []byte, err error) {
	if c.args, rest, err = keyspace.NextCommand(commands, c.args[:0]); err != nil {
		return nil, err
	}
	c.setCommand(c.args)
	return rest, nil
}

func (c *Call) setCommand(args [][]byte) {
	c.Args, c.spec, c.keys = args, Lookup(args[0]), c.keys[:0]
	if c.spec != nil && c.spec.Fits(len(args)) {
		c.keys = c.spec.AppendKeys(c.keys, args)
	}
}

// announceKeys announces the command's keys to the DB, and reports whether they are available.
func (c *Call) announceKeys() bool {
	for _, key := range c.keys {
		if len(key) <= keyspace.MaxKey {
			c.DB.Expect(key)
		}
	}
	return c.DB.Err() == nil
}

// runAtomically executes the commands between MULTI and EXEC.
func (c *Call) runAtomically(commands []byte) (err error) {
	count, changed := 0, false
	for rest := commands; len(rest) > 0; {
		if rest, err = c.decodeNextCommand(rest); err != nil || !c.announceKeys() {
			return err
		}
		if count > 0 || string(c.Args[0]) != keyspace.Unchanged || len(c.Args) != 3 {
			count++
			continue
		}
		mark, _ := parseInt(c.Args[2])
		commands, changed = rest, changed || c.DB.KeyVersion(c.Args[1]) != mark
	}
	if changed {
		c.NullArray()
		return nil
	}
	c.atOnce = true
	for c.Array(count); len(commands) > 0 && !c.Stopped() && c.InTime(); c.runCommand() {
		commands, _ = c.decodeNextCommand(commands)
	}
	return nil
}

// runCommand validates the current command and executes it.
func (c *Call) runCommand() {
	s := c.spec
	switch {
	case s == nil:
		c.Error(Unknown(c.Args))
		return
	case s.UsageError(c.Args) != "":
		c.Error(s.UsageError(c.Args))
		return
	case s.Does.RequiredPrivileges()&^c.Privileges != 0:
		c.Error(Forbidden(s.Name))
		return
	case c.Spread && c.atOnce && (s.Does&Sweeps != 0 || s.Name == "pubsub"): // only a gateway can query all shards
		c.Undo("ERR " + strings.ToUpper(s.Name) + " is not supported within MULTI or a script of a spread keyspace, so nothing was done")
		return
	}
	for _, key := range c.keys {
		if len(key) > keyspace.MaxKey {
			c.Error(errLongKey)
			return
		}
	}
	onlyReads := s.Keys.More != nil && len(c.keys) == 1 // SORT or GEORADIUS without STORE
	if s.Does&Grows != 0 && !onlyReads && !c.hasSpace() {
		return
	}
	c.RemovedData = c.RemovedData || s.Does&(Reads|Removes) == Reads|Removes
	s.Run(c)
}

// Nested executes a command called by a script, and appends its reply to c.Buf.
func (c *Call) Nested(args [][]byte) {
	outer, spec, atOnce := c.Args, c.spec, c.atOnce
	c.setCommand(args)
	if c.atOnce = true; c.spec != nil && c.spec.Does&Internal != 0 {
		c.spec = nil
	}
	c.runCommand()
	c.Args, c.spec, c.atOnce = outer, spec, atOnce
}

// Undo stops the unit with an error reply. All its changes will be rolled back.
func (c *Call) Undo(reply string) { c.stopped = Undone(reply) }

// Stopped reports whether the unit is going to be rolled back, so that further work is pointless.
func (c *Call) Stopped() bool { return c.stopped != nil || c.DB.Err() != nil || c.Full() }

// Waiting is a command that has blocked.
type Waiting struct {
	spec    *Spec
	args    [][]byte
	Keys    [][]byte
	streams *awaitedStreams // nil until xreadReady has parsed the arguments
}

// NewWaiting parses the Retry field of an Outcome. The result aliases command.
func NewWaiting(command []byte) (*Waiting, error) {
	args, _, err := keyspace.NextCommand(command, nil)
	if err != nil {
		return nil, err
	}
	s := Lookup(args[0])
	if s == nil || s.Ready == nil || !s.Fits(len(args)) {
		return nil, keyspace.ErrMalformed
	}
	return &Waiting{spec: s, args: args, Keys: s.AppendKeys(nil, args)}, nil
}

// Ready returns the number of commands like w that the given key could serve now.
func (w *Waiting) Ready(db DB, key []byte) int {
	return w.spec.Ready(&Call{DB: db, Args: w.args, spec: w.spec, waiting: w}, key)
}
