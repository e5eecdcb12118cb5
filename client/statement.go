package client

import (
	"context"
	"strconv"

	"nodedb.internal/client/protocol"
)

// maxPrepared is the maximum number of statements that a connection keeps prepared.
const maxPrepared = 512

// statement is a prepared statement of the session.
type statement struct {
	name   string
	params int
	// stale is set if the statement must be prepared again because the schema may have changed.
	stale bool
}

func (c *Conn) prepare(ctx context.Context, sql string) (*statement, error) {
	st := c.prepared[sql]
	if st != nil && !st.stale {
		return st, nil
	}
	if st == nil && len(c.prepared) >= maxPrepared {
		for other := range c.prepared { // Evict an arbitrary statement and reuse its name.
			st = c.prepared[other]
			delete(c.prepared, other)
			break
		}
	}
	if st == nil {
		c.named++
		st = &statement{name: "client " + strconv.Itoa(c.named)}
	}
	c.prepared[sql], st.stale = st, true
	if err := c.call(ctx, protocol.Prepare, protocol.Request{Name: st.name, SQL: sql}); err != nil {
		return nil, err
	}
	st.params, st.stale = len(c.reply.Params), false
	return st, nil
}

func (c *Conn) streamPrepared(ctx context.Context, sql string, args ...any) (*Rows, error) {
	st, err := c.prepare(ctx, sql)
	if err != nil {
		return nil, err
	}
	rows, err := c.startQuery(ctx, protocol.Execute, protocol.Request{Name: st.name}, args)
	st.stale = err != nil
	return rows, err
}
