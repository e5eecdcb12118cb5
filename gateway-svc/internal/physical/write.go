package physical

import (
	"context"
	"io"
	"slices"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

type (
	// Insert writes the rows of its input.
	Insert struct {
		Input    Node
		Maker    *RowMaker
		Conflict *plan.Conflict // a template; see BindConflict
		// Arbiters lists the unique indexes that Conflict applies to. KeyArbiter is set if it also
		// applies to the primary key. If Arbiters is empty, it applies only to the primary key.
		Arbiters   []catalog.ID
		KeyArbiter bool
		Dynamic    bool // Conflict has expressions that must be bound on each execution
		Overwrite  bool // UPSERT
		// Replaced and Replacing are like Maker.Policy, for the existing row and for the row that
		// replaces it. They are nil if shards evaluate the policies as part of Conflict.
		Replaced, Replacing *exec.Compiled
		// RowByRow is set if triggers or functions must run between the rows. It is required for Triggers
		// that need rows, and for Update, which replaces the assignments of Conflict.
		RowByRow bool
		Triggers *trigger.Set
		Update   *ConflictUpdate
		// Returning is set if the node returns the written rows, with all columns of Maker.
		Returning bool
		Out       []value.Type
	}

	// BulkUpdate updates rows on their shards, without reading them into the gateway.
	BulkUpdate struct {
		Coll    *catalog.Collection
		Update  plan.Update // a template, completed for each execution
		Access  Access
		Dynamic bool
		Out     []value.Type // the types of the returned columns
	}

	// BulkDelete deletes rows on their shards, without reading them into the gateway.
	BulkDelete struct {
		Coll      *catalog.Collection
		Source    plan.Source
		Access    Access
		Dynamic   bool
		Returning *plan.Returning
		Out       []value.Type
	}

	// Rewrite writes new versions of rows that its input has read and locked. It implements UPDATE
	// when shards cannot compute the new values or when the primary key changes.
	//
	// Each input row has the columns of the old key, then the new values for Maker, and then any
	// extra columns to return. A row that appears twice is updated once. With RowByRow, the old values
	// of the public columns precede the extra columns.
	Rewrite struct {
		RowByRow  bool // as in Insert
		Triggers  *trigger.Set
		Input     Node
		Maker     *RowMaker // its input positions start after the key columns
		KeyTypes  []value.Type
		Returning bool // return Maker's columns, followed by the extra columns
		Extra     []value.Type
		Out       []value.Type
	}

	// DeleteKeys deletes the rows whose keys are in the leading columns of its input. It returns the
	// remaining columns. With RowByRow, the Visible public columns of the row come between the two.
	DeleteKeys struct {
		RowByRow bool // as in Insert
		Triggers *trigger.Set
		Visible  int
		Input    Node
		Coll     *catalog.Collection
		KeyTypes []value.Type
		Out      []value.Type
	}

	// Truncate empties collections.
	Truncate struct {
		Colls []*catalog.Collection
		// Instead has the operations for the collections whose engines do not use plan.Truncate.
		Instead  map[catalog.ID]plan.Op
		Triggers []*trigger.Set
		// Replaced lists the collections that are replaced by empty ones, and whose rows are therefore
		// not deleted. If there are any, the executor sets Replace to the function that does so.
		Replaced []catalog.ID
		Replace  func(context.Context) error
	}
)

func (n *Insert) Types() []value.Type     { return n.Out }
func (n *BulkUpdate) Types() []value.Type { return n.Out }
func (n *BulkDelete) Types() []value.Type { return n.Out }
func (n *Rewrite) Types() []value.Type    { return n.Out }
func (n *DeleteKeys) Types() []value.Type { return n.Out }
func (n *Truncate) Types() []value.Type   { return nil }

// openWriteInput opens the input of a write. If the transaction has already written, shards show a
// read all of the transaction's writes, including those of the current statement. In that case
// x.BufferInput is set, and the whole input is read before the first row is written.
func (x *Execution) openWriteInput(ctx context.Context, n Node) (exec.Operator, error) {
	in, err := x.Open(ctx, n)
	if err != nil || !x.BufferInput {
		return in, err
	}
	return x.bufferRows(in), nil
}

// bufferRows returns an operator that reads all rows of in before it yields the first.
func (x *Execution) bufferRows(in exec.Operator) exec.Operator {
	kept := &exec.Replay{Input: in, Memory: x.Memory}
	var op exec.Operator
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		if op == nil {
			var err error
			if op, err = kept.Open(ctx, nil, 0); err != nil {
				return err
			}
		}
		return op.Next(ctx, b)
	})
}

