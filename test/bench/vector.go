package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

var largeVectors = flag.Int("vectors", 0, "number of rows in the vector/with-many benchmarks, for example 1000000; 0 skips them")

const (
	searchClients = 8
	nearestSQL    = "SELECT id FROM items ORDER BY v <-> $1 LIMIT 10"
	filteredSQL   = "SELECT id FROM items WHERE category < 10 ORDER BY v <-> $1 LIMIT 10"
	pointSelects  = "PostgreSQL point selects"
)

// vectorFixture is a NodeDB with an indexed table of vectors, and a PostgreSQL for point selects.
type vectorFixture struct {
	fixture
	*pair
	dir                 string
	data                *vectorData
	copyTime, buildTime time.Duration
}

func init() {
	f, large := &vectorFixture{}, &vectorFixture{}
	f.start = func(o *owner) error { return f.open(o, 60_000, 1000) }
	large.start = func(o *owner) error {
		if *largeVectors < neighbors {
			return skipped("pass -vectors 1000000 to run it")
		}
		return large.open(o, *largeVectors, 500)
	}
	register(
		Benchmark{Name: "vector/build", Unit: "s", Reference: "COPY of the rows", With: &f.fixture, Start: f.buildRun},
		Benchmark{Name: "vector/recall", Unit: "share", Reference: "exact search", AtLeast: 0.99, With: &f.fixture, Start: f.recallRun(40)},
		Benchmark{Name: "vector/search", Unit: "op/s", Reference: pointSelects, AtLeast: 0.143, With: &f.fixture, Start: f.rateRun(nearestSQL)},
		Benchmark{Name: "vector/search-filtered", Unit: "op/s", Reference: pointSelects, With: &f.fixture, Start: f.rateRun(filteredSQL)},

		Benchmark{Name: "vector/with-many-build", Unit: "s", Reference: "COPY of the rows", With: &large.fixture, Start: large.buildRun},
		Benchmark{Name: "vector/with-many-index-memory", Unit: "MB", Reference: "the vectors as floats", With: &large.fixture, Start: large.memoryRun(large.indexMB)},
		Benchmark{Name: "vector/with-many-process-memory", Unit: "MB", Reference: "the vectors as floats", With: &large.fixture, Start: large.memoryRun(large.processMB)},
		Benchmark{Name: "vector/with-many-recall", Unit: "share", Reference: "exact search", With: &large.fixture, Start: large.recallRun(40)},
		Benchmark{Name: "vector/with-many-recall-ef-100", Unit: "share", Reference: "exact search", With: &large.fixture, Start: large.recallRun(100)},
		Benchmark{Name: "vector/with-many-restart", Unit: "s", Reference: "CREATE INDEX", With: &large.fixture, Start: large.restartRun},
		Benchmark{Name: "vector/with-many-search", Unit: "op/s", Reference: pointSelects, With: &large.fixture, Start: large.rateRun(nearestSQL)},
	)
}

func (f *vectorFixture) open(o *owner, rows, queries int) (err error) {
	if f.data, err = newVectorData(rows, queries); err != nil {
		return err
	}
	f.dir = o.dir
	if f.pair, err = startPair(f.dir); err != nil {
		return err
	}
	o.Cleanup(f.stop)
	if err := f.reference.runPsql(schema...); err != nil {
		return err
	}
	if err := f.ours.runPsql("CREATE EXTENSION vector", fmt.Sprintf("CREATE TABLE items (id int PRIMARY KEY, category int, v vector(%d))", vectorDims)); err != nil {
		return err
	}
	conn, err := f.ours.connect()
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())
	const rowsPerCopy = 5000
	began := time.Now()
	for start := 0; start < rows; start += rowsPerCopy {
		data := bytes.NewReader(f.data.copyData(start, min(start+rowsPerCopy, rows)))
		if _, err := conn.CopyFrom(context.Background(), data, "COPY items FROM STDIN (FORMAT binary)"); err != nil {
			return err
		}
	}
	f.copyTime, began = time.Since(began), time.Now()
	if err := f.ours.runPsql("CREATE INDEX ON items USING hnsw (v vector_l2_ops)"); err != nil {
		return err
	}
	f.buildTime = time.Since(began)
	return f.ours.runPsql("ANALYZE items")
}

// connect opens a connection without TLS.
func (s *server) connect() (*pgconn.PgConn, error) {
	return pgconn.Connect(context.Background(), s.plainURL())
}

func (s *server) plainURL() string {
	port, user := s.args[slices.Index(s.args, "-p")+1], s.args[slices.Index(s.args, "-U")+1]
	return fmt.Sprintf("postgres://%s:bench@127.0.0.1:%s/%s?sslmode=disable", user, port, s.db)
}

func (f *vectorFixture) buildRun(string) (Run, error) {
	return Run{Round: func() (float64, float64, error) { return f.buildTime.Seconds(), f.copyTime.Seconds(), nil }}, nil
}

