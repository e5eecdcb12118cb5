package graphs

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"nodedb.internal/client"
)

func TestNeighborsAndPathsOverHTTP(t *testing.T) {
	n := start(t)
	n.sql(t).do(social...)
	for _, c := range [][3]string{
		{"graphs/social/neighbors", `{"source": 3, "edge_label": "knows", "limit": 1}`, `200 {"vertices":[{"vertex_table":"people","vertex":1,"distance":1}],"next":"1"}`},
		{"graphs/social/neighbors", `{"source": 3, "edge_label": "knows", "cursor": "1"}`, `200 {"vertices":[{"vertex_table":"people","vertex":4,"distance":1}]}`},
		{"graphs/social/paths?schema=public", `{"source": "1", "target": ["no", 1], "source_table": "people", "target_table": "cities"}`,
			`200 {"vertices":[{"vertex_table":"people","vertex":1,"step":0,"cost":0},{"vertex_table":"cities","vertex":["no", 1],"step":1,"cost":1}]}`},
		{"graphs/social/paths", `{"source": 4, "target": 1, "edge_label": "knows"}`, `200 {"vertices":[]}`},
		{"batch", `{"operations": [{"op": "neighbors", "collection": "social", "graph": {"source": 1, "edge_label": "knows"}}]}`, `"vertices":[{"vertex_table":"people","vertex":2,"distance":1}]`},
		{"graphs/social/paths", `{"source": 1, "edge_label": "knows"}`, "22023"},
		{"graphs/social/paths", `{"source": "x", "target": 1, "edge_label": "knows"}`, "22P02"},
		{"graphs/social/neighbors", `{"source": 1, "edge_label": "knows'); DROP TABLE people; --\\"}`, "42704"},
		{"graphs/social/neighbors", `{"source": 1, "edge_label": "\u0000"}`, "22021"},
		{"graphs/social/neighbors", `{"source": 1, "cursor": "-1"}`, "22023"},
		{"graphs/people/neighbors", `{"source": 1}`, "42809"},
		{"graphs/nothing/neighbors", `{"source": 1}`, "404"},
	} {
		req, _ := http.NewRequestWithContext(bounded(t), "POST", "http://"+n.Addr("http")+"/v1/"+c[0], strings.NewReader(c[1]))
		req.SetBasicAuth(n.User(), password)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if got := fmt.Sprint(resp.StatusCode, " ", string(body)); !strings.Contains(got, c[2]) {
			t.Errorf("%s %s\ngot  %s\nwant %s", c[0], c[1], got, c[2])
		}
	}
}

func TestNeighborsAndPathsWithTheGoClient(t *testing.T) {
	n := start(t)
	n.sql(t).do(social...)
	conn, err := client.Connect(bounded(t), client.Config{Addrs: []string{n.Addr("native")}, User: n.User(), Password: password, ConnectTimeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var pages []string
	for q := (client.Traversal{Source: []string{"1"}, SourceTable: "people", Hops: 2, Limit: 2}); pages == nil || q.Cursor != ""; {
		var page []client.Vertex
		if page, q.Cursor, err = conn.Neighbors(bounded(t), "social", q); err != nil {
			t.Fatal(err)
		}
		pages = append(pages, fmt.Sprint(page))
	}
	if got, want := fmt.Sprint(pages), "[[{people [2] 1 0} {cities [no 1] 1 0}] [{people [3] 2 0}]]"; got != want {
		t.Errorf("got the neighbors %s, want %s", got, want)
	}
	path, err := conn.ShortestPath(bounded(t), "social", client.Traversal{Source: []string{"4"}, Target: []string{"2"}, EdgeLabel: "knows", Direction: "in", Weight: "since"})
	if got, want := fmt.Sprint(path, err), "[{people [4] 0 0} {people [3] 1 40} {people [2] 2 60}] <nil>"; got != want {
		t.Errorf("got the path %s, want %s", got, want)
	}
}
