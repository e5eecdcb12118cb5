package large

import (
	"testing"

	"nodedb.internal/embedded"
)

// A transaction that inserts children of very many parents takes one lock on all keys of the parent
// table, instead of one lock per parent. That lock still blocks deletes and key changes, and allows
// other writes.
func TestManyParents(t *testing.T) {
	db := start(t, embedded.Config{Shards: 1})
	a, b := connect(t, db), connect(t, db)
	wants(t, a, "CREATE TABLE", "CREATE TABLE p (id int PRIMARY KEY, code int UNIQUE, n int)")
	wants(t, a, "CREATE TABLE", "CREATE TABLE c (p int PRIMARY KEY REFERENCES p)")
	wants(t, a, "INSERT 0 34001", "INSERT INTO p SELECT generate_series(0, 34000)")
	wants(t, a, "SET", "SET lock_timeout = 20")
	wants(t, b, "SET", "SET lock_timeout = 20")
	wants(t, b, "DELETE 1", "BEGIN; DELETE FROM p WHERE id = 0")
	wants(t, a, "INSERT 0 32000", "BEGIN; INSERT INTO c SELECT generate_series(1, 32000)")
	wants(t, a, "INSERT 0 1000", "INSERT INTO c SELECT generate_series(32001, 33000)")
	wants(t, a, "55P03", "SAVEPOINT s; INSERT INTO c VALUES (0)")
	wants(t, b, "COMMIT", "COMMIT")
	wants(t, a, "23503", "ROLLBACK TO s; INSERT INTO c VALUES (0)")
	wants(t, a, "INSERT 0 1", "ROLLBACK TO s; INSERT INTO c VALUES (33001)")

	wants(t, b, "SELECT 1", "SELECT FROM p WHERE id = 33001 FOR UPDATE") // the row itself is not locked
	wants(t, b, "55P03", "DELETE FROM p WHERE id = 33001")
	wants(t, b, "55P03", "UPDATE p SET id = -1 WHERE id = 33001")
	wants(t, b, "55P03", "UPDATE p SET code = 1 WHERE id = 33001")
	wants(t, b, "55P03", "INSERT INTO p VALUES (33001) ON CONFLICT (id) DO UPDATE SET code = 1")
	wants(t, b, "UPDATE 1", "UPDATE p SET n = 1 WHERE id = 33001")
	wants(t, b, "INSERT 0 1", "INSERT INTO p VALUES (50000)")
	wants(t, a, "COMMIT", "COMMIT")
	wants(t, b, "23503", "RESET lock_timeout; DELETE FROM p WHERE id = 33001")
	wants(t, b, "DELETE 1", "RESET lock_timeout; DELETE FROM p WHERE id = 34000")
}

// One UPDATE can shift all keys upwards, in whatever order it visits the rows, and each child row
// is cascaded exactly once.
func TestKeysMoveUp(t *testing.T) {
	c := connect(t, start(t, embedded.Config{Shards: 4}))
	wants(t, c, "CREATE TABLE", "CREATE TABLE p (id int PRIMARY KEY, n int UNIQUE)")
	wants(t, c, "CREATE TABLE", "CREATE TABLE c (was int, id int REFERENCES p ON UPDATE CASCADE, n int REFERENCES p (n) ON UPDATE CASCADE)")
	wants(t, c, "INSERT 0 10000", "INSERT INTO p SELECT g, g FROM generate_series(1, 10000) g")
	wants(t, c, "INSERT 0 1000", "INSERT INTO c SELECT g, g, g FROM generate_series(1, 10000, 10) g")
	wants(t, c, "UPDATE 10000", "UPDATE p SET n = n + 1")
	wants(t, c, "UPDATE 10000", "UPDATE p SET id = id + 2")
	wants(t, c, "SELECT 1000", "SELECT was FROM c WHERE n = was + 1 AND id = was + 2")
	wants(t, c, "23505", "INSERT INTO p VALUES (0, 10001)")
	wants(t, c, "INSERT 0 1", "INSERT INTO p VALUES (0, 1)")
}