// measureRecall returns which share of the true nearest rows the first n queries find.
func (f *vectorFixture) measureRecall(efSearch, n int) (float64, error) {
	ctx := context.Background()
	conn, err := f.ours.connect()
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	if err := conn.Exec(ctx, fmt.Sprint("SET hnsw.ef_search = ", efSearch)).Close(); err != nil {
		return 0, err
	}
	found := 0
	for q, nearest := range f.data.nearest[:n] {
		r := conn.ExecParams(ctx, nearestSQL, [][]byte{appendBinaryVector(nil, f.data.queries.Record(uint32(q)))}, nil, []int16{1}, []int16{1}).Read()
		if r.Err != nil {
			return 0, r.Err
		}
		for _, row := range r.Rows {
			if slices.Contains(nearest, binary.BigEndian.Uint32(row[0])) {
				found++
			}
		}
	}
	return float64(found) / float64(n*neighbors), nil
}

func (f *vectorFixture) recallRun(efSearch int) func(string) (Run, error) {
	return func(string) (Run, error) {
		recall, err := f.measureRecall(efSearch, len(f.data.nearest))
		return Run{Round: func() (float64, float64, error) { return recall, 1, nil }}, err
	}
}

// rateRun compares searches with PostgreSQL's selects by primary key, through the same client.
func (f *vectorFixture) rateRun(query string) func(string) (Run, error) {
	return func(string) (Run, error) {
		var vectors, keys [][]byte
		for q := range f.data.nearest {
			vectors = append(vectors, appendBinaryVector(nil, f.data.queries.Record(uint32(q))))
			keys = append(keys, binary.BigEndian.AppendUint32(nil, uint32(1+q*20%20000)))
		}
		ours, closeOurs, err := queryLoad(f.ours, query, vectors, neighbors)
		if err != nil {
			return Run{}, err
		}
		theirs, closeTheirs, err := queryLoad(f.reference, "SELECT v FROM rows WHERE id = $1", keys, 1)
		if err != nil {
			closeOurs()
			return Run{}, err
		}
		run, err := compareStores(gets, searchClients, &ours, &theirs)("")
		run.Stop = func() { closeOurs(); closeTheirs() }
		return run, err
	}
}

// queryLoad returns a store whose clients run a prepared query for each get, with a random one of
// params as its binary parameter. The query must return the given number of rows.
func queryLoad(s *server, query string, params [][]byte, rows int) (_ *store, closeAll func(), err error) {
	ctx, load := context.Background(), &store{}
	var conns []*pgconn.PgConn
	closeAll = func() {
		for _, conn := range conns {
			conn.Close(ctx)
		}
	}
	for range searchClients {
		conn, err := s.connect()
		if err == nil {
			conns = append(conns, conn)
			_, err = conn.Prepare(ctx, "query", query, nil)
		}
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		if s.pid == 0 { // PostgreSQL has a process for each connection.
			load.pids = append(load.pids, int(conn.PID()))
		} else {
			load.pids = []int{s.pid}
		}
		load.clients = append(load.clients, client{get: func(string) (int, error) {
			at := rand.IntN(len(params))
			tag, err := conn.ExecPrepared(ctx, "query", params[at:at+1], []int16{1}, []int16{1}).Close()
			if err == nil && tag.RowsAffected() != int64(rows) {
				err = fmt.Errorf("%s returned %d rows", query, tag.RowsAffected())
			}
			return valueSize, err
		}})
	}
	return load, closeAll, nil
}

func (f *vectorFixture) memoryRun(measure func() (float64, error)) func(string) (Run, error) {
	return func(string) (Run, error) {
		mb, err := measure()
		return Run{Round: func() (float64, float64, error) { return mb, float64(f.data.size) * 4 * vectorDims / 1e6, nil }}, err
	}
}

func (f *vectorFixture) processMB() (float64, error) {
	mb, _, err := residentMB(f.ours.pid)
	return mb, err
}

func (f *vectorFixture) indexMB() (float64, error) {
	conn, err := f.ours.connect()
	if err != nil {
		return 0, err
	}
	defer conn.Close(context.Background())
	r := conn.ExecParams(context.Background(), "SELECT coalesce(sum(bytes), 0) / 1e6 FROM nodedb_index_memory", nil, nil, nil, nil).Read()
	if r.Err != nil {
		return 0, r.Err
	}
	return strconv.ParseFloat(string(r.Rows[0][0]), 64)
}

// restartRun measures the time from the start of the process until it has answered a search.
func (f *vectorFixture) restartRun(string) (Run, error) {
	return Run{Round: func() (_, _ float64, err error) {
		f.ours.stop()
		began := time.Now()
		if f.ours, err = startNodeDB(f.dir); err == nil {
			_, err = f.measureRecall(40, 1)
		}
		return time.Since(began).Seconds(), f.buildTime.Seconds(), err
	}}, nil
}
