package command_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/redisdiff"
	"nodedb.internal/services/testkit/seed"
)

// caller is a client of a Scratch that has all privileges.
type caller struct {
	command.Call
	db command.Scratch
}

func newCaller(lines ...string) *caller {
	c := &caller{db: command.Scratch{Keyspace: &catalog.Collection{Name: "k"}, Time: time.Now().UnixMilli()}}
	c.DB, c.Privileges = &c.db, ^catalog.Privileges(0)
	for _, line := range lines {
		c.say(line)
	}
	return c
}

// send returns the reply with spaces in place of line endings, or the unit's error.
func (c *caller) send(args ...string) string {
	c.Buf = c.Buf[:0]
	if _, err := c.RunGroup(keyspace.Segment{Commands: keyspace.AppendCommand(nil, args...)}); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(strings.ReplaceAll(string(c.Buf), "\r\n", " "))
}

func (c *caller) say(line string) string { return c.send(strings.Fields(line)...) }

// roomy records whether a command checked for disk space and for the key size limit.
type roomy struct {
	command.DB
	asked, measured bool
}

func (r *roomy) Space() error {
	r.asked = true
	return nil
}

func (r *roomy) Largest() int64 {
	r.measured = true
	return r.DB.Largest()
}

// A shard stores only changes that are reported to it, and commands declared as read-only may be
// retried.
func TestChangesAreDeclared(t *testing.T) {
	c, commands, dumps := newCaller(), redisdiff.Samples(12), map[string][]byte{}
	rand.New(rand.NewPCG(seed.Of(t, 1), 0)).Shuffle(len(commands), func(i, j int) { commands[i], commands[j] = commands[j], commands[i] })
	for _, args := range commands {
		s := command.Lookup([]byte(args[0]))
		if s == nil || s.Does&command.Scripted != 0 {
			continue
		}
		db := &roomy{DB: &c.db}
		c.DB = db
		elements := map[object.Items]int{}
		for _, f := range c.db.Keys {
			if f.Object != nil && f.Object.Items != nil {
				elements[f.Object.Items] = f.Object.Items.Elements()
			}
		}
		c.send(args...)
		for items, before := range elements {
			if items.Elements() > before && s.Does&command.Grows != 0 && !db.measured {
				t.Fatalf("%q adds to a key, and does not ask for its limit", args)
			}
		}
		for key, f := range c.db.Keys {
			var dump []byte
			if f.Object != nil {
				dump = f.Object.Append(nil)
			}
			switch {
			case f.Object != nil && f.Object.Items != nil && f.Object.Items.Empty():
				t.Fatalf("%q leaves %q without elements", args, key)
			case !f.Changed && !bytes.Equal(dump, dumps[key]):
				t.Fatalf("%q changes %q, and does not call Changed", args, key)
			case f.Changed && s.Does&command.Writes == 0:
				t.Fatalf("%q changes %q, and is said to read", args, key)
			case dump != nil && dumps[key] == nil && !db.asked:
				t.Fatalf("%q makes %q, and does not ask for room", args, key)
			}
			if f.Changed = false; dump == nil || f.Object.Expires != 0 && f.Object.Expires < c.db.Time {
				delete(c.db.Keys, key)
				dump = nil
			}
			dumps[key] = dump
		}
	}
}

func TestOptionsNeedRights(t *testing.T) {
	const writer = catalog.InsertPrivilege | catalog.UpdatePrivilege
	for _, tt := range []struct {
		line    string
		rights  catalog.Privileges
		refused bool
	}{
		{"SET s v", writer, false},
		{"SET s v GET", writer, true},
		{"SET s v GET", writer | catalog.SelectPrivilege, false},
		{"INCR n", writer, true},
		{"LPOP l", catalog.DeletePrivilege, true},
		{"COPY s t", writer | catalog.SelectPrivilege, false},
		{"COPY s l REPLACE", writer | catalog.SelectPrivilege, true},
		{"RENAME s t", writer | catalog.SelectPrivilege, true},
		{"SORT_RO l", catalog.SelectPrivilege, false},
	} {
		c := newCaller("SET s secret", "RPUSH l 1")
		c.Privileges = tt.rights
		if got := c.say(tt.line); strings.HasPrefix(got, "-NOPERM") != tt.refused {
			t.Errorf("%s with %v: %s", tt.line, tt.rights, got)
		}
	}
}

type fullDisk struct{ command.DB }

func (fullDisk) Space() error { return errors.New("the disk is full") }

func TestAFullDiskCanBeEmptied(t *testing.T) {
	c := newCaller("MSET s v t v", "RPUSH l 1 2 3 4 5 6 7", "HSET h f v")
	c.DB = fullDisk{c.DB}
	for _, line := range []string{"SET s w", "RPUSH l 8", "HSET h g v", "PFADD p a", "SETBIT s 99 1"} {
		if got := c.say(line); got != "-OOM the disk is full" {
			t.Errorf("%s: %s", line, got)
		}
	}
	for _, line := range []string{"LPOP l", "BRPOP l 0", "LMPOP 1 l LEFT", "LREM l 0 3", "LTRIM l 1 0", "HDEL h f", "GETDEL s", "EXPIRE t 0"} {
		c.say(line)
	}
	if got := c.say("DBSIZE"); got != ":0" {
		t.Errorf("keys that are left: %s", c.say("KEYS *"))
	}
}

