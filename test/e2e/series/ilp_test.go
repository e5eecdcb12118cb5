package series

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	influx2 "github.com/influxdata/influxdb-client-go/v2"
	"github.com/influxdata/influxdb-client-go/v2/domain"
	influx1 "github.com/influxdata/influxdb1-client/v2"

	"nodedb.internal/services/testkit/peer"
)

var (
	clientTime   = time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	clientTags   = map[string]string{"host": "a b,c=d"}
	clientFields = map[string]any{"load": 0.5, "count": 3, "up": true, "note": "say \"hi\"\n\\"}
)

// wantClientPoint checks that a schema has exactly the point that the tests of clients write.
func wantClientPoint(s session, schema string) {
	s.t.Helper()
	s.want("SELECT time, host, load, count, up, note FROM "+schema+".cpu", "2024-05-06 07:08:09+00|a b,c=d|0.5|3|t|say \"hi\"\n\\")
}

func TestInfluxDB1GoClient(t *testing.T) {
	t.Parallel()
	n := start(t)
	c, err := influx1.NewHTTPClient(influx1.HTTPConfig{Addr: "http://" + n.Addr("ilp"), Username: n.User(), Password: password, WriteEncoding: influx1.GzipEncoding})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, version, err := c.Ping(0); err != nil || version == "" {
		t.Errorf("ping: got %q, %v", version, err)
	}
	write := func(fields map[string]any) error {
		batch, _ := influx1.NewBatchPoints(influx1.BatchPointsConfig{Database: "metrics", Precision: "ms", RetentionPolicy: "autogen", WriteConsistency: "all"})
		point, _ := influx1.NewPoint("cpu", clientTags, fields, clientTime)
		batch.AddPoint(point)
		return c.Write(batch)
	}
	if err := write(clientFields); err == nil || !strings.Contains(err.Error(), "database not found") {
		t.Errorf("a write before CREATE DATABASE: got %v", err)
	}
	for range 2 {
		if resp, err := c.Query(influx1.NewQuery(`CREATE DATABASE "metrics"`, "", "")); err != nil || resp.Error() != nil {
			t.Fatalf("CREATE DATABASE: got %+v, %v", resp, err)
		}
	}
	if err := write(clientFields); err != nil {
		t.Fatal(err)
	}
	if err := write(map[string]any{"load": "high"}); err == nil || !strings.Contains(err.Error(), "partial write") {
		t.Errorf("a type conflict: got %v", err)
	}
	if resp, err := c.Query(influx1.NewQuery("SELECT * FROM cpu", "metrics", "")); err != nil || !strings.Contains(fmt.Sprint(resp.Error()), "InfluxQL is not supported") {
		t.Errorf("a query: got %+v, %v", resp, err)
	}
	wantClientPoint(n.sql(t), "metrics")
}

func TestInfluxDB2GoClient(t *testing.T) {
	t.Parallel()
	n, ctx := start(t), bounded(t)
	s := n.sql(t)
	key := strings.Split(s.do("CREATE SCHEMA metrics", "CREATE API KEY agent ROLE nodedb"), "|")[1]
	options := influx2.DefaultOptions().SetUseGZip(true).SetPrecision(time.Microsecond).SetHTTPRequestTimeout(uint(timeout.Seconds()))
	c := influx2.NewClientWithOptions("http://"+n.Addr("ilp"), key, options)
	defer c.Close()
	if up, err := c.Ping(ctx); !up || err != nil {
		t.Errorf("ping: got %v, %v", up, err)
	}
	if health, err := c.Health(ctx); err != nil || health.Status != domain.HealthCheckStatusPass {
		t.Errorf("health: got %+v, %v", health, err)
	}
	if ready, err := c.Ready(ctx); err != nil || *ready.Status != domain.ReadyStatusReady {
		t.Errorf("ready: got %+v, %v", ready, err)
	}
	if me, err := c.UsersAPI().Me(ctx); err != nil || me.Name != n.User() {
		t.Errorf("the user: got %+v, %v", me, err)
	}
	blocking := c.WriteAPIBlocking("any", "metrics")
	if err := blocking.WritePoint(ctx, influx2.NewPoint("cpu", clientTags, clientFields, clientTime)); err != nil {
		t.Fatal(err)
	}
	if err := blocking.WriteRecord(ctx, "cpu load="); err == nil || !strings.Contains(err.Error(), "invalid: partial write: line 1") {
		t.Errorf("a bad line: got %v", err)
	}
	wantClientPoint(s, "metrics")

	background := c.WriteAPI("any", "metrics")
	for i := range 12_000 {
		background.WritePoint(influx2.NewPoint("mem", map[string]string{"host": fmt.Sprint(i % 50)}, map[string]any{"used": uint(i)}, time.Unix(int64(i), 0)))
	}
	background.Flush()
	s.want("SELECT count(*), count(DISTINCT host), max(used) FROM metrics.mem", "12000|50|11999")
}

