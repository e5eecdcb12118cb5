package executor

import (
	"context"
	"crypto/rand"

	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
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
// once records its progress in the same transaction. Notices are discarded.
func (g *Gateway) RunAs(ctx context.Context, role string, work func(*Tx) error) error {
	if err := g.deps.Lease.Check(); err != nil {
		return err
	}
	info := &rpcclient.Session{User: role}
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
		return x.runEnclosing(ctx, true, 0, func() error {
			tx := &Tx{r: x.routines()}
			return tx.r.runAs(x.evalContext(ctx, nil), inlineBlock, false, func() error {
				if err := work(tx); err != nil {
					return err
				}
				return tx.err
			})
		})
	})
	if _, ok := dberr.As(err); ok {
		return x.resolveTypeNames(explainCancellation(ctx, err))
	}
	return err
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
