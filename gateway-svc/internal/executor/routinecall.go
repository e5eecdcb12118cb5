package executor

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// routineRunner runs the routines of one client statement, and is the host of their interpreter.
// Their statements run on the same execution as the client's. See docs/internals/routines.md.
type routineRunner struct {
	x       *execution
	machine *interp.Machine
	// c evaluates the expressions that need no query. memory is the budget of variables and sets.
	c      expr.Ctx
	memory *exec.Budget
	// request is the client's request without its parameters, for nested statements.
	request *rpcclient.GatewayRequest
	callState
	environments
	instances map[instanceKey]*instance
	// cursors holds the cursors that are opened outside a transaction block.
	cursors *interp.Cursors
	// snapshot is the statement whose view of the data the running STABLE function shares. It is nil
	// until it is needed. ownsSnapshot is set if it exists only for that purpose.
	snapshot     *txn.Stmt
	ownsSnapshot bool
	// loops is the number of FOR loops whose queries are running.
	loops int
	// calls, statements and caught have not been added to the metrics yet.
	calls, statements, caught int
}

// callState is the part of a routineRunner that a call changes, and restores when it returns.
type callState struct {
	depth, triggerDepth int
	// readOnly is set inside a STABLE or IMMUTABLE function, at any depth.
	readOnly bool
	// mayEnd is set if the running routine may end the transaction.
	mayEnd bool
}

// routineCalls implements fn.Routines. The runner is created by the first call.
type routineCalls struct{ x *execution }

var (
	_ fn.Routines           = routineCalls{}
	_ planner.TriggerSource = routineCalls{}
)

func (x *execution) routines() *routineRunner {
	if x.runner == nil {
		r := &routineRunner{x: x, memory: x.g.deps.Memory.Budget(x.view.memorySetting("work_mem"))}
		r.machine, x.runner = interp.NewMachine(r, &r.c), r
		r.request = &rpcclient.GatewayRequest{Session: x.req.Session, Locks: x.req.Locks, Expected: x.req.Expected, Own: x.req.Own}
	}
	return x.runner
}

// inRoutine reports whether a routine is running.
func (x *execution) inRoutine() bool { return x.runner != nil && x.runner.depth > 0 }

// inStableRoutine reports whether a STABLE or IMMUTABLE function is running.
func (x *execution) inStableRoutine() bool { return x.runner != nil && x.runner.readOnly }

// Call implements fn.Routines.
func (k routineCalls) Call(c *expr.Ctx, call *fn.RoutineCall, args []value.Value) (v value.Value, err error) {
	r := k.x.routines()
	in, err := r.instanceOf(instanceKey{call: call, routine: call.Routine}, nil)
	if err != nil || in.skips(args) {
		return v, err
	}
	err = r.runAs(c, in.routine, false, func() (err error) {
		v, err = r.machine.Call(&in.Instance, args)
		return err
	})
	return v, err
}

// CallRows implements fn.Routines.
func (k routineCalls) CallRows(c *expr.Ctx, call *fn.RoutineCall, args []value.Value) (fn.Rows, error) {
	r := k.x.routines()
	in, err := r.instanceOf(instanceKey{call: call, routine: call.Routine}, nil)
	switch {
	case err != nil:
		return nil, err
	case !in.routine.ReturnsSet:
		v, err := k.Call(c, call, args)
		return &resultRows{single: v, left: 1, expand: call.Expand}, err
	case in.skips(args):
		return &resultRows{}, nil
	}
	rows := &resultRows{expand: call.Expand}
	return rows, r.runAs(c, in.routine, false, func() (err error) {
		if rows.set, err = r.machine.CallSet(&in.Instance, args); err != nil {
			return err
		}
		if rows.left = rows.set.Len(); c.Memory == nil {
			rows.set.Release()
			return nil
		}
		return rows.set.MoveTo(c.Memory) // The caller may never read them all.
	})
}

// CallTrigger implements fn.Routines.
func (k routineCalls) CallTrigger(c *expr.Ctx, routine uint32, t *fn.TriggerData) (row []value.Value, err error) {
	r := k.x.routines()
	in, err := r.instanceOf(triggerKey(routine, t), t)
	if err != nil {
		return nil, err
	}
	r.triggerDepth++
	defer func() { r.triggerDepth-- }()
	err = r.runAs(c, in.routine, false, func() (err error) {
		row, err = r.machine.CallTrigger(&in.Instance, t)
		return err
	})
	return row, err
}

// TriggerDepth implements fn.Routines.
func (k routineCalls) TriggerDepth() int {
	if k.x.runner == nil {
		return 0
	}
	return k.x.runner.triggerDepth
}

// RunningTrigger implements planner.TriggerSource.
func (k routineCalls) RunningTrigger() *fn.TriggerData {
	return k.x.runner.machine.Variables().Trigger
}

// resultRows yields the result of a function in FROM, which is either set or single.
type resultRows struct {
	set    *interp.Rows
	single value.Value
	left   int
	expand bool
}