const pythonClient = `
import sys
from influxdb import InfluxDBClient
from influxdb.exceptions import InfluxDBClientError

host, port = sys.argv[1].split(":")
client = InfluxDBClient(host, int(port), "nodedb", sys.argv[2], "metrics")
assert client.ping()
client.create_database("metrics")
point = {"measurement": "cpu", "tags": {"host": "a b,c=d"}, "time": "2024-05-06T07:08:09Z",
         "fields": {"load": 0.5, "count": 3, "up": True, "note": 'say "hi"\n\\'}}
assert client.write_points([point], time_precision="s")
assert InfluxDBClient(host, int(port), "nodedb", sys.argv[2], "metrics", gzip=True).write_points([point])
try:
    client.write_points(["cpu load=true"], protocol="line")
    sys.exit("a type conflict was accepted")
except InfluxDBClientError as e:
    assert e.code == 400 and "partial write" in str(e.content), e
`

func TestInfluxDBPythonClient(t *testing.T) {
	if _, err := os.Stat("/usr/lib/python3/dist-packages/influxdb"); err != nil {
		peer.Missing(t, "python3-influxdb")
	}
	t.Parallel()
	n := start(t)
	cmd := exec.CommandContext(bounded(t), "/usr/bin/python3", "-c", pythonClient, n.Addr("ilp"), password)
	cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wantClientPoint(n.sql(t), "metrics")
}

func TestEveryLineIsStoredOrRejected(t *testing.T) {
	t.Parallel()
	n := start(t)
	s := n.sql(t)
	s.do("CREATE TIMESERIES cpu (time timestamptz, host text TAG, v float8)", "CREATE TABLE plain (id int)")
	read := func(resp *http.Response, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp.Status + " " + string(text)
	}
	lines := "\xef\xbb\xbfcpu,host=a v=1i 1\r\n\r\ncpu,host=a v=\"x\" 2\r\ncpu,host=a\r\nplain id=1i 3\r\ncpu,host=b v=2.5,added=t 4"
	reply := read(http.Post("http://nodedb:"+password+"@"+n.Addr("ilp")+"/write?precision=s", "text/plain", strings.NewReader(lines)))
	metrics := read(http.Get("http://" + n.MetricsAddr() + "/metrics"))
	for _, want := range []string{"400 Bad Request", "partial write: line 3:", `{"line":4,`, `{"line":5,`, `"stored":2,"rejected":3`} {
		if !strings.Contains(reply, want) {
			t.Errorf("the response lacks %s: %s", want, reply)
		}
	}
	for _, want := range []string{"received_total 5", "stored_total 2", `rejected_total{reason="invalid"} 1`, `rejected_total{reason="refused"} 2`} {
		if !strings.Contains(metrics, "\nnodedb_ilp_lines_"+want+"\n") {
			t.Errorf("the metrics lack nodedb_ilp_lines_%s", want)
		}
	}
	s.want("SELECT host, v, added FROM cpu ORDER BY time", "a|1|; b|2.5|t")
}
