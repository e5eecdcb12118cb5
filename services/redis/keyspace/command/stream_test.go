package command

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/seed"
)

// desk is a keyspace whose disk can be made full, together with a client.
type desk struct {
	Scratch
	call Call
	full bool
}

func newDesk(commands ...string) *desk {
	d := &desk{Scratch: Scratch{Keyspace: new(catalog.Collection), Time: 1000}}
	d.call = Call{DB: d, Privileges: ^catalog.Privileges(0)}
	for _, line := range commands {
		d.do(line)
	}
	return d
}

func (d *desk) Space() error {
	if d.full {
		return errors.New("the disk is full")
	}
	return nil
}

// do runs a command and returns its reply with the lines joined by spaces, or the error that ended
// it.
func (d *desk) do(line string) string {
	d.call.Buf = d.call.Buf[:0]
	if _, err := d.call.RunGroup(keyspace.Segment{Commands: keyspace.AppendCommand(nil, strings.Fields(line)...)}); err != nil {
		return err.Error()
	}
	return strings.Join(strings.Fields(string(d.call.Buf)), " ")
}

func TestReadersAndPoppersWait(t *testing.T) {
	const group = "XREADGROUP GROUP g ann BLOCK 0 STREAMS x >"
	for _, tc := range []struct {
		name, waits, idle, wakes string
		ready                    int
		reply                    string
	}{
		{"$ is the last ID at first", "XREAD BLOCK 0 STREAMS y x $ $", "XDEL x 1-1", "XADD x 2-1 a b", allReaders, "*1 *2 $1 x *1 *2 $3 2-1"},
		{"$ of no key is 0-0", "XREAD BLOCK 0 STREAMS k $", "XGROUP CREATE k g 0 MKSTREAM", "XADD k 0-1 a b", allReaders, "*1 *2 $1 k *1 *2 $3 0-1"},
		{"an ID lies ahead", "XREAD BLOCK 0 STREAMS x 5", "XADD x 5-0 a b", "XADD x 5-1 a b", allReaders, "*1 *2 $1 x *1 *2 $3 5-1"},
		{"a group gets an entry", group, "XACK x g 1-1", "XADD x 2-1 a b", 1, "*1 *2 $1 x *1 *2 $3 2-1"},
		{"a group is moved back", group, "XLEN x", "XGROUP SETID x g 0", 1, "*1 *2 $1 x *1 *2 $3 1-1"},
		{"a group is destroyed", group, "XTRIM x MAXLEN 0", "XGROUP DESTROY x g", allReaders, "-NOGROUP"},
		{"a group's key is deleted", group, "XLEN x", "DEL x", allReaders, "-NOGROUP"},
		{"one member is popped", "BZPOPMAX y k 0", "SADD y a", "ZUNIONSTORE y 1 y", 1, "*3 $1 y $1 a $1 1"},
		{"some members are popped", "BZMPOP 0 2 y k MIN COUNT 2", "ZADD k XX 1 a", "ZADD k 1 a 2 b 3 c", 3, "*2 $1 k *2"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			d := newDesk("XADD x 1-1 a b", "XGROUP CREATE x g $")
			mark := d.KeyVersion([]byte("x"))
			if got := d.do(tc.waits); got != ErrBlocked.Error() || d.KeyVersion([]byte("x")) != mark {
				t.Fatalf("got %q, or the stream was changed", got)
			}
			w, err := NewWaiting(slices.Clone(d.call.Retry))
			if err != nil {
				t.Fatal(err)
			}
			readyAfter := func(line string) (n int) {
				d.do(line)
				for _, key := range w.Keys {
					n += w.Ready(d, key)
				}
				return n
			}
			if early, ready := readyAfter(tc.idle), readyAfter(tc.wakes); early != 0 || ready != tc.ready {
				t.Errorf("%d are ready, and then %d; want 0 and %d", early, ready, tc.ready)
			}
			if got := d.do(strings.Trim(fmt.Sprintf("%s", w.args), "[]")); !strings.HasPrefix(got, tc.reply) {
				t.Errorf("%s: got %q, want %q", w.args, got, tc.reply)
			}
		})
	}
}

