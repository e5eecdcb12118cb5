package events

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"nodedb.internal/services/testkit/length"
)

// The statements of the group g, which reads the topic jobs.
const (
	readJobs   = "SELECT payload FROM TOPIC jobs CONSUMER GROUP g"
	commitJobs = "COMMIT OFFSETS ON jobs CONSUMER GROUP g"
)

func TestConsumerGroups(t *testing.T) {
	length.Long(t)
	t.Parallel()
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"offsets commit with the transaction":      offsetsCommitWithTheTransaction,
		"errors and rollbacks remove the receipt":  errorsAndRollbacksRemoveTheReceipt,
		"a half fetched read gives no receipt":     halfFetchedReadGivesNoReceipt,
		"a member that lost a lease cannot commit": memberThatLostALeaseCannotCommit,
		"members share the partitions":             membersShareThePartitions,
		"offsets go back only by reset":            offsetsGoBackOnlyByReset,
		"a read waits for events and leases":       readWaitsForEventsAndLeases,
		"routines consume":                         routinesConsume,
		"queries that could lose events fail":      queriesThatCouldLoseEventsFail,
		"group definitions":                        groupDefinitions,
		"a group reads a stream as its owner":      groupReadsAStreamAsItsOwner,
		"a group starts with a snapshot":           groupStartsWithASnapshot,
	} {
		t.Run(name, func(t *testing.T) {
			c := connectToSchema(t, dsn)
			c.do(`CREATE TOPIC jobs; CREATE CONSUMER GROUP g ON jobs; CREATE TABLE done (n int);
				INSERT INTO jobs (payload) SELECT generate_series(1, 6)`)
			test(t, c)
		})
	}
}

func offsetsCommitWithTheTransaction(t *testing.T, c *client) {
	const process = "INSERT INTO done SELECT payload::int FROM TOPIC jobs CONSUMER GROUP g LIMIT 2"
	c.want(commitJobs, "40001")
	c.want(readJobs+" LIMIT 2", "1 2")
	c.want(readJobs+" LIMIT 1", "1") // A later transaction starts at the offset again.
	c.do(commitJobs)
	c.want(commitJobs, "40001")
	c.do("BEGIN; " + process + "; " + commitJobs + "; ROLLBACK")
	c.do("BEGIN; " + process + "; " + process + "; " + commitJobs) // The second read continues the first.
	c.want(readJobs, "6")
	c.do("COMMIT")
	c.want("SELECT n FROM done ORDER BY n", "2 3 4 5")
	c.do(commitJobs)
	c.want(readJobs, "")
	if tag := execWithParams(c, commitJobs); tag != "COMMIT OFFSETS" {
		t.Errorf("committing an empty read gives %q", tag)
	}
}

func errorsAndRollbacksRemoveTheReceipt(t *testing.T, c *client) {
	for _, disturb := range []func(){
		func() { c.want("SELECT 1 / 0", "22012") },
		func() { c.want("SELEC", "42601") },
		func() { execWithParams(c, "SELECT $1::int", "not a number") }, // The frontend reports this error.
		func() { c.do("BEGIN; ROLLBACK") },
		func() { c.do("BEGIN; SAVEPOINT s; ROLLBACK TO s; COMMIT") },
		func() { c.want("SELECT 1 / (payload::int - 2) FROM TOPIC jobs CONSUMER GROUP g", "22012") },
	} {
		c.want(readJobs+" LIMIT 2", "1 2")
		disturb()
		c.want(commitJobs, "40001")
	}

	// A read that is rolled back can be repeated.
	c.do("BEGIN; SAVEPOINT s; " + readJobs + "; ROLLBACK TO s")
	c.want(readJobs+" LIMIT 1", "1")
	c.do("ROLLBACK")
	// The effects of this read would survive the rollback, so it can neither be repeated nor committed.
	for _, next := range []string{readJobs, commitJobs} {
		c.do("BEGIN; " + readJobs + "; SAVEPOINT later; ROLLBACK TO later")
		c.want(next, "40001")
		c.do("ROLLBACK")
	}
	c.want(readJobs, "1 2 3 4 5 6")
}

