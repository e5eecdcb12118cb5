package rights

import (
	"slices"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/redisdiff"
)

// keyClient is a user's connection to the Redis listener.
type keyClient struct {
	*redisdiff.Conn
	t *testing.T
}

func (s *server) redis(t *testing.T, first ...[]string) keyClient {
	t.Helper()
	c, err := redisdiff.Dial(s.addr("resp"), first...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return keyClient{c, t}
}

func as(user string) []string { return []string{"AUTH", user, password} }

// ask sends semicolon-separated commands and returns their replies on one line.
func (c keyClient) ask(commands string) string {
	var all [][]string
	for one := range strings.SplitSeq(commands, ";") {
		all = append(all, strings.Fields(one))
	}
	b, err := c.Do(false, all)
	if err != nil {
		return "closed"
	}
	return strings.Join(strings.Fields(string(b)), " ")
}

func (c keyClient) want(commands, part string) {
	c.t.Helper()
	if got := c.ask(commands); !strings.Contains(got, part) {
		c.t.Errorf("%s: got %s, want %s", commands, got, part)
	}
}

// Each user lacks one privilege, and exactly the commands that need it are rejected.
func TestMatrixOfKeyspaces(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, "CREATE SCHEMA ks; GRANT USAGE ON SCHEMA ks TO PUBLIC; CREATE COLLECTION ks.k TYPE KEYSPACE")
	needs := map[string]string{
		"GET a": "select", "SCAN 0": "select", "WATCH a;UNWATCH": "select", "SET a 1": "insert update", "EXPIRE a 100": "update",
		"DEL a": "delete", "RPOP l": "select delete", "BRPOP l 0.001": "select delete", "FLUSHDB": "truncate", "SCRIPT FLUSH": "truncate",
		"PUBLISH c m": "insert", "PING": "",
	}
	for _, lacks := range []string{"select", "insert", "update", "delete", "truncate", "all"} {
		user := "ks_no_" + lacks
		admin.must(t, "CREATE USER "+user+" PASSWORD '"+password+"'; GRANT ALL ON ks.k TO "+user+"; REVOKE "+lacks+" ON ks.k FROM "+user)
		c := s.redis(t, as(user), []string{"SELECT", "ks.k"})
		for command, need := range needs {
			refused := slices.Contains(strings.Fields(need), lacks) || lacks == "all" && need != ""
			if got := c.ask(command); strings.HasPrefix(got, "-NOPERM") != refused {
				t.Errorf("%s: %s: %s", user, command, got)
			}
			if name, _, _ := strings.Cut(command, " "); name != "WATCH" && name != "SCRIPT" && lacks != "all" {
				if got := c.ask("MULTI;" + command + ";EXEC"); strings.Contains(got, "-EXECABORT") != refused {
					t.Errorf("%s: %s within MULTI: %s", user, command, got)
				}
			}
		}
	}
	c := s.redis(t, as("ks_no_delete"), []string{"SELECT", "ks.k"})
	c.want("ACL GETUSER ks_no_delete", " -del ")
	c.want("CONFIG SET notify-keyspace-events KEA", "-NOPERM")
	c.want("SELECT 15;GET a", "-NOPERM")
	c.want("CLIENT KILL USER ks_no_select", ":0")
	admin.must(t, "REVOKE USAGE ON SCHEMA ks FROM PUBLIC")
	c.want("SELECT ks.k", "-NOPERM")
}

func TestWhoHearsMessages(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, `CREATE SCHEMA heard; GRANT USAGE ON SCHEMA heard TO PUBLIC; CREATE USER hearer PASSWORD '`+password+`';
		CREATE COLLECTION heard.open TYPE KEYSPACE; CREATE COLLECTION heard.closed TYPE KEYSPACE; GRANT SELECT ON heard.open TO hearer`)
	root, hearer := s.redis(t, as(embedded.User)), s.redis(t, as("hearer"), []string{"SUBSCRIBE", "c"})
	hears := func(want string) {
		t.Helper()
		if got, err := hearer.Next(); !strings.Contains(string(got), want) {
			t.Errorf("got %q, %v, want %s", got, err, want)
		}
	}
	// A subscriber is not disconnected because its pattern is slow to match a channel that it may
	// not see.
	hearer.want("PSUBSCRIBE a*["+strings.Repeat("z", 900)+"]", "psubscribe")
	root.ask("SELECT heard.closed;PUBLISH " + strings.Repeat("a", 100) + " secret")
	root.ask("SELECT heard.closed;PUBLISH c secret;SELECT heard.open;PUBLISH c first")
	hears("first")
	admin.must(t, "REVOKE SELECT ON heard.open FROM hearer; GRANT SELECT ON heard.closed TO hearer")
	root.ask("PUBLISH c secret;SELECT heard.closed;PUBLISH c second")
	hears("second")
	admin.must(t, "DENY USER hearer")
	if got, err := hearer.Next(); err == nil {
		t.Errorf("one who is denied got %q", got)
	}
	s.redis(t).want("AUTH hearer "+password, "-NOAUTH")
}

func TestKeysAtTheDoorForRedis(t *testing.T) {
	s := shared(t)
	admin := s.admin(t)
	admin.must(t, "CREATE ROLE cacher LOGIN")
	rows, err := admin.Query(bounded(t), "CREATE API KEY cache ROLE cacher")
	if err != nil {
		t.Fatal(err)
	}
	key, c := rows[0][1].(string), s.redis(t)
	for _, login := range []string{"AUTH " + key, "AUTH cacher " + key, "AUTH key.cache " + key, "HELLO 2 AUTH default " + key} {
		c.want("RESET;"+login+";ACL WHOAMI", "$6 cacher")
	}
	admin.must(t, "DROP API KEY cache")
	c.want("PING", "closed")
}

// Clients send AUTH and then HELLO with AUTH, and pools log in again to renew a token.
func TestWhoLogsInAgainIsOneConnection(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, "CREATE USER again PASSWORD '"+password+"' CONNECTION LIMIT 1")
	c := s.redis(t, as("again"))
	c.want("AUTH again "+password, "+OK")
	c.want("HELLO 2 AUTH again "+password, "standalone")
	s.redis(t).want("AUTH again "+password, "too many connections")
	c.want("AUTH "+password, "+OK")
	s.redis(t).want("AUTH again "+password, "+OK")
}