func TestBounds(t *testing.T) {
	c := newCaller(fmt.Sprintf("SETRANGE long %d x", keyspace.MaxValue-1), "SETRANGE text 5000 x", "HSET h f v", "RPUSH l long")
	for _, tt := range []struct{ line, want string }{
		{"APPEND long x", "-ERR string exceeds"},
		{"SETRANGE s 9223372036854775807 x", "-ERR string exceeds"},
		{fmt.Sprintf("SETBIT long %d 1", 8*keyspace.MaxValue-1), ":0"},
		{fmt.Sprintf("SETBIT s %d 1", 8*keyspace.MaxValue), "-ERR bit offset"},
		{fmt.Sprintf("BITFIELD s SET u8 %d 1", 8*keyspace.MaxValue-1), "-ERR string exceeds"},
		{"BITFIELD s SET i64 #288230376151711744 1", "-ERR bit offset"},
		{"BITOP OR s" + strings.Repeat(" long", 100), "-ERR the strings of BITOP"},
		{"LCS text text", "-ERR Insufficient memory"},
		{"INCRBYFLOAT s 1e999999999", "-ERR value is not a valid float"},
		{"HRANDFIELD h -9223372036854775807", "ERR the reply would be longer"},
		{"COPY h s DB 1", "-ERR COPY with DB is not supported"},
		{"DUMP h", "-ERR DUMP is not supported"},
		{"EXISTS s", ":0"},
	} {
		if got := c.say(tt.line); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%.60s: %.100s, want %s", tt.line, got, tt.want)
		}
	}
}

func TestWhoWaitsForAList(t *testing.T) {
	for _, tt := range []struct {
		line, key string
		ready     int // expected once the key has five values
		reply     string
	}{
		{"BLPOP a b 1.5", "b", 5, "*2 $1 b $1 1"},
		{"BRPOP a b 1.5", "a", 5, "*2 $1 a $1 5"},
		{"BLMPOP 1.5 2 a b LEFT COUNT 2", "b", 3, "*2 $1 b *2 $1 1 $1 2"},
		{"BLMOVE a b LEFT RIGHT 1.5", "a", 5, "$1 1"},
		{"BRPOPLPUSH a b 1.5", "b", 0, command.ErrBlocked.Error()},
	} {
		c := newCaller(tt.line)
		w, err := command.NewWaiting(bytes.Clone(c.Retry))
		if err != nil || c.Timeout != 1500*time.Millisecond {
			t.Fatalf("%s waits for %v: %v", tt.line, c.Timeout, err)
		}
		if c.send("SET", tt.key, "no list"); w.Ready(c.DB, []byte(tt.key)) != 0 {
			t.Errorf("%s is ready for a string", tt.line)
		}
		c.send("DEL", tt.key)
		c.send("RPUSH", tt.key, "1", "2", "3", "4", "5")
		if ready, reply := w.Ready(c.DB, []byte(tt.key)), c.say(tt.line); ready != tt.ready || reply != tt.reply {
			t.Errorf("%s: %d are ready, and get %s; want %d, %s", tt.line, ready, reply, tt.ready, tt.reply)
		}
	}
}

// oneString is a DB that allocates nothing itself.
type oneString struct {
	command.DB
	o object.Object
}

func (s *oneString) Get([]byte) *object.Object { return &s.o }

func (s *oneString) Put(_ []byte, o object.Object) *object.Object {
	s.o.Bytes, s.o.Expires = append(s.o.Bytes[:0], o.Bytes...), o.Expires
	return &s.o
}

func TestHotCommandsAllocateNothing(t *testing.T) {
	c := newCaller()
	c.DB = &oneString{DB: c.DB}
	for _, line := range []string{"SET k 1000", "SET k 1000 XX EX 60 GET", "GET k", "INCR k", "DECRBY k 7", "MGET k k", "EXPIRE k 60"} {
		turn := keyspace.Segment{Commands: keyspace.AppendCommand(nil, strings.Fields(line)...)}
		allocations := testing.AllocsPerRun(100, func() {
			c.Buf = c.Buf[:0]
			if _, err := c.RunGroup(turn); err != nil || c.Buf[0] == '-' {
				t.Fatalf("%s: %s, %v", line, c.Buf, err)
			}
		})
		if allocations > 0 {
			t.Errorf("%s allocates %v times", line, allocations)
		}
	}
}

func TestFlushAndMisses(t *testing.T) {
	c := newCaller("SET s v", "RPUSH l v", "FLUSHDB ASYNC")
	c.db.Keyspace.Events = "Em"
	for line, misses := range map[string]int{"MGET s l": 2, "LRANGE l 0 -1": 1, "HSCAN h 0": 1, "LPOP l": 0, "EXPIRE s 1": 0} {
		c.db.Messages = nil
		if c.say(line); bytes.Count(c.db.Messages, []byte("keymiss")) != misses {
			t.Errorf("%s tells %q, want %d misses", line, c.db.Messages, misses)
		}
	}
}
