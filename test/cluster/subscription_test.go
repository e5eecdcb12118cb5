package cluster

import (
	"context"
	"fmt"
	"regexp"
	"testing"

	nodedb "nodedb.internal/client"
	"nodedb.internal/services/testkit/length"
)

// The subscriptions stay on one connection while each gateway is killed in turn, once with the subscribers
// in the middle of a commit or a snapshot, and once with them waiting.
func TestSubscriptionsSurviveTheDeathOfTheirGateway(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := Start(t, Config{Storage: 1, Gateways: 2, Shards: 2})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	pool := c.Pool(1)
	defer pool.Close()
	execWhenServed(ctx, t, pool, "CREATE TABLE IF NOT EXISTS followed (id int PRIMARY KEY)")
	execWhenServed(ctx, t, pool, "CREATE CHANGE STREAM IF NOT EXISTS followed_changes ON followed")
	const perRound = 30
	insertRound := func(round int) {
		execWhenServed(ctx, t, pool, fmt.Sprintf("INSERT INTO followed SELECT %d + generate_series(1, %d) ON CONFLICT DO NOTHING", round*perRound, perRound))
	}
	insertRound(0)

	addr := regexp.MustCompile(`listener\W+native\W+addr\W+([\d.:]+)`).FindStringSubmatch(c.Of(Frontend)[0].logTail(maxLines))[1]
	conn, err := nodedb.Connect(ctx, nodedb.Config{Addrs: []string{addr}, User: "nodedb", Password: Password})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	seen := map[*nodedb.Subscription]map[string]bool{}
	for _, source := range []nodedb.Source{{Stream: "followed_changes", Limit: 5}, {SQL: "LIVE SELECT * FROM followed", Limit: 5}} {
		sub, err := conn.Subscribe(ctx, source)
		if err != nil {
			t.Fatal(err)
		}
		seen[sub] = map[string]bool{}
	}
	receiveUntil := func(rows int) {
		t.Helper()
		for sub, keys := range seen {
			for len(keys) < rows {
				b, err := sub.Next(ctx)
				if err != nil {
					t.Fatalf("after %d rows: %v", len(keys), err)
				}
				for _, e := range b.Events {
					if keys[string(e.Key)] {
						t.Fatalf("row %s arrived twice", e.Key)
					}
					keys[string(e.Key)] = true
				}
			}
		}
	}
	rounds := 1
	for _, gateway := range c.Of(Gateway) {
		if rounds == 1 {
			receiveUntil(perRound / 2)
		} else {
			receiveUntil(rounds * perRound)
			for sub := range seen {
				if err := sub.Ack(ctx); err != nil {
					t.Fatal(err)
				}
			}
		}
		gateway.Kill()
		insertRound(rounds)
		rounds++
		receiveUntil(rounds*perRound - perRound/2)
		gateway.Start()
	}
	receiveUntil(rounds * perRound)

	// No write follows, so only the catalog can end the idle subscriptions.
	execWhenServed(ctx, t, pool, "DROP CHANGE STREAM IF EXISTS followed_changes")
	execWhenServed(ctx, t, pool, "DROP TABLE IF EXISTS followed")
	for sub := range seen {
		for err = nil; err == nil; {
			_, err = sub.Next(ctx)
		}
		if ctx.Err() != nil || conn.Ping(ctx) != nil {
			t.Errorf("after DROP TABLE: got %v, want the end of the subscription on an open connection", err)
		}
	}
}
