package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

const (
	accounts = 20
	opening  = 1000
)

// ledger records the work that clients have begun, and the work that was acknowledged.
type ledger struct {
	mu      sync.Mutex
	acked   map[int64]int64 // writer -> last acknowledged sequence number
	begun   map[int64]int64
	batches map[string]bool // COPY batches that were begun; true once acknowledged
	tables  map[string]string
}

// The server is killed repeatedly while sixteen clients insert, COPY, transfer and change the
// schema. Afterwards it must have every acknowledged write, no partial writes, indexes that agree
// with their tables, and sequences that do not repeat values.
func TestKill(t *testing.T) {
	rounds := length.Setting(t, "NODEDB_TEST_KILLS", length.Of(2, 5, 200))
	random := seed.Of(t, 0)
	dir, addr := t.TempDir(), freeAddr(t)
	s := serve(t, dir, addr)
	p := s.pool(4)
	mustExec(t, p, `CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)`)
	mustExec(t, p, `CREATE TABLE journal (writer int, seq int, note text, PRIMARY KEY (writer, seq))`)
	mustExec(t, p, `CREATE TABLE loads (batch text, n int, PRIMARY KEY (batch, n))`)
	mustExec(t, p, `CREATE INDEX loads_n ON loads (n)`)
	mustExec(t, p, `CREATE TABLE people (id serial PRIMARY KEY, mail text UNIQUE)`)
	for id := range accounts {
		mustExec(t, p, `INSERT INTO accounts VALUES ($1, $2)`, id, opening)
	}
	p.Close()
	l := &ledger{acked: map[int64]int64{}, begun: map[int64]int64{}, batches: map[string]bool{}, tables: map[string]string{}}
	for round := range rounds {
		work(t, s, l, round, random)
		s = serve(t, dir, addr)
		check(t, s, l, round)
	}
	s.stop()
}

// work runs the clients and kills the server while they are active.
func work(t *testing.T, s *server, l *ledger, round int, seed uint64) {
	p := s.pool(16)
	defer p.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var done atomic.Int64 // acknowledged operations
	enough := make(chan struct{})
	var once sync.Once
	clients := uint64(0)
	random := func() *rand.Rand { // one for each client
		clients++
		return rand.New(rand.NewPCG(seed, uint64(round)<<8|clients))
	}
	target := int64(200 + random().IntN(400))
	ack := func() {
		if done.Add(1) >= target {
			once.Do(func() { close(enough) })
		}
	}
	var wg sync.WaitGroup
	client := func(f func() error) {
		wg.Go(func() {
			for ctx.Err() == nil {
				err := f()
				if err == nil {
					ack()
				} else if !expected(err) && ctx.Err() == nil {
					t.Errorf("round %d: %v", round, err)
					return
				}
			}
		})
	}
	for range 6 {
		rng := random()
		client(func() error { return transfer(ctx, p, rng) })
	}
	for w := range int64(6) {
		client(func() error { return l.insert(ctx, p, w) })
	}
	for w := range 2 {
		n := 0
		client(func() error { n++; return l.load(ctx, p, fmt.Sprintf("r%d-w%d-%d", round, w, n)) })
	}
	for range 2 {
		rng := random()
		client(func() error { return move(ctx, p, rng) })
	}
	n, rng := 0, random()
	client(func() error { n++; return l.ddl(ctx, p, fmt.Sprintf("t_%d_%d", round, n), rng) })
	indexed := false
	client(func() error {
		indexed = !indexed
		if indexed {
			_, err := p.Exec(ctx, `CREATE INDEX IF NOT EXISTS journal_note ON journal (note)`)
			return err
		}
		_, err := p.Exec(ctx, `DROP INDEX IF EXISTS journal_note`)
		return err
	})
	ended := make(chan struct{}) // closed when all clients have stopped, each after reporting any error
	go func() {
		wg.Wait()
		close(ended)
	}()
	select {
	case <-enough:
	case <-ended:
	}
	s.Kill()
	cancel()
	<-ended
}

// expected reports whether a client must tolerate an error: a conflict or a broken connection.
func expected(err error) bool {
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		switch pg.Code {
		case "40001", "40P01", "57P01", "57P03", "40003":
			return true
		}
		return false
	}
	return true // a connection error
}

func transfer(ctx context.Context, p *pgxpool.Pool, rng *rand.Rand) error {
	from, to := rng.IntN(accounts), rng.IntN(accounts)
	return pgx.BeginFunc(ctx, p, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `UPDATE accounts SET balance = balance - 1 WHERE id = $1`, from); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, `UPDATE accounts SET balance = balance + 1 WHERE id = $1`, to)
		return err
	})
}

const mails = 40

// move assigns one of a few unique keys to a new row or to another row, or deletes it. A duplicate
// key is expected, but a duplicate serial value is a failure.
func move(ctx context.Context, p *pgxpool.Pool, rng *rand.Rand) (err error) {
	mail, other := fmt.Sprint("m", rng.IntN(mails)), fmt.Sprint("m", rng.IntN(mails))
	switch rng.IntN(4) {
	case 0:
		_, err = p.Exec(ctx, `DELETE FROM people WHERE mail = $1`, mail)
	case 1:
		_, err = p.Exec(ctx, `UPDATE people SET mail = $1 WHERE mail = $2`, mail, other)
	default:
		_, err = p.Exec(ctx, `INSERT INTO people (mail) VALUES ($1)`, mail)
	}
	if taken(err) {
		return nil
	}
	return err
}

func taken(err error) bool {
	var pg *pgconn.PgError
	return errors.As(err, &pg) && pg.Code == "23505" && pg.ConstraintName == "people_mail_key"
}

