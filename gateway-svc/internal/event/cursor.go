package event

import (
	"context"
	"strings"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Tx is a transaction in which the server runs statements. After one of its methods has failed, the
// transaction can only roll back.
type Tx interface {
	// Exec runs SQL as the transaction's role, with the parameters $1, $2 and so on. It returns the
	// rows, and the number of rows returned or written.
	Exec(sql string, params ...value.Value) ([][]value.Value, int64, error)
	// ExecInternal is like Exec, but runs as a superuser and can use the schema pg_nodedb_events. The SQL
	// must not contain text from users.
	ExecInternal(sql string, params ...value.Value) ([][]value.Value, int64, error)
	// ExecScript runs one or more statements as the transaction's role, and discards their rows. It returns
	// the number of rows that the last one has returned or written.
	ExecScript(sql string) (int64, error)
	// TryLockTask takes the lock of a task until the transaction ends, unless another holds it.
	TryLockTask(id catalog.ID) (bool, error)
	// Call calls a function that returns one value, or a procedure.
	Call(id catalog.ID, args ...value.Value) (value.Value, error)
	// CallTrigger calls a trigger function for an event.
	CallTrigger(id catalog.ID, event *fn.TriggerData) error
	// Receipt returns the token for the events that the transaction has read from consumer groups.
	Receipt() string
	// FireAsync fires an asynchronous trigger for a committed change that has the given trigger depth.
	FireAsync(t *trigger.Async, depth uint8, old, new []value.Value) error
}

// State is the condition of a task that its cursor records.
type State string

const (
	Active  State = "active"
	Failing State = "failing" // the last step failed, and is being retried
	Paused  State = "paused"  // a step has stopped the task until it is altered
	Lost    State = "lost"    // the changes that the task needs are gone
)

// Cursor is the stored progress of a task.
type Cursor struct {
	// Position says how far the task has come, in a form that its feature chooses.
	Position string
	// At is the timestamp up to which the task has processed its change logs, or 0.
	At    uint64
	State State
	// Error explains a State other than Active. A step may also store a problem that does not stop it.
	Error string
}

// storedCursor is a row of the table of cursors.
type storedCursor struct {
	Cursor
	version uint64
}

// cursorTable holds one row for each task.
var cursorTable = Table{
	Name: "cursors",
	Columns: `task bigint, kind text, version bigint NOT NULL, pos text NOT NULL, at bigint NOT NULL,
		state text NOT NULL, error text NOT NULL, PRIMARY KEY (task, kind)`,
}

const (
	selectCursors = "SELECT version, pos, at, state, error, task, kind FROM pg_nodedb_events.cursors"
	selectCursor  = selectCursors + " WHERE task = $1 AND kind = $2"
	lockCursor    = selectCursor + " FOR UPDATE"
	insertCursor  = "INSERT INTO pg_nodedb_events.cursors VALUES ($1, $2, $3, $4, $5, $6, $7)"
	updateCursor  = "UPDATE pg_nodedb_events.cursors SET version = $3, pos = $4, at = $5, state = $6, error = $7 WHERE task = $1 AND kind = $2"
	deleteCursor  = "DELETE FROM pg_nodedb_events.cursors WHERE task = $1 AND kind = $2"
)

// missingCursor stands for a row that does not exist. Starting from the present instead would skip
// events silently.
var missingCursor = Cursor{State: Lost, Error: "the position of the task is missing"}

func bigint(n uint64) value.Value { return value.NewInt(value.Int8, int64(n)) }

func (k Key) params() []value.Value {
	return []value.Value{bigint(uint64(k.ID)), value.NewText(k.Kind)}
}

func decodeCursor(row []value.Value) *storedCursor {
	return &storedCursor{version: uint64(row[0].Int()), Cursor: Cursor{
		Position: row[1].Str(), At: uint64(row[2].Int()), State: State(row[3].Str()), Error: row[4].Str(),
	}}
}

// readCursor runs selectCursor or lockCursor. It returns nil if the task has no row.
func readCursor(tx Tx, query string, k Key) (*storedCursor, error) {
	rows, _, err := tx.ExecInternal(query, k.params()...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return decodeCursor(rows[0]), nil
}

// writeCursor runs insertCursor or updateCursor.
func writeCursor(tx Tx, statement string, k Key, c *storedCursor) error {
	_, _, err := tx.ExecInternal(statement, append(k.params(),
		bigint(c.version), value.NewText(c.Position), bigint(c.At), value.NewText(string(c.State)), value.NewText(c.Error))...)
	return err
}

// maxErrorText limits the stored text of an error, in bytes.
const maxErrorText = 1024

// ErrorText returns the message of an error in a form that can be stored in a text column.
func ErrorText(err error) string {
	text := err.Error()
	if e, ok := dberr.As(err); ok && e.Code != dberr.Internal {
		text = e.Message
	}
	return strings.ToValidUTF8(strings.ReplaceAll(text[:min(len(text), maxErrorText)], "\x00", ""), "")
}

// Query runs a statement with ExecInternal, in a transaction of its own. It returns no rows if no task
// has ever been created.
func (r *Runner) Query(ctx context.Context, sql string, params ...value.Value) (rows [][]value.Value, err error) {
	snap := r.deps.Catalog.Current().Committed()
	if !HasTables(snap) {
		return nil, nil
	}
	err = r.deps.RunAs(ctx, firstSuperuser(snap), func(tx Tx) (err error) {
		rows, _, err = tx.ExecInternal(sql, params...)
		return err
	})
	return rows, err
}

// Cursors returns the committed cursors of all tasks.
func (r *Runner) Cursors(ctx context.Context) (map[Key]Cursor, error) {
	rows, err := r.Query(ctx, selectCursors)
	all := make(map[Key]Cursor, len(rows))
	for _, row := range rows {
		all[Key{Kind: row[6].Str(), ID: catalog.ID(row[5].Int())}] = decodeCursor(row).Cursor
	}
	return all, err
}

// Status describes a task for system views.
type Status struct {
	Key
	Name, Owner string
	Cursor
}

// Statuses returns the tasks of a catalog with their committed cursors. It omits the tasks that have
// no cursor or no steps.
func (r *Runner) Statuses(ctx context.Context, snap *catalog.Snapshot) ([]Status, error) {
	cursors, err := r.Cursors(ctx)
	if err != nil {
		return nil, err
	}
	committed := r.tasksWithCursors(r.deps.Catalog.Current().Committed())
	var all []Status
	for _, source := range r.sources {
		for _, task := range source.Tasks(snap) {
			if source.NoCursors || task.Step == nil {
				continue
			}
			key := Key{source.Kind, task.ID}
			c, found := cursors[key]
			switch {
			case !found && committed[key] != nil:
				c = missingCursor
			case task.Paused && c.State != Lost:
				c.State = Paused
			case !found: // The reader's own transaction is creating the task.
				c.State = Active
			}
			all = append(all, Status{Key: key, Name: task.Name, Owner: task.Owner, Cursor: c})
		}
	}
	return all, nil
}

func firstSuperuser(snap *catalog.Snapshot) string {
	if first := snap.RoleByID(catalog.FirstUser); first != nil {
		return first.Name
	}
	return ""
}
