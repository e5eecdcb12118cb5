package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/services/redis/keyspace/script"
	"nodedb.internal/services/redis/resp"
)

func init() {
	keys := KeySpec{More: keysAfterCount(2)}
	registerCommands("scripting", []Spec{
		{Name: "eval", Arity: -3, Does: Scripted | Signals, Keys: keys, Run: eval, Summary: "Runs a Lua script atomically."},
		{Name: "eval_ro", Arity: -3, Does: Reads, Keys: keys, Run: eval, Summary: "Runs a Lua script that only reads."},
	})
}

// maxScriptWrites limits the total size of a script's write commands, because their changes are
// kept in memory until the script ends.
const maxScriptWrites = 128 << 20

var errScriptWrites = fmt.Sprintf("ERR the script writes more than %d MiB, so it was stopped and rolled back", maxScriptWrites>>20)

// EvalKeys returns the number of key arguments of an EVAL, or an error reply.
func EvalKeys(args [][]byte) (n int64, refusal string) {
	switch n, ok := resp.ParseInt(args[2]); {
	case !ok:
		return 0, errNotInteger
	case n > int64(len(args)-3):
		return 0, "ERR Number of keys can't be greater than number of args"
	case n < 0:
		return 0, "ERR Number of keys can't be negative"
	default:
		return n, ""
	}
}

func eval(c *Call) {
	n, refusal := EvalKeys(c.Args)
	if refusal != "" {
		c.Error(refusal)
		return
	}
	if c.AllowMemory != nil { // on a gateway many scripts run concurrently, and Check limits concurrent parsing
		if err := script.Check(c.Args[1]); err != nil {
			c.Error(err.Error())
			return
		}
	}
	p, err := script.Compile(c.Args[1])
	if err != nil {
		c.Error(err.Error())
		return
	}
	readOnly := c.spec.Does&Scripted == 0
	if readOnly && p.Declared && !p.NoWrites {
		c.Error("ERR Can not execute a script with write flag using *_ro command.")
		return
	}
	s := scripted{call: c, readOnly: readOnly || p.NoWrites}
	if err := p.Run(&c.Writer, s.do, c.AllowMemory, c.Args[3:3+n], c.Args[3+n:], c.pace.elapsed()); err != nil && !errors.Is(err, script.ErrStopped) {
		c.Undo(err.Error())
	}
}

// scripted executes the commands that a script calls.
type scripted struct {
	call     *Call
	readOnly bool
	written  int
}

func (s *scripted) do(args [][]byte) bool {
	c := s.call
	switch spec := Lookup(args[0]); {
	case spec == nil || spec.Does&Internal != 0:
		c.Error(unknownToScripts(args[0]))
	case !spec.Fits(len(args)):
		c.Error("ERR Wrong number of args calling Redis command from script")
	case spec.Group == "scripting" || spec.Does&Blocks != 0 && slices.Contains(blockingNotScripted, spec.Name):
		c.Error(errNotScripted)
	case s.readOnly && spec.Does&Writes != 0:
		c.Error("ERR Write commands are not allowed from read-only scripts.")
	case spec.Does&Blocks != 0 && spec.Group == "stream" && asksToBlock(args):
		c.Error("ERR " + string(args[0]) + " command is not allowed with BLOCK option from scripts")
	case spec.Does&Writes == 0:
		c.Nested(args)
	default:
		for _, a := range args {
			s.written += len(a) + 16
		}
		if s.written > maxScriptWrites {
			c.Undo(errScriptWrites)
		} else {
			c.Nested(args)
		}
	}
	return !c.Stopped()
}

func asksToBlock(xread [][]byte) bool {
	r, _ := parseStreamRead(xread)
	return r.blocks
}

// blockingNotScripted lists the blocking commands that Redis 7.0 rejects in scripts. The others
// return immediately.
var blockingNotScripted = []string{"blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax"}

const errNotScripted = "ERR This Redis command is not allowed from script"

// unknownToScripts returns the error reply for a command that this package does not implement. It
// may be one that the listener handles.
func unknownToScripts(command []byte) string {
	switch name := strings.ToLower(string(command[:min(len(command), 32)])); name {
	case "auth", "hello", "quit", "reset", "client", "config", "acl", "debug", "monitor", "save", "bgsave", "shutdown", "wait",
		"multi", "exec", "discard", "watch", "unwatch", "script", "evalsha", "evalsha_ro", "function", "fcall", "fcall_ro",
		"subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe":
		return errNotScripted
	case "select", "info", "command", "flushall", "swapdb", "move":
		return "ERR '" + name + "' is not supported in scripts"
	}
	return "ERR Unknown Redis command called from script"
}
