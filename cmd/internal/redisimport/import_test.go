package redisimport

import (
	"context"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

type client struct {
	t *testing.T
	*conn
}

func connect(t *testing.T, s Server) client {
	t.Helper()
	c, err := dial(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return client{t, c}
}

func (c client) do(args ...string) reply {
	c.t.Helper()
	r, err := c.call(args...)
	if err != nil {
		c.t.Fatalf("%.50q: %v", args, err)
	}
	return r
}

// everything is a Lua script that creates small and large keys of all types.
const everything = `
local r = redis.call
for i = 1, 1500 do r('SET', 'key:' .. i, i) end
r('SET', '', '') r('SET', 'bytes\0\255\r\n', '\0\255\r\n') r('SET', 'expiring', 1, 'EX', 1000)
r('SET', 'long', ('0123456789'):rep(150000), 'EX', 1000)
r('PFADD', 'visitors', 'a', 'b')
for name, n in pairs{small = 3, ['{large}'] = 2500} do
	for i = 1, n do
		r('RPUSH', name .. 'list', i % 7) r('SADD', name .. 'set', 'm' .. i) r('HSET', name .. 'hash', 'f' .. i, i)
		r('ZADD', name .. 'zset', i / 3, 'm' .. i) r('XADD', name .. 'stream', i .. '-1', 'f', i, 'f', '')
	end
	r('ZADD', name .. 'zset', '-inf', 'least') r('EXPIRE', name .. 'list', 1000)
	local s = name .. 'stream'
	r('XGROUP', 'CREATE', s, 'workers', 0) r('XGROUP', 'CREATE', s, 'late', '$') r('XGROUP', 'CREATECONSUMER', s, 'late', 'idle')
	r('XREADGROUP', 'GROUP', 'workers', 'ann', 'COUNT', math.ceil(n / 2), 'STREAMS', s, '>')
	r('XREADGROUP', 'GROUP', 'workers', 'bob', 'COUNT', 5, 'STREAMS', s, '>')
	r('XCLAIM', s, 'workers', 'bob', 0, '2-1') r('XTRIM', s, 'MAXLEN', n - 1) r('XDEL', s, '3-1')
end
for i = 1, 3 do r('RPUSH', 'wide', ('x'):rep(500000)) end
r('XADD', 'emptied', 'MAXLEN', 0, '5-5', 'f', 1)
r('XGROUP', 'CREATE', 'new', 'g', 0, 'MKSTREAM')
r('SELECT', 3) r('SET', 'third', 3)`

// contents returns all keys of a database with their values and TTLs.
func (c client) contents(database string) (all map[string]any, ttls map[string]int64) {
	all, ttls = map[string]any{}, map[string]int64{}
	c.do("SELECT", database)
	for _, name := range c.do("KEYS", "*").texts() {
		kindName := c.do("TYPE", name).text
		if ttls[name] = c.do("PTTL", name).n; kindName == "stream" {
			all[name] = c.stream(name)
			continue
		}
		r := c.do(slices.Insert(slices.Clone(kinds[kindName].whole), 1, name)...)
		elements := slices.Collect(slices.Chunk(r.texts(), max(kinds[kindName].width, 1)))
		if kindName == "set" || kindName == "hash" {
			slices.SortFunc(elements, slices.Compare)
		}
		all[name] = []any{kindName, r.text, elements}
	}
	return all, ttls
}

func (c client) stream(name string) []any {
	info, groups := c.do("XINFO", "STREAM", name), c.do("XINFO", "GROUPS", name)
	all := []any{info.field("last-generated-id"), info.field("entries-added"), info.field("max-deleted-entry-id"), groups}
	for _, g := range groups.items {
		for _, consumer := range c.do("XINFO", "CONSUMERS", name, g.field("name").text).items {
			all = append(all, consumer.field("name"), consumer.field("pending"))
		}
		for _, p := range c.do("XPENDING", name, g.field("name").text, "-", "+", "9999").items {
			all = append(all, p.at(0), p.at(1), p.at(3))
		}
	}
	return append(all, c.do("XRANGE", name, "-", "+"))
}

func run(t *testing.T, cfg Config) (Counts, map[string]error) {
	t.Helper()
	failed := map[string]error{}
	cfg.Failed = func(_, key string, why error) { failed[key] = why }
	if cfg.Progress == nil {
		cfg.Progress = func(string, Counts) {}
	}
	counts, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return counts, failed
}

func importTwice(t *testing.T, to Server) {
	from := Server{Addr: peer.Redis(t, "--requirepass", "open"), Password: "open"}
	source, target := connect(t, from), connect(t, to)
	source.do("EVAL", everything, "0")
	target.do("HSET", "smalllist", "another", "type")
	target.do("SET", "{large}set", "expires", "EX", "100")
	for range 2 {
		counts, failed := run(t, Config{From: from, To: to})
		if counts.Keys != 1519 || counts.Databases != 2 || len(failed) > 0 {
			t.Fatalf("got %+v and the failures %v, want 1519 keys of 2 databases", counts, failed)
		}
	}
	for _, database := range []string{"0", "3"} {
		got, gotTTLs := target.contents(database)
		want, wantTTLs := source.contents(database) // read later, so these TTLs cannot be longer
		if len(got) != len(want) {
			t.Errorf("database %s has %d keys, want %d", database, len(got), len(want))
		}
		for name, ttl := range wantTTLs {
			if !reflect.DeepEqual(got[name], want[name]) {
				t.Errorf("%q:\n got %.900s\nwant %.900s", name, fmt.Sprint(got[name]), fmt.Sprint(want[name]))
			}
			if got := gotTTLs[name]; got < ttl || (got == noTTL) != (ttl == noTTL) || got > 1100_000 {
				t.Errorf("%q lives for %d ms, want %d or a little more", name, got, ttl)
			}
		}
	}
}

func TestIntoRedis(t *testing.T) {
	t.Parallel()
	importTwice(t, Server{Addr: peer.Redis(t)})
}

func TestIntoNodeDB(t *testing.T) {
	t.Parallel()
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Password: "sesame"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	importTwice(t, Server{Addr: db.Addr("resp"), Password: "sesame"})
}

func TestWhatIsTooLargeIsNamed(t *testing.T) {
	length.Long(t)
	t.Parallel()
	from, to := Server{Addr: peer.Redis(t), Database: "2"}, Server{Addr: peer.Redis(t), Database: "5"}
	source, target, longKey := connect(t, from), connect(t, to), strings.Repeat("k", keyspace.MaxKey+1)
	source.do("SET", "other", "database")
	source.do("SELECT", "2")
	source.do("SET", longKey, "1")
	source.do("SET", "fits", "1")
	source.do("SETRANGE", "string", strconv.Itoa(keyspace.MaxValue), "x")
	source.do("EVAL", "for i = 1, 3000 do redis.call('RPUSH', 'list', ('x'):rep(999)) end redis.call('RPUSH', 'list', redis.call('GET', 'string'))", "0")
	counts, failed := run(t, Config{From: from, To: to})
	if want := (map[string]error{longKey: errLongKey, "string": errTooLarge, "list": errTooLarge}); !maps.Equal(failed, want) || counts.Failed != 3 {
		t.Errorf("got %+v and the failures %.50v, want %.50v", counts, failed, want)
	}
	target.do("SELECT", "5")
	if got := target.do("KEYS", "*").texts(); !slices.Equal(got, []string{"fits"}) {
		t.Errorf("the target has the keys %q, want only the one that fits", got)
	}
}

func TestKeysThatChangeMeanwhile(t *testing.T) {
	t.Parallel()
	from, to := Server{Addr: peer.Redis(t)}, Server{Addr: peer.Redis(t)}
	source, target := connect(t, from), connect(t, to)
	source.do("MSET", "goes", "1", "turns", "1")
	source.do("XADD", "stream", "*", "f", "1") // triggers Progress after the keys are inspected and before small keys are copied
	changed := false
	counts, failed := run(t, Config{From: from, To: to, Progress: func(string, Counts) {
		if !changed {
			changed = true
			source.do("DEL", "goes", "turns", "stream")
			source.do("RPUSH", "turns", "a")
		}
	}})
	if counts.Keys != 1 || counts.Vanished != 2 || len(failed) > 0 || target.do("DBSIZE").n != 1 || target.do("LLEN", "turns").n != 1 {
		t.Errorf("got %+v, the failures %v and the keys %q; want only a list", counts, failed, target.do("KEYS", "*").texts())
	}
}

func TestNothingIsCopiedOntoItself(t *testing.T) {
	t.Parallel()
	s := Server{Addr: peer.Redis(t)}
	if _, err := Run(t.Context(), Config{From: s, To: s}); err == nil || !strings.Contains(err.Error(), "onto itself") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAddresses(t *testing.T) {
	for address, want := range map[string]Server{
		"db":                      {Addr: "db:6379"},
		"[::1]:1":                 {Addr: "[::1]:1"},
		"redis://secret@db":       {Addr: "db:6379", Password: "secret"},
		"redis://:secret@db:1/":   {Addr: "db:1", Password: "secret"},
		"rediss://ann:a%2Fb@db/3": {Addr: "db:6379", TLS: true, User: "ann", Password: "a/b", Database: "3"},
		"redis://ann:1/secret@db": {},
		"redis://ann:secret%@db":  {},
		"http://ann:secret@db":    {},
		"":                        {},
	} {
		got, err := ParseServer(address, 6379)
		if got != want || (err != nil) != (want == Server{}) || strings.Contains(fmt.Sprint(got, err), "secret") {
			t.Errorf("%s: got %#v, %v; want %#v", address, got, err, want)
		}
	}
}

func TestTheIDBehindAnother(t *testing.T) {
	if got := (entryID{1, math.MaxUint64}).next(); got != (entryID{2, 0}) {
		t.Errorf("got %v, want 2-0", got)
	}
}
