package executor

import (
	"context"
	"crypto/rand"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// RunScript runs the statements of a script one after the other in a new session of a role, for work that
// the server itself starts. Each statement commits on its own unless the script begins a transaction block.
// It stops at the first error, discards all rows, and returns the tag of the last statement. An empty
// searchPath means the role's default.
func (g *Gateway) RunScript(ctx context.Context, role, searchPath, script string) (tag string, err error) {
	statements, err := sql.Parse(script)
	if err != nil {
		return "", err
	}
	info := &rpcclient.Session{User: role, Settings: backgroundSettings(g.deps.Catalog.Current().Committed().User(role))}
	if searchPath != "" {
		info.Settings["search_path"] = searchPath
	}
	rand.Read(info.ID[:])
	s, err := g.enterSession(ctx, info)
	if err != nil {
		return "", err
	}
	defer func() {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		g.rollbackLeftovers(cleanup, g.open.drop(info.ID))
		g.leaveSession(cleanup, s)
	}()
	// The context has no running statement, so that session-level advisory locks are refused.
	ctx = context.WithValue(ctx, runningKey{}, (*running)(nil))
	var res *rpcclient.Result
	for _, stmt := range statements {
		if err := g.deps.Lease.Check(); err != nil {
			return "", err
		}
		text := script[stmt.Start:stmt.End]
		res = &rpcclient.Result{}
		req := &rpcclient.GatewayRequest{Session: info, SQL: text, Expected: wire.AnyEffect}
		x := &execution{g: g, s: s, req: req, res: res, sink: discardSink{}, text: text, meter: g.newMeter(ctx)}
		x.view.init(x)
		x.completeResult(ctx, x.containPanic(ctx, func() error { return x.run(ctx) }))
		x.meter.Close()
		if res.Err != nil {
			return "", res.Err
		}
		if res.NeedsSessionObjects || len(res.Session) > 0 || res.CopyIn != nil {
			return "", dberr.New(dberr.FeatureNotSupported, "%s is not supported without a client", commandOf(text))
		}
		info.Settings, tag = x.view.current, res.Tag
	}
	if res != nil && res.TxnStatus != rpcclient.Idle {
		return "", dberr.New(dberr.ActiveTransaction, "the script has left a transaction open, which was rolled back")
	}
	return tag, nil
}

// discardSink ignores the rows of a statement.
type discardSink struct{}

func (discardSink) Columns([]rpcclient.Column) error { return nil }
func (discardSink) Batch(*value.Batch) error         { return nil }
func (discardSink) CopyOut(int, bool) error          { return errNoCopy }
func (discardSink) CopyOutData([]byte) error         { return errNoCopy }
