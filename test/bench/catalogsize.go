package main

import (
	"fmt"
	"os"
	"os/exec"
	"time"
)

// These benchmarks check that ten times as many catalog objects take about ten times as long. The
// reference is the same NodeDB with a tenth of the objects.
const (
	fewObjects  = 100
	manyObjects = 10 * fewObjects
)

func init() {
	register(
		Benchmark{Name: "catalog/dump-1000-tables", Unit: "ms", Reference: "100 tables", AtMost: 12, Start: dumpRun},
		// The privileges on a table are one catalog record, which every GRANT writes again as a whole.
		// That part grows with the square of the roles, as it does in PostgreSQL.
		Benchmark{Name: "catalog/grant-1000-roles", Unit: "ms", Reference: "100 roles", AtMost: 15, Start: grantRun},
	)
}

// timeBothSizes returns the milliseconds that work takes for many objects and for few.
func timeBothSizes(work func(objects int) (time.Duration, error)) (many, few float64, err error) {
	short, err := work(fewObjects)
	if err != nil {
		return 0, 0, err
	}
	long, err := work(manyObjects)
	return long.Seconds() * 1000, short.Seconds() * 1000, err
}

// dumpRun measures pg_dump of a database with many empty tables, and of one with few.
func dumpRun(dir string) (Run, error) {
	pgDump, err := pgProgram("pg_dump")
	if err != nil {
		return Run{}, err
	}
	servers := map[int]*server{}
	stop := func() {
		for _, s := range servers {
			s.stop()
		}
	}
	for _, n := range []int{fewObjects, manyObjects} {
		s, err := startNodeDB(fmt.Sprintf("%s/%d", dir, n))
		if err == nil {
			servers[n] = s
			err = s.runPsql(numberedStatements(n, "CREATE TABLE t%d (id int PRIMARY KEY, v text)")...)
		}
		if err != nil {
			stop()
			return Run{}, err
		}
	}
	dump := func(n int) (time.Duration, error) {
		s := servers[n]
		cmd := exec.Command(pgDump, append(append([]string{"--file", os.DevNull, "--no-sync"}, s.args...), s.db)...)
		cmd.Env = append(os.Environ(), s.env...)
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			return 0, fmt.Errorf("pg_dump: %w\n%s", err, out)
		}
		return time.Since(began), nil
	}
	return Run{Round: func() (float64, float64, error) { return timeBothSizes(dump) }, Stop: stop}, nil
}

// grantRun measures the creation of roles that each get a privilege on the same table, in an empty database.
func grantRun(dir string) (Run, error) {
	if _, err := pgProgram("psql"); err != nil {
		return Run{}, err
	}
	started := 0
	grant := func(n int) (time.Duration, error) {
		started++
		s, err := startNodeDB(fmt.Sprintf("%s/%d", dir, started))
		if err != nil {
			return 0, err
		}
		defer s.stop()
		if err := s.runPsql("CREATE TABLE shared (id int)"); err != nil {
			return 0, err
		}
		began := time.Now()
		err = s.runPsql(numberedStatements(n, "CREATE ROLE r%d; GRANT SELECT ON shared TO r%[1]d")...)
		return time.Since(began), err
	}
	return Run{Round: func() (float64, float64, error) { return timeBothSizes(grant) }}, nil
}

// numberedStatements formats a statement with each number from 0 to n-1.
func numberedStatements(n int, format string) []string {
	statements := make([]string, n)
	for i := range statements {
		statements[i] = fmt.Sprintf(format, i)
	}
	return statements
}
