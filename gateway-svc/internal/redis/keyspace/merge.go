package keyspace

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
)

// mergeErrors returns the error reply for a command that was split across shards, or nil if all parts
// succeeded and their total size is within the limit.
func (r *Runner) mergeErrors(replies [][]byte, writes bool) []byte {
	var first []byte
	size, some := 0, false // some: at least one shard executed its part, or may have
	for _, reply := range replies {
		failed := len(reply) > 0 && reply[0] == '-'
		if failed && first == nil {
			first = reply
		}
		size, some = size+len(reply), some || !failed || bytes.HasPrefix(reply, []byte("-"+resp.Unknown))
	}
	switch {
	case first != nil && writes && some:
		return errorReply(resp.Unknown + " the command may have been partially executed: " + string(replyText(first)))
	case first == nil && size > r.maxReply:
		return errorReply(fmt.Sprintf("ERR the reply would be longer than %d MiB: request less data", r.maxReply>>20))
	}
	return first
}

// mergeCut combines the replies to c.commands into one.
func (r *Runner) mergeCut(c *cut, replies [][]byte) []byte {
	if reply := r.mergeErrors(replies, c.writes); reply != nil {
		return reply
	}
	var w resp.Writer
	if c.places == nil {
		w.Int(sumReplies(replies))
		return w.Buf
	}
	values := make([][][]byte, len(replies))
	for i, reply := range replies {
		values[i] = replyElements(reply)
	}
	w.Array(len(c.places))
	for _, i := range c.places {
		if len(values[i]) == 0 {
			return failureReply(keyspace.ErrMalformed)
		}
		w.Buf, values[i] = append(w.Buf, values[i][0]...), values[i][1:]
	}
	return w.Buf
}

func sumReplies(replies [][]byte) (n int64) {
	for _, reply := range replies {
		n += replyNumber(reply)
	}
	return n
}

// mergeReplies combines the replies of all shards to a command that covers the whole keyspace.
func (b *batch) mergeReplies(r *route, replies [][]byte) []byte {
	if reply := b.mergeErrors(replies, r.does&command.Writes != 0); reply != nil {
		return reply
	}
	var w resp.Writer
	switch r.name {
	case "flushdb", "flushall":
		return replies[0]
	case "dbsize":
		w.Int(sumReplies(replies))
	case keyspace.CountKeys:
		w.Array(2)
		w.Int(sumReplies(elementOfEach(replies, 0)))
		w.Int(sumReplies(elementOfEach(replies, 1)))
	case "randomkey":
		rand.Shuffle(len(replies), func(i, j int) { replies[i], replies[j] = replies[j], replies[i] })
		return replies[max(0, slices.IndexFunc(replies, func(reply []byte) bool {
			t, _, _ := resp.Next(reply)
			return t.Kind != '_'
		}))]
	case "keys":
		concatArrays(&w, replies, func([]byte) bool { return true })
	case "scan":
		b.mergeScans(&w, replies)
	default:
		w.Error("ERR " + strings.ToUpper(r.name) + " is not supported in a spread keyspace")
	}
	return w.Buf
}

// mergeScans returns the lowest cursor of any shard. Keys that other shards found beyond that
// cursor are dropped, because the next call finds them again.
func (b *batch) mergeScans(w *resp.Writer, replies [][]byte) {
	next := int64(0)
	for _, cursor := range elementOfEach(replies, 0) {
		if n := replyNumber(cursor); n != 0 && (next == 0 || n < next) {
			next = n
		}
	}
	w.Array(2)
	w.String(strconv.FormatInt(next, 10))
	concatArrays(w, elementOfEach(replies, 1), func(key []byte) bool { return next == 0 || int64(keyspace.Hash(b.keyspace, key)) < next })
}

// elementOfEach returns element i of each array.
func elementOfEach(arrays [][]byte, i int) (replies [][]byte) {
	for _, array := range arrays {
		if all := replyElements(array); i < len(all) {
			replies = append(replies, all[i])
		}
	}
	return replies
}

// concatArrays concatenates arrays of strings into one array, keeping the strings for which wanted returns
// true.
func concatArrays(w *resp.Writer, arrays [][]byte, wanted func(s []byte) bool) {
	at, n := len(w.Buf), 0
	for _, array := range arrays {
		for _, reply := range replyElements(array) {
			if wanted(replyText(reply)) {
				w.Buf, n = append(w.Buf, reply...), n+1
			}
		}
	}
	w.ArrayAt(at, n)
}
