package panics

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestOperatorListsAndCancelsAJob(t *testing.T) {
	db := start(t)
	db.exec(t, `UPDATE words SET word = 'pause' WHERE id = 7`)
	client, failure := db.connect(t), make(chan error, 1)
	go func() {
		_, err := client.Exec(t.Context(), `ALTER TABLE words ADD CHECK (reverse(word) <> '')`)
		failure <- err
	}()
	<-paused
	var id, table, change, state, step, started, cancelable, lastError string
	err := db.conn.QueryRow(t.Context(), `SHOW SCHEMA JOBS`).Scan(&id, &table, &change, &state, &step, &started, &cancelable, &lastError)
	if got := table + ", " + change + ", " + state + ", " + step + ", " + cancelable; err != nil || got != "public.words, ALTER TABLE, running, validating (1 of 2), true" {
		t.Errorf("got %q, %v, want the job that validates the check", got, err)
	}
	db.exec(t, `CANCEL SCHEMA JOB `+id)
	if e, ok := errors.AsType[*pgconn.PgError](<-failure); !ok || e.Code != "57014" {
		t.Errorf("the client got %v, want query_canceled", e)
	}
	db.exec(t, `UPDATE words SET word = 'boom' WHERE id = 7`)
	db.wantUnchanged(t)
}
