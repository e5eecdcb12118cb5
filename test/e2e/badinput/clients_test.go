package badinput

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// eventually polls until yes returns true. The tests wait for the server to notice that a client is
// gone, and there is no event for that.
func eventually(t *testing.T, what string, yes func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); !yes(); {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for this condition: %s", what)
		}
	}
}

// Clients that disappear leave no rows and no locks behind.
func TestVanishedClients(t *testing.T) {
	s := start(t)
	c := s.connect()
	ctx, cancel := context.WithTimeout(context.Background(), 5*waitTimeout)
	defer cancel()
	exec := func(c *pgx.Conn, text string) {
		t.Helper()
		if _, err := c.Exec(ctx, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	exec(c, "CREATE TABLE t (id int PRIMARY KEY, s text)")
	exec(c, "INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(1, 1000) g")
	exec(c, "SET lock_timeout = '100ms'")

	t.Run("mid-COPY", func(t *testing.T) {
		for _, reset := range []bool{false, true} {
			conn := s.raw()
			conn.Write(message('Q', "COPY t FROM STDIN\x00"))
			rows := bytes.Repeat([]byte("x"), 0)
			for i := range 5000 {
				rows = append(rows, fmt.Sprintf("%d\tx\n", 10_000+i)...)
			}
			conn.Write(message('d', string(rows)))
			conn.Write(messageWithLength('d', 1<<20, "99999\thalf a mess")) // the rest of the message is never sent
			if reset {
				conn.(*net.TCPConn).SetLinger(0)
			}
			conn.Close()
		}
		eventually(t, "no row of the COPY, and no lock", func() bool {
			var n int
			if err := c.QueryRow(ctx, "SELECT count(*) FROM t WHERE id >= 10000").Scan(&n); err != nil || n != 0 {
				t.Fatalf("%d rows, %v", n, err)
			}
			_, err := c.Exec(ctx, "INSERT INTO t VALUES (10001, 'mine') ON CONFLICT DO NOTHING")
			return err == nil
		})
		exec(c, "DELETE FROM t WHERE id >= 10000")
	})

	t.Run("in a transaction with locks", func(t *testing.T) {
		for i, reset := range []bool{false, true} {
			other := s.connect()
			exec(other, "BEGIN")
			exec(other, "UPDATE t SET s = 'theirs' WHERE id <= 100")
			if _, err := c.Exec(ctx, "UPDATE t SET s = 'mine' WHERE id = 7"); state(err) != "55P03" {
				t.Fatalf("got %v, want that the row is locked", err)
			}
			h, err := other.PgConn().Hijack()
			if err != nil {
				t.Fatal(err)
			}
			if reset {
				h.Conn.(*net.TCPConn).SetLinger(0)
			}
			h.Conn.Close()
			eventually(t, "the lock is free", func() bool {
				_, err := c.Exec(ctx, fmt.Sprintf("UPDATE t SET s = 'mine %d' WHERE id = 7", i))
				return err == nil
			})
			var n int
			if err := c.QueryRow(ctx, "SELECT count(*) FROM t WHERE s = 'theirs'").Scan(&n); err != nil || n != 0 {
				t.Fatalf("%d rows of the transaction are there, %v", n, err)
			}
		}
	})

	t.Run("mid-statement", func(t *testing.T) {
		conn := s.raw()
		conn.Write(message('Q', "BEGIN; UPDATE t SET s = 'theirs' WHERE id = 8; SELECT count(*) FROM generate_series(1, 1000000000000)\x00"))
		eventually(t, "the statement runs", func() bool {
			_, err := c.Exec(ctx, "UPDATE t SET s = 'mine' WHERE id = 8")
			return state(err) == "55P03"
		})
		conn.Close()
		eventually(t, "the lock is free", func() bool {
			_, err := c.Exec(ctx, "UPDATE t SET s = 'mine' WHERE id = 8")
			return err == nil
		})
	})

	t.Run("mid-result", func(t *testing.T) {
		for range 20 {
			conn := s.raw()
			conn.Write(message('Q', "SELECT a.id, repeat('x', 10000) FROM t a, t b\x00"))
			var b [4096]byte
			if _, err := conn.Read(b[:]); err != nil {
				t.Fatal(err)
			}
			conn.Close()
		}
		s.alive()
	})

	t.Run("before the answer", func(t *testing.T) {
		for range 200 {
			conn := s.dial()
			conn.Write(message(0, startup))
			conn.Close()
		}
		s.alive()
	})
}

// Clients that do not read delay only their own responses, and the buffered responses use little
// memory.
func TestSlowClients(t *testing.T) {
	s := start(t)
	c := s.connect()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for _, text := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, s text)",
		"INSERT INTO t SELECT g, repeat('x', 100000) FROM generate_series(1, 200) g",
	} {
		if _, err := c.Exec(ctx, text); err != nil {
			t.Fatal(err)
		}
	}
	before := s.peak()
	const clients = 40
	for i := range clients {
		conn := s.raw()
		if i%2 == 0 { // one long response
			conn.Write(message('Q', "SELECT a.id, b.s FROM t a, (SELECT * FROM t LIMIT 10) b\x00"))
		} else { // many pipelined queries
			go conn.Write(bytes.Repeat(message('Q', "SELECT * FROM t\x00"), 2000))
		}
		var b [1]byte
		if _, err := conn.Read(b[:]); err != nil {
			t.Fatal(err)
		}
	}
	for range 20 {
		s.alive()
	}
	if _, err := c.Exec(ctx, "UPDATE t SET s = 'y' WHERE id <= 10"); err != nil {
		t.Errorf("nobody can write while others read slowly: %v", err)
	}
	if grew := max(s.peak(), before) - before; grew > clients*8<<20 {
		t.Errorf("%d slow clients take %d MiB", clients, grew>>20)
	}
}

