package clients

import "testing"

// The reset statements of connection pools such as asyncpg's and npgsql's succeed, so that the
// pools keep their connections.
func TestPoolsReset(t *testing.T) {
	c := connect(t, start(t))
	for _, sql := range []string{
		"SELECT pg_advisory_unlock_all();\nCLOSE ALL;\nUNLISTEN *;\nRESET ALL;",
		"DISCARD ALL",
		"DISCARD TEMP; DISCARD SEQUENCES",
		"RESET SESSION AUTHORIZATION; RESET ROLE; DEALLOCATE ALL",
		"ROLLBACK; SELECT 1",
	} {
		if _, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}
