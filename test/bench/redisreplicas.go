package main

import (
	"bufio"
	"cmp"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"

	"nodedb.internal/services/redis/resp"
	"nodedb.internal/test/cluster"
)

func init() {
	p := &redisPair{}
	p.start = p.openReplicas
	for _, pipeline := range []int{1, 16} {
		for name, op := range map[string]operation{"get": gets, "set": puts} {
			register(Benchmark{
				Name: fmt.Sprintf("redis-replicas/%s-pipeline-%d", name, pipeline), Unit: "op/s", Reference: "Redis, 2 replicas, WAIT 1",
				With: &p.fixture, Start: p.runReplicas(op, pipeline),
			})
		}
	}
}

// openReplicas starts three nodes, and a Redis with two replicas. Clients connect to the leader.
func (p *redisPair) openReplicas(o *owner) error {
	primary, err := startRedis(o, "--repl-diskless-sync-delay", "0")
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(primary.addr)
	for range 2 {
		replica, err := startRedis(o, "--replicaof", host, port)
		if err != nil {
			return err
		}
		primary.pids = append(primary.pids, replica.pids...)
	}
	if n, err := primary.sendCommand("WAIT", "2", "30000"); err != nil || n != "2" {
		return cmp.Or(err, fmt.Errorf("%s replicas of Redis follow, want 2", n))
	}
	cfg := clusterOf(0, 0, 4)
	cfg.Nodes = 3
	c := cluster.Start(o, cfg)
	c.AwaitEven("node-1", "node-2", "node-3")
	p.sides = [2]*keyServer{{addr: c.Named(c.Home().Leader).Redis(), password: cluster.Password, pids: pidsOf(c.All())}, primary}
	return p.fillKeys()
}

// runReplicas compares command rates. Redis receives WAIT 1 after each pipeline of writes, so that
// two of three servers have the writes, as with NodeDB.
func (p *redisPair) runReplicas(op operation, pipeline int) func(string) (Run, error) {
	return func(string) (Run, error) {
		var stores [2]*store
		for i, s := range p.sides {
			stores[i] = &store{pids: s.pids}
			for range redisClients {
				c, err := s.dial()
				if err != nil {
					return Run{}, err
				}
				p.owner.Cleanup(func() { c.Close() })
				l := &pipeliner{conn: c.Conn, in: bufio.NewReader(c.Conn), op: op, n: pipeline, wait: i == 1 && op == puts}
				stores[i].clients = append(stores[i].clients, client{put: func(string, []byte) error { return l.sendPipeline() }})
			}
		}
		return alternateSides(func(i int) (loadResult, error) {
			f, err := stores[i].runLoad(puts, redisClients, *loadTime) // each put sends a whole pipeline
			n := float64(pipeline)
			return loadResult{rate: f.rate * n, client: f.client / n, server: f.server / n}, err
		}), nil
	}
}

// pipeliner is a client that sends n commands at a time, and uses little CPU time so that it does
// not slow the servers.
type pipeliner struct {
	conn net.Conn
	in   *bufio.Reader
	out  resp.Writer
	op   operation
	n    int
	wait bool
}

var pipedValue = strings.Repeat("x", redisValue)

func (l *pipeliner) add(args ...string) {
	l.out.Array(len(args))
	for _, a := range args {
		l.out.String(a)
	}
}

// sendPipeline sends one pipeline of commands for random keys and reads the replies.
func (l *pipeliner) sendPipeline() error {
	l.out.Buf = l.out.Buf[:0]
	for range l.n {
		if key := redisKey(rand.IntN(*redisKeys)); l.op == puts {
			l.add("SET", key, pipedValue)
		} else {
			l.add("GET", key)
		}
	}
	replies := l.n
	if l.wait {
		l.add("WAIT", "1", "0")
		replies++
	}
	if err := l.conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	_, err := l.conn.Write(l.out.Buf)
	for ; replies > 0 && err == nil; replies-- {
		var line []byte
		switch line, err = l.in.ReadSlice('\n'); {
		case err != nil:
		case line[0] == '-' || line[1] == '-':
			err = fmt.Errorf("%s: %q", l.op, line)
		case line[0] == '$':
			_, err = l.in.Discard(redisValue + 2)
		}
	}
	return err
}