func halfFetchedReadGivesNoReceipt(t *testing.T, c *client) {
	// The portal is suspended after two rows, and Sync then commits its transaction.
	wire := c.Frontend()
	wire.SendParse(&pgproto3.Parse{Query: readJobs})
	wire.SendBind(&pgproto3.Bind{})
	wire.SendExecute(&pgproto3.Execute{MaxRows: 2})
	wire.SendSync(&pgproto3.Sync{})
	err, suspended := wire.Flush(), false
	for ready := false; err == nil && !ready; {
		var m pgproto3.BackendMessage
		m, err = c.ReceiveMessage(t.Context())
		_, stopped := m.(*pgproto3.PortalSuspended)
		_, ready = m.(*pgproto3.ReadyForQuery)
		suspended = suspended || stopped
	}
	if !suspended {
		t.Fatalf("the portal was not suspended: %v", err)
	}
	c.want(commitJobs, "40001")

	for _, next := range []string{commitJobs, readJobs, "CLOSE batch; " + commitJobs} {
		c.do("BEGIN; DECLARE batch CURSOR FOR " + readJobs + " LIMIT 4")
		c.want("FETCH 2 batch", "1 2")
		c.want(next, "40001")
		c.do("ROLLBACK")
	}
	c.do("BEGIN; DECLARE batch CURSOR FOR " + readJobs + " LIMIT 4; FETCH 2 batch; INSERT INTO done VALUES (1)")
	c.want("FETCH ALL batch", "3 4")
	c.do(commitJobs + "; COMMIT")
	c.want(readJobs, "5 6")
	c.want("DECLARE held CURSOR WITH HOLD FOR "+readJobs, "0A000")
}

func memberThatLostALeaseCannotCommit(t *testing.T, c *client) {
	const read, commit = "SELECT DISTINCT partition FROM TOPIC jobs CONSUMER GROUP two", "COMMIT OFFSETS ON jobs CONSUMER GROUP two"
	c.do(`CREATE CONSUMER GROUP two ON jobs WITH (partitions = 2, lease = '1 ms', start = latest);
		INSERT INTO jobs SELECT i, i FROM generate_series(1, 20) i`)
	if got := c.rows(read); len(got) != 2 {
		t.Fatalf("the first member has the partitions %v", got)
	}
	other := connectToSchema(t, c.dsn)
	other.await("SELECT count(*) FROM nodedb_consumer_groups WHERE name = 'two' AND state = 'idle'", "2")
	other.do("COMMIT OFFSET PARTITION 1 AT '" + other.ask("SELECT max(position) FROM TOPIC jobs") + "' ON jobs CONSUMER GROUP two")
	c.want("BEGIN; INSERT INTO done VALUES (1); "+commit, "40001")
	c.want("COMMIT; SELECT count(*) FROM done", "0")
	c.want(read, "0") // The offset of the partition that it had kept has not moved either.
}

func membersShareThePartitions(t *testing.T, c *client) {
	const read = "SELECT partition, key, payload FROM TOPIC jobs CONSUMER GROUP four LIMIT 7"
	c.do(`CREATE CONSUMER GROUP four ON jobs WITH (partitions = 4, start = 'latest');
		INSERT INTO jobs SELECT i % 20, i FROM generate_series(100, 299) i`)
	members := []*client{c, connectToSchema(t, c.dsn), connectToSchema(t, c.dsn)}
	byKey, total := map[string][]string{}, 0
	for round := 0; total < 200 && round < 100; round++ {
		holders := map[string]int{}
		for i, m := range members {
			if i > 0 { // The first member has only a lease, and the others also have a lock.
				m.do("BEGIN")
			}
			for _, row := range m.rows(read) {
				if holder, held := holders[row[0]]; held && holder != i {
					t.Fatalf("members %d and %d both read partition %s", holder, i, row[0])
				}
				holders[row[0]], byKey[row[1]], total = i, append(byKey[row[1]], row[2]), total+1
			}
		}
		if round == 0 && len(holders) != len(members) {
			t.Errorf("with a backlog, the members hold the partitions %v", holders)
		}
		for _, m := range members {
			m.do("COMMIT OFFSETS ON jobs CONSUMER GROUP four; COMMIT")
		}
	}
	for key, payloads := range byKey {
		if len(slices.Compact(payloads)) != 10 || !slices.IsSorted(payloads) || total != 200 {
			t.Errorf("key %s has the payloads %v, of %d in all", key, payloads, total)
		}
	}
	c.want(read, "")
}

