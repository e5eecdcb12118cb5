package cluster

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// The settings changed by a transaction are reverted when it is lost with its gateway. The session
// keeps its currval and lastval.
func TestSettingsOfATransactionThatIsLost(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Storage: 1})
	conn, err := pgx.Connect(t.Context(), c.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	exec := func(sql string) error {
		_, err := conn.Exec(t.Context(), sql)
		return err
	}
	for _, sql := range []string{"SET my.own = 'before'", "CREATE SEQUENCE s START 7", "BEGIN", "SELECT nextval('s')", "SET my.own = 'within'", "SET timezone = 'Asia/Tokyo'"} {
		if err := exec(sql); err != nil {
			t.Fatal(err)
		}
	}
	if zone := conn.PgConn().ParameterStatus("TimeZone"); zone != "Asia/Tokyo" {
		t.Errorf("the client was told of zone %s", zone)
	}
	g := c.Of(Gateway)[0]
	g.Kill()
	g.Start()
	var e *pgconn.PgError
	if err := exec("SELECT 1"); !errors.As(err, &e) || e.Code != "40001" {
		t.Fatalf("a statement of the lost transaction: %v", err)
	}
	if err := exec("ROLLBACK"); err != nil {
		t.Fatal(err)
	}
	var drawn, last int
	if err := conn.QueryRow(t.Context(), "SELECT currval('s'), lastval()").Scan(&drawn, &last); err != nil || drawn != 7 || last != 7 {
		t.Errorf("currval is %d, lastval %d, %v; want 7", drawn, last, err)
	}
	var own string
	if err := conn.QueryRow(t.Context(), "SELECT current_setting('my.own')").Scan(&own); err != nil {
		t.Fatal(err)
	}
	if zone := conn.PgConn().ParameterStatus("TimeZone"); own != "before" || zone != "UTC" {
		t.Errorf("afterwards: %s, %s; want before, UTC", own, zone)
	}
}
