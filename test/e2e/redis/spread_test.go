package redis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

const createWide = "CREATE COLLECTION wide TYPE KEYSPACE SPREAD"

// flatReplies sends commands, written as space-separated words, in one pipeline and returns their
// flattened replies. Any text after a line break is the command's script.
func flatReplies(c *redisdiff.Conn, lines ...string) (words []string) {
	var commands [][]string
	for _, line := range lines {
		line, script, is := strings.Cut(line, "\n")
		if commands = append(commands, strings.Fields(line)); is {
			commands[len(commands)-1] = slices.Insert(strings.Fields(line), 1, script)
		}
	}
	replies, err := c.Do(false, commands)
	for err == nil && len(replies) > 0 {
		var t resp.Token
		switch t, replies, err = resp.Next(replies); {
		case t.Kind == '_':
			words = append(words, "nil")
		case t.Kind == '-':
			words = append(words, "-"+string(t.Text))
		case !t.Nests():
			words = append(words, string(t.Text))
		}
	}
	if err != nil {
		return []string{"-" + err.Error()}
	}
	return words
}

func wantFlatReplies(t *testing.T, c *redisdiff.Conn, want string, lines ...string) {
	t.Helper()
	if got := strings.Join(flatReplies(c, lines...), " "); got != want {
		t.Errorf("%q:\n got %s\nwant %s", lines, got, want)
	}
}

// numbered returns n strings with # replaced by a number, to spread keys over all shards.
func numbered(format string, n int) (names []string) {
	for i := range n {
		names = append(names, strings.ReplaceAll(format, "#", strconv.Itoa(i)))
	}
	return names
}

func TestSpread(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.sql(t, createWide)
	for name, test := range map[string]func(*testing.T, *server, *redisdiff.Conn){
		"transfers keep their sum":       spreadTransfers,
		"a change in any shard is seen":  spreadWatch,
		"sweeps find every key":          spreadSweeps,
		"a pop waits for any shard":      spreadPops,
		"messages of a transaction come": spreadMessages,
		"too much is refused":            spreadTooMuch,
		"SQL is waited for":              spreadLocked,
	} {
		t.Run(name, func(t *testing.T) {
			c := s.dial(t, "wide")
			wantFlatReplies(t, c, "OK", "FLUSHDB")
			test(t, s, c)
		})
	}
}

const accounts = 8

// transfer moves an amount between two accounts, or an element between two queues, and returns the
// last word of the replies.
func transfer(c *redisdiff.Conn, rng *rand.Rand) string {
	a, b := rng.IntN(accounts), rng.IntN(accounts)
	const move = "redis.call('DECRBY', %s, 3) return redis.call('INCRBY', %s, 3)"
	words := flatReplies(c, [][]string{
		{"MULTI", fmt.Sprintf("DECRBY account%d 2", a), fmt.Sprintf("INCRBY account%d 2", b), "EXEC"},
		{fmt.Sprintf("EVAL 2 account%d account%d\n"+move, a, b, "KEYS[1]", "KEYS[2]")},
		{fmt.Sprintf("EVAL 0 account%d account%d\n"+move, a, b, "ARGV[1]", "ARGV[2]")}, // undeclared keys can deadlock
		{fmt.Sprintf("LMOVE queue%d queue%d LEFT RIGHT", a, b)},
	}[rng.IntN(4)]...)
	return words[len(words)-1]
}

func openAccounts(c *redisdiff.Conn) {
	flatReplies(c, append(numbered("SET account# 0", accounts), numbered("RPUSH queue# a b c", accounts)...)...)
}

// audit reads all accounts and queues atomically and checks their sum.
func audit(c *redisdiff.Conn) error {
	words := flatReplies(c, slices.Concat([]string{"MULTI"}, numbered("GET account#", accounts), numbered("LLEN queue#", accounts), []string{"EXEC"})...)
	if last := words[len(words)-1]; last[0] == '-' && strings.Contains(last, " ") {
		return errors.New(last)
	}
	sum := 0
	for _, w := range words {
		n, _ := strconv.Atoi(w)
		sum += n
	}
	if sum != 3*accounts {
		return fmt.Errorf("the sum is %d, want %d: %v", sum, 3*accounts, words)
	}
	return nil
}

