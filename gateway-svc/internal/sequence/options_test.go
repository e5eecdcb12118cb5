package sequence

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/peer"
)

// model is the state of a sequence according to this package.
type model struct {
	Options
	last int64
}

// run executes CREATE SEQUENCE or ALTER SEQUENCE.
func (m *model) run(text string) error {
	stmt, err := sql.ParseOne(text)
	if err != nil {
		return err
	}
	create, created := stmt.(*ast.CreateSequence)
	var list []ast.SequenceOption
	if created {
		list = create.Options
	} else {
		list = stmt.(*ast.AlterSequence).Options
	}
	c, at, err := Read(list, false)
	if err != nil {
		if e := dberr.From(err); at >= 0 {
			return e.At(utf8.RuneCountInString(text[:at]) + 1)
		}
		return err
	}
	var next model
	if created {
		next.Options, next.last, err = c.Create(value.Int8)
	} else {
		next.Options, next.last, err = c.Alter(m.Options, m.last)
	}
	if err == nil {
		*m = next
	}
	return err
}

func (m *model) String() string {
	return fmt.Sprintf("%s start %d increment %d min %d max %d cache %d cycle %v last %d",
		value.FormatType(value.Of(m.Type)), m.Start, m.Increment, m.Min, m.Max, m.Cache, m.Cycle, m.last)
}

// The resulting options and errors must match PostgreSQL's, for known invalid statements and for
// random ones.
func TestOptionsAgreeWithPostgreSQL(t *testing.T) {
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, peer.StartPostgres(t, "lc_messages=C", "fsync=off").DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(ctx)
	exec := func(text string) (string, error) {
		all, err := conn.Exec(ctx, text).ReadAll()
		if err != nil || len(all) == 0 || len(all[0].Rows) == 0 {
			return "", err
		}
		return string(all[0].Rows[0][0]), nil
	}
	const state = `SELECT format('%s start %s increment %s min %s max %s cache %s cycle %s last %s', seqtypid::regtype,
		seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle::text, last_value) FROM pg_sequence, s WHERE seqrelid = 's'::regclass`

	compare := func(m *model, text string) bool {
		_, err := exec(text)
		var want *pgconn.PgError
		if err != nil && !errors.As(err, &want) {
			t.Fatal(err)
		}
		err = m.run(text)
		switch {
		case want == nil && err == nil:
			shown, err := exec(state)
			if err != nil || shown != m.String() {
				t.Errorf("%s\ngot  %s\nwant %s %v", text, m, shown, err)
			}
			return true
		case want == nil || err == nil:
			t.Errorf("%s\ngot  %v\nwant %v", text, err, want)
			return false
		}
		if e := dberr.From(err); e.Code.SQLState() != want.Code || e.Message != want.Message || e.Position != int(want.Position) {
			t.Errorf("%s\ngot  %s %s at %d\nwant %s %s at %d", text, e.Code.SQLState(), e.Message, e.Position, want.Code, want.Message, want.Position)
		}
		return false
	}

	for _, text := range []string{
		"CREATE SEQUENCE s CACHE 1 CYCLE CACHE 2", "CREATE SEQUENCE s CYCLE NO CYCLE", "CREATE SEQUENCE s NO MAXVALUE MAXVALUE 3",
		"CREATE SEQUENCE s SEQUENCE NAME t", "CREATE SEQUENCE s AS int AS int", "CREATE SEQUENCE s AS é", "CREATE SEQUENCE s AS text",
		"CREATE SEQUENCE s START 1.5", "CREATE SEQUENCE s START 9223372036854775808", "CREATE SEQUENCE s CACHE 0",
		"CREATE SEQUENCE s MINVALUE -9223372036854775809", "CREATE SEQUENCE s OWNED BY NONE OWNED BY NONE",
	} {
		if compare(&model{}, text) {
			t.Errorf("%s is no error", text)
		}
	}

	rng := rand.New(rand.NewPCG(15, 4))
	numbers := strings.Fields("-9223372036854775808 -2147483649 -32769 -32768 -7 -1 0 1 2 10 32767 32768 2147483647 9223372036854775807")
	random := func(options ...string) string {
		var b strings.Builder
		for _, o := range options {
			if rng.IntN(3) == 0 {
				b.WriteString(" " + strings.ReplaceAll(o, "#", numbers[rng.IntN(len(numbers))]))
			}
		}
		return b.String()
	}
	types := []string{"smallint", "int", "bigint"}
	made := 0
	for range 200 {
		var m model
		options := func() string {
			return random("AS "+types[rng.IntN(3)], "INCREMENT #", [...]string{"MINVALUE #", "NO MINVALUE"}[rng.IntN(2)],
				[...]string{"MAXVALUE #", "NO MAXVALUE"}[rng.IntN(2)], "START #", "CACHE 5", "CYCLE", [...]string{"RESTART", "RESTART #"}[rng.IntN(2)])
		}
		if !compare(&m, "CREATE SEQUENCE s"+options()) {
			continue
		}
		for range 3 {
			if o := options(); o != "" && compare(&m, "ALTER SEQUENCE s"+o) {
				made++
			}
		}
		if _, err := exec("DROP SEQUENCE s"); err != nil {
			t.Fatal(err)
		}
	}
	if made < 20 {
		t.Errorf("only %d changes were valid", made)
	}
}
