package native

import (
	"context"

	"nodedb.internal/client/protocol"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// dispatch executes c.req.
func (c *conn) dispatch(ctx context.Context, op protocol.Op) error {
	req := &c.req
	if err := checkText(req.SQL, req.Name); err != nil {
		return err
	}
	switch op {
	case protocol.Status:
		c.handleStatus()
	case protocol.Ping:
	case protocol.Cancel: // The watcher has already acted on it.
	case protocol.Query:
		return c.handleQuery(ctx)
	case protocol.Prepare:
		return c.handlePrepare(ctx)
	case protocol.Execute:
		return c.executeStatement(ctx, req.Name)
	case protocol.Forget:
		c.s.CloseStatement(req.Name)
	case protocol.Begin:
		return c.handleBegin(ctx)
	case protocol.Commit:
		return c.handleCommit(ctx)
	case protocol.Rollback:
		return c.s.Script(ctx, "ROLLBACK", &c.out)
	case protocol.Batch:
		return c.handleBatch(ctx)
	case protocol.Ingest:
		return c.handleIngest(ctx)
	case protocol.Subscribe:
		return c.handleSubscribe(ctx)
	case protocol.Ack:
		return c.s.Ack(ctx, req.Subscription)
	case protocol.Unsubscribe:
		c.s.Unsubscribe(req.Subscription)
	default:
		req.Op = op
		return c.handleOperation(ctx)
	}
	return nil
}

func checkText(all ...string) error {
	for _, s := range all {
		if err := value.CheckText(s); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) handleQuery(ctx context.Context) error {
	if len(c.req.Params) == 0 {
		return c.s.Script(ctx, c.req.SQL, &c.out)
	}
	if err := c.s.Parse(ctx, "", c.req.SQL, nil); err != nil {
		return err
	}
	return c.executeStatement(ctx, "")
}

func (c *conn) handlePrepare(ctx context.Context) error {
	name := c.req.Name
	if value.TruncateName(name) != name {
		return dberr.New(dberr.NameTooLong, "name exceeds the limit of 63 bytes")
	}
	c.s.CloseStatement(name)
	if err := c.s.Parse(ctx, name, c.req.SQL, nil); err != nil {
		return err
	}
	desc, err := c.s.Describe(ctx, name)
	if err != nil {
		return err
	}
	c.done.Columns = c.out.describeColumns(desc.Columns)
	for _, t := range desc.Params {
		c.done.Params = append(c.done.Params, protocol.Column{Type: c.Listener.TypeName(t)})
	}
	return nil
}

func (c *conn) executeStatement(ctx context.Context, name string) error {
	st, desc, err := c.s.Statement(ctx, name)
	if err != nil {
		return err
	}
	params, err := c.convertParams(desc)
	if err != nil {
		return err
	}
	portal, err := c.s.Bind("", st, desc, params, nil)
	if err != nil {
		return err
	}
	return c.s.Execute(ctx, portal, 0, false, &c.out)
}

// convertParams converts the request's parameters to the types that a statement expects.
func (c *conn) convertParams(desc *rpcclient.Description) (_ []value.Value, err error) {
	if len(c.req.Params) != len(desc.Params) {
		return nil, dberr.New(dberr.ProtocolViolation, "the request supplies %d parameters, but the statement requires %d",
			len(c.req.Params), len(desc.Params))
	}
	params := make([]value.Value, len(desc.Params))
	for i, t := range desc.Params {
		if params[i], err = convertParam(t, c.req.Params[i], c.s.Env()); err != nil {
			return nil, dberr.From(err).WithContext("parameter $%d", i+1)
		}
	}
	return params, nil
}

func (c *conn) handleBegin(ctx context.Context) error {
	text := "BEGIN"
	switch level := c.req.Isolation; level {
	case "":
	case "read uncommitted", "read committed", "repeatable read", "serializable":
		text += " ISOLATION LEVEL " + level
	default:
		return dberr.New(dberr.InvalidParameterValue, "invalid isolation level %.32q", level)
	}
	if c.req.ReadOnly {
		text += " READ ONLY"
	}
	return c.s.Script(ctx, text, &c.out)
}

// handleCommit commits the open transaction. Unlike SQL's COMMIT, it returns an error if the transaction
// had failed and was rolled back instead.
func (c *conn) handleCommit(ctx context.Context) error {
	failed := c.s.Status() == rpcclient.Failed
	err := c.s.Script(ctx, "COMMIT", &c.out)
	if err == nil && failed {
		return dberr.New(dberr.InFailedTransaction, "the transaction has failed, and was rolled back").
			WithHint("An earlier statement in the transaction failed.")
	}
	return err
}