var someMembers = []string{"SADD k a 1 2", "ZADD k 1 a 2 b 3e15 c", "XADD k 1-1 a b", "XADD k 2-1 a b", "XADD k 3-1 c d",
	"XGROUP CREATE k g 0", "XREADGROUP GROUP g ann COUNT 2 STREAMS k >"}

// deskOf returns a keyspace with a key k of the given kind.
func deskOf(k object.Kind) *desk { return newDesk(someMembers[k-object.KindSet:]...) }

func TestQueuesAreWorkedOffWhileTheDiskIsFull(t *testing.T) {
	for kind, lines := range map[object.Kind][]string{
		object.KindSet:  {"-SADD k b", "-SUNIONSTORE y k", "SPOP k", "SREM k a"},
		object.KindZSet: {"-ZADD k 1 d", "-ZINCRBY k 1 d", "ZPOPMIN k", "BZPOPMAX k 0", "ZREMRANGEBYRANK k 0 0"},
		object.KindStream: {"-XADD k * a b", "-XGROUP CREATE k h 0", "XREADGROUP GROUP g bob STREAMS k >", "XAUTOCLAIM k g cy 0 0", "XACK k g 1-1",
			"XDEL k 1-1", "XTRIM k MAXLEN 0", "XGROUP DELCONSUMER k g ann", "XGROUP DESTROY k g"},
	} {
		d := deskOf(kind)
		d.full = true
		for _, line := range lines {
			line, refused := strings.CutPrefix(line, "-")
			if got := d.do(line); strings.HasPrefix(got, "-OOM") != refused || !refused && got[0] == '-' {
				t.Errorf("%s: got %q", line, got)
			}
		}
	}
}

func TestOptionsOfStreamsAndScoresNeedTheirPrivileges(t *testing.T) {
	for _, tc := range []struct {
		without          catalog.Privileges
		allowed, refused string
	}{
		{catalog.SelectPrivilege, "ZADD z 1 a", "ZADD z INCR 0 a"},
		{catalog.DeletePrivilege, "XADD k * a b", "XADD k MAXLEN 0 * a b"},
		{catalog.DeletePrivilege, "XGROUP CREATE k h 0", "XGROUP DESTROY k g"},
		{catalog.InsertPrivilege, "XGROUP SETID k g 0", "XGROUP CREATE y g 0 MKSTREAM"},
		{catalog.UpdatePrivilege, "XREAD STREAMS k 0", "XREADGROUP GROUP g ann STREAMS k >"},
	} {
		d := deskOf(object.KindStream)
		d.call.Privileges &^= tc.without
		if a, r := d.do(tc.allowed), d.do(tc.refused); a[0] == '-' || !strings.HasPrefix(r, "-NOPERM") {
			t.Errorf("%s: %q; %s: %q", tc.allowed, a, tc.refused, r)
		}
	}
}

func TestDrawsWithoutEndAreRefused(t *testing.T) {
	d := newDesk("SADD s a", "ZADD z 1 a")
	for _, line := range []string{"SRANDMEMBER s -9223372036854775807", "ZRANDMEMBER z -4000000000000000000 WITHSCORES"} {
		if got := d.do(line); got != errLongReply.Error() {
			t.Errorf("%s: got %.80q", line, got)
		}
	}
}

// tally is a Journal that counts changes.
type tally int

func (n *tally) Set(_, _ []byte) { *n++ }
func (n *tally) Delete([]byte)   { *n++ }

