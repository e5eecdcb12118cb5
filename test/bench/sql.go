package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"nodedb.internal/test/cluster"
)

const pgName = "PostgreSQL 15"

// The pgbench scripts. Both planners look up their rows by primary key.
var scripts = map[string]string{
	"insert": "\\set id random(1, 2000000000)\nINSERT INTO ins (id, v, s) VALUES (:id, :id, 'hello world') ON CONFLICT DO NOTHING;\n",
	"update": "\\set id random(1, 20000)\nUPDATE rows SET v = v + 1 WHERE id = :id;\n",
	"select": "\\set id random(1, 20000)\nSELECT v FROM rows WHERE id = :id;\n",
	"hot":    "UPDATE rows SET v = v + 1 WHERE id = 1;\n",
	// Transactions with two updates, on one shard and on two shards. The key's partition column
	// determines the shard.
	"tx-one-shard": "\\set id random(1, 500)\nBEGIN;\nUPDATE parts SET v = v + 1 WHERE p = 1 AND id = :id;\nUPDATE parts SET v = v + 1 WHERE p = 1 AND id = :id + 500;\nCOMMIT;\n",
	"tx-two-shard": "\\set id random(1, 500)\nBEGIN;\nUPDATE parts SET v = v + 1 WHERE p = 1 AND id = :id;\nUPDATE parts SET v = v + 1 WHERE p = 2 AND id = :id;\nCOMMIT;\n",
}

func init() {
	for _, c := range []int{1, 8, 50} {
		for _, name := range []string{"insert", "update", "select"} {
			mode := "simple"
			if name == "select" {
				mode = "prepared"
			}
			register(Benchmark{
				Name: fmt.Sprintf("sql/%s-%d-clients", name, c), Unit: "op/s", Reference: pgName, AtLeast: 0.7,
				Start: sqlRun(name, c, mode),
			})
		}
	}
	register(
		Benchmark{Name: "sql/hot-row-50-clients", Unit: "op/s", Reference: pgName, AtLeast: 1, Start: sqlRun("hot", 50, "simple")},
		Benchmark{Name: "sql/two-shard-commit", Unit: "ms", Reference: "one-shard commit", AtMost: 2.3, Start: crossShardCommitRun},
		Benchmark{Name: "process/idle-cpu", Unit: "core", Reference: "0.01 core", AtMost: 1, Start: idleRun(idleCPU)},
		Benchmark{Name: "process/idle-memory", Unit: "MB", Reference: "150 MB", AtMost: 1, Start: idleRun(residentMB)},
		Benchmark{Name: "process/ready", Unit: "ms", Reference: "500 ms", AtMost: 1, Start: readyRun},
	)
}

// schema holds the statements that create and fill the tables in both databases.
var schema = []string{
	`CREATE TABLE ins (id bigint PRIMARY KEY, v bigint, s text)`,
	`CREATE TABLE rows (id int PRIMARY KEY, v bigint NOT NULL, filler text)`,
	`INSERT INTO rows SELECT g, 0, repeat('x', 80) FROM generate_series(1, 20000) g`,
}

// writeScript writes the named script to a file in dir and returns its path.
func writeScript(dir, name string) (string, error) {
	path := filepath.Join(dir, name+".sql")
	return path, os.WriteFile(path, []byte(scripts[name]), 0o644)
}

// sqlRun measures statements per second with pgbench. The statements in setup follow those of schema.
func sqlRun(name string, clients int, mode string, setup ...string) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		p, err := startPair(dir)
		if err != nil {
			return Run{}, err
		}
		file, err := writeScript(dir, name)
		for _, s := range []*server{p.ours, p.reference} {
			if err == nil {
				err = s.runPsql(slices.Concat(schema, setup)...)
			}
		}
		if err != nil {
			p.stop()
			return Run{}, err
		}
		round := func() (ours, reference float64, err error) {
			if ours, _, err = p.ours.measurePgbench(file, clients, mode, 2); err != nil {
				return 0, 0, err
			}
			reference, _, err = p.reference.measurePgbench(file, clients, mode, 2)
			return ours, reference, err
		}
		return Run{Round: round, Stop: p.stop}, nil
	}
}

