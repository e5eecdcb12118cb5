package main

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
)

const (
	redisName    = "Redis, appendfsync always"
	redisClients = 50
	redisValue   = 64 // bytes
)

var redisKeys = flag.Int("redis-keys", 100_000, "number of keys in the redis/ and redis-replicas/ benchmarks")

// keyServer is a server for Redis clients: either NodeDB or Redis.
type keyServer struct {
	addr, password string
	pids           []int
}

// redisPair is a fixture that runs NodeDB and Redis on the same disk, both with durable writes.
type redisPair struct {
	fixture
	sides [2]*keyServer // NodeDB, then Redis
}

// redisLoad is a command for redis-benchmark to send.
type redisLoad struct {
	command []string
	// before, if set, prepares the server for n executions of the command.
	before func(s *keyServer, n int) error
	// single and piped are the benchmark's bounds without and with pipelining.
	single, piped float64
}

func init() {
	const key, random = "key:__rand_int__", "__rand_int__"
	value := strings.Repeat("x", redisValue)
	empty := func(s *keyServer, _ int) error { return s.execCommand("DEL", "list") }
	filled := func(s *keyServer, n int) error {
		// redis-benchmark finishes every pipeline that it starts, so it may send more than n
		// commands.
		return cmp.Or(empty(s, n), s.pushElements("list", value, n+16*redisClients))
	}
	p := &redisPair{}
	p.start = p.open
	for name, l := range map[string]redisLoad{
		"get":   {command: []string{"GET", key}, single: 0.5, piped: 1},
		"set":   {command: []string{"SET", key, value}, single: 0.5, piped: 0.7},
		"incr":  {command: []string{"INCR", "counter:" + random}},
		"lpush": {command: []string{"LPUSH", "list", value}, before: empty},
		"rpop":  {command: []string{"RPOP", "list"}, before: filled},
		"hset":  {command: []string{"HSET", "hash", random, value}},
		"zadd":  {command: []string{"ZADD", "zset", random, random}},
		"eval": {command: []string{
			"EVAL", "if redis.call('GET', KEYS[1]) then return redis.call('SET', KEYS[1], ARGV[1]) end", "1", key, value,
		}},
	} {
		for pipeline, bound := range map[int]float64{1: l.single, 16: l.piped} {
			register(Benchmark{
				Name: fmt.Sprintf("redis/%s-pipeline-%d", name, pipeline), Unit: "op/s", Reference: redisName,
				AtLeast: bound, With: &p.fixture, Start: p.compareRates(l, pipeline),
			})
		}
	}
}

func (p *redisPair) open(o *owner) (err error) {
	if _, err := exec.LookPath("redis-benchmark"); err != nil {
		return skipped("redis-benchmark is missing (Debian: redis-tools)")
	}
	if p.sides[1], err = startRedis(o); err != nil {
		return err
	}
	addr := fmt.Sprint("127.0.0.1:", peer.Port(o))
	s, err := startNodeDB(o.TempDir(), "--resp-addr", addr)
	if err != nil {
		return err
	}
	o.Cleanup(s.stop)
	p.sides[0] = &keyServer{addr: addr, password: "bench", pids: []int{s.pid}}
	return p.fillKeys()
}

func (p *redisPair) fillKeys() error {
	return cmp.Or(p.sides[0].fillKeys(*redisKeys, redisValue), p.sides[1].fillKeys(*redisKeys, redisValue))
}

// compareRates compares the rates that redis-benchmark reaches. redis-benchmark takes a number of requests
// and not a duration, so each measured rate determines the number for the next run.
func (p *redisPair) compareRates(l redisLoad, pipeline int) func(string) (Run, error) {
	return func(string) (Run, error) {
		least := 2 * redisClients * pipeline
		requests := [2]int{least, least}
		side := func(i int) (loadResult, error) {
			f, err := p.sides[i].runRedisBenchmark(l, pipeline, requests[i])
			requests[i] = max(least, int(f.rate*loadTime.Seconds()))
			return f, err
		}
		for _, i := range []int{0, 1, 0, 1} {
			if _, err := side(i); err != nil {
				return Run{}, err
			}
		}
		return alternateSides(side), nil
	}
}

