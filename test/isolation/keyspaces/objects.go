package keyspaces

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
)

// objects adds numbers to, and removes them from, one object of each type, so that the objects
// repeatedly grow and shrink. The strings also serve to fill memory and logs.
type objects struct {
	members [len(kinds)]members
	first   int // the lowest number that has not been removed yet
	next    int
	falling bool
}

// kind holds the commands for one type of object. N stands for a number and V for a long value.
type kind struct{ add, remove, read string }

var kinds = [...]kind{
	{"SET string:N V", "DEL string:N", "KEYS string:*"},
	{"HSET hash N x", "HDEL hash N", "HKEYS hash"},
	{"SADD set N", "SREM set N", "SMEMBERS set"},
	{"ZADD zset N N", "ZREM zset N", "ZRANGE zset 0 -1"},
	{"RPUSH list N", "LREM list 1 N", "LRANGE list 0 -1"},
}

var longValue = strings.Repeat("v", 2<<10)

// members records which numbers an object contains (done) or may contain (unknown).
type members map[int]outcome

func (m members) add(n int, o outcome) {
	if o != refused {
		m[n] = o
	}
}

func (m members) remove(n int, o outcome) {
	if o == done && m[n] == done { // an add with an unknown outcome may still take effect
		delete(m, n)
	} else if o != refused && m[n] != refused {
		m[n] = unknown
	}
}

func (m members) checkMembers(got []int) error {
	found := map[int]bool{}
	for _, n := range got {
		if m[n] == refused || found[n] {
			return fmt.Errorf("%d is there, and was removed or refused, or is there twice", n)
		}
		found[n] = true
	}
	for n, o := range m {
		if o == done && !found[n] {
			return fmt.Errorf("%d was acknowledged and is not there", n)
		}
	}
	return nil
}

func (o *objects) setup(*client) error {
	for i := range o.members {
		o.members[i] = members{}
	}
	return nil
}

func (o *objects) clients() []operation { return []operation{o.runOperation} }

func (o *objects) runOperation(_ context.Context, c *client) (err error) {
	const step, fewest, most = 10, 60, 300
	if c.rng.IntN(4) == 0 {
		return o.readObject(c, c.rng.IntN(len(kinds)))
	}
	if has := o.next - o.first; has <= fewest || has >= most {
		o.falling = has >= most
	}
	at, note := &o.next, members.add
	if o.falling {
		at, note = &o.first, members.remove
	}
	var commands [][]string
	for i := range step * len(kinds) {
		text := kinds[i%len(kinds)].add
		if o.falling {
			text = kinds[i%len(kinds)].remove
		}
		name, args, _ := strings.Cut(text, " ")
		args = strings.NewReplacer("N", strconv.Itoa(*at+i/len(kinds)), "V", longValue).Replace(args)
		commands = append(commands, strings.Fields(name+" "+args))
	}
	for i, r := range c.sendPipeline(commands...) {
		note(o.members[i%len(kinds)], *at+i/len(kinds), outcomeOf(r.err))
		err = cmp.Or(err, r.err)
	}
	*at += step
	return err
}

func (o *objects) readObject(c *client, kind int) error {
	r := c.send(strings.Fields(kinds[kind].read))
	var got []int
	for _, item := range r.items {
		n, err := strconv.Atoi(strings.TrimPrefix(item.text, "string:"))
		got, r.err = append(got, n), cmp.Or(r.err, err)
	}
	if r.err == nil {
		r.err = o.members[kind].checkMembers(got)
	}
	if r.err != nil {
		return fmt.Errorf("%s: %w", kinds[kind].read, r.err)
	}
	return nil
}

func (o *objects) check(c *client) (err error) {
	for kind := range kinds {
		err = cmp.Or(err, o.readObject(c, kind))
	}
	return err
}
