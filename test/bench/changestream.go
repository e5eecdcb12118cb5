package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const (
	// The latency is measured over latencyCommits inserts, which latencyWriters connections send at
	// 1,000 per second.
	latencyCommits = 3000
	latencyWriters = 8
	// drainedChanges is the number of inserts that one round drains.
	drainedChanges = 1_000_000
)

const decodingName = "PostgreSQL 15 with test_decoding"

func init() {
	register(
		Benchmark{Name: "changes/commit-to-consumer-p99", Unit: "ms", Reference: decodingName, Start: withCapturedPair(compareChangeLatency)},
		Benchmark{Name: "changes/drain", Unit: "rows/s", Reference: decodingName, AtLeast: 0.5, Start: withCapturedPair(compareDraining)},
	)
}

// withCapturedPair starts both servers with a table whose changes a stream or a replication slot captures.
func withCapturedPair(prepare func(*pair) (round func() (float64, float64, error), _ error)) func(string) (Run, error) {
	return func(dir string) (_ Run, err error) {
		const table = "CREATE TABLE captured (id int PRIMARY KEY, sent bigint, note text)"
		p := &pair{}
		run := Run{Stop: p.stop}
		if p.reference, err = startPostgres(filepath.Join(dir, "pg"), "-c", "wal_level=logical"); err == nil {
			p.ours, err = startNodeDB(dir)
		}
		if err == nil {
			err = errors.Join(p.ours.runPsql(table, "CREATE CHANGE STREAM captured_changes ON captured"),
				p.reference.runPsql(table, "SELECT pg_create_logical_replication_slot('captured_changes', 'test_decoding')"))
		}
		if err == nil {
			run.Round, err = prepare(p)
		}
		if err != nil {
			p.stop()
		}
		return run, err
	}
}

func compareDraining(p *pair) (func() (float64, float64, error), error) {
	var inserts []string
	for first := 0; first < drainedChanges; first += 1000 {
		inserts = append(inserts, fmt.Sprintf("INSERT INTO captured SELECT i, i, md5(i::text) FROM generate_series(%d, %d) i", first, first+999))
	}
	round := func() (ours, reference float64, err error) {
		if ours, err = p.ours.measureDraining("SELECT * FROM CHANGES('captured_changes')"); err == nil {
			reference, err = p.reference.measureDraining("SELECT * FROM pg_logical_slot_peek_changes('captured_changes', NULL, NULL)")
		}
		return ours, reference, err
	}
	return round, errors.Join(p.ours.runPsql(inserts...), p.reference.runPsql(inserts...))
}

// measureDraining returns the changes per second that a query delivers to a client.
func (s *server) measureDraining(query string) (float64, error) {
	ctx := context.Background()
	conn, err := s.connect()
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	began, rows := time.Now(), 0
	result := conn.ExecParams(ctx, query, nil, nil, nil, nil)
	for result.NextRow() {
		rows++
	}
	if _, err = result.Close(); err == nil && rows < drainedChanges {
		err = fmt.Errorf("%s returned %d of %d changes", s.name, rows, drainedChanges)
	}
	return drainedChanges / time.Since(began).Seconds(), err
}

// changeConsumer passes the column sent of each inserted row to receive, until ctx ends.
type changeConsumer func(ctx context.Context, receive func(sent string)) error

func compareChangeLatency(p *pair) (func() (float64, float64, error), error) {
	firstID := 0
	return func() (ours, reference float64, err error) {
		if ours, err = p.ours.measureChangeLatency(firstID, p.ours.pollChanges); err == nil {
			reference, err = p.reference.measureChangeLatency(firstID, p.reference.receiveLogical)
		}
		firstID += latencyCommits
		return ours, reference, err
	}, nil
}

// measureChangeLatency returns the 99th percentile of the time in ms from sending an insert to receiving its change.
func (s *server) measureChangeLatency(firstID int, consume changeConsumer) (float64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	began := time.Now().Add(time.Second) // The consumer and the writers connect meanwhile.
	written := make(chan error, latencyWriters)
	for writer := range latencyWriters {
		go func() { written <- s.writeOnSchedule(began, firstID, writer) }()
	}
	var latencies []time.Duration
	err := consume(ctx, func(sent string) {
		// The consumer may repeat changes of an earlier round.
		if nanos, _ := strconv.ParseInt(sent, 10, 64); nanos >= began.UnixNano() {
			if latencies = append(latencies, time.Since(time.Unix(0, nanos))); len(latencies) == latencyCommits {
				cancel()
			}
		}
	})
	if len(latencies) == latencyCommits {
		err = nil
	} else {
		err = fmt.Errorf("%s delivered %d of %d changes: %w", s.name, len(latencies), latencyCommits, err)
	}
	for range latencyWriters {
		err = errors.Join(err, <-written)
	}
	if err != nil {
		return 0, err
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100].Seconds() * 1000, nil
}

// writeOnSchedule sends one writer's share of the inserts. Insert i is due i ms after began.
func (s *server) writeOnSchedule(began time.Time, firstID, writer int) error {
	ctx := context.Background()
	conn, err := s.connect()
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for i := writer; i < latencyCommits && err == nil; i += latencyWriters {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Millisecond)))
		args := [][]byte{strconv.AppendInt(nil, int64(firstID+i), 10), strconv.AppendInt(nil, time.Now().UnixNano(), 10)}
		_, err = conn.ExecParams(ctx, "INSERT INTO captured VALUES ($1, $2, 'note')", args, nil, nil, nil).Close()
	}
	return err
}

// pollChanges is the changeConsumer for NodeDB.
func (s *server) pollChanges(ctx context.Context, receive func(string)) error {
	conn, err := s.connect()
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())
	for position := []byte("now"); err == nil; {
		result := conn.ExecParams(ctx, "SELECT position, after->>'sent' FROM CHANGES('captured_changes', after => $1) WAIT '10s'", [][]byte{position}, nil, nil, nil)
		for result.NextRow() {
			position = slices.Clone(result.Values()[0])
			receive(string(result.Values()[1]))
		}
		_, err = result.Close()
	}
	return err
}

var decodedSent = regexp.MustCompile(`sent\[bigint\]:(\d+)`)

// receiveLogical is the changeConsumer for PostgreSQL.
func (s *server) receiveLogical(ctx context.Context, receive func(string)) error {
	program, err := pgProgram("pg_recvlogical")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, slices.Concat(s.args, []string{"-d", s.db, "-S", "captured_changes", "--start", "-f", "-"})...)
	cmd.Env = append(os.Environ(), s.env...)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if m := decodedSent.FindStringSubmatch(lines.Text()); m != nil {
			receive(m[1])
		}
	}
	return cmd.Wait()
}
