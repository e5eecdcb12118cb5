package executor

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

// copyBatch is the rows of a COPY FROM that commit together. It keeps them until then, so that their
// transaction can be retried. It implements physical.Input.
type copyBatch struct {
	parts []copyRows
	next  int // index into parts
}

func (b *copyBatch) Next(_ context.Context, dst *value.Batch) error {
	if b.next == len(b.parts) {
		dst.Truncate(0)
		return io.EOF
	}
	rows := b.parts[b.next].batch
	b.next++
	dst.Reset(rows.Types())
	dst.AppendRange(rows, 0, rows.N)
	return nil
}

func (b *copyBatch) Places() physical.Places { return b.parts[b.next-1].places }

// nextBatch waits until the client has sent about maxBytes of rows. last reports the end of the data.
func (c *copyIn) nextBatch(ctx context.Context, maxBytes int) (b *copyBatch, last bool, err error) {
	b = &copyBatch{}
	for bytes := 0; bytes < maxBytes; {
		rows := new(value.Batch)
		if err := c.Next(ctx, rows); errors.Is(err, io.EOF) {
			return b, true, nil
		} else if err != nil {
			return nil, false, err
		}
		b.parts = append(b.parts, copyRows{rows, c.taken})
		bytes += rows.Bytes() + len(c.taken.text)
	}
	return b, false, nil
}

// copyInBatches runs the insert of a COPY as one transaction per batch; see engine.BatchCopier. It plans
// a batch again if the collection has changed, because ingestion may add columns at any time.
func (x *execution) copyInBatches(ctx context.Context, c *copyIn, s *ast.Copy, first *physical.Prepared) error {
	fixed := *s
	fixed.Columns = nil
	for _, col := range first.CopyIn {
		fixed.Columns = append(fixed.Columns, col.Name)
	}
	req := *x.req
	req.Idempotency = wire.Idempotency{} // Each batch commits under a key of its own.
	x.req = &req
	var total int64
	for last := false; !last; {
		batch, isLast, err := c.nextBatch(ctx, first.CopyBatchBytes)
		if err != nil {
			return err
		}
		last, x.input = isLast, batch
		x.view.useSnapshot(x.g.deps.Catalog.Current())
		err = x.planAndRun(ctx, func() (*physical.Prepared, error) {
			batch.next = 0
			return x.replanCopy(ctx, &fixed, first.CopyIn)
		}, nil)
		if err != nil {
			return err
		}
		for _, part := range batch.parts {
			total += int64(part.batch.N)
			c.committed = part.places.Line(part.batch.N - 1)
		}
	}
	x.res.Tag = first.Tag(total)
	return nil
}

// replanCopy plans a running COPY FROM with the current catalog. It fails unless the statement still
// names the same columns of the same collection.
func (x *execution) replanCopy(ctx context.Context, s *ast.Copy, columns []rpcclient.Column) (*physical.Prepared, error) {
	p, err := x.view.planStatement(ctx, x.text, s, nil)
	same := func(a, b rpcclient.Column) bool { return a.TableOID == b.TableOID && a.Attr == b.Attr }
	if err == nil && !slices.EqualFunc(p.CopyIn, columns, same) {
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "relation \"%s\" was truncated, replaced or altered during COPY", s.Table.Name)
	}
	return p, err
}

// reportCommitted adds to the error of a failed COPY how much of its data was committed before.
func (c *copyIn) reportCommitted(err error) error {
	if c.committed == "" {
		return err
	}
	e := *dberr.From(err)
	if e.Code.SQLState() == dberr.SerializationFailure.SQLState() {
		// Clients take that SQLSTATE to mean that the statement had no effect.
		e = *dberr.New(dberr.ObjectNotInPrerequisiteState, "COPY was interrupted: %s", e.Message)
	}
	line := c.committed[strings.LastIndexByte(c.committed, ' ')+1:]
	return e.WithDetail("%s", strings.TrimSpace(e.Detail+" All rows up to line "+line+" are stored.")).
		WithHint("%s", strings.TrimSpace(e.Hint+" Repeating the COPY does not duplicate them."))
}
