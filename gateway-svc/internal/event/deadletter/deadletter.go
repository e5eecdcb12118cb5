// Package deadletter stores the events that a webhook or an asynchronous trigger has failed to process.
//
// A consumer adds a dead letter in the transaction that moves its position past the event, so the event
// is either still ahead of the consumer or stored here. Dead letters stay until their owner removes them
// or drops the consumer. The functions of this package are safe for concurrent use.
package deadletter

import (
	"encoding/json"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/gateway-svc/internal/event"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

const (
	// maxLetters limits the dead letters of one consumer.
	maxLetters = 10_000
	// maxRowBytes limits the combined size of the row images in a dead letter. Larger ones are omitted,
	// so that storing the letter cannot fail because of its size.
	maxRowBytes = 1 << 20
)

// Table holds the dead letters. A position can be longer than a key may be, so the key has its start,
// which keeps the order, and its hash.
var Table = event.Table{
	Name: "dead_letters", TaskColumn: "consumer",
	Columns: `consumer bigint, id text, pos text NOT NULL, failed_at timestamptz NOT NULL, attempts integer NOT NULL,
		error text NOT NULL, event text NOT NULL, PRIMARY KEY (consumer, id)`,
}

// Event is a change or a message, in the JSON form that webhooks post and dead letters store.
type Event struct {
	Position    string `json:"position"`
	Partition   int    `json:"partition"`
	CommittedAt string `json:"committed_at"`
	// Table, Op, Before and After are set for a change, and Payload is set for a message.
	Table   string          `json:"table,omitempty"`
	Op      string          `json:"op,omitempty"`
	Key     json.RawMessage `json:"key,omitempty"`
	Before  json.RawMessage `json:"before,omitempty"`
	After   json.RawMessage `json:"after,omitempty"`
	Payload *string         `json:"payload,omitempty"`
	// RowsOmitted is set in a dead letter whose images were too large.
	RowsOmitted bool `json:"rows_omitted,omitempty"`
}

// Add stores a dead letter. If the consumer has too many, it returns an error that pauses the consumer.
func Add(tx event.Tx, consumer catalog.ID, e Event, attempts int, cause error) error {
	id := value.NewInt(value.Int8, int64(consumer))
	rows, _, err := tx.ExecInternal("SELECT count(*) FROM pg_nodedb_events.dead_letters WHERE consumer = $1", id)
	if err != nil {
		return err
	}
	if rows[0][0].Int() >= maxLetters {
		return event.Pause(dberr.New(dberr.ConfigurationLimitExceeded,
			"the consumer has %d dead letters: remove some with DROP DEAD LETTERS, and then resume it", maxLetters))
	}
	if len(e.Before)+len(e.After) > maxRowBytes {
		e.Before, e.After, e.RowsOmitted = nil, nil, true
	}
	text, err := json.Marshal(&e)
	if err != nil {
		return err
	}
	_, _, err = tx.ExecInternal(`INSERT INTO pg_nodedb_events.dead_letters VALUES ($1, left($2, 128) || md5($2), $2, now(), $3, $4, $5)
		ON CONFLICT (consumer, id) DO UPDATE SET failed_at = now(), attempts = $3, error = $4`,
		id, value.NewText(e.Position), value.NewInt(value.Int4, int64(attempts)), value.NewText(event.ErrorText(cause)), value.NewText(string(text)))
	return err
}

// Remove deletes the dead letter of a consumer at a position, and returns the number of deleted letters.
func Remove(tx event.Tx, consumer catalog.ID, position string) (int64, error) {
	_, n, err := tx.ExecInternal("DELETE FROM pg_nodedb_events.dead_letters WHERE consumer = $1 AND id = left($2, 128) || md5($2)",
		value.NewInt(value.Int8, int64(consumer)), value.NewText(position))
	return n, err
}

// RemoveAll deletes the dead letters of a consumer, and returns their number.
func RemoveAll(tx event.Tx, consumer catalog.ID) (int64, error) {
	_, n, err := tx.ExecInternal("DELETE FROM pg_nodedb_events.dead_letters WHERE consumer = $1", value.NewInt(value.Int8, int64(consumer)))
	return n, err
}

// NewCounter returns the metric that counts new dead letters, by the kind of their consumer.
func NewCounter(r prometheus.Registerer) *prometheus.CounterVec {
	c := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "nodedb_events_dead_letters_total", Help: "Events that this gateway stored as dead letters, because a webhook or a trigger kept failing.",
	}, []string{"kind"})
	r.MustRegister(c)
	return c
}