func offsetsGoBackOnlyByReset(t *testing.T, c *client) {
	const commitAt = "COMMIT OFFSET PARTITION $1 AT $2 ON jobs CONSUMER GROUP g"
	positions := strings.Fields(c.ask("SELECT position FROM TOPIC jobs"))
	for _, step := range [][3]string{
		{"0", positions[2], "COMMIT OFFSET"}, {"0", positions[2], "COMMIT OFFSET"}, {"0", positions[1], "22023"},
		{"0", "7fffffffffffffffff", "22023"}, {"0", "nonsense", "22023"}, {"1", positions[3], "22023"}, {"-1", positions[3], "22023"},
	} {
		if got := execWithParams(c, commitAt, step[0], step[1]); got != step[2] {
			t.Errorf("partition %s at %s gives %s, want %s", step[0], step[1], got, step[2])
		}
	}
	c.want(readJobs, "4 5 6")
	other := connectToSchema(t, c.dsn)
	other.do("ALTER CONSUMER GROUP g ON jobs RESET TO '" + positions[2] + "'")
	c.want(commitJobs, "40001") // The offset is the same as before, but the receipt is older than the reset.
	for _, step := range [][2]string{{"", "1 2 3 4 5 6"}, {"TO LATEST", ""}, {"TO '" + positions[4] + "'", "6"}} {
		c.do("ALTER CONSUMER GROUP g ON jobs RESET " + step[0])
		c.want(readJobs, step[1])
	}
	c.do("BEGIN; ALTER CONSUMER GROUP g ON jobs RESET; ROLLBACK")
	c.want(readJobs, "6")
	c.want("ALTER CONSUMER GROUP g ON jobs RESET TO '7fffffffffffffffff'", "22023")
	c.want("ALTER CONSUMER GROUP g ON jobs RESET TO SNAPSHOT", "42809")
	c.want(commitJobs+" RECEIPT 'nonsense'", "22023")
}

func readWaitsForEventsAndLeases(t *testing.T, c *client) {
	const state = "SELECT state, lag > '0', leased_until > now() FROM nodedb_consumer_groups WHERE schema = current_schema"
	other := connectToSchema(t, c.dsn)
	c.want(state, "idle t")
	c.want(readJobs+" LIMIT 4", "1 2 3 4")
	c.want(state, "leased t t")
	other.want(readJobs+" WAIT '1 ms'", "")
	for _, step := range [][2]string{{commitJobs, "5 6"}, {"PUBLISH TO jobs '7'", "7"}} {
		wait := other.start(readJobs + " LIMIT 10 WAIT '1 minute'")
		if c.do(step[0]); wait() != step[1] {
			t.Errorf("after %s, the waiting member does not get %s", step[0], step[1])
		}
		other.do(commitJobs)
	}
	c.want(state, "idle f")
	c.want("SET statement_timeout = 50; "+readJobs+" WAIT '1 minute'", "57014")
}

