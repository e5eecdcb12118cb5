package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Sales are summed by store. NodeDB maintains the sums in a streaming view, and PostgreSQL with a trigger.
const (
	salesTable = `CREATE TABLE sales (id bigint PRIMARY KEY, store int NOT NULL, amount numeric(12, 2) NOT NULL)`
	salesView  = `CREATE MATERIALIZED VIEW totals STREAMING AS SELECT store, count(*) AS sales, sum(amount) AS amount FROM sales GROUP BY store`
	// salesScript inserts %d rows for one of ten stores.
	salesScript = "\\set id random(1, 9000000000000000)\n\\set store random(1, 10)\n" +
		"INSERT INTO sales SELECT :id * 100 + i, :store, 9.99 FROM generate_series(1, %d) i;\n"
	// saleScript inserts one row.
	saleScript = "\\set id random(1, 9000000000000000)\n\\set store random(1, 10)\nINSERT INTO sales VALUES (:id, :store, 9.99);\n"
)

var salesTrigger = []string{
	`CREATE TABLE totals (store int PRIMARY KEY, sales bigint, amount numeric)`,
	`CREATE FUNCTION add_sale() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
		INSERT INTO totals AS t VALUES (NEW.store, 1, NEW.amount)
		ON CONFLICT (store) DO UPDATE SET sales = t.sales + 1, amount = t.amount + NEW.amount; RETURN NULL; END'`,
	`CREATE TRIGGER add_sale AFTER INSERT ON sales FOR EACH ROW EXECUTE FUNCTION add_sale()`,
}

func init() {
	register(
		Benchmark{Name: "views/lag-at-5000-changes", Unit: "ms", Reference: "1000 ms", AtMost: 1, Start: viewLagRun},
		Benchmark{Name: "views/writers-50-clients", Unit: "op/s", Reference: pgName + " with a summary trigger", AtLeast: 1, Start: viewWritersRun},
	)
}

// viewWritersRun compares the rates of inserts. NodeDB's rate includes the time until its view has caught up.
func viewWritersRun(dir string) (Run, error) {
	p, err := startPair(dir)
	if err != nil {
		return Run{}, err
	}
	script := filepath.Join(dir, "sale.sql")
	if err = os.WriteFile(script, []byte(saleScript), 0o644); err == nil {
		err = p.ours.runPsql(salesTable, salesView)
	}
	if err == nil {
		err = p.reference.runPsql(append([]string{salesTable}, salesTrigger...)...)
	}
	if err != nil {
		p.stop()
		return Run{}, err
	}
	const seconds = 2
	round := func() (ours, reference float64, err error) {
		if ours, _, err = p.ours.measurePgbench(script, 50, "simple", seconds); err != nil {
			return 0, 0, err
		}
		ended := time.Now()
		if err := p.ours.runPsql("REFRESH MATERIALIZED VIEW totals"); err != nil {
			return 0, 0, err
		}
		ours *= seconds / (seconds + time.Since(ended).Seconds())
		reference, _, err = p.reference.measurePgbench(script, 50, "simple", seconds)
		return ours, reference, err
	}
	return Run{Round: round, Stop: p.stop}, nil
}

var scheduleLag = regexp.MustCompile(`schedule lag: avg \S+ \(max ([0-9.]+)\) ms`)

// viewLagRun reports the highest lag that it sees while 100 transactions per second insert 50 rows each.
// If the writers cannot keep up that rate, their longest delay is added.
func viewLagRun(dir string) (Run, error) {
	if _, err := pgProgram("pgbench"); err != nil {
		return Run{}, err
	}
	s, err := startNodeDB(dir)
	if err != nil {
		return Run{}, err
	}
	script := filepath.Join(dir, "sales.sql")
	if err = os.WriteFile(script, fmt.Appendf(nil, salesScript, 50), 0o644); err == nil {
		err = s.runPsql(salesTable, salesView, "REFRESH MATERIALIZED VIEW totals")
	}
	if err != nil {
		s.stop()
		return Run{}, err
	}
	round := func() (highest, reference float64, err error) {
		var writersDelay float64 // is set before done receives
		done := make(chan error, 1)
		go func() {
			out, err := s.runPgbench("-n", "-c", "8", "-R", "100", "-T", "4", "-f", script)
			if m := scheduleLag.FindSubmatch(out); m != nil {
				writersDelay, err = strconv.ParseFloat(string(m[1]), 64)
			} else if err == nil {
				err = fmt.Errorf("pgbench reports no schedule lag:\n%s", out)
			}
			done <- err
		}()
		for samples := time.Tick(100 * time.Millisecond); ; {
			select {
			case err := <-done:
				return highest + writersDelay, 1000, err
			case <-samples:
			}
			out, err := s.askPsql("SELECT extract(epoch FROM lag) * 1000 FROM nodedb_streaming_views")
			if err != nil {
				return 0, 0, err
			}
			lag, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
			if err != nil {
				return 0, 0, fmt.Errorf("read the lag: %w", err)
			}
			highest = max(highest, lag)
		}
	}
	return Run{Round: round, Stop: s.stop}, nil
}
