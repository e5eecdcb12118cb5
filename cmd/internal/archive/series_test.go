package archive

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"nodedb.internal/embedded"
)

// ingest writes lines of the line protocol, which can carry nanoseconds.
func (d *database) ingest(lines string) {
	d.t.Helper()
	req, _ := http.NewRequestWithContext(d.t.Context(), "POST", "http://"+d.http+"/v1/ingest", strings.NewReader(lines))
	req.SetBasicAuth(embedded.User, "sesame")
	req.Header.Set("Content-Type", "text/plain")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		d.t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
		d.t.Fatalf("%s: %s", resp.Status, body)
	}
}

// The backup needs several responses, and new fields and tags arrive while it runs.
func TestTimeSeriesAreRestoredIntoAnotherClusterSize(t *testing.T) {
	d := startWithShards(t, 3)
	d.exec(
		`CREATE TIMESERIES m (time timestamptz, host text TAG, dropped int, n int, note text, rack text TAG) WITH (slice = '1 hour')`,
		`ALTER TABLE m DROP COLUMN dropped`,
		`INSERT INTO m (time, host, n, note) SELECT '1969-12-31 22:00+00'::timestamptz + i * interval '1 s', nullif(i % 3, 0)::text, i,
			CASE WHEN i % 7 > 0 THEN repeat(md5(i::text), 50) END FROM generate_series(1, 14000) i`,
	)
	const withinOneMicrosecond = "m,host=ns,rack=r n=%di 1000000001\nm,host=ns,rack=r n=%di 1000000002"
	d.ingest(fmt.Sprintf(withinOneMicrosecond, 1, 2))
	const digest = `SELECT count(*), count(host), count(note), md5(string_agg(concat_ws('|', time, host, rack, n, md5(note)), ',' ORDER BY time, host, n)) FROM m`
	want := d.rows(digest)

	store := directory(t.TempDir())
	if _, _, err := d.save(t.Context(), store, 256<<10, quiet); err != nil {
		t.Fatal(err)
	}
	added := 0
	m, second, err := d.save(t.Context(), store, 256<<10, func(Progress) {
		if added++; added <= 3 {
			d.ingest(fmt.Sprintf("m,host=ns,rack=r field%d=1 1000000001\nm,host=1,tag%[1]d=t n=-1i 7000000000000", added))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if second.Written != 0 || len(m.Tables[0].Collection.Columns) != 5 {
		t.Errorf("the second backup wrote %d bytes, and has the columns %v", second.Written, m.Tables[0].Collection.Columns)
	}

	to := startWithShards(t, 2)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	if got := to.rows(digest); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	to.ingest(fmt.Sprintf(withinOneMicrosecond, 3, 4))
	if got := to.rows(`SELECT n FROM m WHERE host = 'ns' ORDER BY n`); got != "3\n4" {
		t.Errorf("the restored points have other times, because overwriting them leaves %q", got)
	}
}