// With thousands of concurrent connections, those beyond the limit get too_many_connections
// (53300), idle sockets do not block other clients for long, and the server recovers afterwards.
func TestThousandsOfConnections(t *testing.T) {
	s := start(t)
	var served, refused, other atomic.Int64
	var wg sync.WaitGroup
	for range 100 {
		wg.Go(func() {
			for range 20 {
				c, err := s.tryConnect()
				switch {
				case err == nil:
					served.Add(1)
					c.Close(context.Background())
				case state(err) == "53300":
					refused.Add(1)
				default:
					other.Add(1)
					t.Log(err)
				}
			}
		})
	}
	wg.Wait()
	t.Logf("%d served, %d refused", served.Load(), refused.Load())
	if other.Load() > 0 || served.Load() == 0 {
		t.Errorf("%d served, %d had another error", served.Load(), other.Load())
	}

	// Keep sessions open until the limit is reached, including the slots reserved for superusers.
	// The next attempt must fail with 53300.
	var kept []*pgx.Conn
	for range 600 {
		c, err := s.tryConnect()
		if err != nil {
			if state(err) != "53300" {
				t.Fatalf("after %d: %v", len(kept), err)
			}
			break
		}
		kept = append(kept, c)
	}
	t.Logf("%d sessions at once", len(kept))
	if len(kept) < 400 || len(kept) == 600 {
		t.Errorf("%d sessions", len(kept))
	}
	for _, c := range kept {
		c.Close(context.Background())
	}
	eventually(t, "there is room again", func() bool {
		c, err := s.tryConnect()
		if err != nil {
			return false
		}
		c.Close(context.Background())
		return true
	})

	// Sockets that never send anything.
	var silent []net.Conn
	for range 2000 {
		c, err := net.Dial("tcp", s.addr())
		if err != nil {
			if strings.Contains(err.Error(), "too many open files") {
				break
			}
			t.Fatal(err)
		}
		silent = append(silent, c)
	}
	eventually(t, "somebody is served beside silent sockets", func() bool {
		c, err := s.tryConnect()
		if err != nil {
			return false
		}
		c.Close(context.Background())
		return true
	})
	for _, c := range silent {
		c.Close()
	}
	s.alive()
}
