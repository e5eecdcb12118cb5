package pgbench

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// clients is the number of connections in each pgbench run.
const clients = 10

// TestPgbench initialises the tables and runs every script in every protocol.
func TestPgbench(t *testing.T) {
	program := peer.Find(t, "pgbench")
	db := cluster.Open(t, embedded.Config{Shards: 4})
	transactions := length.Of(20, 100, 100) // per client
	if db.Embedded() == nil && !length.Soak() {
		transactions = 20 // all clients contend for one row, which is slow over the network
	}
	// In a cluster, a run that fails because of a leader change is tolerated if its output contains
	// accept.
	bench := func(accept string, args ...string) string {
		host, port, err := net.SplitHostPort(db.SQLAddr())
		if err != nil {
			t.Fatal(err)
		}
		c := exec.CommandContext(t.Context(), program, append(args, "-h", host, "-p", port, "-U", db.User(), embedded.Database)...)
		c.Env = append(os.Environ(), "PGPASSWORD="+db.Password())
		out, err := c.CombinedOutput()
		if err != nil && !(db.Embedded() == nil && strings.Contains(string(out), accept)) {
			t.Fatalf("pgbench %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	for strings.Contains(bench(again, "-i", "-s", "1", "-q"), again) {
		t.Log("creating the tables again, because a shard's leader changed")
	}
	conn, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	total := func(sql string) (n int64) {
		t.Helper()
		if err := conn.QueryRow(t.Context(), sql).Scan(&n); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return n
	}
	if n := total("SELECT count(*) FROM pgbench_accounts"); n != 100000 {
		t.Fatalf("%d accounts, want 100000", n)
	}
	least, most := int64(0), int64(0) // bounds on the rows in pgbench_history
	// TPC-B runs first, because the later scripts do not update branches and tellers.
	for _, script := range []string{"tpcb-like", "simple-update", "select-only"} {
		for _, protocol := range []string{"simple", "extended", "prepared"} {
			t.Run(script+"/"+protocol, func(t *testing.T) {
				args := []string{"-b", script, "-M", protocol, "-c", strconv.Itoa(clients), "-j", "2", "-n", "-t", strconv.Itoa(transactions)}
				if db.Embedded() == nil {
					args = append(args, "--max-tries=100") // retry serialization failures (40001) caused by leader changes
				}
				all := int64(clients * transactions)
				n := processed(t, bench(unknown, args...), all, db.Embedded() == nil)
				if script != "select-only" {
					least, most = least+n, most+all
				}
			})
			n := total("SELECT count(*) FROM pgbench_history")
			if n < least || n > most {
				t.Fatalf("%d rows of history after %s/%s, want %d to %d", n, script, protocol, least, most)
			}
			least, most = n, n
			accounts := total("SELECT sum(abalance) FROM pgbench_accounts")
			if delta := total("SELECT coalesce(sum(delta), 0) FROM pgbench_history"); delta != accounts {
				t.Fatalf("accounts have %d, history %d after %s/%s", accounts, delta, script, protocol)
			}
			if script != "tpcb-like" {
				continue
			}
			branches, tellers := total("SELECT sum(bbalance) FROM pgbench_branches"), total("SELECT sum(tbalance) FROM pgbench_tellers")
			if branches != accounts || tellers != accounts {
				t.Fatalf("accounts have %d, branches %d, tellers %d after %s/%s", accounts, branches, tellers, script, protocol)
			}
		}
	}
}

var (
	processedLine = regexp.MustCompile(`number of transactions actually processed: (\d+)/(\d+)`)
	failedLine    = regexp.MustCompile(`number of failed transactions: (\d+)`)
)

// The advice that pgbench prints for a serialization failure (40001) and for an unknown outcome
// (40003).
var (
	again   = dberr.SerializationFailure.Info().Advice
	unknown = dberr.StatementCompletionUnknown.Info().Advice
)

// processed checks pgbench's report for a run of all transactions, and returns how many it
// completed. In a cluster, clients may have stopped early.
func processed(t *testing.T, out string, all int64, cluster bool) int64 {
	t.Helper()
	m := processedLine.FindStringSubmatch(out)
	if m == nil || m[2] != fmt.Sprint(all) || m[1] != m[2] && !(cluster && strings.Contains(out, unknown)) {
		t.Fatalf("not all transactions were processed:\n%s", out)
	}
	if f := failedLine.FindStringSubmatch(out); f == nil || f[1] != "0" {
		t.Fatalf("transactions failed:\n%s", out)
	}
	t.Log(regexp.MustCompile(`tps = .*`).FindString(out))
	n, _ := strconv.ParseInt(m[1], 10, 64)
	return n
}
