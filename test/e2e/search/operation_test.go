package search

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"

	"nodedb.internal/client"
)

func TestSearchOperation(t *testing.T) {
	n := start(t)
	n.sql(t).do("CREATE EXTENSION vector", `CREATE TABLE notes (id int PRIMARY KEY, title text, body text, year int, tags text[], embedding vector(2))`,
		`INSERT INTO notes VALUES (1, 'Raft', 'raft raft', 2014, '{a}', '[1,0]'), (2, 'Paxos', 'older than raft by far', 1998, '{a,b}', '[9,1]'),
			(3, 'Trees', 'leaves', NULL, '{}', '[0,1]'), (4, 'Boats', 'a raft floats on a river of water', 2020, NULL, NULL)`,
		"CREATE INDEX ON notes USING search (title, body)", "CREATE INDEX ON notes USING hnsw (embedding vector_l2_ops)",
		`CREATE TABLE "no key" (a halfvec(2), b vector(2), "x""y" text)`, `INSERT INTO "no key" VALUES ('[1,1]', '[1,1]', 'z')`)
	native, err := client.Connect(bounded(t), client.Config{Addrs: []string{n.Addr("native")}, User: n.User(), Password: password})
	if err != nil {
		t.Fatal(err)
	}
	defer native.Close()

	type object = map[string]any
	body, near := []string{"body"}, []float32{1, 0}
	for _, c := range []struct {
		table  string
		search client.Search
		want   string // the keys or a SQLSTATE
	}{
		{"notes", client.Search{Text: "raft", TextColumns: body}, "[1][2][4]"},
		{"notes", client.Search{Text: "paxos"}, "[2]"},
		{"notes", client.Search{Text: "'); DROP TABLE notes; --"}, ""},
		{"notes", client.Search{Vector: near}, "[1][3][2]"},
		{"notes", client.Search{Vector: near, Metric: "cosine", Limit: 2}, "[1][2]"},
		{"notes", client.Search{Vector: near, Metric: "inner_product", Limit: 1}, "[2]"},
		{"notes", client.Search{Text: "leaves", Vector: near, Limit: 2}, "[3][1]"},
		{"notes", client.Search{Text: "raft", TextColumns: body, Filter: object{"year": object{"gte": 2000, "lt": 2020}}}, "[1]"},
		{"notes", client.Search{Vector: near, Filter: object{"year": nil}}, "[3]"},
		{"notes", client.Search{Vector: near, Filter: object{"year": object{"ne": 2014}}}, "[3][2]"},
		{"notes", client.Search{Vector: near, Filter: object{"title": object{"in": []string{"Raft", "Paxos"}}, "tags": object{"contains": []string{"b"}}}}, "[2]"},
		{"no key", client.Search{Vector: near, VectorColumn: "a", Filter: object{`x"y`: "z"}}, "[]"},
		{"no key", client.Search{Vector: near}, "22023"},
		{"no key", client.Search{Text: "z"}, "55000"},
		{"notes", client.Search{}, "22023"},
		{"notes", client.Search{Text: "a", Limit: 1001}, "22023"},
		{"notes", client.Search{Text: "a\x00"}, "22021"},
		{"notes", client.Search{Text: "a", Fields: []string{"nothing"}}, "42703"},
		{"notes", client.Search{Text: "a", Filter: object{"year": object{"like": 1}}}, "22023"},
		{"notes", client.Search{Text: "a", Filter: object{"year": "soon"}}, "22P02"},
		{"notes", client.Search{Vector: near[:1]}, "22000"},
		{"notes", client.Search{Vector: []float32{0, float32(math.NaN())}}, "22000"},
		{"notes", client.Search{Vector: near, Metric: "nothing"}, "22023"},
		{"notes", client.Search{Vector: near, VectorColumn: "body"}, "42804"},
		{"nothing", client.Search{Text: "a"}, "42P01"},
	} {
		hits, err := native.Search(bounded(t), c.table, c.search)
		got := ""
		for _, hit := range hits {
			got += fmt.Sprint(hit.Key)
		}
		if e, ok := errors.AsType[*client.Error](err); ok {
			got = e.SQLState
		}
		if got != c.want {
			t.Errorf("%s, %+v: got %s (%v), want %s", c.table, c.search, got, err, c.want)
		}
	}
	hits, err := native.Search(bounded(t), "notes", client.Search{Text: "river", Vector: near, Filter: object{"id": 4}, Fields: []string{"title"}})
	if len(hits) != 1 || hits[0].Score <= 0 || !math.IsNaN(hits[0].Distance) || string(hits[0].Document) != `{"title":"Boats"}` {
		t.Errorf("a row without a vector: got %+v, %v", hits, err)
	}

	for request, want := range map[string]string{
		`{"vector": [0, 3], "limit": 1}`:                      `{"hits":[{"key":["3"],"distance":2,"document":{"id":3,"title":"Trees","body":"leaves","year":null,"tags":[]}}]}`,
		`{"text": "x", "vector": [1, 0], "fields": ["id"]}`:   `{"key":["1"],"score":0,"distance":0,"document":{"id":1}}`,
		`{"text": "river", "vector": [1, 0], "filter": null}`: `"distance":null`,
		`{"vector": ["a"]}`:                                   `"sqlstate":"22P02"`,
		`{"text": "a", "filter": [1]}`:                        `"sqlstate":"22023"`,
		`{"query": "a"}`:                                      `"status":400`,
	} {
		req, _ := http.NewRequestWithContext(bounded(t), "POST", "http://"+n.Addr("http")+"/v1/search/notes", strings.NewReader(request))
		req.Header.Set("Content-Type", "application/json")
		req.SetBasicAuth(n.User(), password)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(resp.Body)
		if resp.Body.Close(); !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
}
