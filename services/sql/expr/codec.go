package expr

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// The stored form of an expression is a version byte followed by its nodes in
// prefix order. A node is a tag byte and its fields: numbers as uvarint,
// booleans packed in a flags byte, types and constants in the forms of package
// value, lists after their length, an optional node as tag 0 if it is absent.
// Names and positions are not kept.
const codecVersion = 1

// maxNodes limits the number of nodes in one encoded expression.
const maxNodes = 1 << 20

const (
	tagNone byte = iota
	tagConst
	tagColumn
	tagParam
	tagOuterRef
	tagCall
	tagAnd
	tagOr
	tagNot
	tagIsNull
	tagIsBool
	tagIsDistinct
	tagCase
	tagCast
	tagIn
	tagQuantified
	tagCoalesce
	tagMinMax
	tagArrayCtor
	tagRowCtor
	tagField
	tagSubscript
	tagSubquery
)

// Append appends the encoded form of e, which is used both in storage and in plans sent over the
// network.
func Append(dst []byte, e Expr) []byte {
	w := writer{append(dst, codecVersion)}
	w.expr(e)
	return w.b
}

type writer struct{ b []byte }

func (w *writer) uint(n uint64)     { w.b = binary.AppendUvarint(w.b, n) }
func (w *writer) typ(t value.Type)  { w.b = value.AppendType(w.b, t) }
func (w *writer) tag(t byte)        { w.b = append(w.b, t) }
func (w *writer) val(v value.Value) { w.b = value.AppendValue(w.b, v) }

func (w *writer) flags(fs ...bool) {
	var x byte
	for i, f := range fs {
		if f {
			x |= 1 << i
		}
	}
	w.b = append(w.b, x)
}

func (w *writer) list(es []Expr) {
	w.uint(uint64(len(es)))
	for _, e := range es {
		w.expr(e)
	}
}

func (w *writer) expr(e Expr) {
	switch e := e.(type) {
	case nil:
		w.tag(tagNone)
	case *Const:
		w.tag(tagConst)
		w.typ(e.Typ)
		w.val(e.Value)
	case *Column:
		w.tag(tagColumn)
		w.uint(uint64(e.Index))
		w.typ(e.Typ)
	case *Param:
		w.tag(tagParam)
		w.uint(uint64(e.Index))
		w.typ(e.Typ)
	case *OuterRef:
		w.tag(tagOuterRef)
		w.uint(uint64(e.Depth))
		w.uint(uint64(e.Index))
		w.typ(e.Typ)
	case *Call:
		w.tag(tagCall)
		w.uint(uint64(e.Func))
		w.flags(e.Spread)
		w.typ(e.Typ)
		w.list(e.Args)
	case *And:
		w.tag(tagAnd)
		w.list(e.Args)
	case *Or:
		w.tag(tagOr)
		w.list(e.Args)
	case *Not:
		w.tag(tagNot)
		w.expr(e.X)
	case *IsNull:
		w.tag(tagIsNull)
		w.flags(e.Negate)
		w.expr(e.X)
	case *IsBool:
		w.tag(tagIsBool)
		w.flags(e.Negate, e.Want.IsNull(), e.Want.IsTrue())
		w.expr(e.X)
	case *IsDistinct:
		w.tag(tagIsDistinct)
		w.flags(e.Negate)
		w.uint(uint64(e.Eq))
		w.expr(e.L)
		w.expr(e.R)
	case *Case:
		w.tag(tagCase)
		w.typ(e.Typ)
		w.uint(uint64(len(e.Whens)))
		for _, x := range e.Whens {
			w.expr(x.Cond)
			w.expr(x.Then)
		}
		w.expr(e.Else)
	default:
		w.otherExpr(e)
	}
}

