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

// trySmallRead attempts a read with one request per node, and returns each node's complete response. It
// returns nil if the read is not small or if anything fails. No row has been delivered in that
// case, and the caller falls back to one stream per shard, which finds leaders, follows splits and
// reports errors.
func (x *Stmt) trySmallRead(ctx context.Context, parts []router.Part, ts uint64, r *physical.Request) []exec.Batches {
	// A timestamp that the client chose must be checked before leadership is confirmed, so it rules
	// out a small read.
	if x.s.AsOf != 0 || r.Many || !(maybeSmall(r.Op, parts) || r.Kept && fitsOneRequest(r.Op, parts)) {
		return nil
	}
	maxBytes := exec.BatchBytes
	if r.Kept {
		maxBytes = maxKeptBytes
	}
	groups := x.t.c.router.ByNode(parts)
	answers := make([]exec.Batches, len(groups))
	var failed atomic.Bool
	ask := func(i int) {
		req, bytes := x.newRequest(r.Params), 0
		req.Op, req.ReadTS = r.Op, ts
		err := x.t.c.router.TryTogether(ctx, groups[i], req, x.readDescriptor, func(b *value.Batch) error {
			if bytes += b.Bytes(); bytes > maxBytes {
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

// quickRows is the number of rows up to which sequential execution is cheaper than starting
// goroutines.
const quickRows = 8

// shouldRunSequentially reports whether the parts of an operation are faster to run sequentially.
func (x *Stmt) shouldRunSequentially(parts []router.Part) bool {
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

// smallSpans limits the spans of a small read. Each span is assumed to contain a few rows.
const smallSpans = wire.SmallRows / 4

// maxKeptBytes limits the response of one node to a read whose caller keeps all rows.
const maxKeptBytes = 2 << 20

// fitsOneRequest reports whether a lookup has few enough keys or spans for one request per node.
func fitsOneRequest(op plan.Op, parts []router.Part) bool {
	a := op.About()
	n := len(a.Keys) + len(a.Access.Spans)
	return a.Class == plan.Reads && a.Source != nil && 0 < n && n <= wire.MaxTogetherKeys && len(parts) > 0 && len(router.ByShard(parts)) == len(parts)
}

// maybeSmall reports whether keys, spans or a limit bound the rows that a read visits.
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
		return len(a.Keys) <= wire.SmallRows && bytes <= exec.BatchBytes // This ensures that no shard has two parts.
	}
	src, span := a.Source, a.Access.Span
	if k := op.Kind(); k == plan.KindSearch || k == plan.KindSearchCounts {
		// One search of a node's shadow costs much less than one per shard.
		return src.Limit <= wire.SmallRows && (src.Limit > 0 || len(src.OrderBy) == 0)
	}
	if src.Limit > 0 && src.Limit <= wire.SmallRows && (src.Sorted > 0 || src.Aggregate == nil && len(src.OrderBy) == 0) {
		return true
	}
	if n := len(a.Access.Spans); n > 0 {
		return n <= smallSpans
	}
	return len(span.Lower)+len(span.Upper) > 0
}
