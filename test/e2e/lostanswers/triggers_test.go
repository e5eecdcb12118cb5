package lostanswers

import (
	"fmt"
	"sync"
	"testing"

	"nodedb.internal/services/testkit/length"
)

const auditedCounters = `
	CREATE TABLE c (id int PRIMARY KEY, v int NOT NULL);
	INSERT INTO c SELECT i, 0 FROM generate_series(0, 11) i;
	CREATE TABLE audit (level text, id int);
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (TG_LEVEL, NEW.id); RETURN NULL; END';
	CREATE TRIGGER each_row AFTER UPDATE ON c FOR EACH ROW EXECUTE FUNCTION audit();
	CREATE TRIGGER each_statement BEFORE UPDATE ON c EXECUTE FUNCTION audit()`

// A trigger that only assigns columns adds no request to a write, even if a child table has triggers.
func TestCostOfATimestampTrigger(t *testing.T) {
	k := startKeyed(t)
	k.want("", `ALTER TABLE users ADD changed timestamptz, ADD expires timestamptz, ADD name text;
		CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql SET search_path = '' AS $$
		BEGIN
			IF NEW IS DISTINCT FROM OLD THEN NEW.changed := now(); END IF;
			NEW.expires := NEW.changed + interval '1 hour';
			RETURN NEW;
		END $$;
		CREATE TRIGGER touch BEFORE UPDATE ON users FOR EACH ROW EXECUTE FUNCTION touch();
		CREATE TABLE heirs (parent bigint REFERENCES users ON UPDATE CASCADE ON DELETE SET NULL);
		CREATE TRIGGER same BEFORE UPDATE ON heirs FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
		INSERT INTO users VALUES (1)`)
	k.rounds("UPDATE users SET name = 'Ada' WHERE id = 1", "PointUpdate")
	var stamped bool
	if err := k.c.QueryRow(k.ctx, "SELECT expires = changed + interval '1 hour' FROM users").Scan(&stamped); err != nil || !stamped {
		t.Errorf("the trigger has not set the timestamps: %v", err)
	}
}

// A gateway that dies around the commit leaves the frontend to retry with the same key. The triggers
// take effect once, also if the statement itself writes no row.
func TestATriggeredWriteIsAskedForAgain(t *testing.T) {
	length.Long(t)
	n, cfg := start(t)
	if _, err := connect(t, cfg).Exec(t.Context(), auditedCounters); err != nil {
		t.Fatal(err)
	}
	f, audited := newFrontend(t, n, 1), 0
	for _, rows := range []int{0, 1, 12} {
		sql, want := fmt.Sprintf("UPDATE c SET v = v + 1 WHERE id < %d", rows), fmt.Sprint("UPDATE ", rows)
		for _, arrives := range []bool{true, false} { // whether the first attempt reaches a gateway in time
			first := f.lanes.Take()
			if arrives {
				if tag, _ := f.ask(first, sql); tag != want {
					t.Errorf("%s: %s", sql, tag)
				}
			}
			retry := first.Try()
			if tag, _ := f.ask(retry, sql); tag != want {
				t.Errorf("%s, retried: %s", sql, tag)
			}
			f.ask(first, sql) // A late copy of the first attempt must change nothing.
			audited += rows + 1
			f.wantRows("SELECT count(*) FROM audit", fmt.Sprint(audited))
			f.lanes.Free(retry)
		}
	}
}

// While messages are lost, each acknowledged statement leaves exactly its own audit rows.
func TestTriggerEffectsAreNotLostOrDoubled(t *testing.T) {
	length.Long(t)
	n, cfg := start(t)
	setup := connect(t, cfg)
	if _, err := setup.Exec(t.Context(), auditedCounters); err != nil {
		t.Fatal(err)
	}
	n.lossy.Store(true)
	var y tally
	var wg sync.WaitGroup
	for who := range 4 {
		c := connect(t, cfg)
		wg.Go(func() {
			for i := range 15 {
				id := who*3 + i%3
				switch tag, err := c.Exec(t.Context(), "UPDATE c SET v = v + 1 WHERE id = $1", id); {
				case err == nil && tag.RowsAffected() == 1:
					y.add(id)
				case code(err) != "40001":
					t.Errorf("counter %d: %v, %v", id, tag, err)
				}
			}
		})
	}
	wg.Wait()
	n.lossy.Store(false)
	n.late.Wait()
	check := func() error {
		var wrong []int
		var statements, total int
		err := setup.QueryRow(t.Context(), `SELECT
			ARRAY(SELECT id FROM c WHERE v <> ($1::int8[])[id + 1] OR v <> (SELECT count(*) FROM audit WHERE audit.id = c.id)),
			(SELECT count(*) FROM audit WHERE level = 'STATEMENT'), (SELECT sum(v) FROM c)`, y.want[:]).Scan(&wrong, &statements, &total)
		if err != nil {
			t.Fatal(err)
		}
		if len(wrong) > 0 || statements != total || total == 0 {
			return fmt.Errorf("the counters %v are wrong, and %d updates have %d statement rows", wrong, total, statements)
		}
		return nil
	}
	if err := check(); err != nil {
		t.Error(err)
	}
	if n.requests.Load() == 0 || n.answers.Load() == 0 {
		t.Error("some kinds of message loss never occurred")
	}
	for _, fault := range []string{"INSERT INTO audit VALUES ('ROW', 3)", "UPDATE c SET v = v WHERE id < 0", "DELETE FROM audit WHERE level = 'ROW'"} {
		if _, err := setup.Exec(t.Context(), "BEGIN; "+fault); err != nil {
			t.Fatal(err)
		}
		if check() == nil {
			t.Errorf("the check misses the planted fault %s", fault)
		}
		if _, err := setup.Exec(t.Context(), "ROLLBACK"); err != nil {
			t.Fatal(err)
		}
	}
}
