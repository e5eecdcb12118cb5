package search

import (
	"bytes"
	"os/exec"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

func TestTextSearchSurvivesADump(t *testing.T) {
	length.Long(t)
	from, to := start(t), start(t)
	from.sql(t).do("CREATE EXTENSION pg_trgm", "CREATE EXTENSION unaccent",
		`CREATE TABLE posts (id int PRIMARY KEY, lang regconfig DEFAULT 'english', title text CHECK (NOT title % 'forbidden'), saved tsquery,
			words tsvector GENERATED ALWAYS AS (to_tsvector(lang, unaccent(title))) STORED)`,
		"INSERT INTO posts VALUES (1, DEFAULT, 'Fat cats', 'cat:*A'), (2, 'multi', 'Café 東京都', NULL)",
		"CREATE INDEX ON posts USING gin (to_tsvector('german', title))",
		"CREATE VIEW alike AS SELECT id FROM posts WHERE title % 'fat cat'")
	dump, err := exec.CommandContext(bounded(t), peer.Find(t, "pg_dump"), from.DSN()).Output()
	if err != nil {
		t.Fatalf("pg_dump: %#v", err)
	}
	restore := exec.CommandContext(bounded(t), peer.Find(t, "psql"), "-X", "-q", "-v", "ON_ERROR_STOP=1", to.DSN())
	restore.Stdin = bytes.NewReader(dump)
	if out, err := restore.CombinedOutput(); err != nil {
		t.Fatalf("psql: %v\n%s\n%s", err, out, dump)
	}
	s := to.sql(t)
	s.want("SELECT lang, saved, words FROM posts ORDER BY id", "english|'cat':*A|'cat':2 'fat':1; multi||'cafe':1 '京都':3 '東京':2")
	s.want("TABLE alike", "1")
	s.want("INSERT INTO posts (id, title) VALUES (3, 'forbiden')", "23514")
}
