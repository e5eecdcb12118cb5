package keyspace

import (
	"encoding/binary"
	"time"

	"nodedb.internal/services/base/dberr"
)

// A batch is the turns of some clients of one user, and its answer has an outcome for each:
//
//	batch   = {flags(1) length(4) command...}
//	command = uvarint(count) {uvarint(length) argument}...
//	answer  = {stop(1) done(4) length(4) replies [uvarint(timeout) uvarint(length) command]}
//
// Numbers are big-endian. The first argument is the command's name. Replies are what the client is sent.

// Turn is commands of one client, which are carried out in their order.
type Turn struct {
	Flags    Flags
	Commands []byte
}

// Flags say how a turn is carried out.
type Flags uint8

const (
	// V3 asks for replies in RESP3.
	V3 Flags = 1 << iota
	// Atomic is EXEC: all commands are one unit with one reply, and none blocks. Otherwise each is a unit.
	// Those that are named Unchanged come first.
	Atomic
	// Permit allows a long reply to a unit that is Alone. A door has few to give.
	Permit
)

// Brief is the length of a reply from which on it needs a Permit. Of a unit that is Alone a shard asks for one earlier.
const Brief = 4 << 20

// Commands of doors and gateways, which clients cannot name.
const (
	// Mark KEY answers with an integer that is another one once the key has changed: WATCH.
	Mark = "nodedb.mark"
	// Unchanged KEY MARK has no reply. Where the mark is another one, that of the turn is a null.
	Unchanged = "nodedb.unchanged"
	// Echo REPLY answers with these bytes: what a door has answered itself, in its place among others.
	Echo = "nodedb.echo"
	// Restore KEY PIECE [BEFORE] makes the key what a dump of one piece says. Each piece of a longer one comes
	// with the object.Extent of those before it, and does nothing if the key has it already.
	Restore = "nodedb.restore"
	// Census answers with an array of two integers: the keys, and those of them that expire.
	Census = "nodedb.census"
)

// Outcome is what came of a turn.
type Outcome struct {
	Stop Stop
	// Done is how many bytes of the commands were carried out. Replies has one for each of their units.
	Done    int
	Replies []byte
	// Of Blocked: the command that stands for the next one from now on, and how long its client waits
	// at most; 0 is for ever.
	Retry   []byte
	Timeout time.Duration
}

// Stop says why the rest of a turn was not carried out. Never renumber.
type Stop uint8

const (
	// Finished: there is no rest.
	Finished Stop = iota
	// Again: it is to be sent with another batch.
	Again
	// Alone: its first unit has to wait for something, and is to be sent in a batch of its own that says so.
	Alone
	// Blocked: its first command has found nothing to take. See plan.KeyspaceAwait.
	Blocked
	// Locks: its first unit needs keys that are locked, or are another shard's. A gateway carries it out as
	// a transaction; doors do not see this.
	Locks
	// Long: its first unit has a long reply, and is to be sent as after Alone, with a Permit.
	Long
)

// ErrMalformed refuses a batch, an answer or messages that are none.
var ErrMalformed error = dberr.New(dberr.ProtocolViolation, "malformed message: commands of a keyspace")

// AppendCommand appends a command.
func AppendCommand[S string | []byte](dst []byte, args ...S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, a := range args {
		dst = appendField(dst, a)
	}
	return dst
}

// NextCommand takes the first command off b. Its arguments lie within b, and are appended to args.
func NextCommand(b []byte, args [][]byte) (_ [][]byte, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n == 0 || n > uint64(len(b)) {
		return nil, nil, ErrMalformed
	}
	for b = b[w:]; n > 0; n-- {
		var arg []byte
		if arg, b, err = nextField(b); err != nil {
			return nil, nil, err
		}
		args = append(args, arg)
	}
	return args, b, nil
}

// Append appends the turn to a batch.
func (t Turn) Append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(dst, byte(t.Flags)), uint32(len(t.Commands))), t.Commands...)
}

// NextTurn takes the first turn off a batch.
func NextTurn(b []byte) (t Turn, rest []byte, err error) {
	if len(b) < 5 || int64(binary.BigEndian.Uint32(b[1:])) > int64(len(b)-5) {
		return t, nil, ErrMalformed
	}
	end := 5 + int(binary.BigEndian.Uint32(b[1:]))
	return Turn{Flags(b[0]), b[5:end:end]}, b[end:], nil
}

// OutcomeHead is how many bytes of an outcome come before its replies.
const OutcomeHead = 9

// Append appends the outcome to an answer.
func (o Outcome) Append(dst []byte) []byte {
	at := len(dst)
	return o.Close(append(append(dst, make([]byte, OutcomeHead)...), o.Replies...), at)
}

// Close is Append for who has appended OutcomeHead bytes at a place, and then the replies.
func (o Outcome) Close(dst []byte, at int) []byte {
	dst[at] = byte(o.Stop)
	binary.BigEndian.PutUint32(dst[at+1:], uint32(o.Done))
	binary.BigEndian.PutUint32(dst[at+5:], uint32(len(dst)-at-OutcomeHead))
	if o.Stop == Blocked {
		dst = appendField(binary.AppendUvarint(dst, uint64(o.Timeout)), o.Retry)
	}
	return dst
}

// Regather is how long a shared batch that writes looks for a gateway or a leader. Then it is PutOff, so that
// its door can leave out the clients that have gone meanwhile. A shard of a spread keyspace has as long
// for any batch; then its clients are told to come Alone.
const Regather = time.Second

// PutOff returns the answer to a batch that was not begun, and is to be sent again.
func PutOff(batch []byte) (answer []byte, err error) {
	for len(batch) > 0 {
		if _, batch, err = NextTurn(batch); err != nil {
			return nil, err
		}
		answer = Outcome{Stop: Again}.Append(answer)
	}
	return answer, nil
}

// NextOutcome takes the first outcome off an answer.
func NextOutcome(b []byte) (o Outcome, rest []byte, err error) {
	if len(b) < OutcomeHead || Stop(b[0]) > Long || int64(binary.BigEndian.Uint32(b[5:])) > int64(len(b)-OutcomeHead) {
		return o, nil, ErrMalformed
	}
	end := OutcomeHead + int(binary.BigEndian.Uint32(b[5:]))
	o, rest = Outcome{Stop: Stop(b[0]), Done: int(binary.BigEndian.Uint32(b[1:])), Replies: b[OutcomeHead:end:end]}, b[end:]
	if o.Stop == Blocked {
		timeout, w := binary.Uvarint(rest)
		if w <= 0 || int64(timeout) < 0 {
			return o, nil, ErrMalformed
		}
		o.Timeout = time.Duration(timeout)
		o.Retry, rest, err = nextField(rest[w:])
	}
	return o, rest, err
}

func appendField[S string | []byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func nextField(b []byte) (field, rest []byte, err error) {
	n, w := binary.Uvarint(b)
	if w <= 0 || n > uint64(len(b)-w) {
		return nil, nil, ErrMalformed
	}
	end := w + int(n)
	return b[w:end:end], b[end:], nil
}