// OpenWrite returns the operator of an engine's write node. The operator calls run with the rows of
// input, which may be nil, and then yields the batches that run has appended to out.
func (x *Execution) OpenWrite(ctx context.Context, input Node, run func(ctx context.Context, in exec.Operator, out *[]*value.Batch) error) (op exec.Operator, err error) {
	var in exec.Operator
	if input != nil {
		if in, err = x.openWriteInput(ctx, input); err != nil {
			return nil, err
		}
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error { return run(ctx, in, out) }}, nil
}

// AddAffected adds to the number of rows that the statement reports as written.
func (x *Execution) AddAffected(rows int64) { x.affected += rows }

// writeOperator is the operator of a write. It calls run on the first Next, and then returns the
// batches that run has collected.
type writeOperator struct {
	run  func(ctx context.Context, out *[]*value.Batch) error
	rows *exec.Batches
}

func (w *writeOperator) Next(ctx context.Context, b *value.Batch) error {
	if w.rows == nil {
		var list []*value.Batch
		if err := w.run(ctx, &list); err != nil {
			return err
		}
		w.rows = &exec.Batches{List: list}
	}
	return w.rows.Next(ctx, b)
}

// KeepRows returns a sink that appends a copy of each batch to out.
func KeepRows(x *Execution, out *[]*value.Batch) func(*value.Batch) error {
	return func(b *value.Batch) error {
		if b.N == 0 {
			return nil
		}
		if err := x.Memory.Use(b.Bytes(), "RETURNING"); err != nil {
			return err
		}
		c := new(value.Batch)
		c.Reset(b.Types())
		c.AppendRange(b, 0, b.N)
		*out = append(*out, c)
		return nil
	}
}

// MaxWriteRows and MaxWriteBytes limit the size of one write request.
const (
	MaxWriteRows  = 2000
	MaxWriteBytes = 1 << 20
)

// Open creates the operator.
func (n *Insert) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	if n.RowByRow {
		return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error { return n.runRowByRow(ctx, x, out) }}, nil
	}
	in, err := x.openWriteInput(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	conflict, err := n.BindConflict(x)
	if err != nil {
		return nil, err
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		w := &inserter{n: n, x: x, conflict: conflict, out: out}
		if len(n.Arbiters) > 0 || n.Replaced != nil {
			return w.insertWithArbiters(ctx, in)
		}
		return w.run(ctx, in)
	}}, nil
}

// RowMaker returns Maker. It lets a caller reach the Maker of an engine's node that embeds n.
func (n *Insert) RowMaker() *RowMaker { return n.Maker }

// BindConflict returns Conflict with the values of this execution filled in.
func (n *Insert) BindConflict(x *Execution) (*plan.Conflict, error) {
	if n.Conflict != nil && (n.Dynamic || x.long) {
		return bindConflict(x.C, n.Conflict)
	}
	return n.Conflict, nil
}

type inserter struct {
	n         *Insert
	x         *Execution
	conflict  *plan.Conflict
	out       *[]*value.Batch
	pending   []plan.Row
	bytes     int
	returned  []*value.Batch   // the RETURNING rows for pending
	locations []inputLocations // the input locations of pending, for COPY FROM
}

// inputLocations holds the input locations of the pending rows from index begin onward. The first
// location in Places belongs to the index origin.
type inputLocations struct {
	origin, begin int
	Places
}