// crossShardCommitRun compares transactions that commit on two shards with transactions that commit on one.
func crossShardCommitRun(dir string) (Run, error) {
	if _, err := pgProgram("pgbench"); err != nil {
		return Run{}, err
	}
	s, err := startNodeDB(dir)
	if err != nil {
		return Run{}, err
	}
	one, err := writeScript(dir, "tx-one-shard")
	if err == nil {
		err = s.runPsql(
			`CREATE COLLECTION parts TYPE DOCUMENT STRICT (p int, id int, v bigint, PRIMARY KEY (p, id)) PARTITION BY (p)`,
			`INSERT INTO parts SELECT p, g, 0 FROM generate_series(1, 2) p, generate_series(1, 1000) g`)
	}
	var two string
	if err == nil {
		two, err = writeScript(dir, "tx-two-shard")
	}
	if err != nil {
		s.stop()
		return Run{}, err
	}
	round := func() (ours, reference float64, err error) {
		if _, ours, err = s.measurePgbench(two, 1, "prepared", 2); err != nil {
			return 0, 0, err
		}
		_, reference, err = s.measurePgbench(one, 1, "prepared", 2)
		return ours, reference, err
	}
	return Run{Round: round, Stop: s.stop}, nil
}

// readyRun measures how long the binary takes to become ready when it starts on an empty directory.
func readyRun(dir string) (Run, error) {
	if _, err := cluster.Binary(); err != nil {
		return Run{}, err
	}
	n := 0
	return Run{Round: func() (float64, float64, error) {
		n++
		began := time.Now()
		s, err := startNodeDB(filepath.Join(dir, fmt.Sprint(n)))
		took := time.Since(began)
		if err != nil {
			return 0, 0, err
		}
		s.stop()
		return float64(took.Microseconds()) / 1000, 500, nil
	}}, nil
}

// idleRun measures an idle NodeDB.
func idleRun(measure func(pid int) (ours, reference float64, err error)) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		s, err := startNodeDB(dir)
		if err != nil {
			return Run{}, err
		}
		return Run{Round: func() (float64, float64, error) { return measure(s.pid) }, Stop: s.stop}, nil
	}
}

// idleCPU measures the fraction of one core that a process uses over two seconds. The second result
// is the reference value.
func idleCPU(pid int) (float64, float64, error) {
	const span = 2 * time.Second
	before, err := cpuOf(pid)
	if err != nil {
		return 0, 0, err
	}
	time.Sleep(span)
	after, err := cpuOf(pid)
	return max((after-before).Seconds()/span.Seconds(), 1e-4), 0.01, err
}

// cpuOf returns the processor time of a process, from its CPU clock (clock_getcpuclockid(3)).
func cpuOf(pid int) (time.Duration, error) {
	const sched = 2 // CPUCLOCK_SCHED: run time in nanoseconds
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|sched), &t); err != nil {
		return 0, fmt.Errorf("processor time of process %d: %w", pid, err)
	}
	return time.Duration(t.Nano()), nil
}

// cpuOfAll returns the total processor time of several processes.
func cpuOfAll(pids []int) (sum time.Duration, err error) {
	for _, pid := range pids {
		cpu, err := cpuOf(pid)
		if err != nil {
			return 0, err
		}
		sum += cpu
	}
	return sum, nil
}

// residentMB returns the resident memory of a process in MB. The second result is the reference
// value.
func residentMB(pid int) (float64, float64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, 0, err
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(b), &size, &resident); err != nil {
		return 0, 0, err
	}
	return float64(resident) * float64(os.Getpagesize()) / 1e6, 150, nil
}
