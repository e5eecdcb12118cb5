package keyspaces

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func TestSQLAndCommands(t *testing.T) {
	n := start(t)
	stories := map[string]func(*testing.T, node, session, client){
		"reads": reads, "writes": writes, "conflicts": conflicts, "refusals": refusals, "transactions": transactions,
		"locks": locks, "contention": contention, "waiters": waiters, "large": large, "privileges": privileges, "definitions": definitions,
	}
	for name, story := range stories {
		for _, how := range []string{"", "spread"} {
			t.Run(strings.TrimSpace(name+" "+how), func(t *testing.T) {
				s := n.sql(t)
				s.do("CREATE COLLECTION k TYPE KEYSPACE " + how)
				defer s.do("ROLLBACK", "RESET ROLE", "DROP COLLECTION IF EXISTS k, other CASCADE", "DROP TABLE IF EXISTS t")
				story(t, n, s, n.redis(t, "k"))
			})
		}
	}
}

func reads(_ *testing.T, _ node, s session, c client) {
	fill(c)
	s.want(`SELECT key, kind, value, expires FROM k WHERE kind = 'string' ORDER BY key`,
		`|string|\x656d7074792d6b6579|; \x5c783631|string|\x6c6f6f6b732d636f646564|; \xff00|string|\x0001|; empty|string|\x|; `+
			`s|string|\x68656c6c6f|; soon|string|\x31|2100-01-01 00:00:00.123+00`)
	s.want(`SELECT kind, value, items FROM k WHERE key IN ('l', 'set', 'h', 'none') ORDER BY key`,
		`hash||{"f": "v", "\\x00": "\\xff"}; list||["b", "a", "b", "\\xfe"]; set||["10", "x", "y"]`)
	s.want(`SELECT items - 'big', (items->'big')::float8 FROM k WHERE key = 'z'`, `{"a": 0.1, "low": "-inf", "high": "inf"}|1e+300`)
	s.want(`SELECT items->'entries', items->>'max_deleted_id', jsonb_array_length(items#>'{groups,readers,pending}') FROM k WHERE key = 'x'`,
		`[{"id": "2-0", "fields": ["\\xff", "2"]}, {"id": "3-0", "fields": ["g", "3"]}]|1-1|2`)
	s.want(`SELECT key FROM k WHERE key = ANY (ARRAY['\x73', '\xff00', '\xFF00', '\xg', NULL, '']) ORDER BY 1`, `; \xff00`)
	s.want(`SELECT kind, count(*) FROM k GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 2`, `string|6; stream|2`)
	s.want(`SELECT min(key), max(key), count(*) FROM k WHERE key > 's' AND key LIKE 's%'`, `set|soon|2`)
	s.do(`CREATE TABLE t (name text PRIMARY KEY)`, `INSERT INTO t VALUES ('l'), ('s'), ('none')`, `ANALYZE`)
	s.want(`SELECT name, kind FROM t LEFT JOIN k ON key = name ORDER BY 1`, `l|list; none|; s|string`)
	s.want(`SELECT name, (SELECT kind FROM k WHERE key = name) FROM t ORDER BY 1`, `l|list; none|; s|string`)
	s.want(`SELECT count(*) FROM k WHERE key IN (SELECT name FROM t) OR false`, `2`)
	s.want(`SELECT count(*) FROM k a JOIN k b USING (key)`, `12`)
	c.do("PEXPIREAT s 1")
	s.want(`SELECT count(*) FROM k WHERE key = 's' OR value = 'hello'`, `0`)
}

