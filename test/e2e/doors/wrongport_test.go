package doors

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/client"
	"nodedb.internal/embedded"
)

func TestWrongPort(t *testing.T) {
	t.Parallel()
	s := start(t, setup{})
	for _, port := range []string{"native", "http", "resp", "ilp"} {
		for _, mode := range []string{"disable", "prefer"} {
			_, err := pgconn.Connect(bounded(t), embedded.DSN(s.addr(port), password)+"?sslmode="+mode)
			if sqlStateOf(err) != "08P01" || !strings.Contains(err.Error(), "this port is for") {
				t.Errorf("PostgreSQL's protocol at %s, sslmode=%s: %v", port, mode, err)
			}
		}
	}
	for _, port := range []string{"pgwire", "http", "resp", "ilp"} {
		err := open(t, urlOf(s.addr(port))).Ping(bounded(t))
		if err == nil || client.SafeToRetry(err) || !strings.Contains(err.Error(), "does not speak") {
			t.Errorf("the native protocol at %s: %v", port, err)
		}
	}
}
