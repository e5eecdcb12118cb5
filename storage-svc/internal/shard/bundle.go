package shard

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// bundled makes the statement of a plan.Bundle: that of its first operation, with the others
// linked behind it. They share its transaction, its number and its entry.
func (s *Shard) bundled(ctx context.Context, req *wire.ExecuteRequest, b *plan.Bundle) (first *statement, err error) {
	link := &first
	for _, op := range b.Ops {
		st, err := s.statement(ctx, req, op)
		if err != nil {
			return nil, err
		}
		st.bundle = b
		*link, link = st, &st.next
	}
	return first, nil
}

// named returns how many rows and keys the statement names.
func (st *statement) named() (n int) {
	for ; st != nil; st = st.next {
		n += st.w.Targets()
	}
	return n
}

// foreseen refuses an operation of a bundle that went otherwise than its gateway thought, and
// leaves nothing of it to be told but the number of new rows.
func (st *statement) foreseen() error {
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
