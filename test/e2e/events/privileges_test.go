package events

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestRolesWithoutPrivileges(t *testing.T) {
	length.Long(t)
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"own_all_objects": ownAllObjectsRunsNothingAsOthers, "filter_errors": filterErrorsHideValues, "audit": groupReadsAreAuditedByMember,
		"catalog_size": definitionsStaySmall, "denied_owner": deniedOwnerRunsNothing, "dropped_table": droppedTableStaysWithItsOwner,
		"long_offsets": longOffsetsMustBeEvents, "allow_list": allowListStaysHidden,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, connectToSchema(t, dsn))
		})
	}
}

// Each refused statement would let the member's own code run as a superuser.
func ownAllObjectsRunsNothingAsOthers(_ *testing.T, c *client) {
	c.do("CREATE ROLE heir IN ROLE pg_own_all_objects; CREATE TABLE t (id int PRIMARY KEY, at timestamptz); CREATE TOPIC news")
	c.do("CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'")
	c.do("CREATE SCHEDULE heirloom CRON '@yearly' AS SELECT 1")
	c.do("CREATE ALERT hot ON t WHEN count(*) > 0 EVERY '1 hour'")
	c.do("CREATE CONSUMER GROUP g ON news")
	heir := c.as("heir")
	for _, sql := range []string{
		"ALTER SCHEDULE heirloom AS ALTER ROLE heir SUPERUSER",
		"CREATE TRIGGER later AFTER INSERT ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION f()",
		"ALTER ALERT hot ON t WHEN count(*) > 1",
		"CREATE RETENTION POLICY p ON t (at) DROP AFTER '1 day'",
		"ALTER CONSUMER GROUP g ON news RESET TO LATEST",
		"SELECT payload FROM TOPIC news CONSUMER GROUP g",
	} {
		heir.want(sql, "42501")
	}
	heir.do("DROP SCHEDULE heirloom; DROP CONSUMER GROUP g ON news; DROP ALERT hot")
}

func filterErrorsHideValues(t *testing.T, c *client) {
	c.do("CREATE ROLE filter_reader; CREATE TABLE t (id int PRIMARY KEY, pin text)")
	c.do("CREATE CHANGE STREAM s ON t (id) WHERE (pin::int > 0)")
	c.do("GRANT SELECT (id) ON t TO filter_reader; GRANT SELECT ON CHANGE STREAM s TO filter_reader; INSERT INTO t VALUES (1, 'sesame')")
	for session, quotes := range map[*client]bool{c: true, c.as("filter_reader"): false} {
		if _, err := session.query("SELECT * FROM CHANGES('s')"); code(err) != "22P02" || strings.Contains(err.Error(), "sesame") != quotes {
			t.Errorf("got %v, want 22P02 that quotes the value only to the owner", err)
		}
	}
}

func groupReadsAreAuditedByMember(t *testing.T, c *client) {
	c.do("CREATE ROLE audited_team; CREATE ROLE audited_member IN ROLE audited_team; CREATE TABLE t (id int PRIMARY KEY)")
	c.do("CREATE CHANGE STREAM s ON t")
	c.do("GRANT SELECT ON t TO audited_team; GRANT SELECT ON CHANGE STREAM s TO audited_team; INSERT INTO t VALUES (1)")
	c.as("audited_team").do("CREATE CONSUMER GROUP g ON s")
	c.do("AUDIT ALL ON t")
	c.as("audited_member").want("SELECT op FROM CHANGES('s') CONSUMER GROUP g", "insert")
	var readers []string
	for _, entry := range c.rows("SHOW AUDIT LOG") {
		if user, actions := entry[2], entry[6]; actions == "select table audit.t" {
			readers = append(readers, user)
		}
	}
	if got := fmt.Sprint(readers); len(readers) == 0 || strings.Contains(got, "audited_team") {
		t.Errorf("the audit log names the readers %s, want audited_member", got)
	}
}

func deniedOwnerRunsNothing(_ *testing.T, c *client) {
	c.do("CREATE ROLE shut_out; CREATE TABLE t (id int)")
	c.do("CREATE ALERT hot ON t WHEN count(*) > 0 EVERY '100 ms'")
	c.do("GRANT SELECT ON t TO shut_out; ALTER ALERT hot OWNER TO shut_out")
	c.do("DENY USER shut_out")
	c.do("INSERT INTO t VALUES (1)")
	const state = "SELECT state, firing FROM nodedb_alerts WHERE schema = current_schema"
	c.await(state, "failing 0")
	c.do("ALLOW USER shut_out")
	c.await(state, "firing 1")
}

