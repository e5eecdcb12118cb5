package series

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"nodedb.internal/client"
)

// native connects to the native protocol as a user that was created with password.
func (n node) native(t *testing.T, user string) *client.Conn {
	t.Helper()
	c, err := client.Connect(bounded(t), client.Config{Addrs: []string{n.Addr("native")}, User: user, Password: password, ConnectTimeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// postLines sends lines to /v1/ingest. It returns the status, and then either the SQLSTATE of an error, or the
// counts and each rejection as line:SQLSTATE.
func (n node) postLines(t *testing.T, user, query, lines string) string {
	req, _ := http.NewRequestWithContext(bounded(t), "POST", "http://"+n.Addr("http")+"/v1/ingest"+query, strings.NewReader(lines))
	req.SetBasicAuth(user, password)
	req.Header.Set("Content-Type", "text/plain; charset=utf-8")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	var got struct {
		SQLState         string
		Stored, Rejected int
		Rejections       []struct {
			Line     int
			SQLState string
		}
	}
	if err := json.Unmarshal(body, &got); err != nil || got.SQLState != "" {
		t.Logf("%s", body)
		return fmt.Sprint(resp.StatusCode, " ", got.SQLState)
	}
	summary := fmt.Sprintf("%d stored %d rejected %d", resp.StatusCode, got.Stored, got.Rejected)
	for _, r := range got.Rejections {
		summary += fmt.Sprintf(" %d:%s", r.Line, r.SQLState)
	}
	return summary
}

func (n node) wantPosted(t *testing.T, user, query, lines, want string) {
	t.Helper()
	if got := n.postLines(t, user, query, lines); got != want {
		t.Errorf("%.300s\ngot  %.300s\nwant %s", lines, got, want)
	}
}

func TestIngestOverHTTP(t *testing.T) {
	t.Parallel()
	n := start(t)
	s, admin := n.sql(t), n.User()
	n.wantPosted(t, admin, "?precision=s", "cpu,host=a usage=1.5,cores=4i 10\ncpu,host=b usage=2i 10", "200 stored 2 rejected 0")
	n.wantPosted(t, admin, "?precision=s", `cpu,host=a,rack=r usage=3,cores=8,up=true 20
cpu,host=a usage="high" 20
cpu,host=a cores=1.5,unused=1 20
not a point
cpu,usage=1 cores=1i 20
cpu,host=a cores=6i 10`, "422 stored 2 rejected 4 2:42804 3:42804 4:22P02 5:42804")
	s.want("SELECT extract(epoch FROM time)::int, host, rack, usage, cores, up FROM cpu ORDER BY 1, 2", "10|a||1.5|6|; 10|b||2||; 20|a|r|3|8|t")
	s.want("SELECT unused FROM cpu", "42703")

	s.do("CREATE TABLE plain (id int PRIMARY KEY)", "CREATE SCHEMA other")
	n.wantPosted(t, admin, "", "plain id=1i\nplain_pkey id=1i\ncpu usage=1", "422 stored 1 rejected 2 1:42809 2:42809")
	n.wantPosted(t, admin, "?schema=other", "cpu usage=1", "200 stored 1 rejected 0")
	s.want("SELECT count(*) FROM other.cpu", "1")
	n.wantPosted(t, admin, "?schema=missing", "cpu usage=1", "404 3F000")
	n.wantPosted(t, admin, "?db=other", "cpu usage=1", "400 08P01")
	n.wantPosted(t, admin, "?precision=days", "cpu usage=1", "400 22023")
	n.wantPosted(t, admin, "", "", "200 stored 0 rejected 0")
}

func TestIngestWithTheGoClient(t *testing.T) {
	t.Parallel()
	n := start(t)
	s, c := n.sql(t), n.native(t, n.User())
	const odd = `a b,c=d\e\,"f`
	at := time.Unix(1_700_000_000, 0)
	got, err := c.Ingest(bounded(t), "",
		client.Point{Collection: "m", Tags: map[string]string{odd: odd, "empty": ""}, Fields: map[string]any{"s": odd + "\n\\", "f": 1e21, "i": uint8(7)}, Time: at},
		client.Point{Collection: "m", Fields: map[string]any{"f": math.NaN()}},
		client.Point{Collection: "m", Fields: map[string]any{"f": true}},
		client.Point{Collection: "m", Fields: map[string]any{"i": -1, "f": float32(0.1)}},
	)
	if !errors.Is(err, client.ErrRejected) || got.Stored != 2 || got.Rejected != 2 || got.Rejections[0].Point != 1 || got.Rejections[1].Point != 2 {
		t.Fatalf("got %+v, %v", got, err)
	}
	s.want(`SELECT "`+strings.ReplaceAll(odd, `"`, `""`)+`", s, f, i, time > '2024-01-01' FROM m ORDER BY time`, odd+"|"+odd+"\n\\|1e+21|7|f; ||0.1|-1|t")

	// These points need several requests, and each request several parts, because their fields are sparse.
	points := make([]client.Point, 30_000)
	for i := range points {
		points[i] = client.Point{Collection: "wide", Tags: map[string]string{"host": fmt.Sprint(i % 50)}, Fields: map[string]any{fmt.Sprint("f", i%20): i}, Time: at.Add(time.Duration(i))}
	}
	points[29_000].Fields = map[string]any{"f0": "text"}
	if got, _ = c.Ingest(bounded(t), "", points...); got.Stored != len(points)-1 || got.Rejected != 1 || got.Rejections[0].Point != 29_000 {
		t.Errorf("got %+v", got)
	}
	s.want("SELECT count(*), count(f0), count(DISTINCT host) FROM wide", "29999|1499|50")

	if err := c.Begin(bounded(t), client.TxOptions{}); err != nil {
		t.Fatal(err)
	}
	_, err = c.Ingest(bounded(t), "", points[0])
	if e, ok := errors.AsType[*client.Error](err); !ok || e.SQLState != "25001" {
		t.Errorf("in a transaction: got %v", err)
	}
}

func TestIngestObeysPrivilegesAndPolicies(t *testing.T) {
	t.Parallel()
	n := start(t)
	s := n.sql(t)
	s.do("CREATE USER agent PASSWORD '"+password+"'", "CREATE SCHEMA m", "GRANT USAGE ON SCHEMA m TO agent",
		"CREATE TIMESERIES m.cpu (time timestamptz, tenant text TAG, usage float8, cost float8)")
	const query = "?schema=m"
	n.wantPosted(t, "agent", query, "cpu usage=1 1\ncpu usage=true 1\nmem used=1 1", "422 stored 0 rejected 3 1:42501 2:42501 3:42501")
	s.do("GRANT INSERT (time, tenant, usage) ON m.cpu TO agent")
	n.wantPosted(t, "agent", query, "cpu cost=1 1", "422 stored 0 rejected 1 1:42501")
	n.wantPosted(t, "agent", query, "cpu usage=1 1\ncpu idle=1 2\ncpu,zone=z usage=1 3", "422 stored 1 rejected 2 2:42501 3:42501")

	s.do("ALTER TABLE m.cpu ENABLE ROW LEVEL SECURITY", "CREATE POLICY own ON m.cpu USING (tenant = current_user)")
	n.wantPosted(t, "agent", query, "cpu,tenant=agent usage=2 1\ncpu,tenant=other usage=2 1\ncpu usage=2 1", "422 stored 1 rejected 2 2:42501 3:42501")
	s.want("SELECT tenant, usage FROM m.cpu ORDER BY 1", "agent|2; |1")
	s.do("ALTER POLICY own ON m.cpu USING (tenant IN (SELECT rolname::text FROM pg_roles))")
	n.wantPosted(t, "agent", query, "cpu,tenant=agent usage=3 1", "422 stored 0 rejected 1 1:0A000")

	s.do("GRANT CREATE ON SCHEMA m TO agent")
	n.wantPosted(t, "agent", query, "mem used=1 1", "200 stored 1 rejected 0")
	s.want("SELECT relowner::regrole FROM pg_class WHERE relname = 'mem'", "agent")
}

// Clients create one collection and add one field at the same time, with different types. One type wins,
// and exactly the lines with the other type are rejected.
func TestClientsRaceToAddAField(t *testing.T) {
	t.Parallel()
	n := start(t)
	s := n.sql(t)
	for round := range 3 {
		values := []string{"true", "1.5", "true", "1.5"}
		got := make([]string, len(values))
		var wg sync.WaitGroup
		for i, v := range values {
			wg.Go(func() {
				got[i] = n.postLines(t, n.User(), "", fmt.Sprintf("m,client=%d f%d=%s 1\nm,client=%[1]d own%[2]d_%[1]d=1 2", i, round, v))
			})
		}
		wg.Wait()
		winner := map[string]string{"boolean": "true", "double precision": "1.5"}[s.do(fmt.Sprintf("SELECT pg_typeof(f%d) FROM m LIMIT 1", round))]
		for i, v := range values {
			if want := map[bool]string{true: "200 stored 2 rejected 0", false: "422 stored 1 rejected 1 1:42804"}[v == winner]; got[i] != want {
				t.Errorf("round %d, client %d: got %s, want %s", round, i, got[i], want)
			}
		}
		s.want(fmt.Sprintf("SELECT count(f%d) FROM m", round), "2")
	}
}
