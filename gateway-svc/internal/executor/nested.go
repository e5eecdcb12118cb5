package executor

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plancache"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/sqlword"
	"nodedb.internal/services/sql/value"
)

// plannedStatement is a query, a write or a CALL that a routine runs. Its plans are cached.
type plannedStatement struct {
	r     *routineRunner
	query *interp.Query
	// variant distinguishes the plans of one text, as plancache.Key.Params does for a client.
	variant     string
	conflict    syntax.Conflict
	environment int
	entry       *plancache.Entry // nil until the statement is planned in that environment
	// rows describes the result columns of rowsOf.
	rows   *interp.Type
	rowsOf *physical.Prepared
}

// utilityStatement is any other statement of a routine, such as DDL.
type utilityStatement struct {
	r     *routineRunner
	query *interp.Query
}

// statementList is the text of an EXECUTE with no statement or several.
type statementList struct {
	r     *routineRunner
	query *interp.Query
	spans []ast.Spanned
}

// Prepare implements interp.Host.
func (r *routineRunner) Prepare(q *interp.Query, vars *interp.Variables) (interp.Statement, error) {
	s := &plannedStatement{r: r, query: q, environment: r.Environment()}
	s.conflict = cmp.Or(q.Program.Conflict, syntax.ConflictOf(r.Setting("plpgsql.variable_conflict")))
	s.variant = variantOf(q, vars, s.conflict)
	if s.entry = r.x.g.deps.Plans.Get(s.cacheKey(), r.x.view.snap); s.entry == nil && (q.SQL == nil || q.SQL.Form == syntax.Statement) {
		all, err := r.parseStatements(q.Text)
		switch {
		case err != nil:
			return nil, err
		case len(all) != 1:
			return &statementList{r, q, all}, nil
		case !isPlanned(all[0].Stmt):
			return &utilityStatement{r, q}, nil
		}
	}
	if q.SQL == nil || q.SQL.Form == syntax.Statement {
		return s, nil
	}
	p, err := s.plan(r.c.Context, vars)
	if err == nil && p.Scalar != nil {
		err = r.authorizeScalar(p)
	}
	return s, err
}

func (r *routineRunner) parseStatements(text string) (all []ast.Spanned, err error) {
	if limit := r.x.g.cfg.Text; len(text) > limit {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the statement is %d bytes long, which exceeds the limit of %d bytes", len(text), limit)
	}
	r.x.meter.StartPass(0)
	err = sql.ParseEach(text, r.x.meter, func(s ast.Spanned) { all = append(all, s) })
	return all, err
}

func isPlanned(stmt ast.Stmt) bool {
	switch stmt.(type) {
	case *ast.Select:
		return ast.TableAs(stmt) == nil
	case *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Call, *ast.CommitOffsets:
		return true
	}
	return false
}

// variantOf encodes everything besides the text and the environment that a plan of q depends on.
func variantOf(q *interp.Query, vars *interp.Variables, conflict syntax.Conflict) string {
	// The variants of clients are lists of OIDs, and none begins with this number.
	b := append(make([]byte, 0, 128), 0xff, 0xff, 0xff, 0xff, byte(conflict), byte(q.Limit))
	text := func(s string) { b = append(binary.AppendUvarint(b, uint64(len(s))), s...) }
	add := func(t *interp.Type) {
		if b = append(b, 0); t == nil {
			return
		}
		b[len(b)-1] = 1
		b = binary.AppendUvarint(value.AppendType(b, t.Type), uint64(t.Domain))
		b = binary.AppendUvarint(b, uint64(len(t.Fields)))
		for _, f := range t.Fields {
			text(f.Name)
			b = binary.AppendUvarint(value.AppendType(b, f.Type), uint64(f.OID))
		}
	}
	if t := vars.Trigger; t != nil && (t.OldTable != nil || t.NewTable != nil) {
		k := triggerKey(0, t)
		b = binary.AppendUvarint(binary.AppendUvarint(append(b, 't'), uint64(k.table)), k.tableVersion)
		text(k.oldTable)
		text(k.newTable)
	}
	if q.SQL == nil {
		b = append(b, 'e')
		for _, t := range vars.Types {
			add(t)
		}
		return string(b)
	}
	b = binary.AppendUvarint(binary.AppendUvarint(append(b, 'p'), q.Program.ID), uint64(q.SQL.Number))
	for _, v := range q.SQL.Uses {
		add(vars.Types[v.Slot])
	}
	return string(b)
}

