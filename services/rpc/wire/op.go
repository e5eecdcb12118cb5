package wire

import (
	"fmt"

	"nodedb.internal/services/schema/plan"
)

// opForm is the codec for one kind of operation.
type opForm struct {
	append func(dst []byte, op plan.Op) []byte
	decode func(b []byte) (plan.Op, error)
}

// ops holds the codec of every operation, indexed by kind. It merges the tables that the individual
// files declare.
var ops = func() (all [256]opForm) {
	for _, table := range []map[plan.Kind]opForm{documentOps, kvOps, keyspaceOps, seriesOps, sequenceOps, txnOps, lockOps, searchOps, changeOps} {
		for k, f := range table {
			all[k] = f
		}
	}
	return all
}()

// newOpForm returns the codec that encodes an operation as the struct F, which pack fills and unpack
// reads.
func newOpForm[F any, O plan.Op](pack func(O) F, unpack func(*F) (O, error)) opForm {
	return opForm{
		append: func(dst []byte, op plan.Op) []byte {
			f := pack(op.(O))
			return marshal(dst, &f)
		},
		decode: func(b []byte) (plan.Op, error) {
			var f F
			if err := unmarshal(b, &f); err != nil {
				return nil, err
			}
			return unpack(&f)
		},
	}
}

// AppendOp appends the body of an operation. The operation's Kind is sent separately.
func AppendOp(dst []byte, op plan.Op) []byte {
	f := ops[op.Kind()]
	if f.append == nil {
		panic(fmt.Sprintf("wire: %T has no form", op)) // unreachable: a test covers every kind of operation
	}
	return f.append(dst, op)
}

// DecodeOp reads the body of an operation of kind k.
func DecodeOp(k plan.Kind, b []byte) (plan.Op, error) {
	if f := ops[k]; f.decode != nil {
		return f.decode(b)
	}
	return nil, malformedError("operation of unknown kind %d", k)
}
