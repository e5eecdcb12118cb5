package command_test

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
)

func TestPiecesAreRestoredOnceAndInOrder(t *testing.T) {
	for _, making := range [][]string{
		{"SET", "k", "abcdefghijkl"}, {"RPUSH", "k", "a", "a", "b"}, {"SADD", "k", "a", "b", "c"}, {"HSET", "k", "a", "1", "b", "2", "c", "3"},
		{"ZADD", "k", "1", "a", "2", "b", "3", "c"}, {"XADD", "k", "1-1", "f", "v"},
	} {
		s := &scratchTarget{command.Scratch{Keyspace: &catalog.Collection{}}}
		do := func(args ...string) string {
			reply, _ := s.do(false, [][]string{args})
			return string(reply)
		}
		do(making...)
		do("XGROUP", "CREATE", "k", "g", "0")
		o := s.db.Get([]byte("k"))
		var pieces [][]string
		var before int64
		for _, p := range o.Pieces(4) {
			pieces = append(pieces, []string{keyspace.Restore, "copy", string(p), strconv.FormatInt(before, 10)})
			n, _ := object.Extent(p)
			before += n
		}
		for _, i := range []int{0, 0, 2, 1, 1, 0, 2, 2} {
			early := i == 2 && s.db.Get([]byte("copy")).Extent() < before-o.Extent()/3
			if reply := do(pieces[i]...); strings.HasPrefix(reply, "-") != early {
				t.Errorf("%s: piece %d got %q", making[0], i, reply)
			}
		}
		if got, want := s.db.Get([]byte("copy")).Append(nil), o.Append(nil); !bytes.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", making[0], got, want)
		}
	}
}
