package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

type sourceForm struct {
	Table     uint32
	Version   uint32
	Columns   []byte
	Types     []byte
	Filter    []byte
	Project   []byte
	OrderBy   []byte
	Limit     int64
	Aggregate []byte
	Lock      uint8
	LockWait  uint8
	// Projected distinguishes an empty Project, which yields no columns, from a nil Project, which
	// yields all.
	Projected bool
	Sorted    uint16
}

func appendSource(dst []byte, s *plan.Source) []byte {
	f := sourceForm{
		Table: uint32(s.Table.ID), Version: s.Table.Version,
		Columns: packUint32s(s.Columns), Types: packTypes(s.Types),
		Filter: packExpr(s.Filter), Project: packExprs(s.Project), OrderBy: packSortKeys(s.OrderBy),
		Limit: s.Limit, Lock: uint8(s.Lock), LockWait: uint8(s.LockWait), Projected: s.Project != nil,
		Sorted: uint16(s.Sorted),
	}
	if s.Aggregate != nil {
		f.Aggregate = appendAggregate(nil, s.Aggregate)
	}
	return marshal(dst, &f)
}

func decodeSource(b []byte) (s plan.Source, err error) {
	var w sourceForm
	if err := unmarshal(b, &w); err != nil {
		return s, err
	}
	var f fields
	s = plan.Source{
		Table:   plan.Table{ID: catalog.ID(w.Table), Version: w.Version},
		Columns: f.unpackUint32s(w.Columns), Types: f.unpackTypes(w.Types),
		Filter: f.unpackExpr(w.Filter), Project: f.unpackExprs(w.Project), OrderBy: f.sortKeys(w.OrderBy),
		Limit: w.Limit, Sorted: int(w.Sorted), Lock: plan.LockMode(w.Lock), LockWait: plan.LockWait(w.LockWait),
	}
	if w.Projected && s.Project == nil {
		s.Project = []expr.Expr{}
	}
	if len(w.Aggregate) > 0 {
		a, err := decodeAggregate(w.Aggregate)
		s.Aggregate = keepFirstError(&f, a, err)
	}
	switch {
	case f.err != nil:
		return s, f.err
	case len(s.Columns) != len(s.Types):
		return s, malformedError("%d columns, %d types", len(s.Columns), len(s.Types))
	case s.Limit < 0:
		return s, malformedError("limit %d", s.Limit)
	case s.Lock > plan.ForUpdate, s.LockWait > plan.SkipLocked:
		return s, malformedError("unknown lock mode")
	}
	return s, nil
}

func (f *fields) unpackSource(b []byte) plan.Source {
	s, err := decodeSource(b)
	return keepFirstError(f, s, err)
}

type aggregateForm struct {
	GroupBy []byte
	Calls   []byte
}

func appendAggregate(dst []byte, a *plan.Aggregate) []byte {
	return marshal(dst, &aggregateForm{
		GroupBy: packExprs(a.GroupBy),
		Calls: packList(a.Calls, func(dst []byte, c expr.AggCall) []byte {
			return appendBytes(dst, appendAggCall(nil, &c))
		}),
	})
}

func decodeAggregate(b []byte) (*plan.Aggregate, error) {
	var w aggregateForm
	if err := unmarshal(b, &w); err != nil {
		return nil, err
	}
	var f fields
	a := &plan.Aggregate{GroupBy: f.unpackExprs(w.GroupBy)}
	calls, err := unpackForms(w.Calls, decodeAggCall)
	a.Calls = keepFirstError(&f, calls, err)
	return a, f.err
}

type aggCallForm struct {
	Func     uint32
	Args     []byte
	Distinct bool
	Filter   []byte
	OrderBy  []byte
	Typ      []byte
}

func appendAggCall(dst []byte, c *expr.AggCall) []byte {
	return marshal(dst, &aggCallForm{
		Func: uint32(c.Func), Args: packExprs(c.Args), Distinct: c.Distinct,
		Filter: packExpr(c.Filter), OrderBy: packSortKeys(c.OrderBy), Typ: value.AppendType(nil, c.Typ),
	})
}

func decodeAggCall(b []byte) (c expr.AggCall, err error) {
	var w aggCallForm
	if err := unmarshal(b, &w); err != nil {
		return c, err
	}
	var f fields
	c = expr.AggCall{
		Func: expr.FuncID(w.Func), Args: f.unpackExprs(w.Args), Distinct: w.Distinct,
		Filter: f.unpackExpr(w.Filter), OrderBy: f.sortKeys(w.OrderBy), Typ: f.unpackType(w.Typ),
	}
	return c, f.err
}

func (f *fields) unpackType(p []byte) value.Type {
	r := &reader{bytereader.New(p)}
	t := r.readType()
	return keepFirstError(f, t, r.checkEnd())
}

func packSortKeys(ks []expr.SortKey) []byte {
	return packList(ks, func(dst []byte, k expr.SortKey) []byte {
		return appendExpr(appendBool(appendBool(dst, k.Desc), k.NullsFirst), k.X)
	})
}

func (f *fields) sortKeys(p []byte) []expr.SortKey {
	ks, err := unpackList(p, 3, func(r *reader) expr.SortKey {
		return expr.SortKey{Desc: r.readBool(), NullsFirst: r.readBool(), X: r.readExpr()}
	})
	for _, k := range ks {
		if k.X == nil && err == nil {
			err = malformedError("a sort key without an expression")
		}
	}
	return keepFirstError(f, ks, err)
}

func appendSpan(dst []byte, s plan.Span) []byte {
	return appendOptional(appendOptional(dst, s.Lower), s.Upper)
}

func (r *reader) readSpan() plan.Span {
	return plan.Span{Lower: r.readOptionalBytes(), Upper: r.readOptionalBytes()}
}

func (f *fields) unpackSpan(p []byte) plan.Span {
	r := &reader{bytereader.New(p)}
	s := r.readSpan()
	return keepFirstError(f, s, r.checkEnd())
}

func (f *fields) unpackSpans(p []byte) []plan.Span {
	ss, err := unpackList(p, 2, (*reader).readSpan)
	return keepFirstError(f, ss, err)
}

// packHomes encodes the Home of each span, or nothing if the first span has none.
func packHomes(spans []plan.Span) (b []byte) {
	for i := 0; i < len(spans) && spans[0].Home != 0; i++ {
		b = binary.AppendUvarint(b, uint64(spans[i].Home))
	}
	return b
}

// unpackHomes sets the Home of each span, and returns the spans.
func (f *fields) unpackHomes(p []byte, spans []plan.Span) []plan.Span {
	r := &reader{bytereader.New(p)}
	for i := 0; i < len(spans) && len(p) > 0; i++ {
		spans[i].Home = uint16(r.UpTo(catalog.VShards))
	}
	return keepFirstError(f, spans, r.checkEnd())
}

func appendKey(dst []byte, k plan.Key) []byte {
	return appendBytes(binary.AppendUvarint(dst, uint64(k.VShard)), k.Key)
}

func (r *reader) readKey() plan.Key { return plan.Key{VShard: r.readVShard(), Key: r.Bytes()} }

func (r *reader) readVShard() uint16 { return uint16(r.UpTo(catalog.VShards - 1)) }

func packKeys(ks []plan.Key) []byte { return packList(ks, appendKey) }

func (f *fields) unpackKeys(p []byte) []plan.Key {
	ks, err := unpackList(p, 2, (*reader).readKey)
	return keepFirstError(f, ks, err)
}