func writes(t *testing.T, n node, s session, c client) {
	fill(c)
	s.do(`CREATE COLLECTION other TYPE KEYSPACE SPREAD`)
	s.want(`INSERT INTO other SELECT * FROM k`, "INSERT 0 12")
	wantSameKeys(n.redis(t, "other"), c)
	s.want(`DELETE FROM other o USING k WHERE k.key = o.key AND k.kind = 'zset' RETURNING o.key, k.kind`, "z|zset")
	s.want(`DELETE FROM other`, "DELETE 11")

	s.want(`INSERT INTO k (key, value) VALUES ('a', 'one') RETURNING *`, `a|string|\x6f6e65||`)
	s.want(`INSERT INTO k (key, kind, items) VALUES ('b', 'set', '[2, "1", 2]'), ('c', 'stream', '{"entries": [{"id": "5-1", "fields": ["n", 1]}]}')
		RETURNING kind, items->0`, `set|"1"; stream|`)
	c.want("APPEND a !", "4")
	c.want("XADD c 5-* n 2", "5-2")
	s.want(`UPDATE k SET value = value || '?' WHERE key = 'a' RETURNING encode(value, 'escape')`, "one!?")
	s.want(`UPDATE k SET items = items || '"z"' WHERE kind IN ('list', 'set') AND key <> 'b'`, "UPDATE 2")
	c.want("LINDEX l -1", "z")
	s.want(`UPDATE k SET kind = 'hash', value = NULL, items = '{"n": 1}' WHERE key = 'a'`, "UPDATE 1")
	c.want("HINCRBY a n 1", "2")

	c.do("HSET ordered second 1 a 2")
	s.want(`UPDATE k SET expires = '2100-01-01' WHERE key LIKE 'ord%' RETURNING kind, items->>'a'`, "hash|2")
	c.want("HKEYS ordered", "[second a]")
	c.want("EXPIRETIME ordered", "4102444800")
	s.want(`UPDATE k SET expires = NULL WHERE expires IS NOT NULL`, "UPDATE 2")
	c.want("TTL soon", "-1")
	s.want(`UPDATE k SET expires = '-infinity' WHERE key = 's'`, "UPDATE 1")
	c.want("GET s", null)
	s.want(`INSERT INTO k (key, value) VALUES ('s', 'again')`, "INSERT 0 1")

	s.do(`CREATE TABLE t (name text, held jsonb)`)
	s.want(`WITH gone AS (DELETE FROM k WHERE key IN ('b', 'none') RETURNING key, items) INSERT INTO t SELECT * FROM gone RETURNING *`, `b|["1", "2"]`)
	s.want(`UPDATE k SET value = 'joined' FROM t WHERE key = 's' RETURNING name`, "b")
	c.want("MGET b s", "[<nil> joined]")
	if _, err := s.conn.CopyFrom(t.Context(), strings.NewReader("p\t1\nq\t2\np\t3\n"), `COPY k (key, value) FROM STDIN`); err == nil {
		t.Error("COPY takes a key twice")
	}
	c.want("EXISTS p q", "0")
	s.want(`TRUNCATE k`, "TRUNCATE TABLE")
	c.want("DBSIZE", "0")
}

func conflicts(_ *testing.T, _ node, s session, c client) {
	c.do("SET a 1", "RPUSH l x")
	s.want(`INSERT INTO k (key, value) VALUES ('new', ''), ('a', '2')`, "23505")
	s.want(`INSERT INTO k (key, value) VALUES ('b', '1'), ('a', '2'), ('b', '3') ON CONFLICT DO NOTHING RETURNING key`, "b")
	c.want("MGET new a b", "[<nil> 1 1]")
	s.want(`UPSERT INTO k (key, value) VALUES ('a', '4'), ('c', '5'), ('c', '6')`, "INSERT 0 3")
	c.want("MGET a c", "[4 6]")
	const push = `INSERT INTO k (key, kind, items) VALUES ('l', 'list', '["y"]'), ('m', 'list', '["y"]'), ('a', 'list', '["y"]')
		ON CONFLICT (key) DO UPDATE SET items = k.items || excluded.items WHERE k.kind = 'list'`
	s.want(push, "INSERT 0 2")
	c.want("LRANGE l 0 -1", "[x y]")
	s.want(`INSERT INTO k (key, value) VALUES ('d', ''), ('d', '') ON CONFLICT (key) DO UPDATE SET value = ''`, "21000")
}

