package search

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// awaitAnswer waits until a query gives an answer.
func awaitAnswer(s session, query, want string) {
	s.t.Helper()
	await(s.t, fmt.Sprintf("%s to return %s", query, want), func() bool { return s.do(query) == want })
}

// awaitShadows waits until the process has the given number of shadows, with that many rows each.
func awaitShadows(s session, shadows, rows int) {
	s.t.Helper()
	awaitAnswer(s, fmt.Sprintf("SELECT count(*), count(*) FILTER (WHERE rows = %d AND state = 'ready'), coalesce(sum(bytes) = max(node_bytes), true) "+
		"FROM nodedb_index_memory", rows), fmt.Sprintf("%d|%d|t", shadows, shadows))
}

func TestIndexIsCreatedAfterInsertsInOneTransaction(t *testing.T) {
	spillEarly(t)
	s := start(t).sql(t)
	s.do(notesTable, insertNotes(1, 100, 0))
	for _, end := range []string{"ROLLBACK", "COMMIT"} {
		s.do("BEGIN", insertNotes(50, 300, 7))
		s.do(notesIndexes...)
		wantAgreement(s)
		if s.do(end); end == "ROLLBACK" {
			awaitShadows(s, 0, 0)
		}
	}
	wantAgreement(s)
	awaitShadows(s, 3, 300)
}

func TestIndexIsBuiltWhileALargeCommitIsStored(t *testing.T) {
	length.Long(t)
	s, rows := start(t).sql(t), length.Of(20_000, 20_000, 400_000)
	s.do(notesTable, "ALTER TABLE notes ADD filler text DEFAULT repeat('x', 400)", insertNotes(1, rows, 0), notesIndexes[2])
	s.want("SELECT rows, state FROM nodedb_index_memory", fmt.Sprint(rows, "|ready"))
	s.want("SELECT count(*) FROM notes WHERE to_tsvector('simple', body) @@ 'w1'", s.do(`SELECT count(*) FROM notes WHERE body ~ '\mw1\M'`))
}

func TestBuildFailsOnARowThatTheIndexRejects(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TABLE t (id int PRIMARY KEY, body text)", "INSERT INTO t SELECT i, 'w' || i FROM generate_series(0, 99) i")
	const create = "CREATE INDEX ON t USING gin (to_tsvector('simple', body || 1 / id))"
	s.want(create, "22012")
	awaitShadows(s, 0, 0)
	s.do("DELETE FROM t WHERE id = 0", create)
	awaitShadows(s, 1, 99)
	s.want("INSERT INTO t VALUES (0, 'w')", "22012")
}

const bestNotes = "CREATE VIEW best AS SELECT id FROM notes ORDER BY search(body, 'w1 w2') DESC, id LIMIT 5"

func TestSchemaChangesKeepResultsAndFreeOldShadows(t *testing.T) {
	s := start(t).sql(t)
	createNotes(s, 300)
	best := s.do(bestNotes, "TABLE best")
	for _, change := range []string{
		"REINDEX INDEX notes_score",
		"ALTER TABLE notes ADD number serial",
		"BEGIN; TRUNCATE notes; ROLLBACK",
		"BEGIN; DROP INDEX notes_near; REINDEX TABLE notes; ROLLBACK",
		"TRUNCATE notes; " + insertNotes(1, 300, 0),
	} {
		s.do(change)
		s.want("TABLE best", best)
		wantAgreement(s)
		awaitShadows(s, 3, 300)
	}
	s.want("SELECT pg_relation_size('notes_near') > 300 * 100", "t")
	s.do("DROP TABLE notes CASCADE")
	awaitShadows(s, 0, 0)
}

func TestReindexKeepsConstraints(t *testing.T) {
	n := start(t)
	s := n.sql(t)
	s.do("CREATE TABLE parent (id int PRIMARY KEY, code text UNIQUE, up text REFERENCES parent (code), tags int[])",
		"CREATE INDEX tagged ON parent USING gin (tags) WHERE id > 0", "COMMENT ON INDEX tagged IS 'kept'",
		"CREATE TABLE child (code text REFERENCES parent (code))", "INSERT INTO parent VALUES (1, 'a', 'a', '{1}')", "INSERT INTO child VALUES ('a')",
		"CREATE USER guest PASSWORD '"+password+"'")
	const definitions = `SELECT ARRAY(SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1), obj_description('tagged'::regclass),
		ARRAY(SELECT conname || pg_get_constraintdef(oid) || conindid::regclass FROM pg_constraint ORDER BY 1)`
	const oid = "SELECT 'parent_code_key'::regclass::oid"
	before := s.do(definitions)
	for _, reindex := range []string{
		"REINDEX INDEX CONCURRENTLY parent_code_key", "REINDEX (VERBOSE) SCHEMA public", "BEGIN; REINDEX TABLE parent; COMMIT", "REINDEX DATABASE nodedb",
	} {
		if old := s.do(oid); s.do(reindex, oid) == old {
			t.Errorf("%s has not replaced the index", reindex)
		}
		s.do("BEGIN; REINDEX TABLE parent; ROLLBACK")
		s.want(definitions, before)
		s.want("INSERT INTO parent VALUES (2, 'a')", "23505")
		s.want("INSERT INTO child VALUES ('b')", "23503")
		s.want("UPDATE parent SET code = 'b', up = NULL", "23503")
		s.want("INSERT INTO child VALUES ('a')", "INSERT 0 1")
		s.want("SELECT id FROM parent WHERE tags @> '{1}' AND id > 0", "1")
	}
	for statement, want := range map[string]string{
		"REINDEX INDEX parent_pkey": "REINDEX", "REINDEX TABLE pg_class": "REINDEX", "REINDEX INDEX parent": "42809", "REINDEX INDEX missing": "42P01",
		"REINDEX SCHEMA missing": "3F000", "REINDEX DATABASE other": "0A000", "REINDEX (fast) TABLE parent": "42601", "SELECT 1; REINDEX SCHEMA public": "25001",
	} {
		s.want(statement, want)
	}
	n.sqlAs(t, "guest").want("REINDEX INDEX tagged", "42501")
}