// authorizeScalar checks an expression that is evaluated without a statement. The result holds as
// long as the environment, which includes the user and the catalog.
func (r *routineRunner) authorizeScalar(p *physical.Prepared) error {
	if _, err := r.x.authorize(p.RequiredPrivileges); err != nil {
		return err
	}
	return r.x.checkNestedPlan(p)
}

func (s *plannedStatement) cacheKey() plancache.Key {
	k := s.r.key
	k.SQL, k.Params = s.query.Text, s.variant
	return k
}

func (r *routineRunner) plannerVariables(q *interp.Query, vars *interp.Variables, conflict syntax.Conflict) *planner.Variables {
	v := &planner.Variables{Variables: vars, Conflict: conflict}
	if q.SQL != nil {
		v.Scope = &q.SQL.Scope
	}
	return v
}

// plan returns a cached or new plan for the current values of the variables.
func (s *plannedStatement) plan(ctx context.Context, vars *interp.Variables) (*physical.Prepared, error) {
	x, v := s.r.x, &s.r.x.view
	if now := s.r.Environment(); now != s.environment {
		s.environment, s.entry = now, x.g.deps.Plans.Get(s.cacheKey(), v.snap)
	}
	e, past := s.entry, x.readAt != 0 // Plans for an old snapshot are not cached.
	if e == nil || past || !v.samePolicies(e.Plan) || x.statisticsChanged(ctx, e) || v.checkUncommittedDDL(ctx, e.Plan) != nil {
		e = nil
	} else if len(e.Plan.Guards) == 0 {
		return e.Plan, nil
	} else if p := e.For(e.Plan.VariableValues(vars.Values)); p != nil && v.samePolicies(p) {
		return p, nil
	} else if p != nil {
		e = nil
	}
	stmt, err := s.parse()
	if err != nil {
		return nil, err
	}
	p, basis, err := v.planBy(ctx, func(c *planner.Context) (*physical.Prepared, error) {
		c.Variables = s.r.plannerVariables(s.query, vars, s.conflict)
		p, err := planner.PlanFragment(c, s.query, stmt)
		if err != nil || len(p.Guards) == 0 || len(p.Variables) == 0 {
			return p, err
		}
		// The plan depends on the values, and only the first pass has shown which variables it uses.
		c.Params, c.Estimates = cloneValues(p.VariableValues(vars.Values)), true
		x.meter.StartPass(0)
		return planner.PlanFragment(c, s.query, stmt)
	})
	if err != nil || past {
		return p, err
	}
	s.environment, s.entry = s.r.Environment(), e.With(p, v.snap, basis...).Sized(x.meter.Used())
	if s.query.SQL == nil || s.query.Program.Signature.Name == inlineName { // These usually run only once.
		x.g.deps.Plans.Offer(s.cacheKey(), s.entry)
	} else {
		x.g.deps.Plans.Put(s.cacheKey(), s.entry)
	}
	return p, nil
}

func (s *plannedStatement) parse() (ast.Stmt, error) {
	if s.query.SQL != nil {
		return s.query.SQL.Parse()
	}
	return sql.ParseOneWithin(s.query.Text, s.r.x.meter)
}

// Scalar implements interp.Statement.
func (s *plannedStatement) Scalar() interp.Scalar {
	if s.entry == nil || s.entry.Plan.Scalar == nil {
		return interp.Scalar{}
	}
	p := s.entry.Plan
	return interp.Scalar{Eval: p.Scalar, Integer: p.Integer, Type: s.r.machine.TypeOf(p.Columns[0].Type, 0)}
}

func (s *plannedStatement) rowType(p *physical.Prepared) *interp.Type {
	if s.rowsOf != p {
		s.rows, s.rowsOf = rowTypeOf(p.Columns), p
	}
	return s.rows
}

func rowTypeOf(columns []rpcclient.Column) *interp.Type {
	if columns == nil {
		return nil
	}
	fields := make([]value.Field, len(columns))
	for i, c := range columns {
		fields[i] = value.Field{Name: c.Name, Type: c.Type}
	}
	return interp.RowType(fields)
}