// Next yields the next element, or its fields.
func (r *resultRows) Next(_ *expr.Ctx, dst []value.Value) (bool, error) {
	if r.left == 0 {
		if r.set != nil {
			r.set.Release()
		}
		return false, nil
	}
	v := r.single
	if r.set != nil {
		var one [1]value.Value
		v = r.set.Row(one[:0], r.set.Len()-r.left)[0]
	}
	if r.left--; !r.expand {
		dst[0] = v
		return true, nil
	}
	clear(dst)
	value.RecordValues(v, dst)
	return true, nil
}

// stableCall stands for the plan of an expression that calls a STABLE function.
var stableCall = &physical.Prepared{Shape: physical.Shape{Calls: true}}

// runAs calls body with the volatility, the role and the settings of a routine. c is the context of
// the caller.
func (r *routineRunner) runAs(c *expr.Ctx, routine *catalog.Routine, mayEnd bool, body func() error) error {
	x := r.x
	if x.req.Own || x.view.internal { // The statement runs as the first superuser, and other roles can attach code to its tables.
		return dberr.New(dberr.InsufficientPrivilege, "permission denied: a statement of the server itself cannot run %s %s", routine.Kind, routine.Name)
	}
	// An expression of a VOLATILE routine runs no statement, so nothing has sent the rows that enclosing
	// writes are holding. That must happen before the call, or its handlers could catch their errors.
	if c == &r.c && routine.Volatility == catalog.Stable && !r.readOnly {
		if err := x.running.beforeNested(c.Context, stableCall); err != nil {
			return err
		}
	}
	outer, plan := r.callState, x.plan
	if r.depth == 0 {
		r.c.Context, r.c.StmtTime, r.c.TxnTime, r.seen = c.Context, c.StmtTime, c.TxnTime, environmentInputs{}
		r.c.Memory, r.c.Random, x.ranRoutine = r.memory, c.Random, true
	}
	r.depth, r.calls, x.plan = r.depth+1, r.calls+1, nil
	r.mayEnd = mayEnd && !routine.SecurityDefiner && len(routine.Settings) == 0
	// A plan without Shape.Nests has no transaction block in which a function could write.
	if stable := routine.Volatility != catalog.Volatile || x.block == nil; stable && !r.readOnly {
		if r.readOnly = true; c != &r.c && x.running != nil {
			r.snapshot = x.running.stmt
		}
	}
	defer func() {
		if !outer.readOnly {
			r.releaseSnapshot()
		}
		if r.callState, x.plan = outer, plan; r.depth == 0 {
			r.finishCalls()
		}
	}()
	if routine.SecurityDefiner {
		defer x.becomeDefiner(routine)()
	}
	if len(routine.Settings) > 0 {
		restore, err := x.applySetClauses(routine.Settings)
		defer restore()
		if err != nil {
			return err
		}
	}
	return body()
}

func (r *routineRunner) releaseSnapshot() {
	if r.ownsSnapshot {
		_ = r.snapshot.Finish(r.c.Context, 0, nil) // It has only held a timestamp.
	}
	r.snapshot, r.ownsSnapshot = nil, false
}

// finishCalls runs when the outermost call has returned.
func (r *routineRunner) finishCalls() {
	r.memory.Close()
	r.cursors.CloseSince(0)
	r.x.g.deps.Metrics.countRoutineWork(r.calls, r.statements, r.caught)
	r.calls, r.statements, r.caught = 0, 0, 0
}

// instanceKey identifies a call site, or a trigger function together with its table and the names
// of its transition tables.
type instanceKey struct {
	routine            uint32
	call               *fn.RoutineCall
	table              uint32
	tableVersion       uint64
	oldTable, newTable string
}

func triggerKey(routine uint32, t *fn.TriggerData) instanceKey {
	k := instanceKey{routine: routine, table: t.Table, tableVersion: t.TableVersion}
	if t.OldTable != nil {
		k.oldTable = t.OldTable.Name
	}
	if t.NewTable != nil {
		k.newTable = t.NewTable.Name
	}
	return k
}

// instance is a routine that is ready to be called, as it was defined in a catalog snapshot.
type instance struct {
	interp.Instance
	routine *catalog.Routine
	snap    *catalog.Snapshot
}

// maxInstances limits the instances that a statement keeps. EXECUTE can create any number.
const maxInstances = 1024

func (in *instance) skips(args []value.Value) bool {
	return in.routine.Strict && slices.ContainsFunc(args, value.Value.IsNull)
}

// instanceOf returns the instance for a call site, or for the event of a trigger.
func (r *routineRunner) instanceOf(k instanceKey, event *fn.TriggerData) (*instance, error) {
	snap := r.x.view.snap
	if in := r.instances[k]; in != nil && in.snap == snap {
		return in, nil
	}
	routine := snap.Routine(catalog.ID(k.routine))
	if routine == nil {
		return nil, dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", k.routine)
	}
	if isTrigger := routine.Result.Type.Kind == value.Trigger; isTrigger && event == nil {
		return nil, dberr.New(dberr.FeatureNotSupported, "trigger functions can only be called as triggers")
	} else if !isTrigger && event != nil {
		return nil, dberr.New(dberr.InvalidObjectDefinition, "function %s must return type trigger", routine.Name)
	}
	program, err := r.x.programOf(routine)
	if err != nil {
		return nil, err
	}
	in := r.x.newInstance(routine, program)
	if event != nil {
		in.Result = triggerRowType(snap, event)
	} else if err := in.setActualTypes(k.call); err != nil {
		return nil, err
	}
	if r.instances == nil || len(r.instances) == maxInstances {
		r.instances = map[instanceKey]*instance{}
	}
	r.instances[k] = in
	return in, nil
}