func TestProgressOfAnIndexBuild(t *testing.T) {
	n := start(t)
	s, writer := n.sql(t), n.sql(t)
	s.do(notesTable, insertNotes(1, 100, 0), "CREATE USER guest PASSWORD '"+password+"'")
	writer.do("BEGIN", "UPDATE notes SET n = 0 WHERE id = 1")
	builder, built := n.sql(t), make(chan string)
	go func() {
		answer, _ := builder.ask(strings.Replace(notesIndexes[0], "INDEX", "INDEX CONCURRENTLY", 1))
		built <- answer
	}()
	const progress = "SELECT relid::regclass, command, phase FROM pg_stat_progress_create_index"
	awaitAnswer(s, progress, "notes|CREATE INDEX|waiting for writers before build")
	guest := n.sqlAs(t, "guest")
	guest.want("SELECT count(relid) FROM pg_stat_progress_create_index", "0")
	writer.do("ROLLBACK")
	if answer := <-built; answer != "CREATE INDEX" {
		t.Fatal(answer)
	}
	s.want(progress, "")
	s.want("SELECT index_name, rows, backlog FROM nodedb_index_memory", "notes_near|100|0")
	guest.want("SELECT count(*) FROM nodedb_index_memory", "0")
}

// A restart must not trust a saved shadow: the file may be current, stale or corrupt.
func TestRestartComparesSavedShadowsWithTheRows(t *testing.T) {
	cfg := embedded.Config{Dir: t.TempDir()}
	saved, stale := filepath.Join(cfg.Dir, "storage", "indexes"), filepath.Join(t.TempDir(), "stale")
	n := startWith(t, cfg)
	createNotes(n.sql(t), 300)
	restart := func(rows int, tamper func() error) session {
		t.Helper()
		if err := n.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		if err := tamper(); err != nil {
			t.Fatal(err)
		}
		n = startWith(t, cfg)
		s := n.sql(t)
		wantAgreement(s)
		awaitShadows(s, 3, rows)
		return s
	}
	s := restart(300, func() error { return os.CopyFS(stale, os.DirFS(saved)) })
	s.do("DELETE FROM notes WHERE id % 2 = 0", insertNotes(251, 350, 7))
	restart(225, func() error {
		files, err := filepath.Glob(filepath.Join(stale, "*"))
		if len(files) != 3 {
			return fmt.Errorf("saved files: %q, %v", files, err)
		}
		if err := os.Truncate(files[1], 5000); err != nil {
			return err
		}
		if err := os.RemoveAll(saved); err != nil {
			return err
		}
		return os.CopyFS(saved, os.DirFS(stale))
	})
}

// runProgram runs a program and returns what it has printed.
func runProgram(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(bounded(t), program, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func TestBackupsAndDumpsKeepSearchIndexes(t *testing.T) {
	length.Long(t)
	nodedb, err := cluster.Binary()
	if err != nil {
		t.Fatal(err)
	}
	from, dir := start(t), t.TempDir()
	createNotes(from.sql(t), 1000)
	best := from.sql(t).do(bestNotes, "TABLE best")
	runProgram(t, nodedb, "backup", dir, "--url", from.DSN())
	check := func(t *testing.T, to node) {
		s := to.sql(t)
		s.want("TABLE best", best)
		wantAgreement(s)
	}
	t.Run("restore", func(t *testing.T) {
		to := start(t)
		runProgram(t, nodedb, "restore", dir, "--url", to.DSN())
		check(t, to)
	})
	t.Run("restore into too little memory", func(t *testing.T) {
		cfg := embedded.Config{Dir: t.TempDir(), IndexMemory: 64 << 10}
		to := startWith(t, cfg)
		out := runProgram(t, nodedb, "restore", dir, "--url", to.DSN())
		to.sql(t).want("SELECT count(*), (SELECT count(*) FROM pg_indexes WHERE tablename = 'notes') FROM notes", "1000|1")
		if err := to.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		cfg.IndexMemory = 0
		to = startWith(t, cfg)
		for line := range strings.Lines(out) {
			if _, statement, ok := strings.Cut(line, "run: "); ok {
				to.sql(t).do(statement)
			}
		}
		check(t, to)
	})
	t.Run("pg_dump", func(t *testing.T) {
		to, file := start(t), filepath.Join(t.TempDir(), "dump.sql")
		runProgram(t, peer.Find(t, "pg_dump"), "--file", file, from.DSN())
		runProgram(t, peer.Find(t, "psql"), "-X", "-v", "ON_ERROR_STOP=1", "--file", file, to.DSN())
		check(t, to)
	})
}