// Describe implements interp.Statement.
func (s *plannedStatement) Describe(vars *interp.Variables) (*interp.Type, error) {
	stmt, err := s.parse()
	if err != nil {
		return nil, err
	}
	p, _, err := s.r.x.view.planBy(s.r.c.Context, func(c *planner.Context) (*physical.Prepared, error) {
		c.Variables = s.r.plannerVariables(s.query, vars, s.conflict)
		return planner.PlanFragment(c, s.query, stmt)
	})
	if err != nil || p.Call != nil {
		return nil, err
	}
	return rowTypeOf(p.Columns), nil
}

// maxStreamingLoops limits the nested FOR loops that stream their rows. Each keeps a read open, whose
// buffers no budget counts. Deeper loops collect their rows, which work_mem limits.
const maxStreamingLoops = 16

// Run implements interp.Statement.
func (s *plannedStatement) Run(vars *interp.Variables, res *interp.Result) error {
	r, n := s.r, &nestedStatement{res: res, values: vars.Values}
	if r.loops == maxStreamingLoops {
		res.Stream = nil
	} else if res.Stream != nil {
		r.loops++
		defer func() { r.loops-- }()
	}
	var p *physical.Prepared
	err := r.runNested(s.query.Text, n, func(ctx context.Context) error {
		return r.x.planAndRun(ctx, func() (_ *physical.Prepared, err error) {
			if p, err = s.plan(ctx, vars); err == nil {
				n.expect(p, s.rowType(p))
			}
			return p, err
		}, nil)
	})
	if err != nil || p.Call == nil {
		return err
	}
	return r.callProcedure(&r.c, p.Call, n.arguments, r.mayEnd && s.query.SQL != nil && !s.query.Program.IsSQL, res)
}

func (*utilityStatement) Scalar() interp.Scalar                            { return interp.Scalar{} }
func (*utilityStatement) Describe(*interp.Variables) (*interp.Type, error) { return nil, nil }

// Run implements interp.Statement.
func (s *utilityStatement) Run(vars *interp.Variables, res *interp.Result) error {
	r, q := s.r, s.query
	stmt, err := sql.ParseOneWithin(q.Text, r.x.meter)
	if err == nil {
		err = r.checkUtility(q, stmt)
	}
	if err != nil {
		return err
	}
	if do, ok := stmt.(*ast.Do); ok {
		res.Command = "DO"
		return r.runInline(&r.c, do, q.Text, r.mayEnd && q.SQL != nil && !q.Program.IsSQL)
	}
	n := &nestedStatement{res: res, values: vars.Values}
	create, _ := stmt.(*ast.CreateTableAs)
	if _, explains := stmt.(*ast.Explain); explains || create != nil && !create.Materialized || ast.TableAs(stmt) != nil {
		n.variables = r.plannerVariables(q, vars, cmp.Or(q.Program.Conflict, syntax.ConflictOf(r.Setting("plpgsql.variable_conflict"))))
	}
	return r.runNested(q.Text, n, func(ctx context.Context) error {
		if err := r.x.running.beforeNested(ctx, nil); err != nil {
			return err
		}
		res.Command = commandOf(q.Text)
		if h := handlerOf(stmt); !h.runsWithoutRole() {
			if err := r.x.requireRole(); err != nil {
				return err
			}
		}
		return r.x.dispatch(ctx, stmt)
	})
}

func commandOf(text string) string { return strings.ToUpper(sqlword.First(text)) }

// checkUtility rejects the statements that a routine cannot run.
func (r *routineRunner) checkUtility(q *interp.Query, stmt ast.Stmt) error {
	refuse := func(format string, args ...any) error { return dberr.New(dberr.FeatureNotSupported, format, args...) }
	switch stmt.(type) {
	case *ast.Transaction:
		if q.Program.IsSQL {
			return refuse("%s is not allowed in an SQL function", commandOf(q.Text))
		} else if q.SQL == nil {
			return refuse("EXECUTE of transaction commands is not implemented")
		}
		return refuse("unsupported transaction command in PL/pgSQL")
	case *ast.Select:
		if q.SQL == nil {
			return dberr.New(dberr.FeatureNotSupported, "EXECUTE of SELECT ... INTO is not implemented").
				WithHint("You might want to use EXECUTE ... INTO or EXECUTE CREATE TABLE ... AS instead.")
		}
	case *ast.Copy, *ast.Prepare, *ast.Execute, *ast.Deallocate, *ast.DeclareCursor, *ast.Backup:
		return refuse("%s is not supported in a function, a procedure or a DO block", commandOf(q.Text))
	}
	if create, ok := stmt.(*ast.CreateTableAs); ok {
		if _, prepared := create.Query.(*ast.Execute); prepared {
			return refuse("EXECUTE is not supported in a function, a procedure or a DO block")
		}
	}
	if r.readOnly {
		return notInStableFunction(commandOf(q.Text))
	}
	return nil
}

