package executor

import (
	"context"
	"crypto/rand"
	"strings"

	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/lock"
	"nodedb.internal/services/sql/value"
)

// Tx is the transaction of RunAs. It is valid until the callback returns, and is not safe for
// concurrent use. After one of its methods has failed, the transaction can only roll back.
type Tx struct {
	r   *routineRunner
	err error // the first error
}

// serverProgram stands for the code that uses a Tx.
var serverProgram = &interp.Program{Function: &syntax.Function{}}

// RunAs calls work with a transaction in a new session of a role, for work that the server itself
// starts. It commits if work returns nil. It never retries, so a caller that needs its effects exactly
// once records its progress in the same transaction. Notices are discarded. In a deadlock with a
// client, this transaction is the one that fails.
func (g *Gateway) RunAs(ctx context.Context, role string, work func(*Tx) error) error {
	if err := g.deps.Lease.Check(); err != nil {
		return err
	}
	info := &rpcclient.Session{User: role, Settings: backgroundSettings(g.deps.Catalog.Current().Committed().User(role))}
	rand.Read(info.ID[:])
	s, err := g.enterSession(ctx, info)
	if err != nil {
		return err
	}
	defer g.leaveSession(ctx, s)
	// The context has no running statement, so that session-level advisory locks are refused.
	ctx = context.WithValue(ctx, runningKey{}, (*running)(nil))
	x := &execution{g: g, s: s, req: &rpcclient.GatewayRequest{Session: info}, res: &rpcclient.Result{}, meter: g.newMeter(ctx)}
	defer x.meter.Close()
	if x.view.init(x); x.currentRole() == nil {
		return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", role)
	}
	err = x.containPanic(ctx, func() error {
		return x.withTx(ctx, func(tx *Tx) error {
			x.txn().YieldInDeadlocks()
			return work(tx)
		})
	})
	if _, ok := dberr.As(err); ok {
		return x.resolveTypeNames(explainCancellation(ctx, err))
	}
	return err
}

// backgroundSettings returns the settings of a session that the server starts for a role, which may be
// nil. They are the role's defaults, except that the transaction can write and reads committed data.
func backgroundSettings(role *catalog.User) map[string]string {
	all := map[string]string{}
	if role != nil {
		for _, s := range role.Settings {
			if name, val, _ := strings.Cut(s, "="); name != "client_encoding" && !isIdentity(name) {
				all[name] = val
			}
		}
	}
	all["default_transaction_read_only"], all["default_transaction_isolation"] = "off", "read committed"
	return all
}

// withTx calls work with the transaction of the statement. Outside a transaction block it begins a
// transaction, which it commits if work returns nil.
func (x *execution) withTx(ctx context.Context, work func(*Tx) error) error {
	run := func() error {
		tx := &Tx{r: x.routines()}
		return tx.r.runAs(x.evalContext(ctx, nil), inlineBlock, false, func() error {
			if err := work(tx); err != nil {
				return err
			}
			return tx.err
		})
	}
	if x.output != nil {
		return run()
	}
	return x.runEnclosing(ctx, true, 0, run)
}

// run calls do unless the transaction has failed.
func (tx *Tx) run(do func(c *expr.Ctx) error) error {
	if tx.err != nil {
		return errInFailed
	}
	tx.r.Environment()
	tx.err = do(&tx.r.c)
	return tx.err
}

// Exec runs SQL with the parameters $1, $2 and so on. It returns the rows, and the number of rows
// returned or written. A NULL parameter has the type text.
func (tx *Tx) Exec(text string, params ...value.Value) (rows [][]value.Value, count int64, err error) {
	vars, res := &interp.Variables{Values: params}, interp.NewResult(-1, tx.r.memory)
	defer res.Release()
	for _, v := range params {
		t := &interp.Type{Type: v.Type()}
		if v.IsNull() {
			t.Type = value.Of(value.Text)
		}
		vars.Types = append(vars.Types, t)
	}
	err = tx.run(func(*expr.Ctx) error {
		s, err := tx.r.Prepare(&interp.Query{Text: text, Program: serverProgram}, vars)
		if err != nil {
			return err
		}
		return s.Run(vars, res)
	})
	for i := range res.Len() {
		rows = append(rows, res.Row(nil, i))
	}
	return rows, res.Count, err
}

// ExecScript runs one or more statements and discards their rows. It returns the number of rows that the
// last one has returned or written.
func (tx *Tx) ExecScript(text string) (count int64, err error) {
	vars, res := &interp.Variables{}, interp.NewResult(0, nil)
	err = tx.run(func(*expr.Ctx) error {
		s, err := tx.r.Prepare(&interp.Query{Text: text, Program: serverProgram}, vars)
		if err != nil {
			return err
		}
		return s.Run(vars, res)
	})
	return res.Count, err
}

// TryLockTask takes the lock of a background task until the transaction ends, unless another holds it.
func (tx *Tx) TryLockTask(id catalog.ID) (locked bool, err error) {
	err = tx.run(func(c *expr.Ctx) (err error) {
		locked, err = tx.r.x.view.Lock(c.Context, lock.Key{Space: lock.Task, Number: uint64(id)}, lock.Exclusive, true, true)
		return err
	})
	return locked, err
}

// ExecInternal is like Exec, but runs as the first superuser and can use the schema pg_nodedb_events. It
// ignores the session's search path and runs no routines. The SQL must not contain text from users.
func (tx *Tx) ExecInternal(text string, params ...value.Value) (rows [][]value.Value, count int64, err error) {
	v := &tx.r.x.view
	first := v.snap.RoleByID(catalog.FirstUser)
	if first == nil {
		return nil, 0, dberr.New(dberr.ObjectNotInPrerequisiteState, "the database has no superuser")
	}
	become := func(role string, internal bool) { v.as, v.internal, v.path, v.edits = role, internal, nil, v.edits+1 }
	defer become(v.as, v.internal)
	become(first.Name, true)
	return tx.Exec(text, params...)
}

// Call calls a function that returns one value, or a procedure. The arguments must have the declared
// types of its input parameters.
func (tx *Tx) Call(id catalog.ID, args ...value.Value) (result value.Value, err error) {
	err = tx.run(func(c *expr.Ctx) error {
		routine := tx.r.x.view.snap.Routine(id)
		if routine == nil || routine.ReturnsSet || routine.Kind == catalog.Aggregate || len(routine.Inputs()) != len(args) {
			return dberr.New(dberr.UndefinedFunction, "there is no function or procedure with OID %d, %d arguments and a single result", id, len(args))
		}
		call := &fn.RoutineCall{Routine: uint32(id), Result: routine.Result.Type}
		for i, p := range routine.Inputs() {
			if call.Args = append(call.Args, p.Type); !args[i].IsNull() && (args[i].Kind() != p.Type.Kind || args[i].Elem() != p.Type.Elem) {
				return dberr.New(dberr.DatatypeMismatch, "argument %d of %s must have type %s", i+1, routine.Name, value.FormatType(p.Type))
			}
		}
		if err := tx.r.x.requirePrivilege(plan.RequiredPrivilege{Function: id, Privileges: catalog.ExecutePrivilege}); err != nil {
			return err
		}
		result, err = c.Routines.Call(c, call, args)
		return err
	})
	return result, err
}

// CallTrigger calls a trigger function for an event, and ignores its result.
func (tx *Tx) CallTrigger(id catalog.ID, event *fn.TriggerData) error {
	return tx.run(func(c *expr.Ctx) error {
		_, err := c.Routines.CallTrigger(c, uint32(id), event)
		return err
	})
}