func TestStreamsJournalFewAndTrimInSteps(t *testing.T) {
	d := newDesk(slices.Repeat([]string{"XADD k 1-* a b"}, 450)...)
	var n tally
	d.Get([]byte("k")).Items.Follow(&n)
	for _, tc := range []struct {
		line string
		want tally
	}{
		{"XGROUP CREATE k g 0", 1}, {"XREADGROUP GROUP g ann COUNT 300 STREAMS k >", 302}, {"XADD k * a b", 2}, {"XDEL k 1-449", 2},
		{"XREADGROUP GROUP g ann COUNT 1 NOACK STREAMS k >", 2}, {"XACK k g 1-7", 1}, {"XCLAIM k g bob 0 1-8", 2}, {"XAUTOCLAIM k g bob 9 0", 0},
		{"XTRIM k MAXLEN ~ 351", 0}, {"XTRIM k MAXLEN ~ 300", 100}, {"XTRIM k MINID ~ 1-400 LIMIT 250", 200}, {"XTRIM k MAXLEN ~ 0", 150},
	} {
		n = 0
		if got := d.do(tc.line); n != tc.want {
			t.Errorf("%s has changed %d elements, want %d: %.80q", tc.line, n, tc.want, got)
		}
	}
}

// damaged corrupts a few elements of items, and returns an object built from the elements that Add
// accepts.
func damaged(r *rand.Rand, items object.Items) object.Items {
	got := object.New(items.Kind())
	for name, value := range items.Each {
		element := [2][]byte{slices.Clone(name), slices.Clone(value)}
		switch b := &element[r.IntN(2)]; r.IntN(10) {
		case 0:
			*b = (*b)[:r.IntN(len(*b)+1)]
		case 1:
			*b = append(*b, byte(r.Uint32()))
		case 2, 3:
			for i := r.IntN(len(*b) + 1); i < len(*b); i += 1 + r.IntN(9) {
				(*b)[i] = []byte{0, 0xff, 0x7f, byte(r.Uint32())}[r.IntN(4)]
			}
		}
		_ = got.Add(element[0], element[1])
	}
	return got
}

func TestCommandsTakeWhatAddHasAccepted(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	for kind, lines := range map[object.Kind][]string{
		object.KindSet:  {"SMEMBERS k", "SPOP k", "SSCAN k 0", "SREM k 1 a", "ZUNION 1 k"},
		object.KindZSet: {"ZRANGE k - + BYLEX", "ZINCRBY k inf a", "ZPOPMAX k", "GEOPOS k a b c", "GEOHASH k a b c", "GEORADIUSBYMEMBER k c 9 km WITHDIST"},
		object.KindStream: {"XINFO STREAM k FULL", "XINFO CONSUMERS k g", "XADD k * a b", "XREADGROUP GROUP g ann STREAMS k k 0 >", "XPENDING k g",
			"XAUTOCLAIM k g bob 0 0", "XDEL k 2-1", "XTRIM k MINID 3", "XREVRANGE k + -", "XGROUP DESTROY k g"},
	} {
		whole := deskOf(kind).Get([]byte("k")).Items
		for range 500 {
			d, items := newDesk(), damaged(r, whole)
			if items.Empty() {
				continue
			}
			o := d.Put([]byte("k"), object.Object{Items: items})
			for range 8 {
				d.do(lines[r.IntN(len(lines))])
			}
			if back, err := object.Decode(o.Append(nil)); err != nil || back.Items.Elements() != items.Elements() {
				t.Fatalf("a %v does not come back from %q: %v", kind, o.Append(nil), err)
			}
		}
	}
}

func TestKeysOfNonsenseAreFound(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t, 0), 0))
	words := strings.Fields("k k g 0 1 2 -1 9223372036854775807 > $ * - + ( ~ streams group count block store storedist min limit weights maxlen idle create km")
	for _, s := range All() {
		if !slices.Contains([]string{"set", "sorted-set", "stream", "geo"}, s.Group) {
			continue
		}
		for i := range 150 {
			line := s.Name
			for range r.IntN(10) {
				line += " " + words[r.IntN(len(words))]
			}
			d := deskOf(object.KindSet + object.Kind(i%3))
			d.Fetch = func(key []byte) (*object.Object, int64, error) {
				if !slices.ContainsFunc(d.call.keys, func(named []byte) bool { return string(named) == string(key) }) {
					t.Errorf("%s uses %s, which is not among its keys", line, key)
				}
				return nil, 0, nil
			}
			if d.do(line) == "" {
				t.Errorf("%s has no reply", line)
			}
		}
	}
}
