package shard

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// bundleStatements returns the statement for the first operation of a plan.Bundle, with the others linked
// after it. They share one transaction, statement number and log entry.
func (s *Shard) bundleStatements(ctx context.Context, req *wire.ExecuteRequest, b *plan.Bundle) (first *statement, err error) {
	link := &first
	for _, op := range b.Ops {
		st, err := s.newStatement(ctx, req, op)
		if err != nil {
			return nil, err
		}
		st.bundle = b
		*link, link = st, &st.next
	}
	return first, nil
}

// countTargets returns the number of rows and keys that the statement names.
func (st *statement) countTargets() (n int) {
	for ; st != nil; st = st.next {
		n += st.w.Targets()
	}
	return n
}

// checkBundleResult fails an operation of a bundle whose result differs from what the gateway predicted.
// Otherwise it clears the result, except for the number of new rows.
func (st *statement) checkBundleResult() error {
	if st.bundle == nil {
		return nil
	}
	r := st.result
	if len(r.Claims) > int(st.bundle.Keys) || st.about.Class == plan.Locks && r.Affected < int64(st.w.Targets()) {
		return errSpreads
	}
	if r.Claims, r.Rows = nil, nil; st.about.Write == nil {
		r.Affected = 0
	}
	return nil
}
