package planner

import (
	"strings"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// A statement that makes one read needs no timestamp.
func TestReadOfOneKeyIsOneRead(t *testing.T) {
	s := newServer()
	for _, ddl := range []string{
		`CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, value text)`,
		`CREATE TABLE t (a int PRIMARY KEY)`,
	} {
		if _, _, err := s.run(ddl); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]physical.Count{
		`SELECT value FROM kv WHERE key = $1`:                              physical.One,
		`SELECT value FROM kv WHERE key IN ($1, 'b')`:                      physical.Many,
		`SELECT value FROM kv WHERE key = ANY (ARRAY[$1])`:                 physical.Many,
		`SELECT value FROM kv, t WHERE key = $1`:                           physical.Many,
		`SELECT value FROM kv WHERE key = $1 AND EXISTS (SELECT a FROM t)`: physical.Many,
	} {
		p, err := s.plan(text, value.Of(value.Text))
		if err != nil {
			t.Errorf("%s: %v", text, err)
		} else if p.Shape.Reads != want {
			t.Errorf("%s: reads %v, want %v", text, p.Shape.Reads, want)
		}
	}
}

func TestKeyValueCollectionRefusesAsOfSystemTime(t *testing.T) {
	s := newServer()
	if _, _, err := s.run(`CREATE COLLECTION kv TYPE KEY_VALUE (key text PRIMARY KEY, value text)`); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		`SELECT value FROM kv AS OF SYSTEM TIME '-1s' WHERE key = 'a'`,
		`SELECT (SELECT value FROM kv WHERE key = x) FROM (VALUES ('a')) v (x) AS OF SYSTEM TIME '-1s'`,
	} {
		if _, err := s.plan(text); dberr.CodeOf(err) != dberr.FeatureNotSupported || !strings.Contains(err.Error(), "keeps no versions") {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