func spreadTransfers(t *testing.T, s *server, c *redisdiff.Conn) {
	openAccounts(c)
	var wg sync.WaitGroup
	for who := range 4 {
		c, rng := s.dial(t, "wide"), rand.New(rand.NewPCG(seed.Of(t, 1), uint64(who)))
		wg.Go(func() {
			for i := range length.Of(20, 40, 2000) {
				if word := transfer(c, rng); strings.Contains(word, " ") {
					t.Error(word)
					return
				}
				if i%10 != 0 {
					continue
				}
				if err := audit(c); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	if err := audit(c); err != nil {
		t.Error(err)
	}
}

func spreadWatch(t *testing.T, s *server, c *redisdiff.Conn) {
	other, keys := s.dial(t, "wide"), numbered("watched#", 8)
	watch, exec := "WATCH "+strings.Join(keys, " "), []string{"MULTI", "INCR x", "INCR y", "EXEC"}
	for i, key := range keys {
		for _, change := range []string{"SET " + key + " 1", "MSET " + key + " 2 p 1 q 1 r 1"} {
			wantFlatReplies(t, c, "OK", watch)
			flatReplies(other, change)
			wantFlatReplies(t, c, "OK QUEUED QUEUED nil", exec...)
		}
		wantFlatReplies(t, c, "OK", watch)
		flatReplies(other, "MULTI", "MGET "+strings.Join(keys, " "), "EXEC") // this locks the keys without changing them
		wantFlatReplies(t, c, fmt.Sprintf("OK QUEUED QUEUED %d %[1]d", i+1), exec...)
	}
}

func spreadSweeps(t *testing.T, _ *server, c *redisdiff.Conn) {
	want := numbered("key#", 500)
	flatReplies(c, numbered("SET key# v", len(want))...)
	var scanned []string
	for cursor, more := "0", true; more; more = cursor != "0" {
		words := flatReplies(c, "SCAN "+cursor+" COUNT 7")
		if cursor, scanned = words[0], append(scanned, words[1:]...); cursor[0] == '-' {
			t.Fatal(cursor)
		}
	}
	slices.Sort(want)
	for name, got := range map[string][]string{"SCAN": scanned, "KEYS": flatReplies(c, "KEYS *")} {
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s has %d keys, want %d", name, len(got), len(want))
		}
	}
	// These commands must fail, because one shard's part would be a wrong result.
	for _, lines := range [][]string{{"MULTI", "DEL key1", "DBSIZE", "EXEC"}, {"EVAL 1 key1\nredis.call('DEL', KEYS[1]) return #redis.call('KEYS', '*')"}} {
		if got := strings.Join(flatReplies(c, lines...), " "); !strings.Contains(got, "not supported") {
			t.Errorf("%q: %s", lines, got)
		}
	}
	wantFlatReplies(t, c, "500 OK 0 nil OK only", "DBSIZE", "FLUSHDB", "DBSIZE", "RANDOMKEY", "SET only v", "RANDOMKEY")
}

func spreadPops(t *testing.T, s *server, c *redisdiff.Conn) {
	worker, queues := s.dial(t, "wide"), numbered("queue#", 8)
	pop := "BLPOP " + strings.Join(queues, " ")
	wantFlatReplies(t, c, "nil 1 1 queue2 first queue6 second", pop+" 0.01", "RPUSH queue6 second", "RPUSH queue2 first", pop+" 0", pop+" 0")
	var wg sync.WaitGroup
	for _, queue := range queues {
		wg.Go(func() { wantFlatReplies(t, worker, queue+" job "+queue, pop+" 0", "GET data") })
		flatReplies(c, "SET data "+queue, "RPUSH "+queue+" job")
		wg.Wait()
		wg.Go(func() { wantFlatReplies(t, worker, "moved", "BLMOVE "+queue+" done LEFT LEFT 0") })
		flatReplies(c, "RPUSH source moved", "LMOVE source "+queue+" LEFT LEFT")
		wg.Wait()
	}
}

func spreadMessages(t *testing.T, s *server, c *redisdiff.Conn) {
	listener := s.dial(t, "wide")
	wantFlatReplies(t, listener, "subscribe news 1", "SUBSCRIBE news")
	flatReplies(c, slices.Concat([]string{"MULTI"}, numbered("SET key# v", 8), []string{"PUBLISH news stored", "EXEC"})...)
	if message, err := listener.Next(); err != nil || !strings.HasSuffix(string(message), "stored\r\n") {
		t.Errorf("got %q, %v", message, err)
	}
}

func spreadTooMuch(t *testing.T, _ *server, c *redisdiff.Conn) {
	got := flatReplies(c, slices.Concat([]string{"MULTI"}, numbered("SETRANGE key# 4000000 x", 8), []string{"EXEC"})...)
	if last := got[len(got)-1]; !strings.Contains(last, "{tag}") {
		t.Errorf("got %s", last)
	}
	wantFlatReplies(t, c, "0", "DBSIZE")
}

// A command waits for the transaction that has locked its key, and later commands in the pipeline
// see its effect.
func spreadLocked(t *testing.T, s *server, c *redisdiff.Conn) {
	ctx := bounded(t)
	session, err := pgconn.Connect(ctx, s.dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(ctx)
	for name, c := range map[string]*redisdiff.Conn{"wide": c, "db0": s.dial(t, "")} {
		wantFlatReplies(t, c, "OK", "SET held 1")
		if _, err := session.Exec(ctx, "BEGIN; UPDATE "+name+" SET value = '10' WHERE key = 'held'").ReadAll(); err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		commands := slices.Concat([]string{"INCR held"}, numbered("INCR free#", 4), []string{"GET held"})
		s.startBlocked(t, func() { wg.Go(func() { wantFlatReplies(t, c, "11 1 1 1 1 11", commands...) }) })
		if _, err := session.Exec(ctx, "COMMIT").ReadAll(); err != nil {
			t.Error(err)
		}
		wg.Wait()
	}
}

// Clients increment counters and make transfers while shards split and lose their leader, and
// gateways stop and crash.
func TestSpreadWhileTheClusterChanges(t *testing.T) {
	if length.Sample() || onRedis {
		t.Skip("starts a cluster: set NODEDB_TEST_LONG")
	}
	t.Parallel()
	s := &server{addr: fmt.Sprintf("127.0.0.1:%d", peer.Port(t))}
	c := cluster.Start(t, cluster.Config{Gateways: 2, Shards: 2, Args: map[string][]string{cluster.Frontend: {"--resp-addr", s.addr}}})
	s.dsn = c.DSN()
	s.sql(t, createWide)
	openAccounts(s.dial(t, "wide"))
	var over, killed atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer over.Store(true)
	progress := make(chan struct{})
	working, stop := context.WithCancel(t.Context()) // canceled when a client fails
	defer stop()
	for who, name := range []string{"", "wide", "wide"} {
		conn, rng := s.dial(t, name), rand.New(rand.NewPCG(seed.Of(t, 1), uint64(who)))
		wg.Go(func() {
			defer stop()
			counts := counts{mayBeUnknown: func() bool { return killed.Load() && name != "" }}
			for !over.Load() {
				if err := counts.step(conn, who); err != nil {
					t.Errorf("client %d: %v", who, err)
					return
				}
				if name != "" {
					transfer(conn, rng)
				}
				select {
				case progress <- struct{}{}:
				default:
				}
			}
		})
	}
	gateways := c.Of(cluster.Gateway)
	for _, change := range []func(){
		func() {
			c.Split()
			c.AwaitShards(func(d rpcclient.ShardStatus) bool { return d.Leader != "" && len(d.SplitInto) == 0 })
		},
		func() { p := c.ShardLeader(); p.Kill(); p.Start(); p.AwaitReady() },
		func() { gateways[0].Stop(); gateways[0].Start(); gateways[0].AwaitReady() },
		func() { killed.Store(true); gateways[1].Kill() },
	} {
		change()
		for range 20 {
			select {
			case <-progress:
			case <-working.Done():
				return
			}
		}
	}
	over.Store(true)
	wg.Wait()
	if err := audit(s.dial(t, "wide")); err != nil {
		t.Error(err)
	}
}

// counts holds a client's bounds on its counters: each is between least and most.
type counts struct {
	least, most  [6]int
	mayBeUnknown func() bool
}

func (k *counts) step(c *redisdiff.Conn, who int) error {
	for i, word := range flatReplies(c, numbered(fmt.Sprintf("INCR counter%d:#", who), len(k.least))...) {
		n, err := strconv.Atoi(word)
		switch {
		case strings.HasPrefix(word, "-UNKNOWN") && k.mayBeUnknown():
			k.most[i]++
		case err != nil || n <= k.least[i] || n > k.most[i]+1:
			return fmt.Errorf("counter %d was between %d and %d, and INCR gives %s", i, k.least[i], k.most[i], word)
		default:
			k.least[i], k.most[i] = n, n
		}
	}
	return nil
}