// Every process keeps the catalog in memory, and a role needs only SELECT on a topic to create groups.
func definitionsStaySmall(_ *testing.T, c *client) {
	c.do("CREATE TOPIC news; CREATE CONSUMER GROUP g ON news; PUBLISH TO news 'x'")
	position, padding := c.ask("SELECT position FROM TOPIC news"), strings.Repeat("ab", 40_000)
	c.want("ALTER CONSUMER GROUP g ON news RESET TO '"+position+padding+"'", "54000")
	c.do("SELECT set_config('search_path', '" + padding + "', false)")
	c.want("CREATE SCHEDULE padded CRON '@yearly' AS SELECT 1", "54000")
}

func droppedTableStaysWithItsOwner(_ *testing.T, c *client) {
	c.do("CREATE ROLE last_owner; CREATE TABLE t (id int PRIMARY KEY)")
	c.do("CREATE CHANGE STREAM s ON t")
	c.do("GRANT SELECT ON CHANGE STREAM s TO PUBLIC; ALTER TABLE t OWNER TO last_owner")
	c.do("INSERT INTO t VALUES (1)")
	c.do("DROP TABLE t")
	const read = "SELECT op FROM CHANGES('s')"
	c.as("last_owner").want(read, "insert drop")

	c.do("ALTER ROLE last_owner RENAME TO renamed_owner; CREATE ROLE last_owner")
	c.as("last_owner").want(read, "drop")
	c.as("renamed_owner").want(read, "insert drop")

	c.do("DROP ROLE last_owner, renamed_owner")
	c.do("CREATE ROLE last_owner; CREATE ROLE renamed_owner")
	c.as("last_owner").want(read, "drop")
	c.as("renamed_owner").want(read, "drop")
	c.want(read, "insert drop")
}

func longOffsetsMustBeEvents(t *testing.T, c *client) {
	const insert = "INSERT INTO t SELECT repeat('k', 40000) || i, i FROM generate_series(%d, %d) i"
	c.do("CREATE TABLE t (id text PRIMARY KEY, n int); " + fmt.Sprintf(insert, 1, 2))
	c.do("CREATE CHANGE STREAM s ON t")
	c.do("CREATE CONSUMER GROUP g ON s WITH (partitions = 1, snapshot = true)")
	c.do(fmt.Sprintf(insert, 3, 4))
	// No view shows a group's ID. It is the only one above the stream's OID for which an empty receipt is valid.
	const commitReceipt = "COMMIT OFFSETS ON s CONSUMER GROUP g RECEIPT '%d~%s'"
	groupID, _ := strconv.Atoi(c.ask("SELECT oid FROM nodedb_change_streams WHERE schema = current_schema"))
	for last := groupID + 1000; groupID < last && c.ask(fmt.Sprintf(commitReceipt, groupID, "AA")) != ""; {
		groupID++
	}
	offset := ""
	for n := 1; n <= 4; n++ { // The snapshot and the log each have two events.
		event := c.rows("SELECT position, after->>'n' FROM CHANGES('s') CONSUMER GROUP g LIMIT 1")[0]
		if event[1] != fmt.Sprint(n) {
			t.Fatalf("got row %s, want row %d", event[1], n)
		}
		commit := func(position string) string {
			if n%2 == 1 {
				return c.ask("COMMIT OFFSET PARTITION 0 AT '" + position + "' ON s CONSUMER GROUP g")
			}
			return c.ask(fmt.Sprintf(commitReceipt, groupID, encodeReceipt(offset, position)))
		}
		if got := commit(event[0] + "ab"); got != "54000" {
			t.Fatalf("committing a padded position of row %d returned %q, want 54000", n, got)
		}
		if got := commit(event[0]); got != "" {
			t.Fatalf("committing the position of row %d failed with %s", n, got)
		}
		offset = event[0]
	}
}

// encodeReceipt returns a receipt for the events of partition 0 between two positions.
func encodeReceipt(from, to string) string {
	b := []byte{0, 0} // the number of resets, and the partition
	for _, position := range []string{from, to} {
		raw, _ := hex.DecodeString(position)
		b = append(binary.AppendUvarint(b, uint64(len(raw))), raw...)
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

func allowListStaysHidden(t *testing.T, c *client) {
	url, _ := startUnlistedReceiver(t)
	c.do("CREATE ROLE curious")
	curious, option := c.as("curious"), "(webhook_url = '"+url+"')"
	curious.do("CREATE TOPIC news; CREATE CONSUMER GROUP g ON news")
	curious.want("CREATE TOPIC jobs WITH "+option, "42501")
	curious.want("CREATE CONSUMER GROUP h ON news WITH "+option, "42501")
	curious.want("ALTER CONSUMER GROUP g ON news SET "+option, "42501")
	if len(curious.notices) > 0 {
		t.Errorf("a role that cannot define webhooks got the notices %q", curious.notices)
	}
}