func refusals(_ *testing.T, _ node, s session, _ client) {
	for _, row := range []string{
		`NULL, NULL, NULL`, `NULL, NULL, '[1]'`, `'string', '', '[1]'`, `'list', '', '[1]'`, `'queue', NULL, '[1]'`, `'list', NULL, '[]'`,
		`'list', NULL, '{"a": 1}'`, `'set', NULL, '[[1]]'`, `'hash', NULL, '{"a": null}'`, `'zset', NULL, '{"a": "NaN"}'`,
		`'zset', NULL, '{"a": 1e400}'`, `'stream', NULL, '[]'`, `'stream', NULL, '{"entry": []}'`, `'stream', NULL, '{"entries": [7]}'`,
		`'stream', NULL, '{"entries": [{"id": "1-0", "fields": ["f"]}]}'`,
		`'stream', NULL, '{"entries": [{"id": "2-0", "fields": [1, 1]}], "last_id": "1-0"}'`,
		`'stream', NULL, '{"groups": {"g": {"pending": [{"id": "1-0", "consumer": "nobody"}]}}}'`,
	} {
		s.want(`INSERT INTO k VALUES ('a', `+row+`)`, "22023")
	}
	s.want(`INSERT INTO k (key, value) VALUES (NULL, '')`, "23502")
	s.want(`INSERT INTO k (key, value) VALUES ('\x61', '')`, "22P02")
	s.want(`INSERT INTO k (key, value) VALUES (repeat('k', 70000), '')`, "54000")
	s.want(`ALTER COLLECTION k SET (events = 'Q')`, "22023")
	s.do(`CREATE TABLE t (name text)`)
	const columns = `key text, kind text, value bytea, items jsonb, expires timestamptz`
	for _, statement := range []string{
		`UPDATE k SET key = 'b'`, `SELECT * FROM k FOR UPDATE NOWAIT`, `SELECT * FROM k WHERE key = 'a' FOR UPDATE SKIP LOCKED`,
		`SELECT * FROM k AS OF SYSTEM TIME '-1ms'`, `MERGE INTO k USING t ON key = name WHEN MATCHED THEN DELETE`, `SELECT 1; TRUNCATE k`,
		`ALTER TABLE k ADD n int`, `ALTER TABLE k DROP items`, `ALTER TABLE k RENAME kind TO type`, `ALTER TABLE k ALTER value SET DEFAULT ''`,
		`ALTER TABLE k ALTER value SET NOT NULL`, `ALTER TABLE k ADD CHECK (key <> '')`, `ALTER TABLE k DROP CONSTRAINT k_pkey`,
		`CREATE INDEX ON k (kind)`, `ALTER TABLE t ADD FOREIGN KEY (name) REFERENCES k`, `ALTER TABLE k ENABLE ROW LEVEL SECURITY`,
		`CREATE POLICY p ON k USING (true)`, `GRANT SELECT (key) ON k TO PUBLIC`, `AUDIT ALL ON k`, `CREATE COLLECTION pg_temp.other TYPE KEYSPACE`,
		`CREATE COLLECTION other TYPE KEYSPACE (key text PRIMARY KEY)`,
		`CREATE TABLE other (` + columns + `, more int, CONSTRAINT nodedb_keyspace CHECK (key IS NOT NULL))`,
		`CREATE TABLE other (` + columns + ` DEFAULT now(), CONSTRAINT nodedb_keyspace CHECK (key IS NOT NULL))`,
	} {
		s.want(statement, "0A000")
	}
}