func (w *writer) otherExpr(e Expr) {
	switch e := e.(type) {
	case *Cast:
		w.tag(tagCast)
		w.flags(e.Explicit)
		w.typ(e.To)
		w.expr(e.X)
	case *In:
		w.tag(tagIn)
		w.flags(e.Negate)
		w.uint(uint64(e.Eq))
		w.expr(e.X)
		w.list(e.List)
	case *Quantified:
		w.tag(tagQuantified)
		w.flags(e.All)
		w.uint(uint64(e.Op))
		w.expr(e.X)
		w.expr(e.Array)
	case *Coalesce:
		w.tag(tagCoalesce)
		w.typ(e.Typ)
		w.list(e.Args)
	case *MinMax:
		w.tag(tagMinMax)
		w.flags(e.Greatest)
		w.typ(e.Typ)
		w.list(e.Args)
	case *ArrayCtor:
		w.tag(tagArrayCtor)
		w.flags(e.Nested)
		w.typ(e.Typ)
		w.list(e.Elems)
	case *RowCtor:
		w.tag(tagRowCtor)
		w.list(e.Fields)
		w.uint(uint64(len(e.Names)))
		for _, n := range e.Names {
			w.uint(uint64(len(n)))
			w.b = append(w.b, n...)
		}
	case *Field:
		w.tag(tagField)
		w.uint(uint64(e.Index))
		w.typ(e.Typ)
		w.expr(e.X)
	case *Subscript:
		w.tag(tagSubscript)
		w.typ(e.Typ)
		w.expr(e.X)
		w.uint(uint64(len(e.Index)))
		for _, x := range e.Index {
			w.flags(x.Slice)
			w.expr(x.Lower)
			w.expr(x.Upper)
		}
	case *Subquery:
		w.tag(tagSubquery)
		w.flags(e.Negate, e.Correlated)
		w.uint(uint64(e.ID))
		w.uint(uint64(e.Kind))
		w.typ(e.Typ)
		w.list(e.Left)
		w.uint(uint64(len(e.Ops)))
		for _, id := range e.Ops {
			w.uint(uint64(id))
		}
	}
}

// Decode decodes an expression written by Append and returns the remaining bytes. The input may be
// untrusted, so every field is validated and every size is bounded.
func Decode(b []byte) (Expr, []byte, error) {
	if len(b) == 0 {
		return nil, nil, errEncoded("empty")
	}
	if b[0] != codecVersion {
		return nil, nil, dberr.New(dberr.DataCorrupted, "encoded expression has format %d, but this version supports only format %d", b[0], codecVersion)
	}
	var r reader
	r.Reader, r.nodes = bytereader.New(b[1:]), maxNodes
	e := r.expr()
	if r.Err() == nil && e == nil {
		r.fail("no expression")
	}
	if err := r.Err(); err != nil {
		if _, typed := dberr.As(err); !typed {
			err = errEncoded(err.Error())
		}
		return nil, nil, err
	}
	return e, r.Rest(), nil
}

func errEncoded(what string) error {
	return dberr.New(dberr.DataCorrupted, "encoded expression is corrupt: %s", what)
}

// reader decodes an expression.
type reader struct {
	bytereader.Reader
	nodes int // how many more nodes are allowed
	depth int
}

func (r *reader) fail(what string) { r.Fail(errEncoded(what)) }

// index reads a column, parameter or field number.
func (r *reader) index() int { return int(r.UpTo(1<<32 - 1)) }

