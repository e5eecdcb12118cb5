package rights

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"nodedb.internal/client"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/test/e2e/doors"
)

// searches are the rows of the matrix for searches. A row's document is the body of the HTTP request.
var searches = []request{
	{wire.Search, "", `{"text": "word"}`, granted},
	{wire.Search, "", `{"vector": [1, 0]}`, granted},
	{wire.Search, "", `{"text": "word", "vector": [1, 0], "limit": 1}`, granted},
}

// The hidden row is the best match of every search, so only a role that sees it may get it.
func TestSearches(t *testing.T) {
	s := matrix(t)
	admin := s.admin(t)
	admin.must(t, `
		CREATE EXTENSION vector;
		CREATE TABLE m.found (id int PRIMARY KEY, v text, body text, embedding vector(2));
		CREATE INDEX ON m.found USING search (body);
		CREATE INDEX ON m.found USING hnsw (embedding vector_l2_ops);
		ALTER TABLE m.found OWNER TO m_owner;
		ALTER TABLE m.found ENABLE ROW LEVEL SECURITY;
		CREATE POLICY everything ON m.found TO m_granted USING (true);
		CREATE POLICY open ON m.found TO m_policy USING (v = 'open');
		GRANT SELECT ON m.found TO m_granted, m_policy`)
	defer admin.must(t, "DROP TABLE m.found; DROP EXTENSION vector")
	admin.must(t, "INSERT INTO m.found VALUES (1, 'open', 'word and others', '[1,1]'), (2, 'secret', 'word word', '[1,0]')")
	for _, column := range columns {
		native, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, User: column.user, Password: password, ConnectTimeout: waitTimeout})
		if err != nil {
			t.Fatal(err)
		}
		defer native.Close()
		for _, r := range searches {
			check := func(way, state, told string) {
				what := column.user + " by " + way + ": search " + r.document
				checkAccess(t, what, column.is, r.must, state, told)
				if want := map[bool]string{false: "open", true: "secret"}[column.is >= unlimited]; column.is >= r.must && !strings.Contains(told, want) {
					t.Errorf("%s: got %s, want the row %q", what, told, want)
				}
			}
			state, told := s.http(t, loggedIn(column.user), "POST", "search/found?schema=m", r.document)
			check("http", state, told)
			state, told = s.http(t, loggedIn(column.user), "POST", "batch", `{"operations": [{"op": "search", "schema": "m", "collection": "found", "search": `+r.document+`}]}`)
			check("http batch", state, told)

			search := client.Search{Schema: "m"}
			if err := json.Unmarshal([]byte(r.document), &search); err != nil {
				t.Fatal(err)
			}
			hits, err := native.Search(bounded(t), "found", search)
			told = fmt.Sprint(err)
			for _, hit := range hits {
				told += string(hit.Document)
			}
			check("native", doors.State(err), told)
		}
	}
}
