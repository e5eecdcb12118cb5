package archive

import (
	"encoding/hex"
	"errors"
	"testing"

	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
)

func TestRestoreResumesTopicsAndLosesGroupsOfStreams(t *testing.T) {
	length.Long(t)
	d, store := start(t), directory(t.TempDir())
	d.exec(`CREATE ROLE worker; CREATE TOPIC jobs; GRANT SELECT ON jobs TO worker; CREATE TABLE done (n int PRIMARY KEY)`,
		`CREATE TABLE gone (n int); CREATE CHANGE STREAM finished ON done WHERE (n > 0), gone; GRANT SELECT ON CHANGE STREAM finished TO worker`,
		`DROP TABLE gone`,
		`CREATE CONSUMER GROUP g ON jobs WITH (partitions = 3); ALTER CONSUMER GROUP g ON jobs OWNER TO worker; CREATE CONSUMER GROUP g ON finished`,
		`INSERT INTO jobs SELECT i % 10, i FROM generate_series(1, 1500) i`, `INSERT INTO jobs SELECT NULL, i FROM generate_series(1501, 2000) i`)
	d.exec(`CREATE TOPIC large; INSERT INTO large (payload) SELECT repeat(i::text, 1048576) FROM generate_series(1, 3) i`)
	const process = `INSERT INTO done SELECT payload::int FROM TOPIC jobs CONSUMER GROUP g LIMIT 700; COMMIT OFFSETS ON jobs CONSUMER GROUP g`
	d.exec(process)
	m, _, err := d.save(t.Context(), store, 8<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := startWithShards(t, 3)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	const messages = `SELECT count(*), md5(string_agg(concat_ws(' ', position, committed_at, key, payload), ',')) FROM TOPIC jobs`
	if got, want := to.rows(messages), d.rows(messages); got != want {
		t.Errorf("the restored messages are %s, want %s", got, want)
	}
	to.exec(process, process) // The primary key rejects a repeated message.
	for _, check := range [][2]string{
		{`SELECT string_agg(left(payload, 1), ''), min(length(payload)) FROM TOPIC large`, "123 1048576"},
		{`SELECT count(*), max(n) FROM done`, "2000 2000"},
		{`SELECT DISTINCT source::text, owner::text, state FROM nodedb_consumer_groups ORDER BY 1`, "finished nodedb lost\njobs worker idle"},
		{`SELECT count(*) FROM CHANGES('finished') WHERE op = 'insert'`, "1300"},
		{`SELECT count(*) FROM nodedb_change_streams WHERE row_filter IS NOT NULL`, "1"},
	} {
		if got := to.rows(check[0]); got != check[1] {
			t.Errorf("%s: got %q, want %q", check[0], got, check[1])
		}
	}
	if _, err := to.conn.Exec(t.Context(), `SELECT FROM CHANGES('finished') CONSUMER GROUP g`); codeOf(err) != "72000" {
		t.Errorf("reading the lost group gives %v", err)
	}
	to.exec(`ALTER CONSUMER GROUP g ON finished RESET`, `SELECT FROM CHANGES('finished') CONSUMER GROUP g`,
		`GRANT SELECT ON done TO worker`, `SET ROLE worker`, `SELECT FROM CHANGES('finished') LIMIT 1`)
}

// trimTopic removes the messages up to a position, in the way in which a restore records a trim.
func (d *database) trimTopic(topic, position string) {
	d.t.Helper()
	mark := func(value string) error {
		return d.server().createObjects(d.t.Context(), backup.Object{Setting: &catalog.PutSetting{Name: backup.RestoreSetting, Value: value}})
	}
	timestamp, err := hex.DecodeString(position[:16])
	if err = errors.Join(err, mark("test 0 trimmer")); err == nil {
		err = d.server().writeRows(d.t.Context(), backup.Target{Schema: "public", Name: topic, Restorer: "trimmer"}, backup.AppendRow(nil, timestamp))
	}
	if err = errors.Join(err, mark("")); err != nil {
		d.t.Fatal(err)
	}
}

func TestGroupThatMissedTrimmedMessagesIsLostAfterARestoreToo(t *testing.T) {
	length.Long(t)
	d, store := start(t), directory(t.TempDir())
	d.exec(`CREATE TOPIC jobs; CREATE CONSUMER GROUP behind ON jobs`, `PUBLISH TO jobs 'old'`,
		`CREATE CONSUMER GROUP current ON jobs WITH (start = latest)`, `PUBLISH TO jobs 'new'`)
	d.trimTopic("jobs", d.rows(`SELECT min(position) FROM TOPIC jobs`))
	m, _, err := d.save(t.Context(), store, 8<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, db := range []*database{d, to} {
		if got := db.rows(`SELECT name::text, state FROM nodedb_consumer_groups ORDER BY 1`); got != "behind lost\ncurrent idle" {
			t.Errorf("the groups are %q", got)
		}
		if _, err := db.conn.Exec(t.Context(), `SELECT FROM TOPIC jobs CONSUMER GROUP behind`); codeOf(err) != "72000" {
			t.Errorf("reading the lost group gives %v", err)
		}
		db.exec(`ALTER CONSUMER GROUP behind ON jobs RESET`)
		for _, name := range []string{"behind", "current"} {
			if got := db.rows(`SELECT payload FROM TOPIC jobs CONSUMER GROUP ` + name); got != "new" {
				t.Errorf("group %s reads %q", name, got)
			}
		}
	}
}