// insert adds a writer's next row.
func (l *ledger) insert(ctx context.Context, p *pgxpool.Pool, w int64) error {
	l.mu.Lock()
	l.begun[w]++
	seq := l.begun[w]
	l.mu.Unlock()
	_, err := p.Exec(ctx, `INSERT INTO journal VALUES ($1, $2, $3)`, w, seq, fmt.Sprint("note ", seq%17))
	if err == nil {
		l.mu.Lock()
		l.acked[w] = max(l.acked[w], seq)
		l.mu.Unlock()
	}
	return err
}

const batchRows = 200

// load atomically copies a batch of rows.
func (l *ledger) load(ctx context.Context, p *pgxpool.Pool, batch string) error {
	l.mu.Lock()
	l.batches[batch] = false
	l.mu.Unlock()
	var b strings.Builder
	for i := range batchRows {
		fmt.Fprintf(&b, "%s\t%d\n", batch, i)
	}
	c, err := p.Acquire(ctx)
	if err != nil {
		return err
	}
	defer c.Release()
	if _, err = c.Conn().PgConn().CopyFrom(ctx, strings.NewReader(b.String()), `COPY loads FROM STDIN`); err == nil {
		l.mu.Lock()
		l.batches[batch] = true
		l.mu.Unlock()
	}
	return err
}

// ddl creates a table, inserts a row, and drops the table half of the time.
func (l *ledger) ddl(ctx context.Context, p *pgxpool.Pool, name string, rng *rand.Rand) error {
	say := func(state string) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.tables[name] = state
	}
	say("creating")
	if _, err := p.Exec(ctx, `CREATE TABLE `+name+` (id int PRIMARY KEY)`); err != nil {
		return err
	}
	say("there")
	if _, err := p.Exec(ctx, `INSERT INTO `+name+` VALUES (1)`); err != nil {
		return err
	}
	say("filled")
	if rng.IntN(2) == 0 {
		say("dropping")
		if _, err := p.Exec(ctx, `DROP TABLE `+name); err != nil {
			return err
		}
		say("gone")
	}
	return nil
}

// check compares the contents of the database with the clients' ledger.
func check(t *testing.T, s *server, l *ledger, round int) {
	t.Helper()
	p := s.pool(2)
	defer p.Close()
	if sum := one[int64](t, p, `SELECT sum(balance) FROM accounts`); sum != accounts*opening {
		t.Errorf("round %d: the sum of the accounts is %d, want %d", round, sum, accounts*opening)
	}
	for w, acked := range l.acked {
		// A row with an unknown outcome may or may not exist, but an acknowledged row must.
		n := one[int64](t, p, `SELECT count(*) FROM journal WHERE writer = $1 AND seq = $2`, w, acked)
		if n != 1 {
			t.Errorf("round %d: writer %d: acknowledged row %d is lost", round, w, acked)
		}
		if top := one[int64](t, p, `SELECT coalesce(max(seq), 0) FROM journal WHERE writer = $1`, w); top > l.begun[w] {
			t.Errorf("round %d: writer %d: row %d was never written", round, w, top)
		}
	}
	rows, err := p.Query(context.Background(), `SELECT batch, count(*) FROM loads GROUP BY batch`)
	if err != nil {
		t.Fatal(err)
	}
	there := map[string]int64{}
	var batch string
	var n int64
	if _, err := pgx.ForEachRow(rows, []any{&batch, &n}, func() error { there[batch] = n; return nil }); err != nil {
		t.Fatal(err)
	}
	for b, n := range there {
		if n != batchRows {
			t.Errorf("round %d: batch %s has %d of %d rows", round, b, n, batchRows)
		}
	}
	for b, acked := range l.batches {
		if acked && there[b] == 0 {
			t.Errorf("round %d: acknowledged batch %s is lost", round, b)
		}
	}
	byIndex := one[int64](t, p, `SELECT count(*) FROM loads WHERE n = 7`)
	if byIndex != int64(len(there)) {
		t.Errorf("round %d: the index of loads finds %d rows, want %d", round, byIndex, len(there))
	}
	byNote := one[int64](t, p, `SELECT count(*) FROM journal WHERE note = 'note 3'`)
	byRow := one[int64](t, p, `SELECT count(*) FROM journal WHERE note || '' = 'note 3'`)
	if byNote != byRow {
		t.Errorf("round %d: by the index of journal there are %d rows, by the rows %d", round, byNote, byRow)
	}
	for i := range mails {
		mail := fmt.Sprint("m", i)
		n := one[int64](t, p, `SELECT count(*) FROM people WHERE mail || '' = $1`, mail)
		_, err := p.Exec(context.Background(), `INSERT INTO people (mail) VALUES ($1)`, mail)
		if n > 1 || n == 1 && !taken(err) || n == 0 && err != nil {
			t.Errorf("round %d: %d rows have the unique key %s, and one more says %v", round, n, mail, err)
		}
	}
	mustExec(t, p, `DELETE FROM people WHERE id % 2 = 0`)
	for name, state := range l.tables {
		n, err := int64(-1), error(nil)
		err = p.QueryRow(context.Background(), `SELECT count(*) FROM `+name).Scan(&n)
		switch state {
		case "there":
			if err != nil || n > 1 {
				t.Errorf("round %d: table %s: %d rows, %v", round, name, n, err)
			}
		case "filled":
			if err != nil || n != 1 {
				t.Errorf("round %d: table %s: %d rows, %v; want one", round, name, n, err)
			}
		case "gone":
			if err == nil {
				t.Errorf("round %d: table %s was dropped and is there", round, name)
			}
		}
		if state != "filled" {
			delete(l.tables, name)
		}
	}
}
