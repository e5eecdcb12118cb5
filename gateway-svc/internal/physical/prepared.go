package physical

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/gateway-svc/internal/textstats"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// Prepared is a planned statement.
type Prepared struct {
	// Params holds the types of the parameters. The values of an execution must have these types.
	Params []value.Type
	// Columns describes the result. It is nil if the statement returns no rows.
	Columns []rpcclient.Column
	// Command is the start of the command tag, such as SELECT, INSERT or CREATE TABLE.
	Command string
	// Counted is set if the tag ends with a row count. For INSERT, a 0 precedes the count.
	Counted bool
	// Tables lists the collections that the plan depends on. The plan is stale if the version of one
	// of them has changed, or if one of Names resolves differently.
	Tables []plan.Table
	// RequiredPrivileges lists the required privileges, which are checked on every execution.
	RequiredPrivileges []plan.RequiredPrivilege
	// Given lists the table columns for which the statement supplies a value. Errors may show the
	// values of these columns.
	Given []catalog.ColumnRef
	// Identities lists the sequences of the identity columns that the statement fills. Using them
	// this way requires no privilege.
	Identities []catalog.ID
	// Modes holds the table lock mode for each of Tables that the statement does more than read.
	Modes map[catalog.ID]lock.Mode
	// Cascades lists the statement's writes that can set off referential actions.
	Cascades []Cascade
	// Names records how the names in the statement were resolved, in lookup order. An ID of 0 means
	// that the name was not found. The plan is stale if any of these results changes.
	Names    []NameRef
	Shape    Shape
	Security Security
	// ReadAt is the read timestamp that the plan was made for, and the plan uses no index that is
	// newer. If it is 0, the plan is valid for any timestamp that is not older than the plan.
	ReadAt uint64
	// NoParams is the error to return if the statement has parameters but is run without values.
	NoParams *dberr.Error
	// Independent is set if each of Changes may take effect on its own, so that they need no transaction.
	Independent bool
	// DefinesTask is set if Changes can create or alter a background task, whose cursor must be written in
	// the same transaction.
	DefinesTask bool
	// ReadOnly is set if the statement neither writes nor locks rows.
	ReadOnly bool
	// ReadsSessionObjects is set if the statement reads Execution.SessionObjects.
	ReadsSessionObjects bool
	// Once is set if the statement may call a function that is marked expr.Overload.Once.
	Once bool
	// Call is set for CALL. Root then produces one row with the values of the input parameters.
	Call *Call
	// Variables says, for a statement of a routine, which variable each parameter stands for.
	Variables []VariableRef
	// Scalar is set for an expression of a routine that needs no query. It computes the plan's only
	// value, with all of the routine's variables as its parameters.
	Scalar expr.Func
	// Integer is a faster form of Scalar, or nil.
	Integer expr.IntegerFunc
	// Root produces the rows. It is nil for a statement that only changes the catalog.
	Root Node
	// Changes lists the statement's changes to the catalog, in order. It is nil if there are none.
	Changes []*catalog.Change
	// Sequences lists sequence changes that are applied after Changes, because they depend on the
	// current value of the sequence.
	Sequences []SequenceChange
	// Notices are sent on every execution, for example for IF EXISTS and IF NOT EXISTS.
	Notices []rpcclient.Notice
	// AsOf computes the time of AS OF SYSTEM TIME from the parameters. It is nil without that
	// clause.
	AsOf *exec.Compiled
	// AsOfTimestamp, unless it is 0, is the timestamp at which a plan of the server itself reads.
	AsOfTimestamp uint64
	// CopyIn describes the columns that COPY FROM reads from Execution.Input. It is nil for other
	// statements.
	CopyIn []rpcclient.Column
	// CopyBatchBytes is the size after which COPY FROM commits outside a transaction block. If it is
	// 0, the COPY is one transaction.
	CopyBatchBytes int
	// Subplans holds the plans of subqueries, indexed by expr.Subquery.ID.
	Subplans []*Subplan
	// CTEs holds the plans of the WITH queries that are evaluated once and shared, indexed by
	// CTERead.Number.
	CTEs []Node
	// TextStatistics holds the sources of statistics that the calls of search refer to.
	TextStatistics []*TextStatistics
	// Slots is the number of per-execution slots through which nodes pass data, such as lookup keys
	// and work tables.
	Slots int
	// Guards describe the parameter values for which the plan was made.
	Guards []Guard
	// Estimates receives the planner's estimate for each node. If the map is nil, none are recorded.
	Estimates map[Node]Estimate
}

// Call describes the procedure that a CALL runs. Its Columns are the output parameters.
type Call struct {
	fn.RoutineCall
	// Outputs has, for each output parameter, the index of its argument in the statement, or -1 if the
	// statement omits it.
	Outputs []int
}

// VariableRef refers to a variable of a routine, or to one of its fields unless Field is -1.
type VariableRef struct{ Slot, Field int }

// VariableValues returns the parameters of the plan, given the variables of its routine.
func (p *Prepared) VariableValues(variables []value.Value) []value.Value {
	params := make([]value.Value, len(p.Variables))
	for i, ref := range p.Variables {
		if params[i] = variables[ref.Slot]; ref.Field >= 0 {
			params[i] = value.RecordField(params[i], ref.Field)
		}
	}
	return params
}

// SequenceChange is a change that ALTER TABLE makes to the sequence of an identity column.
type SequenceChange struct {
	// The column identifies the sequence, because the same statement may create the sequence or give
	// the table a new ID.
	Schema, Table string
	Column        uint32
	Change        sequence.Change
}

// Sequence returns the sequence to change, or nil if it is gone.
func (s *SequenceChange) Sequence(snap *catalog.Snapshot) *catalog.Collection {
	if table := snap.Lookup(s.Schema, s.Table); table != nil && table.Column(s.Column) != nil {
		return snap.Collection(table.Column(s.Column).Sequence)
	}
	return nil
}

