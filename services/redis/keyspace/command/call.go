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

// Call is a command under way, and takes its reply. One Call serves any number, one after the other.
type Call struct {
	resp.Writer
	DB DB
	// Rights are the user's privileges on the keyspace.
	Rights catalog.Privileges
	// Spread tells that the keyspace is, so that DB has some of its keys only.
	Spread bool
	// Args begin with the name. They are good until the command ends, and must not be changed.
	Args [][]byte

	// Brief, unless 0, is the length of a reply at which a unit ends with ErrNotBrief.
	Brief int
	// Afford, unless nil, is the script.Afford of scripts. Where it is false, DB.Err has to say why.
	Afford func(bytes int) bool
	// Took tells that a command has removed what it replied with.
	Took bool
	// Of a command that has blocked: see keyspace.Outcome.
	Retry   []byte
	Timeout time.Duration

	spec       *Spec
	args, keys [][]byte // memory of Args; the keys among them
	atOnce     bool     // within EXEC or a script
	stopped    error
	pace       pace
	patience   time.Duration // in place of unitTime, unless 0
	waiting    *Waiting      // of Spec.Ready
}

// Redis's words.
const (
	errSyntax     = "ERR syntax error"
	errWrongType  = "WRONGTYPE Operation against a key holding the wrong kind of value"
	errNotInteger = "ERR value is not an integer or out of range"
	errNotFloat   = "ERR value is not a valid float"
	errNoSuchKey  = "ERR no such key"
	errPositive   = "ERR value is out of range, must be positive"
)

var errLongKey = fmt.Sprintf("ERR a key may have at most %d bytes", keyspace.MaxKey)

// Unknown returns the error reply for a command that is none.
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

// UnknownSubcommand returns the error reply for a second argument that is no part of a command.
func UnknownSubcommand(args [][]byte) string {
	return fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.", upToZero(args[1][:min(len(args[1]), 128)]), strings.ToUpper(string(args[0])))
}

// upToZero is what Redis's errors show of an argument.
func upToZero(arg []byte) []byte {
	arg, _, _ = bytes.Cut(arg, []byte{0})
	return arg
}

// WrongArity returns the error reply for too few or too many arguments. A subcommand is "xgroup|create".
func WrongArity(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}

// Forbidden returns the error reply for a command whose privileges the user lacks.
func Forbidden(name string) string {
	return "NOPERM this user has no permissions to run the '" + name + "' command"
}

// Is tells whether an argument is a word, which is in lower case, in whatever case.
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

// parseFloat reads what Redis takes for a number: no NaN, and nothing that is too large or too small.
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

// Methods that return ok have written an error reply where it is false.

// integer returns argument i.
func (c *Call) integer(i int) (n int64, ok bool) {
	if n, ok = parseInt(c.Args[i]); !ok {
		c.Error(errNotInteger)
	}
	return n, ok
}

// float returns argument i.
func (c *Call) float(i int) (f float64, ok bool) {
	if f, ok = parseFloat(c.Args[i]); !ok {
		c.Error(errNotFloat)
	}
	return f, ok
}

// seconds returns argument i, which says how long the command may block.
func (c *Call) seconds(i int) (d time.Duration, ok bool) {
	switch f, ok := parseFloat(c.Args[i]); {
	case !ok:
		c.Error("ERR timeout is not a float or out of range")
	case f <= -0.001:
		c.Error("ERR timeout is negative")
	case f*1000 >= math.MaxInt64:
		c.Error("ERR timeout is out of range")
	default:
		return milliseconds(int64(math.Ceil(f * 1000))), true
	}
	return 0, false
}

// milliseconds makes a timeout; one of centuries is none.
func milliseconds(n int64) time.Duration {
	if n > math.MaxInt64/int64(2*time.Millisecond) {
		return 0
	}
	return time.Duration(n) * time.Millisecond
}

// Block has the client wait until the command retry is Ready, which is carried out then. Within EXEC and
// scripts it is false, and the command replies as after its timeout.
func (c *Call) Block(timeout time.Duration, retry [][]byte) bool {
	if !c.atOnce {
		c.Retry, c.Timeout, c.stopped = keyspace.AppendCommand(c.Retry[:0], retry...), timeout, ErrBlocked
	}
	return !c.atOnce
}

// items returns the items of a key; nil if there is none. A command that Grows and Removes nothing is going
// to add to them; one that does both asks mayGrow of its target, unless it replaces that.
func items[T object.Items](c *Call, key []byte) (t T, ok bool) {
	o := c.DB.Get(key)
	if o == nil {
		if c.spec.Does&(Writes|Blocks) == 0 { // one that blocks would miss it again and again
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

// create gives a key that is not there items without elements. Call.changed must follow.
func create[T object.Items](c *Call, key []byte, k object.Kind) T {
	return c.DB.Put(key, object.Object{Items: object.New(k)}).Items.(T)
}

// changed follows a change of a key's items, and tells of it. A key without elements is removed.
func (c *Call) changed(key []byte, items object.Items, class keyspace.Events, event string) {
	c.DB.Changed(key)
	c.DB.Notify(class, event, key)
	if items.Empty() {
		c.DB.Delete(key)
		c.DB.Notify(keyspace.GenericEvents, "del", key)
	}
}
