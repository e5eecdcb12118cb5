package planner

import (
	"context"
	"fmt"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

const pointSelect = "SELECT name, n FROM t WHERE id = $1"

func benchServer(b *testing.B) *server {
	s := newServer()
	for _, q := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, name text NOT NULL, n int)",
		"INSERT INTO t VALUES (1, 'one', 10)",
	} {
		if _, _, err := s.run(q); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

// BenchmarkParseAndPlan measures parsing and planning a point select that is not cached.
func BenchmarkParseAndPlan(b *testing.B) {
	s := benchServer(b)
	c := s.context()
	b.ReportAllocs()
	for b.Loop() {
		stmt, err := sql.ParseOne(pointSelect)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := Plan(c, pointSelect, stmt, nil); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkParseAndPlanJoin measures parsing and planning a query with a join, grouping and
// sorting.
func BenchmarkParseAndPlanJoin(b *testing.B) {
	s := benchServer(b)
	c := s.context()
	const q = "SELECT a.name, count(*) AS c, sum(b.n) FROM t a JOIN t b ON a.id = b.n WHERE a.n > 10 AND b.name LIKE 'x%' GROUP BY a.name HAVING count(*) > 1 ORDER BY c DESC LIMIT 10"
	b.ReportAllocs()
	for b.Loop() {
		stmt, err := sql.ParseOne(q)
		if err != nil {
			b.Fatal(err)
		}
		if _, err := Plan(c, q, stmt, nil); err != nil {
			b.Fatal(err)
		}
	}
}

// nopRemote is a Remote that returns at once, so that benchmarks measure only the gateway.
type nopRemote struct{}

func (nopRemote) Read(context.Context, *physical.Request) (exec.Operator, error) {
	return exec.Empty{}, nil
}

func (nopRemote) ReadEach(context.Context, *physical.Request) ([]exec.Operator, error) {
	return []exec.Operator{exec.Empty{}}, nil
}

func (nopRemote) Write(context.Context, *physical.Request, func(*value.Batch) error) (int64, error) {
	return 1, nil
}

func (nopRemote) Moved(*catalog.Collection, []plan.Key, []plan.Row) {}

func (nopRemote) ClaimKeys(context.Context, func(catalog.ID) bool) error { return nil }
func (nopRemote) EnforceKeys(context.Context) error                      { return nil }
func (nopRemote) NearbyVShard() uint16                                   { return 0 }
func (nopRemote) RowIDs(context.Context, []int64) error                  { return nil }

// BenchmarkCachedPointSelect measures running a cached plan, without the work of the shard.
func BenchmarkCachedPointSelect(b *testing.B) { benchRun(b, pointSelect, value.NewInt(value.Int4, 1)) }

// BenchmarkCachedInsert measures the same for an insert of one row.
func BenchmarkCachedInsert(b *testing.B) {
	benchRun(b, "INSERT INTO t (id, name, n) VALUES ($1, 'x', 5)", value.NewInt(value.Int4, 1))
}

// BenchmarkCachedUpdate measures the same for an update by key.
func BenchmarkCachedUpdate(b *testing.B) {
	benchRun(b, "UPDATE t SET n = n + 1 WHERE id = $1", value.NewInt(value.Int4, 1))
}

func benchRun(b *testing.B, q string, params ...value.Value) {
	s := benchServer(b)
	p, err := s.plan(q)
	if err != nil {
		b.Fatal(err)
	}
	ctx := context.Background()
	c := &expr.Ctx{Context: ctx, Params: params}
	b.ReportAllocs()
	for b.Loop() {
		x := physical.Execution{C: c, Remote: nopRemote{}, Snapshot: s.mem.snapshot}
		if _, err := p.Run(ctx, &x, func(*value.Batch) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkPlan20Tables joins 20 tables in a chain, in a star, and all by one key.
func BenchmarkPlan20Tables(b *testing.B) {
	s := benchServer(b)
	for _, shape := range []struct{ name, on string }{{"chain", "t%[1]d.id = t%[2]d.n"}, {"star", "t%[1]d.id = t0.n + %[2]d"}, {"clique", "t%[1]d.id = t%[2]d.id"}} {
		q := "SELECT count(*) FROM t t0"
		for i := 1; i < 20; i++ {
			q += fmt.Sprintf(" JOIN t t%[1]d ON "+shape.on, i, i-1)
		}
		b.Run(shape.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := s.plan(q); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
