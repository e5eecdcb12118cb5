package dumps

import (
	"testing"

	"nodedb.internal/services/testkit/peer"
)

// GIN indexes survive a copy to PostgreSQL and back. PostgreSQL has no search indexes, so those are
// copied only to NodeDB. The dump creates the view that calls search before the index.
func TestInvertedIndexes(t *testing.T) {
	const look = `
		\d posts
		SELECT id FROM posts WHERE tags @> '{b}' AND doc ? 'k';
		SELECT id FROM posts WHERE body LIKE '%repl%' OR to_tsvector('english', body) @@ 'paxo' ORDER BY id;`
	ours, theirs, again := nodedb(t), peer.StartPostgres(t, "fsync=off").DSN(), nodedb(t)
	psql(t, ours, `
		CREATE EXTENSION pg_trgm;
		CREATE EXTENSION btree_gin;
		CREATE TABLE posts (id int PRIMARY KEY, tags text[], doc jsonb, body text);
		INSERT INTO posts VALUES (1, '{a,b}', '{"k": 1}', 'Raft replicates'), (2, '{b}', '{}', 'Paxos');
		CREATE INDEX ON posts USING gin (tags, doc, id);
		CREATE INDEX ON posts USING gin (doc jsonb_path_ops) WHERE id > 0;
		CREATE INDEX ON posts USING gist (body gist_trgm_ops);
		CREATE INDEX ON posts USING gin (to_tsvector('english', body));`)
	same(t, copyDatabase(t, ours, theirs, plain)+copyDatabase(t, theirs, again, custom), "")
	same(t, psql(t, again, look), psql(t, ours, look))
	same(t, psql(t, ours, look), psql(t, theirs, look))

	psql(t, ours, `
		CREATE INDEX ON posts USING search (body) WITH (config = multi, shared_statistics);
		CREATE VIEW best AS SELECT id, search(body, 'raft') FROM posts ORDER BY rrf(search(body, 'raft')) DESC LIMIT 5;`)
	copied := nodedb(t)
	same(t, copyDatabase(t, ours, copied, plain), "")
	same(t, psql(t, copied, look+"TABLE best;"), psql(t, ours, look+"TABLE best;"))
}