func routinesConsume(_ *testing.T, c *client) {
	c.do(`CREATE PROCEDURE drain(size int) LANGUAGE plpgsql AS $$
		DECLARE m record;
		BEGIN
			LOOP
				FOR m IN SELECT payload::int AS n FROM TOPIC jobs CONSUMER GROUP g LIMIT size LOOP
					BEGIN
						INSERT INTO done VALUES (m.n + 0 / (m.n - 3));
					EXCEPTION WHEN division_by_zero THEN
						INSERT INTO done VALUES (-m.n);
					END;
				END LOOP;
				EXIT WHEN NOT FOUND;
				COMMIT OFFSETS ON jobs CONSUMER GROUP g;
				COMMIT;
			END LOOP;
		END $$`)
	// A read inside a block that fails is undone, so the procedure still gets its events.
	c.do(`DO $$ BEGIN
		BEGIN PERFORM FROM TOPIC jobs CONSUMER GROUP g; RAISE 'no'; EXCEPTION WHEN raise_exception THEN END;
		PERFORM FROM TOPIC jobs CONSUMER GROUP g LIMIT 1;
		COMMIT OFFSETS ON jobs CONSUMER GROUP g;
	END $$`)
	c.do("CALL drain(2)")
	c.want("SELECT n FROM done ORDER BY n", "-3 2 4 5 6")
	c.want(readJobs, "")
}

func queriesThatCouldLoseEventsFail(_ *testing.T, c *client) {
	c.do("CREATE FUNCTION peek() RETURNS SETOF text LANGUAGE sql STABLE AS '" + readJobs + "'")
	for _, format := range []string{
		"%s ORDER BY 1", "%s OFFSET 1", "%s, done", "%s JOIN done ON true", "SELECT * FROM (%s) m LIMIT 1", "WITH m AS (%s) TABLE m",
		"%s UNION ALL SELECT ''", "SELECT EXISTS (%s)", "CREATE VIEW v AS %s", "SELECT * FROM peek() -- %s",
	} {
		c.want(fmt.Sprintf(format, readJobs), "0A000")
	}
	c.want(readJobs+" LIMIT -1", "2201W")
	c.want("BEGIN READ ONLY; "+readJobs, "25006")
	c.do("ROLLBACK; EXPLAIN " + readJobs)
	// LIMIT counts events, whatever the query makes of them.
	c.want("SELECT generate_series(1, 2) FROM TOPIC jobs CONSUMER GROUP g LIMIT 2", "1 2 1 2")
	c.want("SELECT sum(m.payload::int) FROM TOPIC jobs CONSUMER GROUP g m WHERE payload <> '2' LIMIT 3", "4")
	c.do(commitJobs)
	c.want(readJobs, "4 5 6")
}

func groupDefinitions(_ *testing.T, c *client) {
	c.want("CREATE CONSUMER GROUP g ON jobs", "42710")
	c.want("CREATE CONSUMER GROUP h ON done", "42704")
	for _, options := range []string{"partitions = 0", "partitions = 65", "start = 'soon'", "lease = '1 year'", "other = 1", "start = latest, snapshot"} {
		c.want("CREATE CONSUMER GROUP h ON jobs WITH ("+options+")", "22023")
	}
	c.want("ALTER CONSUMER GROUP g ON jobs SET (partitions = 2)", "0A000")
	c.do(readJobs + " LIMIT 5; " + commitJobs)
	c.do(`CREATE ROLE group_heir; GRANT SELECT ON jobs TO group_heir; CREATE CONSUMER GROUP IF NOT EXISTS g ON jobs;
		ALTER CONSUMER GROUP g ON jobs SET (lease = '5 s'); ALTER CONSUMER GROUP g ON jobs OWNER TO group_heir`)
	c.do("BEGIN; CREATE CONSUMER GROUP undone ON jobs; DROP CONSUMER GROUP g ON jobs; ROLLBACK")
	c.want("SHOW CONSUMER GROUPS ON jobs", "group_definitions jobs g group_heir 1 00:00:05")
	c.want(readJobs, "6")
	c.want("REVOKE ALL ON jobs FROM group_heir; DROP ROLE group_heir", "2BP01")
	c.do("DROP OWNED BY group_heir; DROP ROLE group_heir; DROP CONSUMER GROUP IF EXISTS g ON jobs")
	c.want(readJobs, "42704")
	c.do("CREATE CONSUMER GROUP g ON jobs WITH (partitions = 64)")
	c.want("SELECT count(*) FROM TOPIC jobs CONSUMER GROUP g", "6")
	c.do("DROP TOPIC jobs")
	c.want("SELECT count(*) FROM nodedb_consumer_groups WHERE schema = current_schema", "0")
	c.want("CHECK CATALOG", "")
}

