package physical

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// The result columns of a change stream, a topic and a live query.
var (
	StreamColumns = []rpcclient.Column{
		{Name: "position", Type: value.Of(value.Text)},
		{Name: "partition", Type: value.Of(value.Int4)},
		{Name: "committed_at", Type: value.Of(value.Timestamptz)},
		{Name: "table", Type: value.Of(value.Text)},
		{Name: "op", Type: value.Of(value.Text)},
		{Name: "key", Type: value.Of(value.JSONB)},
		{Name: "before", Type: value.Of(value.JSONB)},
		{Name: "after", Type: value.Of(value.JSONB)},
	}
	TopicColumns = []rpcclient.Column{
		{Name: "position", Type: value.Of(value.Text)},
		{Name: "partition", Type: value.Of(value.Int4)},
		{Name: "committed_at", Type: value.Of(value.Timestamptz)},
		{Name: "key", Type: value.Of(value.Text)},
		{Name: "payload", Type: value.Of(value.Text)},
	}
	LiveColumns = []rpcclient.Column{
		{Name: "position", Type: value.Of(value.Text)},
		{Name: "op", Type: value.Of(value.Text)},
		{Name: "key", Type: value.Of(value.JSONB)},
		{Name: "row", Type: value.Of(value.JSONB)},
	}
)

// The indexes of the arguments of a ChangeRead.
const (
	StreamArg = iota
	AfterArg
	SnapshotArg
	MaxEventsArg
	ProgressArg
	WaitArg
	ChangeArgs // the number of arguments
)

// ChangeRead reads a change stream or a topic from a position that the statement supplies.
type ChangeRead struct {
	// Topic is the topic, or 0 for the change stream that an argument names.
	Topic catalog.ID
	// Args has ChangeArgs elements. An argument that the statement omits is NULL.
	Args []exec.Compiled
	Out  []value.Type
}

// ChangeReader reads changes for the session of an Execution. A read can wait for a long time, so it does
// not use the statement's catalog snapshot, and checks the privileges for every batch.
type ChangeReader interface {
	// OpenChanges returns the rows of a ChangeRead with these arguments. It charges the events that it
	// has read but not returned to memory.
	OpenChanges(n *ChangeRead, args []value.Value, memory *exec.Budget) (exec.Operator, error)
	// SetProgress sets the Progress of the statement's result.
	SetProgress(*wire.Progress)
}

// Types returns the types of StreamColumns or TopicColumns.
func (n *ChangeRead) Types() []value.Type { return n.Out }

// Open creates the operator.
func (n *ChangeRead) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	if x.Changes == nil {
		return nil, dberr.New(dberr.FeatureNotSupported, "change streams and topics cannot be read here")
	}
	args := make([]value.Value, len(n.Args))
	for i := range args {
		v, err := n.Args[i].Eval(x.C, nil, 0)
		if err != nil {
			return nil, err
		}
		args[i] = v.Clone()
	}
	return x.Changes.OpenChanges(n, args, x.Memory)
}

// Explain describes the node.
func (n *ChangeRead) Explain(*Explainer) *ExplainNode {
	if n.Topic != 0 {
		return &ExplainNode{Name: "read topic"}
	}
	return &ExplainNode{Name: "read change stream"}
}

// ChangeSelection says what one role sees of a change stream, a topic or a live query.
type ChangeSelection struct {
	// Snapshot is the catalog from which the selection was made.
	Snapshot *catalog.Snapshot
	// Plan has the required privileges and the subqueries of the row policies. Its root is Evaluator.
	Plan      *Prepared
	Evaluator *Evaluator
	// Topic is nil unless the source is a topic, which has no Tables.
	Topic  *catalog.Collection
	Tables []*SelectedTable
	// Start is the first timestamp at which the source has events.
	Start      uint64
	Operations catalog.TriggerEvents
	// Live is set for a live query. Fingerprint then changes if its result can change without events.
	Live        bool
	Fingerprint uint64
}

// SelectedTable is one table of a ChangeSelection.
type SelectedTable struct {
	Log *catalog.ChangeLog
	// Table is nil if the table has been dropped.
	Table *catalog.Collection
	// Start is the first timestamp at which the table has events.
	Start uint64
	// Columns are the table's current columns, over which the expressions are evaluated.
	Columns []catalog.Column
	// Shown lists the columns that images contain. It is empty for all of Columns.
	Shown []uint32
	// RowsHidden is set if the role may see none of the table's rows.
	RowsHidden bool
	// HiddenKeyColumns lists the columns of earlier primary keys that the role may not see.
	HiddenKeyColumns []uint32
	// Policy is the condition of the row policies, and PolicyColumns lists the columns that it uses. Where
	// is the filter of the source. Both conditions may be nil.
	Policy, Where *exec.Compiled
	PolicyColumns []uint32
	// WhereHidden is set if the role may not read all columns that Where uses.
	WhereHidden bool
	// Targets and Names are the select list of a live query.
	Targets []exec.Compiled
	Names   []string
}

// Logs returns the logs that the source reads.
func (s *ChangeSelection) Logs() (logs []catalog.ID) {
	if s.Topic != nil {
		return []catalog.ID{s.Topic.ID}
	}
	for _, t := range s.Tables {
		logs = append(logs, t.Log.ID)
	}
	return logs
}

// Evaluator is the root of a plan that returns no rows, but lets its owner evaluate expressions that need
// the plan's subqueries. Unlike other nodes it is modified between runs, so its plan must not be shared.
type Evaluator struct {
	Do func(*expr.Ctx) error
}

// Types returns nil.
func (*Evaluator) Types() []value.Type { return nil }

// Open creates the operator.
func (n *Evaluator) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return exec.Empty{}, n.Do(x.C)
}

// Explain describes the node.
func (*Evaluator) Explain(*Explainer) *ExplainNode { return &ExplainNode{Name: "evaluate"} }
