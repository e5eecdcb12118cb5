package lostanswers

import (
	"fmt"
	"testing"

	"nodedb.internal/services/testkit/length"
)

// While requests and the answers to commits are lost, each slot of a schedule takes effect once, and no
// run is recorded as failed.
func TestScheduledEffectsAreNotLostOrDoubled(t *testing.T) {
	length.Long(t)
	t.Parallel()
	n, cfg := start(t)
	c := connect(t, cfg)
	exec := func(sql string) {
		t.Helper()
		if _, err := c.Exec(t.Context(), sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	const schedules = 8
	create, pause := "CREATE TABLE ticks (job name, id bigserial PRIMARY KEY)", ""
	for i := range schedules {
		create += fmt.Sprintf("; CREATE SCHEDULE s%[1]d CRON '1 second' AS INSERT INTO ticks VALUES ('s%[1]d')", i)
		pause += fmt.Sprintf("ALTER SCHEDULE s%d PAUSE; ", i)
	}
	exec(create)
	n.lossy.Store(true)
	for ticks := 0; ticks < 2*schedules || n.answers.Load() == 0; {
		// The query may fail while messages are lost, which only delays the end of the loop.
		_ = c.QueryRow(t.Context(), "SELECT count(*) FROM ticks WHERE (SELECT pg_sleep(0.1)) IS NOT NULL").Scan(&ticks)
	}
	n.lossy.Store(false)
	n.late.Wait()
	exec(pause)
	wrong := func() (names []string) {
		err := c.QueryRow(t.Context(), `SELECT ARRAY(SELECT schedule_name::text FROM nodedb_schedule_runs GROUP BY schedule_name
			HAVING bool_or(status <> 'succeeded') OR max(due_at) - min(due_at) <> (count(*) - 1) * interval '1 second'
				OR count(*) <> (SELECT count(*) FROM ticks WHERE job = schedule_name))`).Scan(&names)
		if err != nil {
			t.Fatal(err)
		}
		return names
	}
	if names := wrong(); len(names) > 0 {
		t.Errorf("the slots of the schedules %v have not taken effect once each", names)
	}
	if exec("INSERT INTO ticks SELECT job FROM ticks LIMIT 1"); len(wrong()) == 0 {
		t.Error("the check misses a repeated effect")
	}
}
