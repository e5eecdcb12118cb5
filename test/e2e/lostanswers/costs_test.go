package lostanswers

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// name returns the name of a request's operation.
func name(req *wire.ExecuteRequest) string {
	s := strings.TrimPrefix(fmt.Sprintf("%T", req.Op), "*plan.")
	if req.Prepare != nil {
		s += "+Prepare"
	}
	return s
}

// logs returns the applied log index of each shard. The database must be idle.
func (k *keyed) logs() map[uint32]uint64 {
	c := k.snap.Lookup("public", "plain")
	all := map[uint32]uint64{}
	for _, d := range k.snap.Shards() { // a read waits for all acknowledged writes
		all[d.ID] = k.ask(&d, &plan.PointGet{Source: plan.Source{Table: plan.Table{ID: c.ID, Version: c.Version}}}).Applied
	}
	return all
}

// rounds runs a statement and checks that its requests arrive in the given rounds. Each request is
// held until its whole round has arrived, and participants receive the outcome only after the
// client does. It returns the number of sequential log entries, which is the sum over all rounds of
// the most entries that any one shard wrote.
func (k *keyed) rounds(sql string, want ...string) (entries uint64) {
	k.t.Helper()
	type request struct {
		name     string
		sent, on chan struct{}
	}
	requests, over := make(chan request, 64), make(chan struct{})
	told := make(chan struct{}, 64)
	k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		switch req.Op.Kind() {
		case plan.KindRenew, plan.KindInquire:
			return send()
		case plan.KindResolve:
			k.await(over)
			eager := *req // resolve now, so that the entry is not counted for the next statement
			eager.Op = &plan.Resolve{Outcomes: req.Op.(*plan.Resolve).Outcomes}
			defer func() { told <- struct{}{} }()
			return (*k.conn.Load()).Call(k.ctx, wire.StorageReserved, eager.Append(nil), nil)
		}
		r := request{name(req), make(chan struct{}), make(chan struct{})}
		requests <- r
		k.await(r.on)
		defer close(r.sent)
		return send()
	})
	defer k.steering.Store(nil)
	done := make(chan error, 1)
	go func() {
		_, err := k.c.Exec(k.ctx, sql)
		done <- err
	}()
	for i, round := range want {
		var all []request
		for left := strings.Fields(round); len(left) > 0; {
			select {
			case r := <-requests:
				at := slices.Index(left, r.name)
				if at < 0 {
					k.t.Fatalf("%s: round %d has a %s, want %s", sql, i+1, r.name, round)
				}
				all, left = append(all, r), slices.Delete(left, at, at+1)
			case err := <-done:
				k.t.Fatalf("%s: round %d lacks %v: %v", sql, i+1, left, err)
			}
		}
		before, most := k.logs(), uint64(0)
		for _, r := range all {
			close(r.on)
			k.await(r.sent)
		}
		for id, n := range k.logs() {
			most = max(most, n-before[id])
		}
		entries += most
	}
	select {
	case r := <-requests:
		k.t.Fatalf("%s: a %s comes behind %q", sql, r.name, want)
	case err := <-done:
		if err != nil {
			k.t.Fatalf("%s: %v", sql, err)
		}
	}
	close(over)
	for range strings.Count(strings.Join(want, " "), "Prepare") {
		k.await(told)
	}
	return entries
}

// TestCosts measures the cost of unique and foreign keys, in rounds of requests and in sequential
// log entries.
func TestCosts(t *testing.T) {
	k := startKeyed(t)
	author := k.id("users", 1)
	k.want("", "INSERT INTO users VALUES (%d, NULL)", author)
	plain := func(shard uint32) string { return fmt.Sprintf("INSERT INTO plain VALUES (%d)", k.id("plain", shard)) }
	user := func(shard uint32) string {
		return fmt.Sprintf("INSERT INTO users VALUES (%d, %d) RETURNING id", k.id("users", shard), k.mail(1))
	}
	post := func(shard uint32) string {
		return fmt.Sprintf("INSERT INTO posts VALUES (%d, %d)", k.id("posts", shard), author)
	}
	two := func(shard uint32) string { return fmt.Sprintf("%s, (%d)", plain(1), k.id("plain", shard)) }
	block := func(shard uint32) string { return "BEGIN;" + plain(1) + ";" + plain(shard) + "; COMMIT" }
	spread := []string{"Bundle Bundle+Prepare", "Commit"}
	for _, c := range []struct {
		name    string
		sql     func(shard uint32) string
		shard   uint32
		rounds  []string
		entries uint64
	}{
		{"a row without keys", plain, 1, []string{"PointInsert"}, 1},
		{"a unique key in the row's shard", user, 1, []string{"Bundle"}, 1},
		{"a child in its parent's shard", post, 1, []string{"Bundle"}, 1},
		{"a unique key elsewhere", user, 2, spread, 2},
		{"a parent elsewhere", post, 2, spread, 2},
		{"rows of two shards", two, 2, spread, 2},
		{"a block over two shards", block, 2, []string{"PointInsert", "PointInsert", "Prepare", "Commit"}, 2},
	} {
		// Shards occasionally write background entries, so the cheapest attempt counts.
		got := k.rounds(c.sql(c.shard), c.rounds...)
		for try := 0; got > c.entries && try < 10; try++ {
			got = k.rounds(c.sql(c.shard), c.rounds...)
		}
		if got != c.entries {
			t.Errorf("%s: %d entries in sequence, want %d", c.name, got, c.entries)
		}
	}
}

// Deleting a parent finds its children in one round, however many shards there are, and deletes
// them in another. A shard without children does not participate in the commit.
func TestCostOfAParent(t *testing.T) {
	k := startKeyed(t)
	parent := k.id("users", 1)
	k.want("", "INSERT INTO users VALUES (%d, NULL)", parent)
	everywhere := strings.Repeat("Scan ", len(k.snap.Shards()))
	k.rounds(fmt.Sprintf("BEGIN; DELETE FROM users WHERE id = %d; COMMIT", parent), "PointDelete", everywhere, "Commit")

	k.want("", "CREATE TABLE heirs (id bigint PRIMARY KEY, parent bigint REFERENCES users ON DELETE CASCADE)")
	parent = k.id("users", 1)
	k.want("", "INSERT INTO users VALUES (%d, NULL)", parent)
	k.want("", "INSERT INTO heirs SELECT i, %d FROM generate_series(1, 100) i", parent)
	k.rounds(fmt.Sprintf("BEGIN; DELETE FROM users WHERE id = %d", parent),
		"PointDelete", everywhere, strings.ReplaceAll(everywhere, "Scan", "BulkDelete"), everywhere)
}

// A sequence writes one log entry per 32 values, or per more values if they are consumed quickly.
func TestCostOfASequence(t *testing.T) {
	k := startKeyed(t)
	k.want("", "CREATE SEQUENCE s")
	var mu sync.Mutex
	writes := 0
	k.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		if req.Op.About().Class != plan.Reads {
			writes++
		}
		return send()
	})
	const values, ahead = 320, 1
	before := k.logs()
	for range values {
		k.want("", "SELECT nextval('s')")
	}
	mu.Lock()
	defer mu.Unlock()
	var grown []uint64
	for id, n := range k.logs() {
		grown = append(grown, n-before[id])
	}
	// Entries that every shard wrote do not belong to the sequence. One shard may be one such entry
	// ahead.
	if entries := int(slices.Max(grown) - slices.Min(grown)); writes == 0 || writes > values/32+ahead || entries > writes+1 {
		t.Errorf("%d values took %d requests that write, and %d entries", values, writes, entries)
	}
}
