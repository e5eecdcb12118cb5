package lostanswers

import (
	"fmt"
	"testing"

	"nodedb.internal/services/rpc/wire"
)

// A row that a transaction has inserted does not vouch for the one that it saw under that key.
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

// Between its check and its record a transaction has its place in the order already. A read of
// the newest rows would pass it by, and see those who come behind it.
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
	for id := range 16 { // some are in one shard
		if _, err := c.Exec(t.Context(), fmt.Sprintf("SELECT * FROM c WHERE id IN (%d, 99)", id)); err != nil {
			t.Fatal(err)
		}
	}
}