func groupReadsAStreamAsItsOwner(_ *testing.T, c *client) {
	const read = "SELECT op, key->>'id' FROM CHANGES('feed') CONSUMER GROUP g"
	c.do(`CREATE TABLE notes (id int PRIMARY KEY, reader name); CREATE CHANGE STREAM feed ON notes;
		CREATE ROLE group_owner; CREATE ROLE group_member IN ROLE group_owner; CREATE ROLE group_stranger;
		GRANT SELECT ON notes TO PUBLIC; GRANT SELECT ON CHANGE STREAM feed TO group_owner, group_stranger;
		ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (reader = current_user)`)
	c.as("group_owner").do("CREATE CONSUMER GROUP g ON feed WITH (start = latest)")
	c.do("INSERT INTO notes VALUES (1, 'group_owner'), (2, 'group_member'), (3, 'group_stranger')")
	member, stranger := c.as("group_member"), c.as("group_stranger")
	for _, sql := range []string{
		read, "COMMIT OFFSET PARTITION 0 AT NULL ON feed CONSUMER GROUP g", "ALTER CONSUMER GROUP g ON feed RESET", "DROP CONSUMER GROUP g ON feed",
	} {
		stranger.want(sql, "42501")
	}
	stranger.want("SELECT count(*) FROM nodedb_consumer_groups", "0")
	c.want(read, "insert 1")
	c.do("COMMIT OFFSET PARTITION 0 AT NULL ON feed CONSUMER GROUP g") // It releases the lease.
	member.want(read, "insert 1")
	c.do("REVOKE SELECT ON CHANGE STREAM feed FROM group_owner")
	member.want(read, "42501")
	member.want("SELECT state FROM nodedb_consumer_groups", "denied")
}

func groupStartsWithASnapshot(t *testing.T, c *client) {
	const read = "SELECT op, after->>'id' FROM CHANGES('items') CONSUMER GROUP g LIMIT 4"
	c.do("CREATE TABLE item (id int PRIMARY KEY, v int); INSERT INTO item SELECT generate_series(1, 30)")
	c.do("CREATE CHANGE STREAM items ON item; CREATE CONSUMER GROUP g ON items WITH (snapshot = true, partitions = 3)")
	c.want("SELECT DISTINCT state FROM nodedb_consumer_groups WHERE source = 'items'", "snapshot")
	c.do("UPDATE item SET v = 1")
	c.do("ALTER TABLE item ADD w int")
	history := map[string]string{}
	for rows := c.rows(read); len(rows) > 0; rows = c.rows(read) {
		for _, row := range rows {
			history[row[1]] += row[0] + " "
		}
		c.do("COMMIT OFFSETS ON items CONSUMER GROUP g")
	}
	if got := history[""]; got != "schema schema schema " || len(history) != 31 {
		t.Errorf("the partitions got the markers %q, and there are %d other keys", got, len(history)-1)
	}
	for id, ops := range history {
		if id != "" && ops != "read update " {
			t.Errorf("row %s has the events %q", id, ops)
		}
	}
	c.do("ALTER CONSUMER GROUP g ON items RESET TO SNAPSHOT")
	c.want("SELECT op, count(*) FROM CHANGES('items') CONSUMER GROUP g GROUP BY op", "read 30")
}
