package executor

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
)

// readArguments decodes the request's JSON Arguments into Params.
func (x *execution) readArguments(ctx context.Context) error {
	if x.req.Arguments == "" {
		return nil
	}
	req := *x.req // The frontend's request must not be modified.
	d, err := x.g.describe(ctx, x.s, &rpcclient.DescribeRequest{Session: req.Session, SQL: req.SQL, ParamTypes: req.ParamTypes}, req.Own)
	if err != nil {
		return err
	}
	decoded := 0
	// A value that is being decoded exists twice in the end: in its builder, and as the result.
	meter := func(size int) error { return x.meter.Reach(decoded + 2*size) }
	given, err := value.ParseJSONWithin(req.Arguments, meter)
	if err != nil {
		return err
	}
	list := value.JSONRoot(given)
	if list.Kind() != value.NodeArray || list.Len() != len(d.Params) {
		return dberr.New(dberr.ProtocolViolation, "the statement takes an array of %d parameters", len(d.Params))
	}
	env := *x.evalContext(ctx, nil).TextEnv()
	env.Meter, decoded = meter, given.Size()
	req.Params = make([]value.Value, len(d.Params))
	for i, t := range d.Params {
		if t.Kind.IsReg() { // Object names are resolved when the parameters are bound.
			t = value.Of(value.Text)
		}
		if req.Params[i], err = json.FromNode(list.Elem(i), t.Bare(), &env); err != nil {
			return err
		}
		if t.Kind == value.Array { // The other types are small, or share the memory of given.
			decoded += req.Params[i].Size()
		}
	}
	x.req = &req
	return nil
}
