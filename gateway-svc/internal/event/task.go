package event

import (
	"context"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// Source provides the tasks of one kind.
type Source struct {
	// Kind names the tasks in cursors, metrics and logs. It is stored and must never change.
	Kind string
	// Tasks lists the tasks that a catalog defines. It must depend on nothing else, because it is also
	// called with snapshots that include a transaction's uncommitted DDL.
	Tasks func(*catalog.Snapshot) []Task
	// Tables lists the feature's own tables in the schema pg_nodedb_events.
	Tables []Table
	// MaxSteps limits the steps of this kind that a gateway runs at the same time. Zero sets no limit
	// other than the one for all kinds together.
	MaxSteps int
	// NoCursors is set if the tasks keep no position. Their steps must be fenced in another way, and
	// cannot use Step.Transact.
	NoCursors bool
}

// Table declares a table in the schema pg_nodedb_events, which is created with the first task.
type Table struct {
	Name string
	// Columns is the text between the parentheses of CREATE TABLE.
	Columns string
	// TaskColumn names a bigint column that holds the ID of a task, or is empty. The rows of a task are
	// deleted with the task, so the column should come first in the primary key.
	TaskColumn string
	// PartitionBy lists the key columns that keep rows together in one shard. It may be empty.
	PartitionBy string
}

// createStatement returns the statement that creates the table unless it exists.
func (t *Table) createStatement() string {
	name := catalog.EventSchema + "." + t.Name
	if t.PartitionBy == "" {
		return "CREATE TABLE IF NOT EXISTS " + name + " (" + t.Columns + ")"
	}
	return "CREATE COLLECTION IF NOT EXISTS " + name + " TYPE DOCUMENT STRICT (" + t.Columns + ") PARTITION BY (" + t.PartitionBy + ")"
}

// Key identifies a task in the cluster.
type Key struct {
	Kind string
	ID   catalog.ID
}

// Task is recurring work that one gateway does for the cluster.
type Task struct {
	// ID identifies the task among those of its Source. It must not change while the task exists.
	ID catalog.ID
	// Name is shown to users. Steps run with the privileges of the role Owner.
	Name, Owner string
	// Version must rise with each change of the definition. Once that change has committed, no step of
	// an older version can commit.
	Version uint64
	// Definition describes what the task does. A task restarts, and is due at once, when its
	// Definition, Version or Owner changes.
	Definition string
	// Paused is set if the catalog says that the task must not run.
	Paused bool
	// Timeout limits one step. Zero means one minute, and a negative value means no limit.
	Timeout time.Duration
	// Init prepares the cursor and the task's other rows, in the transaction that creates or alters
	// the task. It may be nil.
	Init func(tx Tx, c *Cursor, why Reason) error
	// Step does some of the work and says when to continue. It must return soon after ctx ends, and
	// must write nothing if there is nothing to do. It is nil for a task that only has a cursor.
	Step func(ctx context.Context, s *Step) (Next, error)
}

// Reason says why Task.Init is called.
type Reason uint8

const (
	Created  Reason = iota // a statement has created the task
	Altered                // the task's version has risen
	Restored               // the task was created from a backup
)

// Next says when the next step of a task is due. The zero value means at once. If both fields are set,
// the step is due when the first of them says so.
type Next struct {
	After time.Duration
	// Wait returns when there is work. It does not count as a running step.
	Wait func(context.Context) error
}

// Idle is the Next of a task that has nothing to do until its definition changes.
var Idle = Next{Wait: func(ctx context.Context) error {
	<-ctx.Done()
	return nil
}}

func (n Next) isImmediate() bool { return n.After <= 0 && n.Wait == nil }

// restartsAs reports whether a running task must be restarted to become other.
func (t *Task) restartsAs(other *Task) bool {
	return t.Version != other.Version || t.Definition != other.Definition || t.Owner != other.Owner
}