func transactions(t *testing.T, n node, s session, c client) {
	c.do("SET a 1", "SET b 2")
	other := n.sql(t)
	const all = `SELECT string_agg(key || encode(value, 'escape'), ' ' ORDER BY key), (SELECT count(*) FROM t) FROM k`
	s.do(`CREATE TABLE t (n int)`)
	for _, end := range []string{"ROLLBACK", "COMMIT"} {
		s.do(`BEGIN`, `INSERT INTO t VALUES (1)`, `INSERT INTO k (key, value) VALUES ('c', '3')`, `DELETE FROM k WHERE value = '1'`,
			`UPDATE k SET value = value || '0'`, `SAVEPOINT p`, `DELETE FROM k WHERE key = 'b'`, `UPSERT INTO k (key, value) VALUES ('c', '')`, `ROLLBACK TO p`)
		s.want(all, "b20 c30|1")
		s.want(`SELECT key FROM k WHERE key IN ('a', 'c')`, "c")
		other.want(all, "a1 b2|0")
		s.do(end)
	}
	other.want(all, "b20 c30|1")
	c.want("MGET a b c", "[<nil> 20 30]")
	s.want(`BEGIN; INSERT INTO k SELECT key || '+', kind, value FROM k; INSERT INTO k SELECT key || '-', kind, value FROM k; COMMIT; SELECT count(*) FROM k`, "8")
}

func locks(t *testing.T, n node, s session, c client) {
	other := n.sql(t)
	c.do("SET n 1")
	s.do(`BEGIN`, `SELECT * FROM k WHERE value = '1' FOR UPDATE`)
	incremented := n.startBlocked(t, func() string { return c.ask("INCR n") })
	n.redis(t, "k").want("INCR free", "1")
	s.do(`UPDATE k SET value = '10' WHERE key = 'n'`, `COMMIT`)
	if got := incremented(); got != "11" {
		t.Errorf("INCR behind a transaction: got %s, want 11", got)
	}

	// A statement that has waited for a lock re-evaluates its condition on the key's current value.
	s.do(`BEGIN`, `UPDATE k SET value = '12' WHERE key = 'n'`)
	deleted := n.startBlocked(t, func() string { tag, _ := other.ask(`DELETE FROM k WHERE value = '11'`); return tag })
	s.do(`COMMIT`)
	if got := deleted(); got != "DELETE 0" {
		t.Errorf("got %s, want DELETE 0", got)
	}
}

// No update is lost when SQL statements and Redis commands contend for a key.
func contention(t *testing.T, n node, s session, c client) {
	const rounds, plus = 25, `(encode(k.value, 'escape')::int + 1)::text::bytea`
	c.do("SET n 0")
	var wg sync.WaitGroup
	for _, text := range []string{
		`UPDATE k SET value = ` + plus + ` WHERE key = 'n'`, `UPDATE k SET value = ` + plus + ` WHERE kind = 'string'`,
		`INSERT INTO k (key, value) VALUES ('n', '') ON CONFLICT (key) DO UPDATE SET value = ` + plus,
	} {
		s, c := n.sql(t), n.redis(t, "k")
		wg.Go(func() {
			for range rounds {
				s.want(text+` RETURNING key`, "n")
			}
		})
		wg.Go(func() {
			for range rounds {
				c.ask("INCR n")
			}
		})
	}
	wg.Wait()
	s.want(`SELECT encode(value, 'escape') FROM k`, strconv.Itoa(6*rounds))
}

func waiters(t *testing.T, n node, s session, c client) {
	popped := later(func() string { return c.ask("BLPOP jobs 0") })
	for other := n.redis(t, "k"); !strings.Contains(other.ask("INFO clients"), "blocked_clients:1"); {
	}
	s.do(`INSERT INTO k (key, kind, items) VALUES ('jobs', 'list', '["first", "second"]')`)
	if got := popped(); got != "[jobs first]" {
		t.Errorf("BLPOP: got %s", got)
	}
	c.do("WATCH jobs")
	s.do(`UPDATE k SET items = '["third"]'`)
	c.do("MULTI", "LPOP jobs")
	c.want("EXEC", null)
	c.want("LPOP jobs", "third")
}

