package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/base/backoff"
)

const (
	hostsPerWriter = 16
	allHosts       = -1
	pointsPerWrite = 40
	// firstSecond is 400 seconds before the end of a slice, so that writes and deletes span two slices.
	firstSecond = 1_700_002_800 - 400
)

// pointKey identifies a point among those of one writer.
type pointKey struct {
	host   int
	second int64
}

// point is a row with two fields, in which 0 stands for NULL.
type point struct {
	pointKey
	a, b int64
}

// pointWriter writes series that no other writer touches, and keeps a model of what they must contain.
// It repeats each write until it is acknowledged, so the model has no writes of unknown outcome.
type pointWriter struct {
	id         int
	collection string
	deletes    bool
	pool       *pgxpool.Pool
	url        string
	random     *rand.Rand

	want         map[pointKey]point
	lastValue    int64
	retries      int
	acknowledged atomic.Int64
}

func newPointWriter(id int, collection string, deletes bool, pool *pgxpool.Pool, addr string) *pointWriter {
	return &pointWriter{
		id: id, collection: collection, deletes: deletes, pool: pool, url: "http://" + addr + "/write?precision=s",
		random: rand.New(rand.NewPCG(1, uint64(id))), want: map[pointKey]point{},
	}
}

// run writes until stop is closed. It also verifies one host now and then, because a later overwrite or
// DELETE could hide a fault from the final check.
func (w *pointWriter) run(ctx context.Context, stop <-chan struct{}) error {
	pace := time.NewTicker(25 * time.Millisecond)
	defer pace.Stop()
	for {
		select {
		case <-stop:
			return nil
		case <-pace.C:
		}
		var err error
		switch n := w.random.IntN(40); {
		case n == 0 && w.deletes:
			err = w.deleteRange(ctx)
		case n < 3:
			err = w.write(ctx, w.insertPoints)
		case n < 5:
			err = w.verify(ctx, w.random.IntN(hostsPerWriter))
		default:
			err = w.write(ctx, w.postPoints)
		}
		if err != nil {
			return err
		}
	}
}

