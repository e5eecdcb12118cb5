package web

import "testing"

func TestTypesOfUsers(t *testing.T) {
	s := start(t, t.TempDir())
	s.sql(`CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE DOMAIN positive AS int CHECK (VALUE > 0);
		CREATE TYPE pair AS (n positive, m mood); CREATE TABLE t (m mood PRIMARY KEY, past mood[], p pair)`)
	s.want(201, "POST collections/t", `{"m": "ok", "past": ["sad"], "p": {"n": 1, "m": "ok"}}`)
	if a := s.want(200, "GET collections/t/ok", ""); a.field("past") != `["sad"]` || a.field("p") != `{"n":1,"m":"ok"}` {
		t.Errorf("got %s", a.text)
	}
	for body, want := range map[string]string{`{"p": {"n": 0}}`: "23514", `{"past": ["bored"]}`: "22P02"} {
		if a := s.do("PUT collections/t/ok", body); a.field("sqlstate") != want {
			t.Errorf("%s: got %s, want %s", body, a.text, want)
		}
	}
	s.want(200, "POST query", `{"sql": "INSERT INTO t VALUES ($1, $2, $3)", "params": ["sad", ["ok"], {"n": 2}]}`)
	s.wantRows("SELECT m, to_json(past), (p).n FROM t ORDER BY m", `[["sad",["ok"],2],["ok",["sad"],1]]`)
}
