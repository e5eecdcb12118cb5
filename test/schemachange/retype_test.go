package schemachange_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
)

// Writers on both sides of a foreign key wait while the tables are copied, and none of their rows
// is lost.
func TestKeysGrowBesideWriters(t *testing.T) {
	d := startDatabase(t)
	s := d.session(t)
	s.must("CREATE TABLE p (id serial PRIMARY KEY, n int UNIQUE)", "CREATE TABLE c (p int REFERENCES p)", "CREATE INDEX ON c (p)")
	var wg sync.WaitGroup
	var rows atomic.Int64
	var done atomic.Bool
	wrote := make(chan struct{})
	for _, block := range []bool{true, true, false} {
		w := d.session(t)
		wg.Go(func() {
			for !done.Load() {
				n := rows.Add(1)
				parent, child := fmt.Sprintf("INSERT INTO p (n) VALUES (%d)", n), fmt.Sprintf("INSERT INTO c SELECT id FROM p WHERE n = %d", n)
				if block {
					w.must("BEGIN", parent, child, "COMMIT")
				} else {
					w.must(parent, "BEGIN", "LOCK p IN ROW SHARE MODE", child, "COMMIT") // the other lock order would deadlock
				}
				select {
				case wrote <- struct{}{}:
				default:
				}
			}
		})
	}
	for _, change := range []string{
		"ALTER TABLE p ALTER id TYPE bigint",
		"ALTER TABLE c ALTER p TYPE bigint",
		"BEGIN; ALTER TABLE p ALTER n TYPE text; ROLLBACK",
		"ALTER TABLE p ALTER n TYPE numeric",
	} {
		for range 10 {
			<-wrote
		}
		s.must(change)
	}
	done.Store(true)
	wg.Wait()
	if got := s.number("SELECT count(DISTINCT n) FROM p JOIN c ON c.p = p.id"); got != int(rows.Load()) {
		t.Errorf("got %d rows, want %d", got, rows.Load())
	}
}
