package events

import (
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestInterleavings(t *testing.T) {
	length.Long(t)
	t.Parallel()
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"large messages are published atomically":  largeMessagesArePublishedAtomically,
		"a member that loses a race keeps no lock": memberThatLosesARaceKeepsNoLock,
		"a trim before a table joined is ignored":  trimBeforeATableJoinedIsIgnored,
	} {
		t.Run(name, func(t *testing.T) { test(t, connectToSchema(t, dsn)) })
	}
}

// The messages of these statements do not fit into one request to a shard.
func largeMessagesArePublishedAtomically(t *testing.T, c *client) {
	const insert = "INSERT INTO jobs (payload) VALUES (repeat('a', 1048576)), ('b'), "
	c.do("CREATE TOPIC jobs")
	if c.ask(insert+"(repeat('c', 2000000))") == "" {
		t.Error("a message above the size limit was accepted")
	}
	c.want("SELECT count(*) FROM TOPIC jobs", "0")
	c.do(insert + "('c')")
	c.want("SELECT string_agg(left(payload, 1), ''), count(DISTINCT committed_at) FROM TOPIC jobs", "abc 1")
}

// Two members find the partition free. The slow one tries to lock it only after the other has leased it.
func memberThatLosesARaceKeepsNoLock(t *testing.T, c *client) {
	const read = "SELECT op FROM CHANGES('s') CONSUMER GROUP g"
	c.do(`CREATE TABLE t (id int PRIMARY KEY); CREATE CHANGE STREAM s ON t; CREATE ROLE racing_member;
		GRANT SELECT ON t TO racing_member; GRANT SELECT ON CHANGE STREAM s TO racing_member;
		CREATE FUNCTION pause_first_reader() RETURNS bool LANGUAGE plpgsql AS $$
		BEGIN
			IF pg_try_advisory_xact_lock(7001) THEN PERFORM pg_advisory_xact_lock_shared(7002); END IF;
			RETURN true;
		END $$;
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY pause ON t USING (pause_first_reader())`)
	fast, slow := c.as("racing_member"), c.as("racing_member")
	fast.do("CREATE CONSUMER GROUP g ON s WITH (lease = '10 minutes')")
	c.do("INSERT INTO t VALUES (1)")
	c.do("SELECT pg_advisory_lock(7002)")
	slow.do("BEGIN")
	wait := slow.start(read)
	c.await("SELECT count(*) FROM pg_locks WHERE objid = 7002 AND NOT granted", "1")
	fast.want(read, "insert")
	if c.do("SELECT pg_advisory_unlock(7002)"); wait() != "" {
		t.Error("the slow member has read a leased partition")
	}
	fast.want("SET lock_timeout = '30s'; COMMIT OFFSETS ON s CONSUMER GROUP g", "")
}

func trimBeforeATableJoinedIsIgnored(_ *testing.T, c *client) {
	c.do(`CREATE TABLE kept (id int PRIMARY KEY); CREATE CHANGE STREAM s ON kept;
		CREATE TABLE trimmed (id int PRIMARY KEY); CREATE CHANGE STREAM brief ON trimmed WITH (retention = '1 second')`)
	c.do("INSERT INTO kept VALUES (1)")
	c.do("INSERT INTO trimmed VALUES (2)")
	c.await("SELECT pg_sleep(0.05), count(*) FROM CHANGES('brief')", "0")
	c.do("ALTER CHANGE STREAM s ADD TABLE trimmed")
	c.want("SELECT key->>'id' FROM CHANGES('s')", "1")
	c.do("CREATE CONSUMER GROUP g ON s")
	c.want("SELECT key->>'id' FROM CHANGES('s') CONSUMER GROUP g", "1")
}
