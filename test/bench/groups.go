package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// queueSide is one implementation of a work queue. A consumer's transaction fetches a batch of 100 messages, writes
// one row, and marks the batch as processed.
type queueSide struct {
	setup   []string
	consume string // a pgbench script
	// afterFill runs after each addition of messages, and is not measured.
	afterFill []string
}

func topicQueue(partitions int) queueSide {
	return queueSide{
		setup: []string{"CREATE TOPIC jobs", fmt.Sprintf("CREATE CONSUMER GROUP workers ON jobs WITH (partitions = %d)", partitions)},
		consume: `BEGIN;
			SELECT key, payload FROM TOPIC jobs CONSUMER GROUP workers LIMIT 100;
			INSERT INTO batches VALUES (:client_id);
			COMMIT OFFSETS ON jobs CONSUMER GROUP workers;
			COMMIT;`,
		afterFill: []string{"SELECT count(*) FROM TOPIC jobs"}, // It waits until the large commit has been applied.
	}
}

func skipLockedQueue() queueSide {
	return queueSide{
		setup: []string{"CREATE TABLE jobs (id bigserial PRIMARY KEY, key text, payload text NOT NULL)"},
		consume: `BEGIN;
			DELETE FROM jobs WHERE id = ANY (ARRAY(SELECT id FROM jobs ORDER BY id LIMIT 100 FOR UPDATE SKIP LOCKED)) RETURNING key, payload;
			INSERT INTO batches VALUES (:client_id);
			COMMIT;`,
		afterFill: []string{"VACUUM ANALYZE jobs"},
	}
}

func init() {
	for _, consumers := range []int{1, 4} {
		register(Benchmark{
			Name: fmt.Sprintf("events/exactly-once-%d-consumers", consumers), Unit: "op/s", Reference: pgName + ", SKIP LOCKED", AtLeast: 2,
			Start: func(dir string) (Run, error) { return queueRun(dir, consumers) },
		})
	}
}

// queueRun measures the messages per second that consumers process from a backlog. The group has one partition
// for each consumer.
func queueRun(dir string, consumers int) (Run, error) {
	const batch, batchesPerRound = 100, 1000
	p, err := startPair(dir)
	if err != nil {
		return Run{}, err
	}
	fill := func(s *server, side queueSide, messages int) error {
		insert := fmt.Sprintf("INSERT INTO jobs (key, payload) SELECT i, repeat('x', 100) FROM generate_series(1, %d) i", messages)
		return s.runPsql(append([]string{insert}, side.afterFill...)...)
	}
	sides := map[*server]queueSide{p.ours: topicQueue(consumers), p.reference: skipLockedQueue()}
	for s, side := range sides {
		if err = s.runPsql(append([]string{"CREATE TABLE batches (consumer int)"}, side.setup...)...); err == nil {
			err = fill(s, side, batch*batchesPerRound/4) // This reserve keeps every batch full.
		}
		if err != nil {
			p.stop()
			return Run{}, err
		}
	}
	rate := func(s *server) (float64, error) {
		script := filepath.Join(dir, "consume.sql")
		if err := os.WriteFile(script, []byte(sides[s].consume+"\n"), 0o644); err != nil {
			return 0, err
		}
		if err := fill(s, sides[s], batch*batchesPerRound); err != nil {
			return 0, err
		}
		start := time.Now()
		_, err := s.runPgbench("-n", "-M", "prepared", "-f", script, "-c", fmt.Sprint(consumers), "-t", fmt.Sprint(batchesPerRound/consumers))
		return batch * batchesPerRound / time.Since(start).Seconds(), err
	}
	return Run{Stop: p.stop, Round: func() (ours, reference float64, err error) {
		if ours, err = rate(p.ours); err == nil {
			reference, err = rate(p.reference)
		}
		return ours, reference, err
	}}, nil
}
