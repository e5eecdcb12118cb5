package command_test

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
)

const late = "ERR the command has run for more than 5s"

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
	}
	return names
}

func TestWhatTakesLongIsEnded(t *testing.T) {
	c, names := newCaller("XADD x 1-1 f v", "XGROUP CREATE x g 0"), numbered(strings.Repeat("a", 100), 200)
	for _, name := range names {
		c.send("SET", name, "v")
		c.send("HSET", "h", name, "v")
		c.send("SADD", "s", name)
		c.send("ZADD", "z", "1", name)
	}
	for i, number := range numbered("", 10_000) {
		c.send("RPUSH", "numbers", number)
		c.send("SADD", "many", number)
		c.send("GEOADD", "places", strconv.Itoa(i%7), "1", number)
	}
	for i := range 1500 { // few enough that only sorting them reaches the limit
		c.send("RPUSH", "few", strconv.Itoa(i*7919%1500))
		c.send("GEOADD", "near", "2."+strconv.Itoa(i*7919%1500), "1."+strconv.Itoa(i), strconv.Itoa(i))
	}
	pattern := "*[" + strings.Repeat("b", 1000) + "]"
	c.SetPatience(time.Nanosecond)
	for _, line := range []string{
		"KEYS " + pattern,
		"SCAN 0 COUNT 1000 MATCH " + pattern,
		"HSCAN h 0 COUNT 1000 MATCH " + pattern,
		"SSCAN s 0 COUNT 1000 MATCH " + pattern,
		"ZSCAN z 0 COUNT 1000 MATCH " + pattern,
		"ZUNION 1000" + strings.Repeat(" z", 1000),
		"ZINTERCARD 1000" + strings.Repeat(" s", 1000),
		"SORT s ALPHA" + strings.Repeat(" GET *", 1000),
		"SORT few LIMIT 0 1",
		"SORT few ALPHA LIMIT 0 1",
		"SORT numbers BY nothing LIMIT 0 1",
		"GEOSEARCH near FROMLONLAT 2.5 1.5 BYRADIUS 900 km COUNT 1",
		"GEOSEARCH places FROMLONLAT 3 1 BYRADIUS 900 km",
		"ZRANGESTORE to places 0 -1",
		"SUNIONSTORE to many s",
		"SINTERCARD 2 many many",
		"SDIFF many many",
		"COPY many to",
		"SRANDMEMBER s -100000",
		"XREAD STREAMS" + strings.Repeat(" x", 1000) + strings.Repeat(" 0", 1000),
		"XCLAIM x g c 0" + strings.Repeat(" 1-1", 1000) + " FORCE",
	} {
		if got := c.say(line); !strings.HasPrefix(got, late) {
			t.Errorf("%.30s: %.100s", line, got)
		}
		if got := c.say("HLEN h"); got != ":200" {
			t.Errorf("behind %.30s: %s", line, got)
		}
	}
	exec := keyspace.Segment{Flags: keyspace.Atomic, Commands: bytes.Repeat(keyspace.AppendCommand(nil, "HGETALL", "h"), 1000)}
	if _, err := c.RunGroup(exec); err == nil || !strings.HasPrefix(err.Error(), late) {
		t.Errorf("EXEC: %v", err)
	}
}

// Each of these would take hours if its cost were the product of two lengths.
func TestWhatIsNamedOftenIsNotReadAsOften(t *testing.T) {
	const n = 100_000
	c := newCaller()
	c.send("SET", strings.Repeat("a", keyspace.MaxKey), "v")
	if got := c.send("KEYS", "*["+strings.Repeat("b", 8<<20)+"]"); !strings.HasPrefix(got, "ERR the pattern takes too long") {
		t.Errorf("KEYS: %.100s", got)
	}

	c.send(slices.Concat([]string{"XREAD", "BLOCK", "0", "STREAMS", "k7"}, numbered("k", n), []string{"0"}, slices.Repeat([]string{"9"}, n))...)
	w, err := command.NewWaiting(bytes.Clone(c.Retry))
	if err != nil {
		t.Fatal(err)
	}
	c.say("XADD k7 5 f v")
	c.say("XADD k8 5 f v")
	for _, key := range w.Keys {
		if ready := w.Ready(c.DB, key) > 0; ready != (string(key) == "k7") {
			t.Errorf("XREAD is ready for %s: %v", key, ready)
		}
	}
}
