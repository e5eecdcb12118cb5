package doors

import (
	"crypto/tls"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"nodedb.internal/services/process"
	"nodedb.internal/services/testkit/redisdiff"
)

// This file tests the features that only the Redis listener has. Redis commands are tested in
// test/e2e/redis.

func (s *server) redis(t *testing.T) *redisdiff.Conn {
	t.Helper()
	c, err := redisdiff.Dial(s.addr("resp"), []string{"AUTH", password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// reply sends a command and returns its reply on one line, or the error.
func reply(c *redisdiff.Conn, args ...string) string {
	b, err := c.Do(false, [][]string{args})
	if err != nil {
		return "closed: " + err.Error()
	}
	return strings.Join(strings.Fields(string(b)), " ")
}

func TestRESPSessions(t *testing.T) {
	t.Parallel()
	s := start(t, setup{flags: []string{"--resp-max-connections=2", "--resp-reserved-connections=0"}})
	admin, ctx := s.connect(t, listeners[0]), bounded(t)
	encrypted := redis.NewClient(&redis.Options{
		Addr: s.addr("resp"), Password: password, ClientName: "worker", ReadTimeout: waitTimeout, DialTimeout: waitTimeout, PoolSize: 1, MaxRetries: -1,
		TLSConfig: &tls.Config{InsecureSkipVerify: true}, ContextTimeoutEnabled: true,
	})
	defer encrypted.Close()
	if err := encrypted.Set(ctx, "k", "v", 0).Err(); err != nil {
		t.Fatal(err)
	}
	if all, err := encrypted.Command(ctx).Result(); err != nil || !all["get"].ReadOnly {
		t.Errorf("COMMAND: %v", err)
	}
	plain := s.redis(t)
	if _, err := redisdiff.Dial(s.addr("resp"), []string{"PING"}); err == nil || !strings.Contains(err.Error(), "max number of clients") {
		t.Errorf("one too many: %v", err)
	}

	id, popped := encrypted.ClientID(ctx).Val(), make(chan error)
	go func() { popped <- encrypted.BLPop(ctx, 0, "jobs").Err() }()
	await(t, "it waits", func() bool { return admin.running(t, "blpop") })
	if got := admin.must(t, "SELECT pid, usename FROM pg_stat_activity WHERE application_name = 'worker'"); got != fmt.Sprintf("[[%d nodedb]]", id) {
		t.Errorf("client %d is %s", id, got)
	}
	if got := reply(plain, "CLIENT", "LIST", "ID", fmt.Sprint(id)); !strings.Contains(got, "name=worker") || !strings.Contains(got, "cmd=blpop") {
		t.Errorf("CLIENT LIST: %s", got)
	}
	admin.must(t, "SELECT pg_terminate_backend($1)", id)
	if err := <-popped; err == nil {
		t.Error("it has popped something")
	}
	s.awaitQueue(t, "resp_sessions", 1)
	s.awaitQueue(t, "resp_blocked_clients", 0)
}

// A graceful shutdown waits for an open MULTI, but not for subscribers or blocked clients.
func TestRESPDrain(t *testing.T) {
	t.Parallel()
	with := setup{Options: process.Options{DataDir: t.TempDir()}, flags: []string{"--resp-drain-timeout=2m"}}
	s := start(t, with)
	holder, subscriber, blocked, popped := s.redis(t), s.redis(t), s.redis(t), make(chan string)
	reply(holder, "MULTI")
	reply(subscriber, "SUBSCRIBE", "news")
	go func() { popped <- reply(blocked, "BLPOP", "jobs", "0") }()
	s.awaitQueue(t, "resp_blocked_clients", 1)
	s.Shutdown()
	if _, err := subscriber.Next(); err != io.EOF {
		t.Errorf("a subscriber: %v", err)
	}
	if got := <-popped; got != "closed: EOF" {
		t.Errorf("a blocked client: %s", got)
	}
	if got := reply(holder, "SET", "late", "1") + reply(holder, "EXEC"); got != "+QUEUED*1 +OK" {
		t.Errorf("an open MULTI: %s", got)
	}
	if err := s.Wait(); err != nil {
		t.Fatal(err)
	}
	if got := reply(start(t, with).redis(t), "GET", "late"); got != "$1 1" {
		t.Errorf("what it has written: %s", got)
	}
}
