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

// traversals are the rows of the matrix for graph operations. A row's document is the body of the HTTP request.
var traversals = []request{
	{wire.Neighbors, "", `{"source": ["first"], "hops": 2}`, granted},
	{wire.Path, "", `{"source": ["first"], "target": ["last"]}`, granted},
}

// The shortest path leads through the hidden vertex, so only a role that sees it may get that path.
func TestTraversals(t *testing.T) {
	s := matrix(t)
	admin := s.admin(t)
	admin.must(t, `
		SET ROLE m_owner;
		CREATE TABLE m.stops (name text PRIMARY KEY);
		CREATE TABLE m.rides (a text, b text, PRIMARY KEY (a, b));
		CREATE PROPERTY GRAPH m.lines VERTEX TABLES (m.stops) EDGE TABLES (m.rides SOURCE KEY (a) REFERENCES stops DESTINATION KEY (b) REFERENCES stops);
		ALTER TABLE m.stops ENABLE ROW LEVEL SECURITY;
		CREATE POLICY p ON m.stops USING (current_user <> 'm_policy' OR name <> 'secret');
		GRANT SELECT ON m.stops, m.rides, m.lines TO m_granted, m_policy;
		RESET ROLE`)
	defer admin.must(t, "DROP TABLE m.stops, m.rides CASCADE")
	admin.must(t, `INSERT INTO m.stops VALUES ('first'), ('secret'), ('open'), ('detour'), ('last');
		INSERT INTO m.rides VALUES ('first', 'secret'), ('secret', 'last'), ('first', 'open'), ('open', 'detour'), ('detour', 'last')`)
	for _, column := range columns {
		native, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, User: column.user, Password: password, ConnectTimeout: waitTimeout})
		if err != nil {
			t.Fatal(err)
		}
		defer native.Close()
		for _, r := range traversals {
			check := func(way, state, told string) {
				what := fmt.Sprintf("%s by %s: %s", column.user, way, r.verb)
				checkAccess(t, what, column.is, r.must, state, told)
				if want := map[bool]string{false: "detour", true: "secret"}[column.is >= unlimited]; column.is >= r.must && !strings.Contains(told, want) {
					t.Errorf("%s: got %s, want the vertex %q", what, told, want)
				}
			}
			route := map[wire.Verb]string{wire.Neighbors: "neighbors", wire.Path: "paths"}[r.verb]
			state, told := s.http(t, loggedIn(column.user), "POST", "graphs/lines/"+route+"?schema=m", r.document)
			check("http", state, told)
			state, told = s.http(t, loggedIn(column.user), "POST", "batch",
				fmt.Sprintf(`{"operations": [{"op": "%s", "schema": "m", "collection": "lines", "graph": %s}]}`, r.verb, r.document))
			check("http batch", state, told)

			q := client.Traversal{Schema: "m"}
			if err := json.Unmarshal([]byte(r.document), &q); err != nil {
				t.Fatal(err)
			}
			var found []client.Vertex
			if r.verb == wire.Path {
				found, err = native.ShortestPath(bounded(t), "lines", q)
			} else {
				found, _, err = native.Neighbors(bounded(t), "lines", q)
			}
			check("native", doors.State(err), fmt.Sprint(found, err))
		}
	}
}