// UsesIndexNewerThan reports whether the plan may use an index that is too new for a read at
// timestamp at, and therefore lacks row versions that the read must see.
func (p *Prepared) UsesIndexNewerThan(snap *catalog.Snapshot, at uint64) bool {
	if at == 0 || p.ReadAt == at {
		return false
	}
	for _, t := range p.Tables {
		c := snap.Collection(t.ID)
		for i := 0; c != nil && i < len(c.Indexes); i++ {
			if c.Indexes[i].State == catalog.Public && !c.Indexes[i].Readable(at) {
				return true
			}
		}
	}
	return false
}

// Replaced returns a collection of the plan that replaced another collection after the read
// timestamp at, and therefore has no row versions from that time. It returns nil if there is none.
func (p *Prepared) Replaced(snap *catalog.Snapshot, at uint64) *catalog.Collection {
	if at == 0 {
		return nil
	}
	for _, t := range p.Tables {
		if c := snap.Collection(t.ID); c != nil && c.Since > at {
			return c
		}
	}
	return nil
}

// NameRef records the object that a name resolved to.
type NameRef struct {
	Schema, Name string
	ID           catalog.ID
}

// Subplan is the plan of a subquery in an expression.
type Subplan struct {
	Root       Node
	Correlated bool
}

// Node is an operator in a physical plan. Nodes are immutable.
type Node interface {
	// Types returns the types of the node's output columns.
	Types() []value.Type
	// Open creates the operator for one execution. Work begins with the first call of Next.
	Open(ctx context.Context, x *Execution) (exec.Operator, error)
	// Explain describes the node and its inputs.
	Explain(e *Explainer) *ExplainNode
}

// Execution holds the state of one run of a Prepared. C holds the context, the parameters and the
// session. An Execution is not safe for concurrent use.
type Execution struct {
	C      *expr.Ctx
	Remote Remote
	// Snapshot is the catalog snapshot that the plan was built from, or a later one in which the
	// plan's tables have the same versions.
	Snapshot *catalog.Snapshot
	Memory   *exec.Budget
	// Input yields the rows of COPY FROM.
	Input Input
	// BufferInput makes a write read all of its input before it writes anything. See openWriteInput.
	BufferInput bool
	// OldSnapshot is set if the statement may read at a timestamp that is older than its plan.
	OldSnapshot bool
	// Nested is set if a routine runs the statement. The statement may then see writes of an enclosing
	// statement whose foreign keys were not checked yet.
	Nested bool
	// SessionObjects is the session state that the frontend holds. It is nil unless
	// Prepared.ReadsSessionObjects is set.
	SessionObjects *rpcclient.SessionObjects
	Sizes          Sizes            // may be nil
	TextStats      *textstats.Cache // may be nil
	Changes        ChangeReader     // may be nil
	// Nesting must be set if the plan has Shape.Nests, or if one of its Cascades can reach a trigger.
	Nesting *Nesting

	prepared *Prepared
	affected int64
	inputRow int // the position in the last batch of Input of the row that a rowWriter is writing
	// params holds the parameters that are sent with requests. If long is set, large parameters are
	// omitted from it, and are instead substituted into the expressions that refer to them.
	params []value.Value
	long   bool
	// keepsRows is set while a KeyedRead opens its lookup. See Request.Kept.
	keepsRows bool
	actuals   map[Node]*actual // nil unless EXPLAIN ANALYZE runs the plan
	changed   *changed         // nil unless the statement has Parts
	*shared                    // nil for a plan without slots, subplans and CTEs
}

// shared holds the state that several nodes of an execution share.
type shared struct {
	slots    []any
	subplans []*exec.Replay
	ctes     []*exec.Replay
	whole    context.Context // the context of the whole run; set only if the plan has CTEs
}

// Run executes p and passes its rows to sink, which may be nil if no rows are expected. It returns
// the number of rows returned or, for a write, the number of rows written.
func (p *Prepared) Run(ctx context.Context, x *Execution, sink func(*value.Batch) error) (_ int64, err error) {
	defer panics.Recover(&err) // The caller ends the statement as it does after any other error.
	if !p.ExactGuardsHold(x.C.Params) {
		return 0, errGuard
	}
	if !p.leavesNoStreams() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel() // closes the streams that were not read to the end
	}
	x.begin(ctx, p)
	op, err := x.Open(ctx, p.Root)
	if err != nil {
		return 0, err
	}
	if x.Nesting != nil && p.Shape.Writes != None {
		op = x.fireAfterTriggers(op)
	}
	var rows int64
	err = exec.Drain(ctx, op, func(b *value.Batch) error {
		rows += int64(b.N)
		if sink == nil || p.Columns == nil {
			return nil
		}
		return sink(b)
	})
	if err != nil {
		return 0, err
	}
	if p.Shape.Writes != None {
		return x.affected, nil
	}
	return rows, nil
}

// leavesNoStreams reports whether the plan cannot leave a stream open, because it only writes or
// only reads rows by key.
func (p *Prepared) leavesNoStreams() bool {
	if p.Shape.Reads == None {
		return true
	}
	r, ok := p.Root.(*Read)
	return ok && r.Access.Kind == ByKey && len(p.Subplans) == 0
}

// Tag returns the command tag for an execution that ended with n rows.
func (p *Prepared) Tag(n int64) string {
	if !p.Counted {
		return p.Command
	}
	var buf [40]byte
	b := append(buf[:0], p.Command...)
	if p.Command == "INSERT" {
		b = append(b, " 0"...)
	}
	b = append(b, ' ')
	return string(appendInt(b, n))
}
