package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
)

// options returns client options without retries, which could hide a fault.
func (s *server) options(db int) *goredis.Options {
	return &goredis.Options{
		Addr: s.addr, Username: user, Password: password, DB: db, PoolSize: 8,
		MaxRetries: -1, DialTimeout: waitTimeout, ReadTimeout: waitTimeout, ContextTimeoutEnabled: true,
	}
}

// client returns a pool that speaks RESP3.
func (s *server) client(t *testing.T, db int) *goredis.Client {
	c := goredis.NewClient(s.options(db))
	t.Cleanup(func() { c.Close() })
	return c
}

// expect checks that the result of a command prints as want.
func expect[T any](t *testing.T, c interface{ Result() (T, error) }, want string) {
	t.Helper()
	got, err := c.Result()
	if err != nil || fmt.Sprint(got) != want {
		t.Fatalf("got %v, %v; want %s", got, err, want)
	}
}

func must[T any](t *testing.T, c interface{ Result() (T, error) }) T {
	t.Helper()
	got, err := c.Result()
	if err != nil {
		t.Fatalf("%v: %v", c, err)
	}
	return got
}

// poll polls for a condition that has no event to wait for.
func poll(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx, tick := bounded(t), time.Tick(10*time.Millisecond); !holds(); <-tick {
		if ctx.Err() != nil {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// together runs n calls of f concurrently.
func together(t *testing.T, n int, f func(i int) error) {
	t.Helper()
	var g errgroup.Group
	for i := range n {
		g.Go(func() error { return f(i) })
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
}

func TestGoRedis(t *testing.T) {
	t.Parallel()
	s := start(t)
	for db, c := range []struct {
		name string
		run  func(context.Context, *testing.T, *goredis.Client)
	}{
		{"events", tellsOfKeys}, {"types", hasTypes}, {"pool", countsTogether}, {"watch", watches},
		{"blocking", handsOver}, {"timeouts", timesOut}, {"pubsub", publishes}, {"streams", streams},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			c.run(bounded(t), t, s.client(t, db))
		})
	}
}

func hasTypes(ctx context.Context, t *testing.T, c *goredis.Client) {
	expect(t, c.HSet(ctx, "h", "a", 1, "b", 2), "2")
	expect(t, c.Do(ctx, "HGETALL", "h"), "map[a:1 b:2]")
	expect(t, c.ZAdd(ctx, "z", goredis.Z{Score: 1.5, Member: "m"}), "1")
	expect(t, c.ZRangeWithScores(ctx, "z", 0, -1), "[{1.5 m}]")
	expect(t, goredis.NewScript("return {KEYS[1], redis.call('HLEN', KEYS[1])}").Run(ctx, c, []string{"h"}), "[h 2]")
	if err := c.Get(ctx, "none").Err(); !errors.Is(err, goredis.Nil) {
		t.Errorf("GET of no key: %v", err)
	}
	if info := must(t, c.Command(ctx))["mset"]; info == nil || info.Arity != -3 || info.StepCount != 2 {
		t.Errorf("COMMAND says of MSET: %+v", info)
	}
	if info := must(t, c.ClientInfo(ctx)); info.DB != c.Options().DB || info.User != user || info.Resp != 3 {
		t.Errorf("CLIENT INFO says %+v", info)
	}
	large := strings.Repeat("0123456789", 500_000)
	expect(t, c.Set(ctx, "large", large, time.Hour), "OK")
	if must(t, c.Get(ctx, "large")) != large {
		t.Error("a large value has changed")
	}
}

// With more goroutines than connections, each reads its own writes and no increment is lost.
func countsTogether(ctx context.Context, t *testing.T, c *goredis.Client) {
	together(t, 32, func(i int) error {
		for n := range 10 {
			key, p := fmt.Sprint("own", i), c.Pipeline()
			p.Set(ctx, key, n, 0)
			p.Incr(ctx, "sum")
			got := p.Get(ctx, key)
			if _, err := p.Exec(ctx); err != nil || got.Val() != fmt.Sprint(n) {
				return errors.Join(fmt.Errorf("got %v, want %d", got, n), err)
			}
		}
		return nil
	})
	expect(t, c.Get(ctx, "sum"), "320")
}

func watches(ctx context.Context, t *testing.T, c *goredis.Client) {
	increment := func(tx *goredis.Tx) error {
		n, _ := tx.Get(ctx, "n").Int()
		_, err := tx.TxPipelined(ctx, func(p goredis.Pipeliner) error { return p.Set(ctx, "n", n+1, 0).Err() })
		return err
	}
	together(t, 4, func(int) error {
		for done := 0; done < 10; {
			if err := c.Watch(ctx, increment, "n"); err == nil {
				done++
			} else if !errors.Is(err, goredis.TxFailedErr) {
				return err
			}
		}
		return nil
	})
	expect(t, c.Get(ctx, "n"), "40")
}

// Blocked workers receive each job exactly once.
func handsOver(ctx context.Context, t *testing.T, c *goredis.Client) {
	const workers, each = 4, 10
	together(t, workers+1, func(i int) (err error) {
		for n := 0; n < workers*each && i == workers && err == nil; n++ {
			err = c.LPush(ctx, "jobs", n).Err()
		}
		for n := 0; n < each && i < workers && err == nil; n++ {
			err = c.BLMove(ctx, "jobs", "taken", "RIGHT", "LEFT", 0).Err()
		}
		return err
	})
	var all []int
	for n := range workers * each {
		all = append(all, n)
	}
	expect(t, c.Sort(ctx, "taken", &goredis.Sort{}), fmt.Sprint(all))
	expect(t, c.Exists(ctx, "jobs"), "0")
}

func timesOut(ctx context.Context, t *testing.T, c *goredis.Client) {
	began := time.Now()
	if err := c.Do(ctx, "BRPOP", "jobs", 0.2).Err(); !errors.Is(err, goredis.Nil) || time.Since(began) < 200*time.Millisecond {
		t.Errorf("BRPOP has ended after %v with %v", time.Since(began), err)
	}
}

func receive(ctx context.Context, t *testing.T, sub *goredis.PubSub, want ...string) {
	t.Helper()
	for _, w := range want {
		if got, err := sub.Receive(ctx); err != nil || fmt.Sprint(got) != w {
			t.Fatalf("got %v, %v; want %s", got, err, w)
		}
	}
}

func publishes(ctx context.Context, t *testing.T, c *goredis.Client) {
	sub := c.Subscribe(ctx, "news")
	defer sub.Close()
	sub.PSubscribe(ctx, "n*s")
	sub.SSubscribe(ctx, "part")
	receive(ctx, t, sub, "subscribe: news", "psubscribe: n*s", "ssubscribe: part")
	expect(t, c.PubSubNumSub(ctx, "news"), "map[news:1]")
	expect(t, c.Publish(ctx, "news", "first"), "2")
	expect(t, c.SPublish(ctx, "part", "second"), "1")
	receive(ctx, t, sub, "Message<news: first>", "Message<news: first>", "Message<part: second>")
	sub.Unsubscribe(ctx, "news")
	receive(ctx, t, sub, "unsubscribe: news")
	var want []string
	p := c.Pipeline()
	for i := range 500 {
		p.Publish(ctx, "numbers", i)
		want = append(want, fmt.Sprintf("Message<numbers: %d>", i))
	}
	if _, err := p.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	receive(ctx, t, sub, want...)
	sub.Ping(ctx, "there")
	receive(ctx, t, sub, "Pong<there>")
}

// A key expires even if no client accesses it.
func tellsOfKeys(ctx context.Context, t *testing.T, c *goredis.Client) {
	expect(t, c.ConfigSet(ctx, "notify-keyspace-events", "KA"), "OK")
	const channel = "__keyspace@0__:session"
	sub := c.Subscribe(ctx, channel)
	defer sub.Close()
	receive(ctx, t, sub, "subscribe: "+channel)
	expect(t, c.Set(ctx, "session", "x", 20*time.Millisecond), "OK")
	for _, event := range []string{"set", "expire", "expired"} {
		receive(ctx, t, sub, "Message<"+channel+": "+event+">")
	}
	expect(t, c.DBSize(ctx), "0")
}

func streams(ctx context.Context, t *testing.T, c *goredis.Client) {
	expect(t, c.XGroupCreateMkStream(ctx, "log", "readers", "$"), "OK")
	const entries = 20
	var added, read []string
	together(t, 2, func(i int) error {
		for i == 0 && len(added) < entries {
			id, err := c.XAdd(ctx, &goredis.XAddArgs{Stream: "log", Values: []any{"n", len(added)}}).Result()
			if added = append(added, id); err != nil {
				return err
			}
		}
		for i == 1 && len(read) < entries {
			got, err := c.XReadGroup(ctx, &goredis.XReadGroupArgs{Group: "readers", Consumer: "ann", Streams: []string{"log", ">"}}).Result()
			if err != nil {
				return err
			}
			for _, m := range got[0].Messages {
				read = append(read, m.ID)
			}
		}
		return nil
	})
	if fmt.Sprint(read) != fmt.Sprint(added) {
		t.Fatalf("got %v, want %v", read, added)
	}
	expect(t, c.XAck(ctx, "log", "readers", read[1:]...), fmt.Sprint(entries-1))
	expect(t, c.XClaimJustID(ctx, &goredis.XClaimArgs{Stream: "log", Group: "readers", Consumer: "bob", Messages: read}), fmt.Sprint(read[:1]))
	expect(t, c.XPending(ctx, "log", "readers"), fmt.Sprintf("&{1 %s %[1]s map[bob:1]}", read[0]))
	if info := must(t, c.XInfoStreamFull(ctx, "log", 0)); info.Length != entries || len(info.Groups[0].Consumers) != 2 {
		t.Errorf("XINFO says %+v", info)
	}
}
