package lostanswers

import (
	"fmt"
	"testing"

	"nodedb.internal/services/rpc/wire"
)

// A transaction's own insert must not hide that the row which it read under the same key has been
// deleted.
func TestSerializableReadOfAKeyThatComesBack(t *testing.T) {
	n, _ := start(t)
	a, b := newFrontend(t, n, 1), newFrontend(t, n, 2)
	a.must("CREATE TABLE c (id int PRIMARY KEY, v int)", "CREATE TABLE")
	a.must("INSERT INTO c VALUES (1, 1)", "INSERT 0 1")
	a.must("BEGIN ISOLATION LEVEL SERIALIZABLE", "BEGIN")
	a.must("SELECT * FROM c WHERE id = 1", "SELECT 1")
	b.must("DELETE FROM c WHERE id = 1", "DELETE 1")
	a.must("INSERT INTO c VALUES (1, 2)", "INSERT 0 1")
	a.must("UPDATE c SET v = 3 WHERE id = 1", "UPDATE 1")
	a.must("COMMIT", "serialization_failure")
}

// Between its validation and its commit record, a serializable transaction already has a place in
// the serial order. A read without a timestamp would miss it and still see later transactions.
func TestSerializableQueriesHaveATimestamp(t *testing.T) {
	n, cfg := start(t)
	c := connect(t, cfg)
	if _, err := c.Exec(t.Context(), "CREATE TABLE c (id int PRIMARY KEY); SET default_transaction_isolation = serializable"); err != nil {
		t.Fatal(err)
	}
	n.steer(func(req *wire.ExecuteRequest, send sender) ([]byte, error) {
		if keys := req.Op.About().Keys; len(keys) > 0 && req.ReadTS == 0 {
			t.Errorf("%d rows are read without a timestamp", len(keys))
		}
		return send()
	})
	for id := range 16 { // some of these pairs are on one shard
		if _, err := c.Exec(t.Context(), fmt.Sprintf("SELECT * FROM c WHERE id IN (%d, 99)", id)); err != nil {
			t.Fatal(err)
		}
	}
}
