package executor

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// SQLResult is the complete result of a statement.
type SQLResult struct {
	Columns []rpcclient.Column
	Rows    [][]value.Value
	Tag     string
	// Receipt is the session's receipt after the statement.
	Receipt string
}

// ExecuteSQL runs one statement in autocommit mode and collects its rows, for a consumer or a publisher inside
// the server. It takes the same path as the statements of frontends, so the same privileges apply. params must
// have the types of the statement's parameters.
//
// The caller keeps the session between calls, and ExecuteSQL updates its receipt. The leases of consumer groups
// belong to the session's ID.
func (g *Gateway) ExecuteSQL(ctx context.Context, session *rpcclient.Session, sql string, params ...value.Value) (*SQLResult, error) {
	out := &rowCollector{}
	res, err := g.Execute(ctx, &rpcclient.GatewayRequest{Session: session, SQL: sql, Params: params, Expected: wire.AnyEffect}, out)
	switch {
	case err != nil:
	case res.Statements != nil || res.CopyIn != nil || res.TxnStatus != rpcclient.Idle:
		g.rollbackLeftovers(ctx, g.open.drop(session.ID))
		err = dberr.New(dberr.FeatureNotSupported, "the server can run only a single statement that commits by itself")
	default:
		err = res.Err
	}
	if err != nil {
		session.Receipt = ""
		return nil, err
	}
	if res.ReceiptChanged {
		session.Receipt = res.Receipt
	}
	out.result.Tag, out.result.Receipt = res.Tag, session.Receipt
	return &out.result, nil
}

// rowCollector is the Sink of ExecuteSQL.
type rowCollector struct {
	result SQLResult
	bytes  int
}

const maxCollectedBytes = 256 << 20

func (c *rowCollector) Columns(columns []rpcclient.Column) error {
	c.result.Columns = columns
	return nil
}

func (c *rowCollector) Batch(b *value.Batch) error {
	if c.bytes += b.Bytes(); c.bytes > maxCollectedBytes {
		return dberr.New(dberr.ProgramLimitExceeded, "the result has more than %d bytes", maxCollectedBytes)
	}
	for i := range b.N {
		c.result.Rows = append(c.result.Rows, cloneValues(b.Row(nil, i)))
	}
	return nil
}

func (*rowCollector) CopyOut(int, bool) error  { return errNoCopy }
func (*rowCollector) CopyOutData([]byte) error { return errNoCopy }
