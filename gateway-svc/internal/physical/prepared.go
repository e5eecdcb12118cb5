package physical

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// Prepared is a planned statement.
type Prepared struct {
	// Params are the parameters' types; values of an execution have them.
	Params []value.Type
	// Columns describe the result; nil: the statement yields no rows.
	Columns []rpcclient.Column
	// Command is the first words of the command tag: SELECT, INSERT, CREATE TABLE.
	Command string
	// Counted: the tag ends with a number of rows (INSERT with 0 before it).
	Counted bool
	// Tables are the collections that the plan rests on. It is stale when one of
	// them has another version, or when Names leads elsewhere.
	Tables []plan.Table
	// Needs are checked whenever the statement runs.
	Needs []plan.Need
	// Given are the columns of tables for which it names a value: errors may show these.
	Given []catalog.ColumnRef
	// Identities are the sequences of the identity columns that it fills, which takes no right on them.
	Identities []catalog.ID
	// Modes has those of them that the statement does more with than to read them.
	Modes map[catalog.ID]lock.Mode
	// Names tells what names of the statement led to, in the order of looking:
	// where ID is 0 the name led nowhere. A plan is stale when that changes.
	Names    []NameRef
	Shape    Shape
	Security Security
	// ReadAt is the timestamp that the plan was made for: it uses no index that is
	// younger. 0: any that is not older than the plan.
	ReadAt uint64
	// NoParams is the error for a statement with parameters that comes without.
	NoParams *dberr.Error
	// ReadOnly: the statement writes nothing, not even locks.
	ReadOnly bool
	// ShowsKept: the statement reads Execution.Kept.
	ShowsKept bool
	// Once: it may call a function that is expr.Overload.Once.
	Once bool
	// Root yields the rows; nil for a change of the catalog.
	Root Node
	// Changes are what the statement does to the catalog, in order; nil for
	// statements that do not.
	Changes []*catalog.Change
	// Sequences are changed after that, by rules that look at where they stand.
	Sequences []SequenceChange
	// Notices are shown whenever the statement runs (IF EXISTS, IF NOT EXISTS).
	Notices []rpcclient.Notice
	// AsOf is AS OF SYSTEM TIME's time, over parameters; nil without.
	AsOf *exec.Compiled
	// CopyIn describes the values that COPY FROM takes; nil for other statements.
	// They come from Execution.Input.
	CopyIn []rpcclient.Column
	// CopyBatchBytes is the size after which COPY FROM commits outside a transaction block. If it is
	// 0, the COPY is one transaction.
	CopyBatchBytes int
	// Subplans by the ID of expr.Subquery.
	Subplans []*Subplan
	// CTEs by number: queries that are read once and used several times.
	CTEs []Node
	// Slots are how many per-execution places nodes use, see Execution.slot.
	Slots int
	// Guards say for which values of the parameters the plan was made.
	Guards []Guard
	// Estimates are filled in by the planner unless the map is nil.
	Estimates map[Node]Estimate
}

// SequenceChange is what ALTER TABLE says about the sequence of an identity column.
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

// Overlooks reports whether the plan may use an index that lacks versions which a
// read at a timestamp sees.
func (p *Prepared) Overlooks(snap *catalog.Snapshot, at uint64) bool {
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

// Replaced returns a collection of the plan that replaced another one after a
// timestamp that is read at, and so has no versions of that time; nil if none did.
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

// NameRef is what a name led to.
type NameRef struct {
	Schema, Name string
	ID           catalog.ID
}

// Subplan is the plan of a subquery in an expression.
type Subplan struct {
	Root       Node
	Correlated bool
}

// Node is a part of a plan. Nodes are immutable.
type Node interface {
	// Types are the columns that the node yields.
	Types() []value.Type
	// Open makes the operator of one execution. Work begins with the first Next.
	Open(ctx context.Context, x *Execution) (exec.Operator, error)
	// Explain describes the node and its inputs.
	Explain(e *Explainer) *ExplainNode
}

// Execution is what one run of a Prepared works with. Context, parameters and
// session are in C. It belongs to one goroutine.
type Execution struct {
	C      *expr.Ctx
	Remote Remote
	// Snapshot is the catalog that the plan was made with or a later one with the
	// same versions of the plan's tables.
	Snapshot *catalog.Snapshot
	Memory   *exec.Budget
	// Input yields the rows of COPY FROM.
	Input Input
	// Apart keeps a write's reads apart from what it writes: see source.
	Apart bool
	// Kept is what the session's frontend keeps; nil unless the plan shows it.
	Kept  *rpcclient.Kept
	Sizes Sizes // may be nil

	prepared *Prepared
	affected int64
	// params go with requests: without the large ones, if long, which are put in
	// the place of the expressions that name them.
	params  []value.Value
	long    bool
	actuals map[Node]*actual // nil unless EXPLAIN ANALYZE runs the plan
	changed *changed         // nil unless the statement has Parts
	*shared                  // nil for a plan without slots, subplans and CTEs
}

// shared is what several nodes of an execution use.
type shared struct {
	slots    []any
	subplans []*exec.Replay
	ctes     []*exec.Replay
	whole    context.Context // of the run, if it has CTEs
}

// Run executes p. Rows go to sink, which may be nil if there are none to be
// expected. It returns how many rows were yielded or, by a write, written.
func (p *Prepared) Run(ctx context.Context, x *Execution, sink func(*value.Batch) error) (_ int64, err error) {
	defer panics.Recover(&err) // The caller ends the statement as it does after any other error.
	if !p.Serves(x.C.Params) {
		return 0, errGuard
	}
	if !p.brief() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel() // streams that were not read to their end
	}
	x.begin(ctx, p)
	op, err := x.Open(ctx, p.Root)
	if err != nil {
		return 0, err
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

// brief reports that no stream can be left open: the plan writes only, or reads
// rows by key.
func (p *Prepared) brief() bool {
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
