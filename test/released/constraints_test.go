package released

import (
	"context"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
)

// step is a statement and a substring of its expected output.
type step struct{ statement, want string }

// Tables created and filled by a released version accept constraints that this version did not
// support, and enforce them after a restart.
func TestReleasedTablesTakeConstraints(t *testing.T) {
	changes := []step{
		{`ALTER TABLE person ADD COLUMN number serial`, "ALTER TABLE"},
		{`ALTER TABLE person ADD CONSTRAINT one_name UNIQUE (name)`, "ALTER TABLE"},
		{`ALTER TABLE person ADD CONSTRAINT one_number UNIQUE (number) DEFERRABLE`, "ALTER TABLE"},
		{`ALTER TABLE no_key ADD COLUMN number bigserial UNIQUE`, "ALTER TABLE"},
		{`ALTER TABLE no_key ADD COLUMN name text DEFAULT 'p25', ADD COLUMN who int DEFAULT 25`, "ALTER TABLE"},
		{`ALTER TABLE no_key ADD CONSTRAINT broken FOREIGN KEY (b) REFERENCES person (name)`, `violates foreign key constraint "broken"`},
		{`ALTER TABLE no_key ADD CONSTRAINT by_name FOREIGN KEY (name) REFERENCES person (name) ON UPDATE CASCADE`, "ALTER TABLE"},
		{`ALTER TABLE no_key ADD CONSTRAINT by_id FOREIGN KEY (who) REFERENCES person ON UPDATE CASCADE DEFERRABLE`, "ALTER TABLE"},
	}
	uses := []step{
		{`INSERT INTO person (id, name) SELECT max(id) + 1, 'after ' || max(id) FROM person`, "INSERT 0 1"},
		{`INSERT INTO no_key (a) VALUES (1)`, "INSERT 0 1"},
		{`SELECT count(*) - count(DISTINCT number) AS twice FROM person`, "twice\n0\n"},
		{`SELECT count(*) - count(DISTINCT number) AS twice FROM no_key`, "twice\n0\n"},
		{`UPDATE person SET name = 'p1' WHERE id = 60`, `violates unique constraint "one_name"`},
		{`UPDATE person SET number = 1 WHERE number = 2`, `violates unique constraint "one_number"`},
		{`UPDATE person SET number = 3 - number WHERE number < 3`, "UPDATE 2"},
		{`INSERT INTO no_key (a, name) VALUES (1, 'nobody')`, `violates foreign key constraint "by_name"`},
		{`DELETE FROM person WHERE id = 25`, `violates foreign key constraint "by_`},
		{`UPDATE person SET id = 4025, name = 'renamed' WHERE id = 25`, "UPDATE 1"},
		{`SELECT DISTINCT who, name FROM no_key`, "4025 | renamed\n(1 row)"},
		{`UPDATE person SET id = 25, name = 'p25' WHERE name = 'renamed'`, "UPDATE 1"},
	}
	forEachArchive(t, func(name string) bool { return name == "killed" }, func(t *testing.T, dir, questions, _ string) {
		runSteps(t, dir, loginOf(questions), append(changes, uses...))
		runSteps(t, dir, loginOf(questions), uses)
	})
}

// runSteps starts a database on dir, runs the steps and stops it.
func runSteps(t *testing.T, dir, login string, steps []step) {
	t.Helper()
	db, err := embedded.Start(embedded.Config{Dir: dir, StartTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(context.Background())
	for _, s := range steps {
		if got := runScript(t, db.SQLAddr(), login+s.statement); !strings.Contains(got, s.want) {
			t.Fatalf("%s: got\n%s\nwant\n%s", s.statement, got, s.want)
		}
	}
}