func (*statementList) Scalar() interp.Scalar                            { return interp.Scalar{} }
func (*statementList) Describe(*interp.Variables) (*interp.Type, error) { return nil, nil }

// Run runs the statements in order. The last one provides the result.
func (l *statementList) Run(vars *interp.Variables, res *interp.Result) error {
	for i, span := range l.spans {
		q := *l.query
		q.Text = strings.Clone(q.Text[span.Start:span.End])
		into := res
		if i < len(l.spans)-1 {
			into = interp.NewResult(0, nil)
		}
		s, err := l.r.Prepare(&q, vars)
		if err == nil {
			err = s.Run(vars, into)
		}
		if err != nil {
			return withoutPosition(err)
		}
	}
	return nil
}

// nestedStatement is the state of a statement that a routine is running. It is also the Sink of its
// rows.
type nestedStatement struct {
	res *interp.Result
	// values holds the routine's variables. variables is set if a utility statement can use them.
	values    []value.Value
	variables *planner.Variables
	// streams is set if the rows go to res.Stream while the statement runs.
	streams bool
	// calls is set for CALL, whose only row goes to arguments.
	calls     bool
	arguments []value.Value
	row       []value.Value
}

var _ rpcclient.Sink = (*nestedStatement)(nil)

// errLoopLeft ends a streaming query whose loop needs no more rows.
var errLoopLeft = errors.New("the loop over the rows has ended")

// expect prepares n for the rows of a plan.
func (n *nestedStatement) expect(p *physical.Prepared, rows *interp.Type) {
	if n.calls = p.Call != nil; !n.calls {
		n.res.Type, n.res.Command = rows, p.Command
		n.streams = n.res.Stream != nil && p.ReadOnly && p.Shape.Writes == physical.None && !p.Shape.Nests
	}
}

// Columns receives the columns of a statement that has no cached plan, such as SHOW.
func (n *nestedStatement) Columns(columns []rpcclient.Column) error {
	if n.res.Type == nil && !n.calls {
		n.res.Type = rowTypeOf(columns)
	}
	return nil
}

// Batch passes rows to the routine.
func (n *nestedStatement) Batch(b *value.Batch) error {
	if n.calls {
		n.arguments = cloneValues(b.Row(nil, 0))
		return nil
	}
	n.res.Count += int64(b.N)
	for i := 0; i < b.N && (n.streams || n.res.Len() != n.res.Keep); i++ {
		if n.row = b.Row(n.row[:0], i); !n.streams {
			if err := n.res.Add(n.row); err != nil {
				return err
			}
		} else if !n.res.Stream(n.row) {
			return errLoopLeft
		}
	}
	return nil
}

func (*nestedStatement) CopyOut(int, bool) error  { return errNoCopy }
func (*nestedStatement) CopyOutData([]byte) error { return errNoCopy }

// runNested calls do with the execution set up for a new statement, and then returns the execution to
// the enclosing statement.
func (r *routineRunner) runNested(text string, n *nestedStatement, do func(context.Context) error) error {
	x, ctx := r.x, r.c.Context
	if err := ctx.Err(); err != nil {
		return err
	}
	outer, req, sink, outerText, tag, rewrite, altered := x.statementState, x.req, x.sink, x.text, x.res.Tag, x.view.rewrite, x.view.altered
	defer func() {
		x.statementState, x.req, x.sink, x.text, x.res.Tag, x.view.rewrite, x.view.altered = outer, req, sink, outerText, tag, rewrite, altered
	}()
	x.statementState, x.req, x.sink, x.text, x.view.rewrite, x.view.altered = statementState{nested: n}, r.request, n, text, false, false
	if now := x.g.deps.Catalog.Current(); !r.readOnly && now.Version > x.view.snap.Version {
		x.view.useSnapshot(now)
	}
	r.statements++
	notices := len(x.res.Notices)
	err := do(ctx)
	if n.res.Type == nil {
		n.res.Count = x.affected
	}
	// The role and the plan of this statement decide which values the error may show.
	return cmp.Or(x.concealValues(err), r.forwardNotices(notices))
}
