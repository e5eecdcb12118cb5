package replay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"
)

// Schema creates the tables and the stream. One table has a unique key besides its primary key, and the
// other has no key at all.
var Schema = []string{
	"CREATE TABLE IF NOT EXISTS public.replay_keyed (id int PRIMARY KEY, code int UNIQUE, n int, note text)",
	"CREATE TABLE IF NOT EXISTS public.replay_heap (id int, n int)",
	"CREATE CHANGE STREAM IF NOT EXISTS public.replay_stream ON public.replay_keyed, public.replay_heap",
}

var tables = []string{"public.replay_keyed", "public.replay_heap"}

// keys is the number of primary keys that a Workload uses.
const keys = 120

// Workload writes to the tables of Schema.
type Workload struct {
	Pool *pgxpool.Pool
	// Commits counts the acknowledged transactions.
	Commits atomic.Int64
}

// Write runs one random transaction. It ignores conflicts, constraint violations and unknown outcomes,
// because the stream must agree with the tables whatever has happened.
func (w *Workload) Write(ctx context.Context, random *rand.Rand) error {
	statements := make([]string, 1+random.IntN(3))
	for i := range statements {
		if statements[i] = randomStatement(random); len(statements) > 1 && random.IntN(8) == 0 {
			statements[i] = "SAVEPOINT s; " + statements[i] + "; ROLLBACK TO s"
		}
	}
	script := statements[0]
	if len(statements) > 1 {
		script = "BEGIN; " + strings.Join(statements, "; ") + []string{"; COMMIT", "; ROLLBACK"}[random.IntN(10)/9]
	}
	conn, err := w.Pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()
	if _, err = conn.Exec(ctx, script); err == nil {
		w.Commits.Add(1)
		return nil
	}
	_, _ = conn.Exec(ctx, "ROLLBACK") // If this fails, the pool discards the connection.
	if IsTransient(err) || sqlState(err) == "23505" {
		return nil
	}
	return fmt.Errorf("%s: %w", script, err)
}

func randomStatement(random *rand.Rand) string {
	a, b := random.IntN(keys), random.IntN(keys)
	switch random.IntN(10) {
	case 0, 1, 2:
		return fmt.Sprintf("INSERT INTO replay_keyed VALUES (%d, NULL, %d, 'new') ON CONFLICT (id) DO UPDATE SET n = replay_keyed.n + 1", a, b)
	case 3:
		return fmt.Sprintf("UPDATE replay_keyed SET n = n + 1, note = nullif(repeat('x', %d), '') WHERE id BETWEEN %d AND %[2]d + 3", b%4, a)
	case 4:
		return fmt.Sprintf("UPDATE replay_keyed SET code = %d WHERE id = %d", b, a)
	case 5:
		return fmt.Sprintf("UPDATE replay_keyed SET id = %d WHERE id = %d", b, a)
	case 6:
		return fmt.Sprintf("DELETE FROM replay_keyed WHERE id = %d", a)
	case 7:
		return fmt.Sprintf("INSERT INTO replay_heap VALUES (%d, 0), (%d, 0)", a%20, b%20)
	case 8:
		return fmt.Sprintf("UPDATE replay_heap SET n = n + 1 WHERE id = %d", a%20)
	}
	return fmt.Sprintf("DELETE FROM replay_heap WHERE id = %d", a%20)
}

// Truncate empties the table without a key, in a transaction that writes to it before and after.
func (w *Workload) Truncate(ctx context.Context) error {
	_, err := w.Pool.Exec(ctx, "INSERT INTO replay_heap VALUES (-1, 0); TRUNCATE replay_heap; INSERT INTO replay_heap VALUES (-2, 0)")
	return err
}
