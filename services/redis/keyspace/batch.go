package keyspace

import (
	"encoding/binary"
	"time"

	"nodedb.internal/services/base/dberr"
)

// This file defines the encoding of batches and their responses. A batch contains one Segment of
// the pipeline for each of several clients of the same user, and the response
// contains one Outcome for each Segment:
//
//	batch    = {flags(1) length(4) command...}
//	command  = uvarint(count) {uvarint(length) argument}...
//	response = {stop(1) done(4) length(4) replies [uvarint(timeout) uvarint(length) command]}
//
// Numbers are big-endian. The first argument is the command's name. The replies are the RESP bytes
// that are sent to the client.

// Segment is a part of a pipeline: consecutive commands of one client, which are executed in order.
//
// A segment consists of units. A unit is a group of commands that executes atomically and has one
// reply: either a single command, or all commands between MULTI and EXEC.
type Segment struct {
	Flags    Flags
	Commands []byte
}

// Flags control how a pipeline segment is executed.
type Flags uint8

const (
	// V3 asks for replies in RESP3.
	V3 Flags = 1 << iota
	// Atomic marks an EXEC: all commands form one unit with one reply, and none of them blocks. Any
	// Unchanged commands come first. Without this flag, each command is its own unit.
	Atomic
	// AllowLargeReply allows a large reply to a unit that is sent unbatched. The listener sets it
	// while the client holds one of its few large-reply slots.
	AllowLargeReply
)

// LargeReplyBytes is the reply size, in bytes, at which a unit needs the AllowLargeReply flag. For
// an unbatched unit the shard applies a lower threshold.
const LargeReplyBytes = 4 << 20

// Internal commands, which listeners and gateways send but clients cannot.
const (
	// KeyVersion KEY returns the key's version, an integer that changes whenever the key does. It
	// implements WATCH.
	KeyVersion = "nodedb.mark"
	// Unchanged KEY MARK has no reply of its own. If the key's version is no longer MARK, the reply
	// to the whole segment is null.
	Unchanged = "nodedb.unchanged"
	// Echo REPLY returns the given bytes. The listener uses it to keep a reply that it computed
	// itself in order with the others.
	Echo = "nodedb.echo"
	// Restore KEY PIECE [BEFORE] sets the key from a dump that fits in one piece. For a longer dump,
	// each piece is sent with the object.Extent of the preceding pieces, and has no effect if the
	// key already contains it.
	Restore = "nodedb.restore"
	// CountKeys returns an array of two integers: the number of keys, and the number of keys with an
	// expiry time.
	CountKeys = "nodedb.census"
)

// Outcome is the result of executing a pipeline segment.
type Outcome struct {
	Stop Stop
	// Done is the number of command bytes that were executed. Replies contains one reply for each
	// executed unit.
	Done    int
	Replies []byte
	// Retry and Timeout are set when Stop is Blocked. Retry replaces the blocked command in later
	// attempts, and Timeout is the longest time that the client waits (0 means no limit).
	Retry   []byte
	Timeout time.Duration
}

// Stop is the reason why the rest of a pipeline segment was not executed. The values are part of
// the wire format and must never be renumbered.
type Stop uint8

const (
	// Finished means that all commands were executed.
	Finished Stop = iota
	// Resend means that the remaining commands must be sent in another batch.
	Resend
	// SendUnbatched means that the next unit has to wait for something. It must be sent unbatched, in a
	// request with plan.KeyspaceRun.Unbatched set.
	SendUnbatched
	// Blocked means that the next command is a blocking command that found no data. See
	// plan.KeyspaceAwait.
	Blocked
	// Locks means that the next unit needs keys that are locked or belong to another shard. The
	// gateway executes the unit as a transaction, so listeners never see this value.
	Locks
	// Long means that the next unit has a large reply. It must be sent unbatched, with the
	// AllowLargeReply flag.
	Long
)

// ErrMalformed is returned for a batch, response or message that cannot be decoded.
var ErrMalformed error = dberr.New(dberr.ProtocolViolation, "malformed keyspace batch, response or message")

// AppendCommand appends the encoding of a command to dst.
func AppendCommand[S string | []byte](dst []byte, args ...S) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(args)))
	for _, a := range args {
		dst = appendField(dst, a)
	}
	return dst
}

// NextCommand decodes the first command in b and appends its arguments to args. The arguments alias
// b.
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

// Append appends the segment to a batch.
func (t Segment) Append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(dst, byte(t.Flags)), uint32(len(t.Commands))), t.Commands...)
}

// NextSegment decodes the first pipeline segment of a batch.
func NextSegment(b []byte) (t Segment, rest []byte, err error) {
	if len(b) < 5 || int64(binary.BigEndian.Uint32(b[1:])) > int64(len(b)-5) {
		return t, nil, ErrMalformed
	}
	end := 5 + int(binary.BigEndian.Uint32(b[1:]))
	return Segment{Flags(b[0]), b[5:end:end]}, b[end:], nil
}

// OutcomeHead is the size of the header that precedes the replies in an encoded outcome.
const OutcomeHead = 9

// Append appends the outcome to a response.
func (o Outcome) Append(dst []byte) []byte {
	at := len(dst)
	return o.Close(append(append(dst, make([]byte, OutcomeHead)...), o.Replies...), at)
}

// Close completes an outcome that was encoded in place: the caller has reserved OutcomeHead bytes
// at dst[at:] and appended the replies after them.
func (o Outcome) Close(dst []byte, at int) []byte {
	dst[at] = byte(o.Stop)
	binary.BigEndian.PutUint32(dst[at+1:], uint32(o.Done))
	binary.BigEndian.PutUint32(dst[at+5:], uint32(len(dst)-at-OutcomeHead))
	if o.Stop == Blocked {
		dst = appendField(binary.AppendUvarint(dst, uint64(o.Timeout)), o.Retry)
	}
	return dst
}

// RebatchAfter is how long a shared write batch waits for a gateway or a leader. After that the batch
// is deferred with DeferredResponse, so that the listener can drop the commands of clients that have
// disconnected. In a spread keyspace the same timeout applies to every batch for a shard, and the
// affected clients are then told to send their commands unbatched (SendUnbatched).
const RebatchAfter = time.Second

// DeferredResponse returns the response for a batch that was not started and must be sent again.
func DeferredResponse(batch []byte) (answer []byte, err error) {
	for len(batch) > 0 {
		if _, batch, err = NextSegment(batch); err != nil {
			return nil, err
		}
		answer = Outcome{Stop: Resend}.Append(answer)
	}
	return answer, nil
}

// NextOutcome decodes the first outcome of a response.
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
