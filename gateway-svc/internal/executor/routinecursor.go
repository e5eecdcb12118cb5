package executor

import (
	"context"
	"strconv"

	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// routineCursors returns the cursors that routines have opened in the block. b and the result may be
// nil.
func (b *block) routineCursors() *interp.Cursors {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cursors
}

func cursorColumns(c *interp.Cursor) []rpcclient.Column {
	columns := make([]rpcclient.Column, len(c.Type.Fields))
	for i, f := range c.Type.Fields {
		columns[i] = rpcclient.Column{Name: f.Name, Type: f.Type}
	}
	return columns
}

// errNotRoutineCursor is the error for a routine that names a cursor of the frontend or none at all.
func errNotRoutineCursor(name string) error {
	return dberr.New(dberr.InvalidCursorName, "cursor \"%s\" does not exist", name)
}

// fetchRoutineCursor runs FETCH or MOVE on a cursor that a routine has opened.
func (x *execution) fetchRoutineCursor(ctx context.Context, c *interp.Cursor, s *ast.Fetch) error {
	at, step, n, err := c.Move(s.Direction, s.Count)
	if err != nil {
		return err
	}
	if x.affected = int64(n); s.Move {
		return x.setTag("MOVE " + strconv.Itoa(n))
	}
	columns := cursorColumns(c)
	if err := x.sendColumns(columns); err != nil {
		return err
	}
	send, t := x.rowSender(ctx, columns, x.evalContext(ctx, nil)), newTable(columns...)
	var row []value.Value
	for i := 1; i <= n; i, at = i+1, at+step {
		row = c.Row(row[:0], at)
		if t.batch.AppendRow(row); i < n && t.batch.N < exec.BatchRows && t.batch.Bytes() < exec.BatchBytes {
			continue
		}
		if err := send(t.batch); err == rpcclient.ErrEnough {
			break
		} else if err != nil {
			return err
		}
		t = newTable(columns...)
	}
	return x.setTag("FETCH " + strconv.Itoa(n))
}
