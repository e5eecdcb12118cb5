package events

import (
	"strings"
	"testing"
)

// Every way to write a row leaves its net change in the stream.
func TestCaptureCoversEveryWritePath(t *testing.T) {
	c := connectToSchema(t, open(t))
	c.do(`CREATE TABLE parents (id int PRIMARY KEY, v int, tag text UNIQUE);
		CREATE TABLE children (id int PRIMARY KEY, v int REFERENCES parents ON DELETE CASCADE ON UPDATE CASCADE)`)
	c.do(`CREATE CHANGE STREAM s ON parents, children`)
	after := ""
	wantEvents := func(what, want string) {
		t.Helper()
		var got []string
		for _, r := range c.rows(`SELECT position, op, key->>'id', before->>'v', after->>'v' FROM CHANGES('s', after => nullif('` + after + `', ''))`) {
			after, got = r[0], append(got, r[1]+" "+r[2]+" "+r[3]+">"+r[4])
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", what, strings.Join(got, ", "), want)
		}
	}
	if _, err := c.CopyFrom(t.Context(), strings.NewReader("1\t10\ta\n2\t20\tb\n"), `COPY parents FROM STDIN`); err != nil {
		t.Fatal(err)
	}
	wantEvents("COPY", "insert 1 >10, insert 2 >20")
	for _, step := range []struct{ sql, want string }{
		{`INSERT INTO parents VALUES (3, 30, 'c')`, "insert 3 >30"},
		{`INSERT INTO children SELECT id, id FROM parents WHERE id < 3`, "insert 1 >1, insert 2 >2"},
		{`INSERT INTO parents VALUES (3, 31), (4, 40) ON CONFLICT (id) DO UPDATE SET v = excluded.v`, "update 3 30>31, insert 4 >40"},
		{`INSERT INTO parents VALUES (9, 32, 'c') ON CONFLICT (tag) DO UPDATE SET v = excluded.v`, "update 3 31>32"},
		{`INSERT INTO parents VALUES (3, 0) ON CONFLICT DO NOTHING; SELECT * FROM parents FOR UPDATE`, ""},
		{`UPDATE parents SET v = v + 1 WHERE v > 30`, "update 3 32>33, update 4 40>41"},
		// An update that frees a unique key precedes the other updates.
		{`BEGIN; UPDATE parents SET v = 34 WHERE id = 3; UPDATE parents SET tag = 'd' WHERE id = 4; COMMIT`, "update 4 41>41, update 3 33>34"},
		{`UPDATE parents SET id = 5 WHERE id = 1`, "delete 1 10>, insert 5 >10, update 1 1>5"},
		{`DELETE FROM parents WHERE id = 2`, "delete 2 20>, delete 2 2>"},
		{`BEGIN; UPDATE parents SET v = 0 WHERE id = 3; SAVEPOINT a; DELETE FROM parents; ROLLBACK TO a;
			INSERT INTO parents VALUES (6, 60); DELETE FROM parents WHERE id = 6; UPDATE parents SET v = 35 WHERE id = 3; COMMIT`, "update 3 34>35"},
		{`BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE parents SET v = (SELECT max(v) FROM children) WHERE id IN (3, 4); COMMIT`, "update 3 35>5, update 4 41>5"},
		{`BEGIN; DELETE FROM parents; ROLLBACK`, ""},
	} {
		c.do(step.sql)
		wantEvents(step.sql, step.want)
	}

	// The two images together are larger than a message between processes.
	c.do(`CREATE TABLE wide (id int PRIMARY KEY, v text); CREATE CHANGE STREAM w ON wide`)
	c.do(`INSERT INTO wide VALUES (1, repeat('a', 4000000))`)
	c.do(`UPDATE wide SET v = repeat('b', 4000000)`)
	c.want(`SELECT before->>'v' = repeat('a', 4000000), after->>'v' = repeat('b', 4000000) FROM CHANGES('w') WHERE op = 'update'`, "t t")
}