func (w *inserter) run(ctx context.Context, in exec.Operator) error {
	m := w.n.Maker
	var rows value.Batch
	err := exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.Fill(w.x, b, &rows); err != nil {
			return err
		}
		var hidden []int64
		if m.Coll.HiddenKey {
			hidden = make([]int64, rows.N)
			if err := w.x.Remote.RowIDs(ctx, hidden); err != nil {
				return err
			}
		}
		before := len(w.pending)
		if w.x.Input != nil {
			w.locations = append(w.locations, inputLocations{before, before, w.x.Input.Places()})
		}
		var err error
		if w.pending, err = m.Encode(w.x, &rows, hidden, w.pending); err != nil {
			return err
		}
		for _, r := range w.pending[before:] {
			w.bytes += len(r.Key) + len(r.Tuple) + 16
		}
		if w.n.Returning && !w.mayConflict() {
			if err := KeepRows(w.x, &w.returned)(&rows); err != nil {
				return err
			}
		}
		if len(w.pending) >= MaxWriteRows || w.bytes >= MaxWriteBytes {
			return w.flush(ctx)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.flush(ctx)
}

// mayConflict reports whether ON CONFLICT may skip or change rows, so that only the shards know
// which rows are written. Hidden keys are always new and never conflict.
func (w *inserter) mayConflict() bool { return w.conflict != nil && !w.n.Maker.Coll.HiddenKey }

func (w *inserter) flush(ctx context.Context) error {
	if len(w.pending) == 0 {
		return nil
	}
	c := w.n.Maker.Coll
	write := plan.Write{Table: TableOf(c), Rows: w.pending, Conflict: w.conflict, Overwrite: w.n.Overwrite}
	var sink func(*value.Batch) error
	if (w.n.Returning || w.n.isUpsertPart(w.x)) && w.mayConflict() {
		write.Returning = w.n.Maker.AllColumns()
		sink = KeepRows(w.x, &w.returned)
	}
	var op plan.Op
	switch {
	case len(w.pending) > 1:
		op = &plan.BatchInsert{Write: write}
	case w.n.Overwrite:
		op = &plan.PointUpsert{Write: write}
	default:
		op = &plan.PointInsert{Write: write}
	}
	k, err := w.x.Remote.Write(ctx, &Request{Op: op, Params: w.x.params}, sink)
	if err != nil {
		return w.locateDuplicate(err)
	}
	w.x.affected += k
	if w.n.isUpsertPart(w.x) {
		w.noteChanged()
	}
	if !w.n.Returning {
		w.returned = nil
	} else if sink != nil {
		w.returned = w.n.Maker.inOrder(w.pending, w.returned)
	}
	*w.out = append(*w.out, w.returned...)
	w.pending, w.bytes, w.returned, w.locations = nil, 0, nil, nil
	return nil
}

// locateDuplicate adds the input location of the offending row to a duplicate key error. If two
// pending rows have that key, it uses the second.
func (w *inserter) locateDuplicate(err error) error {
	e, ok := dberr.As(err)
	if !ok || e.Code != dberr.UniqueViolation || w.locations == nil || e.Context != "" {
		return err
	}
	m := w.n.Maker
	vals := make([]value.Value, len(m.IDs))
	found := -1
	for i := range w.pending {
		clear(vals)
		if value.DecodeTuple(w.pending[i].Tuple, m.IDs, m.Types, vals) != nil || m.DuplicateError(w.x, vals).Detail != e.Detail {
			continue
		}
		again := found >= 0
		if found = i; again {
			break
		}
	}
	for k := len(w.locations) - 1; k >= 0 && found >= 0; k-- {
		if g := w.locations[k]; g.begin <= found {
			return e.WithContext("%s", g.Line(found-g.origin))
		}
	}
	return err
}

func (m *RowMaker) DuplicateError(x *Execution, vals []value.Value) *dberr.Error {
	var names, texts string
	for i, at := range m.keyAt {
		if i > 0 {
			names, texts = names+", ", texts+", "
		}
		names += m.Columns[at].Column.Name
		texts += value.TextOf(vals[at], x.C.Env)
	}
	e := dberr.New(dberr.UniqueViolation, "duplicate key value violates unique constraint \"%s\"", m.Coll.PrimaryKeyName).
		WithDetail("Key (%s)=(%s) already exists.", names, texts).On(m.Coll.Schema, m.Coll.Name)
	e.Constraint = m.Coll.PrimaryKeyName
	return e
}

// AllColumns returns the RETURNING list for a write that returns whole rows.
func (m *RowMaker) AllColumns() *plan.Returning {
	r := &plan.Returning{Columns: m.IDs}
	for i, t := range m.Types {
		r.Project = append(r.Project, &expr.Column{Index: i, Typ: t})
	}
	return r
}

func bindConflict(c *expr.Ctx, t *plan.Conflict) (*plan.Conflict, error) {
	out := *t
	var err error
	out.Set = make([]plan.Assign, len(t.Set))
	for i, a := range t.Set {
		if a.Value, err = Bind(c, a.Value); err != nil {
			return nil, err
		}
		out.Set[i] = a
	}
	if out.Checks, err = BindChecks(c, t.Checks); err == nil && t.Where != nil {
		out.Where, err = Bind(c, t.Where)
	}
	return &out, err
}

// BindChecks applies Bind to row checks, which may depend on session state.
func BindChecks(c *expr.Ctx, checks []plan.RowCheck) (bound []plan.RowCheck, err error) {
	bound = slices.Clone(checks)
	for i := 0; i < len(bound) && err == nil; i++ {
		if k := &bound[i]; k.Expr != nil {
			k.Expr, err = Bind(c, k.Expr)
		}
	}
	return bound, err
}

// resolveTarget evaluates the keys, or the spans and vshards, that a bulk write applies to. none
// reports that no row can match.
func resolveTarget(x *Execution, c *catalog.Collection, a *Access) (keys []plan.Key, acc plan.Access, shards []uint16, none bool, err error) {
	if a.Kind == ByKey {
		keys, err = a.Keys(x, c)
		return keys, acc, nil, len(keys) == 0, err
	}
	if shards, none, err = a.vshards(x, c); err != nil || none {
		return nil, acc, nil, none, err
	}
	acc, none, err = a.resolve(x)
	return nil, acc, shards, none, err
}

// Open creates the operator.
func (n *BulkUpdate) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		keys, acc, shards, none, err := resolveTarget(x, n.Coll, &n.Access)
		if err != nil || none {
			return err
		}
		u := n.Update
		if n.Dynamic || x.long {
			if err := bindUpdate(x.C, &u); err != nil {
				return err
			}
		}
		req := &Request{Params: x.params, VShards: shards}
		if n.Access.Kind == ByKey {
			req.Op = &plan.PointUpdate{Update: u, Keys: keys}
		} else {
			req.Op = &plan.BulkUpdate{Update: u, Access: acc}
		}
		return x.executeWrite(ctx, req, u.Returning != nil, out)
	}}, nil
}

