package wire

import (
	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/plan"
)

// bundleForm encodes each operation as one byte for its kind, followed by its body.
type bundleForm struct {
	Ops  []byte
	Keys uint32
}

// The bundle codec uses the codecs of other operations, so it is registered here to avoid an
// initialization cycle.
func init() {
	ops[plan.KindBundle] = newOpForm(func(op *plan.Bundle) bundleForm {
		return bundleForm{Ops: packList(op.Ops, appendBundled), Keys: op.Keys}
	}, func(w *bundleForm) (*plan.Bundle, error) {
		r := reader{bytereader.New(w.Ops)}
		if n := r.Uvarint(); n == 0 || n > plan.MaxBundle {
			return nil, malformedError("a bundle of %d operations", n)
		}
		all, err := unpackForms(w.Ops, decodeBundled)
		return &plan.Bundle{Ops: all, Keys: w.Keys}, err
	})
}

func appendBundled(dst []byte, op plan.Op) []byte {
	return appendBytes(dst, AppendOp([]byte{byte(op.Kind())}, op))
}

func decodeBundled(b []byte) (plan.Op, error) {
	if len(b) > 0 {
		switch k := plan.Kind(b[0]); k {
		case plan.KindPointInsert, plan.KindBatchInsert, plan.KindClaim, plan.KindPointGet:
			return DecodeOp(k, b[1:])
		}
	}
	return nil, malformedError("a bundle has an operation that does not belong in an insert")
}
