package engine

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Scan describes a read of a collection for which the optimizer has chosen an access path.
type Scan struct {
	Coll   *catalog.Collection
	Access physical.Access
	Lock   plan.LockMode
	Wait   plan.LockWait
	// Columns are the IDs of the columns to return, in ascending order. Types are their types.
	Columns []uint32
	Types   []value.Type
}

// Scanner is an Engine whose collections are read by nodes of its own. The planner adds a filter for the
// conditions and row policies that the access path does not cover.
type Scanner interface {
	// PlanScan returns the node, and whether it sends one request to the shards or many.
	PlanScan(s *Scan) (physical.Node, physical.Count, error)
}

// Locker is a Scanner that can lock rows, as its trait catalog.RowLocks says. It locks by key only. If
// the conditions of a locking read name no keys, the planner first finds the rows without locks, and
// then locks and rereads them.
type Locker interface {
	// PlanLock returns what locks and rereads rows. s has no access path.
	PlanLock(s *Scan) (physical.KeyLocker, error)
}

// Writer plans writes. Each Plan method receives the node that the planner would use for a table, and returns
// either that node or one that embeds it and overrides Open. The planner completes the node later, so a
// method must keep the pointer. It may adjust shape to the requests that its own node sends.
type Writer interface {
	// PlanInsert plans INSERT, UPSERT and COPY FROM. rows is the number of rows, or -1 if it is unknown.
	PlanInsert(n *physical.Insert, shape *physical.Shape, rows int) physical.Node
	// CheckUpdate validates the targets of an UPDATE. partial means that the engine preserves the other
	// columns itself, so that the planner may pass NULL for them instead of reading them.
	CheckUpdate(b Binder, c *catalog.Collection, set []Assignment) (partial bool, err error)
	// PlanUpdate plans an UPDATE whose input has locked the rows and computed their new values.
	PlanUpdate(n *physical.Rewrite, shape *physical.Shape, partial bool) physical.Node
	// PlanDeleteKeys plans a DELETE whose input has locked the rows.
	PlanDeleteKeys(n *physical.DeleteKeys) physical.Node
}

// Assignment is a target of UPDATE ... SET.
type Assignment struct {
	Column uint32
	Offset int // in the statement
}

// Deleter is an Engine that deletes without first reading and locking rows. The planner asks it to plan
// every DELETE, and never calls PlanDeleteKeys.
type Deleter interface {
	PlanDelete(d *Delete) (physical.Node, physical.Shape, error)
}

// Delete describes a DELETE statement.
type Delete struct {
	Coll *catalog.Collection
	// Simple says that the statement has no joins and no RETURNING. The other fields are set only then.
	Simple bool
	Access physical.Access
	// Exact says that Access covers the whole WHERE clause.
	Exact bool
	// Policy is true for the rows that row policies allow to be deleted, or nil if no policy applies.
	// It is evaluated over the columns of Rows.
	Policy *exec.Compiled
	Rows   *physical.RowMaker
}

// BatchCopier is an Engine for which a COPY FROM outside a transaction block commits batch by batch,
// because its transactions are limited in size. Writing a row twice must be harmless.
type BatchCopier interface {
	// CopyBatchBytes returns the size of the rows after which COPY commits.
	CopyBatchBytes() int
}

// KeyAccess is an Engine whose rows SQL can reach only by key. It supplies what COPY TO and the
// operations without SQL need beyond that.
type KeyAccess interface {
	// PlanList returns a node that reads all rows in key order. Columns are in ascending order. If
	// types has an extra element, the node appends each row's ETag. If the execution has parameters,
	// they are the key after which the node starts. It ignores row policies; see ErrListUnderPolicy.
	PlanList(c *catalog.Collection, columns []uint32, types []value.Type) physical.Node
	// LockKey returns a node that locks the key in the first parameters, and then runs n.
	LockKey(c *catalog.Collection, n physical.Node) physical.Node
}

// ErrListUnderPolicy is the error for a role that is bound by row policies and would need PlanList.
func ErrListUnderPolicy(c *catalog.Collection) error {
	return Unsupported("%s collection \"%s\" cannot be listed under row-level security", c.Engine.Noun(), c.Name).
		WithHint("Read its entries by their keys.")
}