func (r *reader) fn() FuncID {
	id := FuncID(r.UpTo(1<<32 - 1))
	if r.Err() == nil && Lookup(id) == nil {
		r.Fail(dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", id))
	}
	return id
}

func (r *reader) typ() value.Type {
	t, rest, err := value.DecodeType(r.Rest())
	if err != nil {
		r.fail("invalid type")
		return value.Type{}
	}
	r.Resume(rest)
	return t
}

func (r *reader) flag(x byte, i int) bool { return x&(1<<i) != 0 }

func (r *reader) list() []Expr {
	n := r.Count(1)
	if n == 0 {
		return nil
	}
	es := make([]Expr, 0, min(n, 64))
	for range n {
		e := r.requiredExpr()
		if r.Err() != nil {
			return nil
		}
		es = append(es, e)
	}
	return es
}

func (r *reader) requiredExpr() Expr {
	e := r.expr()
	if e == nil && r.Err() == nil {
		r.fail("missing operand")
	}
	return e
}

func (r *reader) expr() Expr {
	if r.Err() != nil {
		return nil
	}
	r.depth++
	defer func() { r.depth-- }()
	if r.nodes--; r.nodes < 0 {
		r.fail("too many nodes")
		return nil
	}
	if r.depth > MaxDepth+1 {
		r.Fail(tooDeep())
		return nil
	}
	tag := r.Byte()
	var e Expr
	switch tag {
	case tagNone:
		return nil
	case tagConst:
		e = r.constant()
	case tagColumn:
		e = &Column{Index: r.index(), Typ: r.typ()}
	case tagParam:
		e = &Param{Index: r.index(), Typ: r.typ()}
	case tagOuterRef:
		e = &OuterRef{Depth: r.index(), Index: r.index(), Typ: r.typ()}
	case tagCall:
		e = r.call()
	case tagAnd:
		e = &And{Args: r.list()}
	case tagOr:
		e = &Or{Args: r.list()}
	case tagNot:
		e = &Not{X: r.requiredExpr()}
	case tagIsNull:
		f := r.Byte()
		e = &IsNull{Negate: r.flag(f, 0), X: r.requiredExpr()}
	case tagIsBool:
		f := r.Byte()
		x := &IsBool{Negate: r.flag(f, 0), Want: value.NewBool(r.flag(f, 2)), X: r.requiredExpr()}
		if r.flag(f, 1) {
			x.Want = null
		}
		e = x
	case tagIsDistinct:
		f := r.Byte()
		e = &IsDistinct{Negate: r.flag(f, 0), Eq: r.fn(), L: r.requiredExpr(), R: r.requiredExpr()}
	case tagCase:
		e = r.caseOf()
	default:
		e = r.otherExpr(tag)
	}
	if r.Err() != nil {
		return nil
	}
	return e
}

func (r *reader) constant() Expr {
	c := &Const{Typ: r.typ()}
	v, rest, err := value.DecodeValue(r.Rest())
	if err != nil {
		r.fail("invalid constant")
		return nil
	}
	r.Resume(rest)
	if !v.IsNull() && (v.Kind() != c.Typ.Kind || v.Elem() != c.Typ.Elem && v.Kind() == value.Array) {
		r.fail("constant does not match its type")
		return nil
	}
	c.Value = v
	return c
}

func (r *reader) call() Expr {
	c := &Call{Func: r.fn()}
	c.Spread = r.flag(r.Byte(), 0)
	c.Typ = r.typ()
	c.Args = r.list()
	if r.Err() == nil {
		if err := checkArgs(Lookup(c.Func), c.Args); err != nil {
			r.Fail(err)
		}
	}
	return c
}

func (r *reader) caseOf() Expr {
	c := &Case{Typ: r.typ()}
	n := r.Count(1)
	for range n {
		w := When{Cond: r.requiredExpr(), Then: r.requiredExpr()}
		if r.Err() != nil {
			return nil
		}
		c.Whens = append(c.Whens, w)
	}
	c.Else = r.expr()
	return c
}

func (r *reader) row() Expr {
	x := &RowCtor{Fields: r.list()}
	n := r.Count(1)
	if n != 0 && n != len(x.Fields) {
		r.fail("wrong number of field names in a row")
		return nil
	}
	for range n {
		x.Names = append(x.Names, string(r.Bytes()))
	}
	return x
}

func (r *reader) otherExpr(tag byte) Expr {
	switch tag {
	case tagCast:
		f := r.Byte()
		return &Cast{Explicit: r.flag(f, 0), To: r.typ(), X: r.requiredExpr()}
	case tagIn:
		f := r.Byte()
		return &In{Negate: r.flag(f, 0), Eq: r.fn(), X: r.requiredExpr(), List: r.list()}
	case tagQuantified:
		f := r.Byte()
		return &Quantified{All: r.flag(f, 0), Op: r.fn(), X: r.requiredExpr(), Array: r.requiredExpr()}
	case tagCoalesce:
		return &Coalesce{Typ: r.typ(), Args: r.list()}
	case tagMinMax:
		f := r.Byte()
		return &MinMax{Greatest: r.flag(f, 0), Typ: r.typ(), Args: r.list()}
	case tagArrayCtor:
		f := r.Byte()
		return &ArrayCtor{Nested: r.flag(f, 0), Typ: r.typ(), Elems: r.list()}
	case tagRowCtor:
		return r.row()
	case tagField:
		return &Field{Index: r.index(), Typ: r.typ(), X: r.requiredExpr()}
	case tagSubscript:
		s := &Subscript{Typ: r.typ(), X: r.requiredExpr()}
		for range r.Count(1) {
			f := r.Byte()
			ix := SubscriptIndex{Slice: r.flag(f, 0), Lower: r.expr(), Upper: r.expr()}
			if !ix.Slice && ix.Upper == nil {
				r.fail("subscript missing")
			}
			if r.Err() != nil {
				return nil
			}
			s.Index = append(s.Index, ix)
		}
		return s
	case tagSubquery:
		f := r.Byte()
		q := &Subquery{Negate: r.flag(f, 0), Correlated: r.flag(f, 1), ID: r.index()}
		q.Kind = SubqueryKind(r.UpTo(uint64(ArrayOfQ)))
		q.Typ = r.typ()
		q.Left = r.list()
		for range r.Count(1) {
			q.Ops = append(q.Ops, r.fn())
			if r.Err() != nil {
				return nil
			}
		}
		return q
	}
	r.fail("unknown node")
	return nil
}