// newInstance returns an instance with the declared types of a routine.
func (x *execution) newInstance(routine *catalog.Routine, program *interp.Program) *instance {
	snap := x.view.snap
	in := &instance{Instance: interp.Instance{Program: program}, routine: routine, snap: snap}
	in.Label = func() string { return x.signatureOf(routine) }
	in.Result = planner.TypeOf(snap, routine.Result.Type, uint32(routine.Result.Domain))
	var outputs []value.Field
	for _, p := range routine.Params {
		in.Params = append(in.Params, planner.TypeOf(snap, p.Type, uint32(p.Domain)))
		if name := p.Name; p.Mode.IsOutput() {
			if name == "" {
				name = "column" + strconv.Itoa(len(outputs)+1)
			}
			outputs = append(outputs, value.Field{Name: name, Type: p.Type, OID: uint32(p.Domain)})
		}
	}
	if len(outputs) > 1 || len(outputs) == 1 && routine.Kind == catalog.Procedure {
		in.Result = interp.RowType(outputs)
	}
	return in
}

// setActualTypes replaces polymorphic types and records by the types of a call site.
func (in *instance) setActualTypes(call *fn.RoutineCall) error {
	actual := func(declared *interp.Type, t value.Type) *interp.Type {
		if isPolymorphic(declared.Type) || declared.Kind == value.Record && declared.Ref == 0 && t.Ref != 0 {
			return planner.TypeOf(in.snap, t, 0)
		}
		return declared
	}
	outputRow := in.Result.Fields != nil && in.Result.Ref == 0
	if in.Result = actual(in.Result, call.Result); call.Expand && in.Result.Kind == value.Record && in.Result.Fields == nil {
		fields := make([]value.Field, len(call.Columns))
		for i, c := range call.Columns {
			fields[i] = value.Field{Name: c.Name, Type: c.Type}
		}
		in.Result = interp.RowType(fields)
	}
	inputs, outputs := 0, 0
	for i, p := range in.routine.Params {
		if p.Mode.IsInput() && inputs < len(call.Args) {
			in.Params[i] = actual(in.Params[i], call.Args[inputs])
			inputs++
		}
		switch {
		case !p.Mode.IsOutput():
		case !outputRow:
			in.Params[i] = actual(in.Params[i], call.Result)
		case outputs < len(call.Columns):
			in.Params[i] = actual(in.Params[i], call.Columns[outputs].Type)
			in.Result.Fields[outputs].Type = in.Params[i].Type
			outputs++
		}
	}
	if call.Expand && in.Result.Kind == value.Record && !sameColumnTypes(in.Result.Fields, call.Columns) {
		return dberr.New(dberr.DatatypeMismatch, "function return row and query-specified return row do not match")
	}
	return nil
}

func sameColumnTypes(fields []value.Field, columns []fn.SetColumn) bool {
	return slices.EqualFunc(fields, columns, func(f value.Field, c fn.SetColumn) bool { return f.Type.Bare() == c.Type.Bare() })
}

// isPolymorphic reports whether t is a type such as anyelement.
func isPolymorphic(t value.Type) bool {
	return t.Ref == 0 && strings.HasPrefix(value.FormatType(t), "any")
}

// triggerRowType returns the type of NEW and OLD.
func triggerRowType(snap *catalog.Snapshot, event *fn.TriggerData) *interp.Type {
	if c := snap.Collection(catalog.ID(event.Table)); c != nil {
		if t := planner.TypeOf(snap, value.Type{Kind: value.Record, Ref: uint32(c.RowTypeID())}, 0); sameColumnTypes(t.Fields, event.Columns) {
			return t
		}
	}
	fields := make([]value.Field, len(event.Columns))
	for i, c := range event.Columns {
		fields[i] = value.Field{Name: c.Name, Type: c.Type}
	}
	return interp.RowType(fields)
}

// signatureOf returns the name of a routine with its argument types, as context lines show it.
func (x *execution) signatureOf(routine *catalog.Routine) string {
	if routine.ID == 0 {
		return routine.Name
	}
	name, types := expr.QuoteIdent(routine.Name), shownTypes{x.view.snap, x.objects()}
	if !slices.Contains(x.view.SearchPath(), routine.Schema) || catalog.IsTemp(routine.Schema) {
		name = expr.QuoteIdent(routine.Schema) + "." + name
	}
	var args []string
	for _, p := range routine.Inputs() {
		if p.Domain != 0 {
			args = append(args, types.TypeName(uint32(p.Domain)))
		} else {
			args = append(args, value.Reveal(value.FormatType(p.Type), types))
		}
	}
	return name + "(" + strings.Join(args, ",") + ")"
}
