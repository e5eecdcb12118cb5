package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// inlineName is PostgreSQL's name for a DO block.
const inlineName = "inline_code_block"

// inlineBlock stands for all DO blocks.
var inlineBlock = &catalog.Routine{
	Name: inlineName, Kind: catalog.Function, Language: catalog.PLpgSQL, Volatility: catalog.Volatile,
	Result: catalog.DeclaredType{Type: value.Of(value.Void)},
}

// runDo runs a client's DO.
func (x *execution) runDo(ctx context.Context, s *ast.Do) error {
	x.res.Tag = "DO"
	return x.runTopLevel(ctx, func(mayEnd bool) error {
		return x.routines().runInline(x.evalContext(ctx, nil), s, x.text, mayEnd)
	})
}

// runInline runs the DO statement whose text is given.
func (r *routineRunner) runInline(c *expr.Ctx, s *ast.Do, text string, mayEnd bool) (err error) {
	x := r.x
	switch s.Language {
	case "", string(catalog.PLpgSQL):
	case string(catalog.SQL), "c", "internal":
		return dberr.New(dberr.FeatureNotSupported, "language \"%s\" does not support inline code execution", s.Language)
	default:
		return dberr.New(dberr.UndefinedObject, "language \"%s\" does not exist", s.Language)
	}
	k := programKey{text: s.Code}
	program := x.g.programs.get(k)
	if program == nil {
		if program, err = x.compileBody(inlineBlock, s.Code, true); err != nil {
			return locateInBody(err, inlineBlock, text, s.Code)
		}
		x.g.programs.put(k, program, len(s.Code))
	}
	return r.runAs(c, inlineBlock, mayEnd, func() error {
		_, err := r.machine.Call(&x.newInstance(inlineBlock, program).Instance, nil)
		return err
	})
}

// runTopLevel runs a client's DO or CALL. In autocommit mode the routine may end its transaction, and
// it is retried like any statement until it has done so.
func (x *execution) runTopLevel(ctx context.Context, run func(mayEnd bool) error) error {
	autocommit, notices := x.block == nil, len(x.res.Notices)
	for attempt := 0; ; attempt++ {
		err := x.runEnclosing(ctx, true, holdAllRows, func() error {
			if err := run(autocommit); err != nil {
				return err
			}
			return x.moveNotificationsToBlock()
		})
		if err == nil || !autocommit {
			return err
		}
		if again, err := x.awaitRetry(ctx, &physical.Prepared{}, err, attempt); !again {
			return err
		}
		x.res.Notices = x.res.Notices[:notices]
	}
}

// planCall plans a client's CALL. The plan is not cached, because it only computes the arguments.
func (x *execution) planCall(ctx context.Context, s *ast.Call, oids []uint32) (*physical.Prepared, error) {
	types, err := x.view.paramTypes(oids)
	if err != nil {
		return nil, err
	}
	return x.view.planStatement(ctx, x.text, s, types)
}

func callColumns(call *physical.Call) (columns []rpcclient.Column) {
	for _, c := range call.Columns {
		columns = append(columns, rpcclient.Column{Name: c.Name, Type: c.Type})
	}
	return columns
}

func (x *execution) describeCall(ctx context.Context, s *ast.Call) (*rpcclient.Description, error) {
	p, err := x.planCall(ctx, s, x.req.ParamTypes)
	if err != nil {
		return nil, x.resolveTypeNames(err)
	}
	return &rpcclient.Description{Params: p.Params, Columns: callColumns(p.Call)}, nil
}

// runCall runs a client's CALL, and sends the output parameters as one row.
func (x *execution) runCall(ctx context.Context, s *ast.Call) error {
	var p *physical.Prepared
	var outputs *interp.Result
	err := x.runTopLevel(ctx, func(mayEnd bool) error {
		r, c, params, types := x.routines(), x.evalContext(ctx, nil), x.req.Params, x.req.ParamTypes
		r.c.Context, outputs = ctx, interp.NewResult(1, r.memory)
		n := &nestedStatement{res: outputs, calls: true}
		err := r.runNested(x.text, n, func(ctx context.Context) error {
			return x.planAndRun(ctx, func() (_ *physical.Prepared, err error) {
				p, err = x.planCall(ctx, s, types)
				return p, err
			}, params)
		})
		if err != nil {
			return err
		}
		return r.callProcedure(c, p.Call, n.arguments, mayEnd, outputs)
	})
	if x.res.Tag = "CALL"; err != nil || outputs.Len() == 0 {
		return err
	}
	defer outputs.Release()
	columns := callColumns(p.Call)
	t := newTable(columns...)
	t.batch.AppendRow(outputs.Row(nil, 0))
	if err := x.sendColumns(columns); err != nil {
		return err
	}
	if err := x.rowSender(ctx, columns, x.evalContext(ctx, nil))(t.batch); !x.refused {
		return err
	}
	return nil
}

// callProcedure runs a procedure and stores its output parameters, if it has any, as a row of res.
func (r *routineRunner) callProcedure(c *expr.Ctx, call *physical.Call, args []value.Value, mayEnd bool, res *interp.Result) error {
	in, err := r.instanceOf(instanceKey{call: &call.RoutineCall, routine: call.Routine}, nil)
	if err != nil {
		return err
	}
	var result value.Value
	err = r.runAs(c, in.routine, mayEnd, func() (err error) {
		result, err = r.machine.Call(&in.Instance, args)
		return err
	})
	if res.Command = "CALL"; err != nil || len(call.Columns) == 0 {
		return err
	}
	if result.IsNull() {
		return dberr.New(dberr.NullValueNotAllowed, "procedure returned null record")
	}
	row := make([]value.Value, len(call.Columns))
	value.RecordValues(result, row)
	res.Type, res.Count, res.Outputs = in.Result, 1, call.Outputs
	return res.Receive(row)
}