func (x *Execution) executeWrite(ctx context.Context, req *Request, returning bool, out *[]*value.Batch) error {
	var sink func(*value.Batch) error
	if returning {
		sink = KeepRows(x, out)
	}
	k, err := x.Remote.Write(ctx, req, sink)
	x.affected += k
	return err
}

func bindUpdate(c *expr.Ctx, u *plan.Update) (err error) {
	if err := bindSource(c, &u.Source); err != nil {
		return err
	}
	set := make([]plan.Assign, len(u.Set))
	for i, a := range u.Set {
		if a.Value, err = Bind(c, a.Value); err != nil {
			return err
		}
		set[i] = a
	}
	u.Set = set
	u.Checks, err = BindChecks(c, u.Checks)
	return err
}

// Open creates the operator.
func (n *BulkDelete) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		keys, acc, shards, none, err := resolveTarget(x, n.Coll, &n.Access)
		if err != nil || none {
			return err
		}
		src := n.Source
		if n.Dynamic || x.long {
			if err := bindSource(x.C, &src); err != nil {
				return err
			}
		}
		req := &Request{Params: x.params, VShards: shards}
		if n.Access.Kind == ByKey {
			req.Op = &plan.PointDelete{Source: src, Keys: keys, Returning: n.Returning}
		} else {
			req.Op = &plan.BulkDelete{Source: src, Access: acc, Returning: n.Returning}
		}
		return x.executeWrite(ctx, req, n.Returning != nil, out)
	}}, nil
}

// Open creates the operator.
func (n *Truncate) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		b.Truncate(0)
		for _, s := range n.Triggers {
			if err := x.Nesting.Triggers.BeginStatement(s); err != nil {
				return err
			}
		}
		for _, c := range n.Colls {
			if slices.Contains(n.Replaced, c.ID) {
				continue
			}
			op := n.Instead[c.ID]
			if op == nil {
				op = &plan.Truncate{Table: TableOf(c)}
			}
			if _, err := x.Remote.Write(ctx, &Request{Op: op}, nil); err != nil {
				return err
			}
		}
		if len(n.Replaced) > 0 {
			if err := n.Replace(ctx); err != nil {
				return err
			}
		}
		for _, s := range n.Triggers {
			if err := x.Nesting.Triggers.EndStatement(s); err != nil {
				return err
			}
		}
		return io.EOF
	}), nil
}
