package txn

import (
	"context"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// small tries a read with one request a node, and returns the whole answer of each. It returns
// nil if the read is not small, or anything fails: no row has been passed on then, and the
// streams of single shards find leaders, follow splits and report errors.
func (x *Stmt) small(ctx context.Context, parts []router.Part, ts uint64, r *physical.Request) []exec.Batches {
	// A time that the client chose has to be checked before leads are confirmed.
	if x.s.AsOf != 0 || r.Many || !maybeSmall(r.Op, parts) {
		return nil
	}
	groups := x.t.c.router.ByNode(parts)
	answers := make([]exec.Batches, len(groups))
	var failed atomic.Bool
	ask := func(i int) {
		req, bytes := x.request(r.Params), 0
		req.Op, req.ReadTS = r.Op, ts
		err := x.t.c.router.TryTogether(ctx, groups[i], req, x.reader, func(b *value.Batch) error {
			if bytes += b.Bytes(); bytes > exec.BatchBytes {
				return errWide
			}
			answers[i].List = append(answers[i].List, new(*b))
			*b = value.Batch{}
			return nil
		})
		if err != nil {
			failed.Store(true)
		}
	}
	var wg panics.WaitGroup
	for i := 1; i < len(groups); i++ {
		wg.Go(func() { ask(i) })
	}
	ask(0)
	wg.Wait()
	if failed.Load() || ctx.Err() != nil {
		return nil
	}
	return answers
}

// quickRows is up to how many rows take less time than the goroutines that would share them.
const quickRows = 8

// quick reports whether the parts of an operation are best done one after the other.
func (x *Stmt) quick(parts []router.Part) bool {
	rows := 0
	for i := range parts {
		a := parts[i].Op.About()
		if rows += len(a.Keys); a.Write != nil {
			rows += len(a.Write.Rows)
		}
		if !x.t.c.near || a.Scans || rows > quickRows {
			return false
		}
	}
	return rows > 0
}

var errWide = dberr.New(dberr.Spreads, "the rows are too wide for a small read")

// smallSpans is how many spans a small read may have: each is taken to have a few rows.
const smallSpans = wire.SmallRows / 4

// maybeSmall tells whether something bounds the rows that a read looks at.
func maybeSmall(op plan.Op, parts []router.Part) bool {
	a := op.About()
	if a.Class != plan.Reads || a.Source == nil || len(parts) == 0 {
		return false
	}
	if !a.Scans {
		bytes := 0
		for _, k := range a.Keys {
			bytes += len(k.Key)
		}
		return len(a.Keys) <= wire.SmallRows && bytes <= exec.BatchBytes // so no shard has two parts
	}
	src, span := a.Source, a.Access.Span
	if src.Limit > 0 && src.Limit <= wire.SmallRows && (src.Sorted > 0 || src.Aggregate == nil && len(src.OrderBy) == 0) {
		return true
	}
	if n := len(a.Access.Spans); n > 0 {
		return n <= smallSpans
	}
	return len(span.Lower)+len(span.Upper) > 0
}