func large(_ *testing.T, _ node, s session, c client) {
	s.want(`INSERT INTO k (key, value) SELECT 'n' || i, '' FROM generate_series(1, 5000) i`, "INSERT 0 5000")
	s.do(`INSERT INTO k (key, value) VALUES ('long', repeat('0123456789', 500000)::bytea)`,
		`INSERT INTO k (key, kind, items) SELECT 'wide', 'list', jsonb_agg(lpad(i::text, 1000) ORDER BY i) FROM generate_series(1, 3000) i`)
	c.want("GETRANGE long 4999995 -1", "56789")
	c.want("RPUSH wide last", "3001")
	s.want(`SELECT count(*), sum(length(value)), max(items->>3000), max(trim(items->>1500)) FROM k`, "5002|5000000|last|1501")
	s.want(`UPDATE k SET expires = 'infinity'`, "UPDATE 5002")
	s.want(`SELECT expires, jsonb_array_length(items) FROM k WHERE key = 'wide'`, "infinity|3001")
	s.want(`DELETE FROM k WHERE key <> 'n7'`, "DELETE 5001")
	c.want("KEYS *", "[n7]")
}

func privileges(_ *testing.T, _ node, s session, c client) {
	c.do("SET a 1")
	statements := map[string][2]string{
		"SELECT": {`SELECT count(*) > 0 FROM k`, "t"}, "INSERT": {`INSERT INTO k (key, value) VALUES ('a', '') ON CONFLICT DO NOTHING`, "INSERT 0 0"},
		"UPDATE": {`UPDATE k SET value = '2'`, "UPDATE 1"}, "DELETE": {`DELETE FROM k`, "DELETE 1"},
	}
	s.do(`CREATE ROLE ada`)
	for _, granted := range []string{"SELECT", "INSERT", "UPDATE", "DELETE"} {
		s.do(`REVOKE ALL ON k FROM ada`, `GRANT `+granted+` ON k TO ada`, `SET ROLE ada`)
		for needs, statement := range statements {
			s.want(statement[0], map[bool]string{true: statement[1], false: "42501"}[needs == granted])
		}
		s.want(`UPSERT INTO k (key, value) VALUES ('a', '')`, "42501")
		s.want(`DELETE FROM k RETURNING value`, "42501")
		s.want(`ALTER COLLECTION k SET (events = 'KA')`, "42501")
		s.do(`RESET ROLE`)
	}
	s.do(`ALTER COLLECTION k OWNER TO ada`, `DROP OWNED BY ada`, `DROP ROLE ada`)
}

func definitions(t *testing.T, n node, s session, c client) {
	c.do("SET a 1")
	s.do(`CREATE COLLECTION IF NOT EXISTS k TYPE KEYSPACE`, `ALTER COLLECTION k SET (events = 'KEA')`, `COMMENT ON TABLE k IS 'keys'`,
		`CREATE VIEW strings AS SELECT key, value FROM k WHERE value < '5' WITH CHECK OPTION`, `ALTER COLLECTION k RENAME TO other`, `VACUUM ANALYZE other`)
	n.redis(t, "other").want("CONFIG GET notify-keyspace-events", "[notify-keyspace-events AKE]")
	s.want(`UPDATE strings SET value = '2' RETURNING key`, "a")
	s.want(`UPDATE strings SET value = '7'`, "44000")
	s.want(`INSERT INTO strings VALUES ('a', '1') ON CONFLICT (key) DO UPDATE SET value = '7'`, "44000")
	s.want(`SELECT pg_total_relation_size(oid) >= 0, obj_description(oid), (SELECT count(*) FROM pg_stats) FROM pg_class WHERE relname = 'other'`, "t|keys|0")
	if got := s.do(`SHOW COLLECTIONS`); !strings.Contains(got, "other|keyspace") {
		t.Errorf("SHOW COLLECTIONS: got %s", got)
	}
	r, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+n.Addr("http")+"/v1/collections/other/a", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.SetBasicAuth(n.User(), n.Password())
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if body, _ := io.ReadAll(answer.Body); !strings.Contains(string(body), "not supported on keyspace") {
		t.Errorf("a document of a keyspace: got %s", body)
	}
	s.do(`DESCRIBE other`, `EXPLAIN ANALYZE DELETE FROM other WHERE kind = 'list'`)
	s.want(`BEGIN; CREATE COLLECTION k TYPE KEYSPACE; INSERT INTO k SELECT * FROM other; COMMIT; SELECT value FROM k`, `\x32`)
}