// startRedis starts a Redis that syncs each write before it replies.
func startRedis(o *owner, args ...string) (*keyServer, error) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		return nil, skipped("redis-server is missing (Debian: redis-server)")
	}
	s := &keyServer{addr: peer.Redis(o, append(args, "--appendonly", "yes", "--appendfsync", "always")...)}
	info, err := s.sendCommand("INFO", "server")
	if err != nil {
		return nil, err
	}
	_, info, _ = strings.Cut(info, "process_id:")
	s.pids = make([]int, 1)
	_, err = fmt.Sscan(info, &s.pids[0])
	return s, err
}

// runRedisBenchmark sends n requests with redis-benchmark.
func (s *keyServer) runRedisBenchmark(l redisLoad, pipeline, n int) (f loadResult, err error) {
	if l.before != nil {
		if err := l.before(s, n); err != nil {
			return f, err
		}
	}
	host, port, _ := net.SplitHostPort(s.addr)
	cmd := exec.Command("redis-benchmark", "-h", host, "-p", port, "--csv", "-c", strconv.Itoa(redisClients),
		"-r", strconv.Itoa(*redisKeys), "-P", strconv.Itoa(pipeline), "-n", strconv.Itoa(n))
	if s.password != "" {
		cmd.Args = append(cmd.Args, "-a", s.password)
	}
	cmd.Args = append(cmd.Args, l.command...)
	before, err := cpuOfAll(s.pids)
	if err != nil {
		return f, err
	}
	out, err := cmd.CombinedOutput()
	fields := strings.Split(string(out[bytes.LastIndexByte(bytes.TrimSpace(out), '\n')+1:]), `","`)
	if err == nil && len(fields) > 1 {
		f.rate, err = strconv.ParseFloat(fields[1], 64)
	}
	if err != nil || f.rate == 0 {
		return f, fmt.Errorf("redis-benchmark printed no rate (%v):\n%s", err, out)
	}
	after, err := cpuOfAll(s.pids)
	us := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 / float64(n) }
	f.client, f.server = us(cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()), us(after-before)
	return f, err
}

func (s *keyServer) dial() (*redisdiff.Conn, error) {
	if s.password == "" {
		return redisdiff.Dial(s.addr)
	}
	return redisdiff.Dial(s.addr, []string{"AUTH", s.password})
}

// sendCommands sends commands as one pipeline and returns the text of the last reply. It returns an error
// reply as an error.
func sendCommands(c *redisdiff.Conn, commands ...[]string) (string, error) {
	rest, err := c.Do(false, commands)
	var t resp.Token
	for err == nil && len(rest) > 0 {
		if t, rest, err = resp.Next(rest); t.Kind == '-' {
			err = fmt.Errorf("%s: %s", commands[0][0], t.Text)
		}
	}
	return string(t.Text), err
}

// sendCommand sends one command over a new connection.
func (s *keyServer) sendCommand(args ...string) (string, error) {
	c, err := s.dial()
	if err != nil {
		return "", err
	}
	defer c.Close()
	return sendCommands(c, args)
}

// execCommand is like ask, but discards the reply.
func (s *keyServer) execCommand(args ...string) error {
	_, err := s.sendCommand(args...)
	return err
}

// sendInBatches sends n items in commands of 1,000 items each. A command starts with first, and item appends
// the arguments for each item.
func (s *keyServer) sendInBatches(n int, first []string, item func(args []string, i int) []string) error {
	c, err := s.dial()
	if err != nil {
		return err
	}
	defer c.Close()
	var args []string
	for from := 0; from < n && err == nil; from += 1000 {
		args = append(args[:0], first...)
		for i := from; i < min(from+1000, n); i++ {
			args = item(args, i)
		}
		_, err = sendCommands(c, args)
	}
	return err
}

// redisKey returns the name that redis-benchmark uses for the i-th key.
func redisKey(i int) string { return fmt.Sprintf("key:%012d", i) }

// valueOf returns the value that fill gives the i-th key. It compresses about as well as random hex
// digits.
func valueOf(i, size int) string {
	b := make([]byte, 0, size+16)
	for x := uint64(i); len(b) < size; {
		x = x*6364136223846793005 + 1442695040888963407
		b = strconv.AppendUint(b, x, 16)
	}
	return string(b[:size])
}

// fillKeys sets the first n keys.
func (s *keyServer) fillKeys(n, size int) error {
	return s.sendInBatches(n, []string{"MSET"}, func(args []string, i int) []string { return append(args, redisKey(i), valueOf(i, size)) })
}

// pushElements adds n elements to a list.
func (s *keyServer) pushElements(list, value string, n int) error {
	return s.sendInBatches(n, []string{"LPUSH", list}, func(args []string, _ int) []string { return append(args, value) })
}
