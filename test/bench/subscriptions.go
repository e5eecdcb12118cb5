package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const followedTable = "CREATE TABLE followed (id bigserial PRIMARY KEY, v text)"

// notifyTrigger is how a PostgreSQL application follows a table. Unlike LIVE SELECT, it cannot resume.
var notifyTrigger = []string{
	`CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_notify('followed', to_jsonb(NEW)::text); RETURN NULL; END$$`,
	`CREATE TRIGGER announce AFTER INSERT ON followed FOR EACH ROW EXECUTE FUNCTION announce()`,
}

func init() {
	for _, subscribers := range []int{1, 50} {
		register(Benchmark{
			Name: fmt.Sprintf("events/live-select-%d-subscribers", subscribers), Unit: "ms", Reference: pgName + " with NOTIFY",
			Start: func(dir string) (Run, error) { return liveSelectRun(dir, subscribers) },
		})
	}
}

// liveSelectRun measures the median time from the start of an INSERT until all subscribers have its row.
func liveSelectRun(dir string, subscribers int) (Run, error) {
	p, err := startPair(dir)
	if err != nil {
		return Run{}, err
	}
	if err := errors.Join(p.ours.runPsql(followedTable), p.reference.runPsql(followedTable), p.reference.runPsql(notifyTrigger...)); err != nil {
		p.stop()
		return Run{}, err
	}
	return Run{Stop: p.stop, Round: func() (ours, reference float64, err error) {
		// LIVE SELECT announces the end of its initial rows with one notification.
		if ours, err = p.ours.measureFanOut("LIVE SELECT * FROM followed", 1, subscribers); err == nil {
			reference, err = p.reference.measureFanOut("LISTEN followed", 0, subscribers)
		}
		return ours, reference, err
	}}, nil
}

// measureFanOut returns the median delay in milliseconds. Each subscriber runs subscribe and then skips
// the given number of notifications.
func (s *server) measureFanOut(subscribe string, skip, subscribers int) (float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := s.runPsql("DELETE FROM followed"); err != nil {
		return 0, err
	}
	conns := make([]*pgconn.PgConn, 1+subscribers)
	received := make([]int, len(conns))
	for i := range conns {
		cfg, err := pgconn.ParseConfig(s.plainURL())
		if err != nil {
			return 0, err
		}
		cfg.OnNotification = func(*pgconn.PgConn, *pgconn.Notification) { received[i]++ }
		if conns[i], err = pgconn.ConnectConfig(ctx, cfg); err != nil {
			return 0, err
		}
		defer conns[i].Close(ctx)
		if i > 0 {
			if err := conns[i].Exec(ctx, subscribe).Close(); err != nil {
				return 0, err
			}
		}
	}
	var delays []float64
	for tick := time.Tick(20 * time.Millisecond); len(delays) < 50; <-tick {
		begin := time.Now()
		err := conns[0].Exec(ctx, "INSERT INTO followed (v) VALUES ('hello')").Close()
		for i := 1; i < len(conns); i++ {
			for err == nil && received[i] <= skip+len(delays) {
				err = conns[i].WaitForNotification(ctx)
			}
		}
		if err != nil {
			return 0, err
		}
		delays = append(delays, time.Since(begin).Seconds()*1000)
	}
	return median(delays), nil
}