// retry calls f until it succeeds, for as long as a cluster may take to recover.
func (w *pointWriter) retry(ctx context.Context, f func() error) error {
	for deadline := time.Now().Add(waitTimeout); ; w.retries++ {
		if err := f(); err == nil || time.Now().After(deadline) || !backoff.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// newestSecond advances by four seconds with each write, so that most points are new.
func (w *pointWriter) newestSecond() int64 { return firstSecond + 4*w.acknowledged.Load() }

// write sends points of which some are late or overwrite others. A third of them leave field b unchanged.
func (w *pointWriter) write(ctx context.Context, send func(context.Context, []point) error) error {
	points := make([]point, pointsPerWrite)
	for i := range points {
		age := []int64{4, 4, 16, 600}[i%4]
		w.lastValue++
		points[i] = point{pointKey: pointKey{w.random.IntN(hostsPerWriter), w.newestSecond() - w.random.Int64N(age)}, a: w.lastValue}
		if i%3 != 0 {
			points[i].b = -w.lastValue
		}
	}
	if err := w.retry(ctx, func() error { return send(ctx, points) }); err != nil {
		return err
	}
	for _, p := range points {
		if p.b == 0 {
			p.b = w.want[p.pointKey].b
		}
		w.want[p.pointKey] = p
	}
	w.acknowledged.Add(1)
	return nil
}

// postPoints writes through the line protocol listener. The padding makes the rows reach the size at
// which they are sealed.
func (w *pointWriter) postPoints(ctx context.Context, points []point) error {
	var body bytes.Buffer
	padding := strings.Repeat("x", 1000)
	for _, p := range points {
		fmt.Fprintf(&body, `%s,writer=%d,host=%d a=%di,padding="%d%s"`, w.collection, w.id, p.host, p.a, p.a, padding)
		if p.b != 0 {
			fmt.Fprintf(&body, ",b=%di", p.b)
		}
		fmt.Fprintf(&body, " %d\n", p.second)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, &body)
	if err != nil {
		return err
	}
	req.SetBasicAuth("nodedb", Password)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusNoContent {
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return err
}

// insertPoints writes with an INSERT, which is a transaction over several shards.
func (w *pointWriter) insertPoints(ctx context.Context, points []point) error {
	rows := make([]string, len(points))
	for i, p := range points {
		rows[i] = fmt.Sprintf("(to_timestamp(%d), '%d', '%d', %d, nullif(%d, 0))", p.second, w.id, p.host, p.a, p.b)
	}
	_, err := w.pool.Exec(ctx, "INSERT INTO "+w.collection+" (time, writer, host, a, b) VALUES "+strings.Join(rows, ", "), pgx.QueryExecModeSimpleProtocol)
	return err
}

// where returns the FROM and WHERE clauses for the writer's rows of one host, or of allHosts.
func (w *pointWriter) where(host int) string {
	clauses := fmt.Sprintf(" FROM %s WHERE writer = '%d'", w.collection, w.id)
	if host != allHosts {
		clauses += fmt.Sprintf(" AND host = '%d'", host)
	}
	return clauses
}

// deleteRange deletes 30 recent seconds of one host or of all hosts.
func (w *pointWriter) deleteRange(ctx context.Context) error {
	host, from := max(allHosts, w.random.IntN(2*hostsPerWriter)-hostsPerWriter), w.newestSecond()-w.random.Int64N(200)
	to := from + 30
	err := w.retry(ctx, func() error {
		_, err := w.pool.Exec(ctx, "DELETE"+w.where(host)+" AND time >= $1 AND time < $2", time.Unix(from, 0), time.Unix(to, 0))
		return err
	})
	maps.DeleteFunc(w.want, func(k pointKey, _ point) bool {
		return (host == allHosts || k.host == host) && k.second >= from && k.second < to
	})
	return err
}

// verify compares the rows of one host, or of allHosts, with the model. It checks aggregates too, because
// shards compute them without producing rows.
func (w *pointWriter) verify(ctx context.Context, host int) error {
	var got []point
	var count, sum int64
	err := w.retry(ctx, func() error {
		rows, _ := w.pool.Query(ctx, "SELECT host::int, time, a, coalesce(b, 0)"+w.where(host)) // CollectRows returns the error.
		var err error
		got, err = pgx.CollectRows(rows, func(row pgx.CollectableRow) (p point, err error) {
			var at time.Time
			err = row.Scan(&p.host, &at, &p.a, &p.b)
			p.second = at.Unix()
			return p, err
		})
		if err != nil {
			return err
		}
		return w.pool.QueryRow(ctx, "SELECT count(*), coalesce(sum(a), 0)::int8"+w.where(host)).Scan(&count, &sum)
	})
	if err != nil {
		return err
	}
	want, wantSum := map[pointKey]point{}, int64(0)
	for k, p := range w.want {
		if host == allHosts || k.host == host {
			want[k], wantSum = p, wantSum+p.a
		}
	}
	if err := comparePoints(got, want); err != nil {
		return err
	}
	if count != int64(len(want)) || sum != wantSum {
		return fmt.Errorf("count and sum are %d and %d, want %d and %d", count, sum, len(want), wantSum)
	}
	return nil
}

// comparePoints returns an error unless got has each wanted point once and nothing else.
func comparePoints(got []point, want map[pointKey]point) error {
	seen := make(map[pointKey]bool, len(got))
	for _, p := range got {
		switch wanted, ok := want[p.pointKey]; {
		case seen[p.pointKey]:
			return fmt.Errorf("point %+v appears twice", p)
		case !ok:
			return fmt.Errorf("point %+v was deleted or never written", p)
		case p != wanted:
			return fmt.Errorf("point %+v should be %+v", p, wanted)
		}
		seen[p.pointKey] = true
	}
	for k, p := range want {
		if !seen[k] {
			return fmt.Errorf("%d points are lost, among them %+v", len(want)-len(seen), p)
		}
	}
	return nil
}

func TestComparePointsFindsEachKindOfFault(t *testing.T) {
	p, q := point{pointKey{1, 10}, 1, -1}, point{pointKey{1, 11}, 2, 0}
	want := map[pointKey]point{p.pointKey: p, q.pointKey: q}
	if err := comparePoints([]point{q, p}, want); err != nil {
		t.Error(err)
	}
	for fault, got := range map[string][]point{
		"are lost":      {p},
		"appears twice": {p, q, p},
		"was deleted":   {p, q, {pointKey{2, 10}, 3, 0}},
		"should be":     {{p.pointKey, 1, 0}, q},
	} {
		if err := comparePoints(got, want); err == nil || !strings.Contains(err.Error(), fault) {
			t.Errorf("want an error with %q, got %v", fault, err)
		}
	}
}
