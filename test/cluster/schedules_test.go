package cluster

import (
	"fmt"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
)

// A gateway is killed, a gateway is frozen while the schedules are altered, and a shard leader is killed.
// Each slot still takes effect once, no run is recorded as failed, and the gateway that wakes up commits
// nothing with the old commands.
func TestScheduleSlotsTakeEffectOnceBesidePausesAndKills(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Gateways: 2, Shards: 2})
	const schedules = 6
	forEach := func(format string) {
		t.Helper()
		for i := range schedules {
			retryStatement(t, c, fmt.Sprintf(format, i))
		}
	}
	// awaitRuns waits until every schedule has run a slot that is still in the future.
	awaitRuns := func() {
		t.Helper()
		caughtUp := fmt.Sprintf("SELECT count(*)::text FROM nodedb_schedules WHERE next_run > to_timestamp(%d)", time.Now().Unix()+1)
		for begin := time.Now(); retryStatement(t, c, caughtUp) != fmt.Sprint(schedules); time.Sleep(100 * time.Millisecond) {
			if time.Since(begin) > waitTimeout {
				t.Fatalf("the schedules have stopped: %s", retryStatement(t, c, "SELECT json_agg(s)::text FROM nodedb_schedules s"))
			}
		}
	}
	retryStatement(t, c, "CREATE TABLE IF NOT EXISTS ticks (job name, round int)")
	const define = "CREATE OR REPLACE SCHEDULE s%%[1]d CRON '1 second' AS $$INSERT INTO ticks VALUES ('s%%[1]d', %d); SELECT pg_sleep(0.3)$$"
	forEach(fmt.Sprintf(define, 0))
	awaitRuns()
	gateways := c.Of(Gateway)
	for round := 1; round <= length.Of(1, 1, 20); round++ {
		frozen, killed := gateways[round%2], gateways[1-round%2]
		frozen.Pause()
		forEach(fmt.Sprintf(define, round))
		const outdated = "SELECT count(*)::text FROM ticks WHERE round < %d"
		before := retryStatement(t, c, fmt.Sprintf(outdated, round))
		awaitRuns()
		frozen.Resume()
		awaitRuns()
		if after := retryStatement(t, c, fmt.Sprintf(outdated, round)); after != before {
			t.Errorf("the old commands have %s effects, but had %s when they were replaced", after, before)
		}
		leader := c.ShardLeader()
		leader.Kill()
		killed.Kill()
		leader.Start()
		killed.Start()
		awaitRuns()
	}
	forEach("ALTER SCHEDULE s%d PAUSE")
	const wrong = `SELECT ARRAY(SELECT schedule_name FROM nodedb_schedule_runs GROUP BY schedule_name
		HAVING bool_or(status <> 'succeeded') OR max(due_at) - min(due_at) <> (count(*) - 1) * interval '1 second'
			OR count(*) <> (SELECT count(*) FROM ticks WHERE job = schedule_name))::text`
	if names := retryStatement(t, c, wrong); names != "{}" {
		t.Errorf("the slots of the schedules %s have not taken effect once each", names)
	}
}
