package clients

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/test/cluster"
)

// start starts a database for the test.
func start(t *testing.T) *cluster.Database {
	return cluster.Open(t, embedded.Config{Password: "secret"})
}

func connect(t *testing.T, db *cluster.Database) *pgconn.PgConn {
	t.Helper()
	c, err := pgconn.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// The kinds of statements that need special handling.
var (
	hasParams = regexp.MustCompile(`\$\d`)
	copiesIn  = regexp.MustCompile(`(?is)^\s*copy\b.*\bfrom\s+stdin`)
)

// run executes a statement as a client would. It uses the extended protocol if the statement has
// parameters, and sends one row to a COPY.
func run(ctx context.Context, c *pgconn.PgConn, sql string) ([]*pgconn.Result, error) {
	switch {
	case copiesIn.MatchString(sql):
		_, err := c.CopyFrom(ctx, bytes.NewReader(copyData(sql)), sql)
		return nil, err
	case hasParams.MatchString(sql):
		d, err := c.Prepare(ctx, "", sql, nil)
		if err != nil {
			return nil, err
		}
		args := make([][]byte, len(d.ParamOIDs))
		for i, oid := range d.ParamOIDs {
			args[i] = []byte(sample(oid))
		}
		r := c.ExecPrepared(ctx, "", args, nil, nil).Read()
		return []*pgconn.Result{r}, r.Err
	}
	return c.Exec(ctx, sql).ReadAll()
}

// sample returns an example value of the given type, in text format.
func sample(oid uint32) string {
	switch oid {
	case 16:
		return "t"
	case 20, 21, 23, 26, 700, 701, 1700:
		return "1"
	}
	return "text"
}

// copyData returns one row of input for a COPY FROM STDIN statement.
func copyData(sql string) []byte {
	switch {
	case strings.Contains(strings.ToLower(sql), "binary"):
		var b bytes.Buffer
		b.WriteString("PGCOPY\n\xff\r\n\x00")
		b.Write(make([]byte, 8)) // flags, and the length of the header's extension
		b.WriteString("\x00\x01\x00\x00\x00\x04name\xff\xff")
		return b.Bytes()
	case strings.Contains(sql, "pgbench_accounts"):
		return []byte("1\t1\t0\t\n")
	}
	return []byte("name\n")
}

// table formats the rows of the results as text.
func table(rs []*pgconn.Result) string {
	var b strings.Builder
	for _, r := range rs {
		for i, f := range r.FieldDescriptions {
			if i > 0 {
				b.WriteString("|")
			}
			b.WriteString(f.Name)
		}
		if len(r.FieldDescriptions) > 0 {
			b.WriteString("\n")
		}
		for _, row := range r.Rows {
			for i, v := range row {
				if i > 0 {
					b.WriteString("|")
				}
				if v == nil {
					b.WriteString("∅")
				} else {
					b.WriteString(strings.ReplaceAll(string(v), "\n", "⏎"))
				}
			}
			b.WriteString("\n")
		}
		if len(r.FieldDescriptions) == 0 {
			fmt.Fprintln(&b, r.CommandTag.String())
		}
	}
	return b.String()
}
