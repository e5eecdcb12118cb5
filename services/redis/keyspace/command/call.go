package command

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/catalog"
)

// Call holds the state of an executing command and collects its reply. A Call can be reused for any
// number of commands in sequence.
type Call struct {
	resp.Writer
	DB DB
	// Privileges are the user's privileges on the keyspace.
	Privileges catalog.Privileges
	// Spread is set for a spread keyspace, of which DB contains only some keys.
	Spread bool
	// Args holds the command name and its arguments. They are valid until the command ends and must
	// not be modified.
	Args [][]byte

	// ReplyLimit, if not 0, is the reply size at which a unit fails with ErrReplyTooLarge.
	ReplyLimit int
	// AllowMemory, if not nil, is the script.AllowMemory callback for scripts. When it returns false,
	// DB.Err must return the reason.
	AllowMemory func(bytes int) bool
	// RemovedData is set when a command has removed the data that it returned.
	RemovedData bool
	// Retry and Timeout are set when a command blocks. See keyspace.Outcome.
	Retry   []byte
	Timeout time.Duration

	spec       *Spec
	args, keys [][]byte // buffer for Args, and the arguments that are keys
	atOnce     bool     // inside EXEC or a script, where commands cannot block
	stopped    error
	pace       pace
	timeLimit  time.Duration // overrides unitTime if not 0
	waiting    *Waiting      // set while Spec.Ready runs
}

// These error messages match Redis's.
const (
	errSyntax     = "ERR syntax error"
	errWrongType  = "WRONGTYPE Operation against a key holding the wrong kind of value"
	errNotInteger = "ERR value is not an integer or out of range"
	errNotFloat   = "ERR value is not a valid float"
	errNoSuchKey  = "ERR no such key"
	errPositive   = "ERR value is out of range, must be positive"
)

var errLongKey = fmt.Sprintf("ERR a key may have at most %d bytes", keyspace.MaxKey)

// Unknown returns the error reply for an unknown command.
func Unknown(args [][]byte) string {
	const shown = 128
	var some []byte
	for _, a := range args[1:] {
		if len(some) < shown {
			some = fmt.Appendf(some, "'%s' ", a[:min(len(a), shown-len(some))])
		}
	}
	return fmt.Sprintf("ERR unknown command '%s', with args beginning with: %s", args[0][:min(len(args[0]), shown)], some)
}

// UnknownSubcommand returns the error reply for an unknown subcommand in args[1].
func UnknownSubcommand(args [][]byte) string {
	return fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.", upToZero(args[1][:min(len(args[1]), 128)]), strings.ToUpper(string(args[0])))
}

// upToZero truncates an argument at its first zero byte, as Redis's error messages do.
func upToZero(arg []byte) []byte {
	arg, _, _ = bytes.Cut(arg, []byte{0})
	return arg
}

// WrongArity returns the error reply for too few or too many arguments. The name of a subcommand
// has the form "xgroup|create".
func WrongArity(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

// Forbidden returns the error reply for a command whose privileges the user lacks.
func Forbidden(name string) string {
	return "NOPERM this user has no permissions to run the '" + name + "' command"
}

// Is reports whether arg equals word, ignoring case. word must be lower case.
func Is(arg []byte, word string) bool {
	if len(arg) != len(word) {
		return false
	}
	for i, c := range arg {
		if c-'A' < 26 {
			c += 'a' - 'A'
		}
		if c != word[i] {
			return false
		}
	}
	return true
}

func parseInt(b []byte) (int64, bool) { return resp.ParseInt(b) }

// parseFloat parses a number as Redis does. It rejects NaN and values that overflow or underflow.
func parseFloat(b []byte) (float64, bool) {
	text := string(b)
	if digits := strings.TrimLeft(text, "+-"); len(digits) > 2 && Is([]byte(digits[:2]), "0x") && !strings.ContainsAny(digits, "pP") {
		text += "p0"
	}
	f, err := strconv.ParseFloat(text, 64)
	if mantissa, _, _ := strings.Cut(strings.ToLower(text), "e"); f == 0 && strings.ContainsAny(mantissa, "123456789") {
		return 0, false
	}
	return f, err == nil && !math.IsNaN(f) && !strings.Contains(text, "_")
}

// When a method below returns ok == false, it has already written an error reply.

// parseIntArg parses argument i as an integer.
func (c *Call) parseIntArg(i int) (n int64, ok bool) {
	if n, ok = parseInt(c.Args[i]); !ok {
		c.Error(errNotInteger)
	}
	return n, ok
}

// parseFloatArg parses argument i as a floating-point number.
func (c *Call) parseFloatArg(i int) (f float64, ok bool) {
	if f, ok = parseFloat(c.Args[i]); !ok {
		c.Error(errNotFloat)
	}
	return f, ok
}

// parseTimeoutArg parses argument i as the timeout of a blocking command, in seconds.
func (c *Call) parseTimeoutArg(i int) (d time.Duration, ok bool) {
	switch f, ok := parseFloat(c.Args[i]); {
	case !ok:
		c.Error("ERR timeout is not a float or out of range")
	case f <= -0.001:
		c.Error("ERR timeout is negative")
	case f*1000 >= math.MaxInt64:
		c.Error("ERR timeout is out of range")
	default:
		return timeoutFromMillis(int64(math.Ceil(f * 1000))), true
	}
	return 0, false
}

// timeoutFromMillis converts n to a timeout. A timeout of more than a century becomes 0, which means no
// timeout.
func timeoutFromMillis(n int64) time.Duration {
	if n > math.MaxInt64/int64(2*time.Millisecond) {
		return 0
	}
	return time.Duration(n) * time.Millisecond
}

// Block makes the client wait until the command retry is Ready, and then execute it. Inside EXEC or
// a script Block returns false, and the command must reply as if it had timed out.
func (c *Call) Block(timeout time.Duration, retry [][]byte) bool {
	if !c.atOnce {
		c.Retry, c.Timeout, c.stopped = keyspace.AppendCommand(c.Retry[:0], retry...), timeout, ErrBlocked
	}
	return !c.atOnce
}

// lookupItems returns the elements of a key, or nil if the key does not exist. It checks the key's size
// limit for a command that has the effect Grows but not Removes. A command with both effects must
// call mayGrow on its destination itself, unless it replaces the destination.
func lookupItems[T object.Items](c *Call, key []byte) (t T, ok bool) {
	o := c.DB.Get(key)
	if o == nil {
		if c.spec.Does&(Writes|Blocks) == 0 { // a blocking command would report a miss on every retry
			c.DB.Notify(keyspace.MissEvents, "keymiss", key)
		}
		return t, true
	}
	if t, ok = o.Items.(T); !ok {
		c.Error(errWrongType)
	} else if c.spec.Does&(Grows|Removes) == Grows && !c.mayGrow(o) {
		var none T
		return none, false
	}
	return t, ok
}

// createItems adds a new key with an empty container of the given kind. The caller must call
// Call.changed afterwards.
func createItems[T object.Items](c *Call, key []byte, k object.Kind) T {
	return c.DB.Put(key, object.Object{Items: object.New(k)}).Items.(T)
}

// recordChange records that a key's elements were modified and publishes the event. It deletes the key
// if no elements are left.
func (c *Call) recordChange(key []byte, items object.Items, class keyspace.Events, event string) {
	c.DB.Changed(key)
	c.DB.Notify(class, event, key)
	if items.Empty() {
		c.DB.Delete(key)
		c.DB.Notify(keyspace.GenericEvents, "del", key)
	}
}
