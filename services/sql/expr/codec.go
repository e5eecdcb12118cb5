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
	w.writeExpr(e)
	return w.b
}

type writer struct{ b []byte }

func (w *writer) writeUint(n uint64)       { w.b = binary.AppendUvarint(w.b, n) }
func (w *writer) writeType(t value.Type)   { w.b = value.AppendType(w.b, t) }
func (w *writer) writeTag(t byte)          { w.b = append(w.b, t) }
func (w *writer) writeValue(v value.Value) { w.b = value.AppendValue(w.b, v) }

func (w *writer) writeFlags(fs ...bool) {
	var x byte
	for i, f := range fs {
		if f {
			x |= 1 << i
		}
	}
	w.b = append(w.b, x)
}

func (w *writer) writeList(es []Expr) {
	w.writeUint(uint64(len(es)))
	for _, e := range es {
		w.writeExpr(e)
	}
}

func (w *writer) writeExpr(e Expr) {
	switch e := e.(type) {
	case nil:
		w.writeTag(tagNone)
	case *Const:
		w.writeTag(tagConst)
		w.writeType(e.Typ)
		w.writeValue(e.Value)
	case *Column:
		w.writeTag(tagColumn)
		w.writeUint(uint64(e.Index))
		w.writeType(e.Typ)
	case *Param:
		w.writeTag(tagParam)
		w.writeUint(uint64(e.Index))
		w.writeType(e.Typ)
	case *OuterRef:
		w.writeTag(tagOuterRef)
		w.writeUint(uint64(e.Depth))
		w.writeUint(uint64(e.Index))
		w.writeType(e.Typ)
	case *Call:
		w.writeTag(tagCall)
		w.writeUint(uint64(e.Func))
		w.writeFlags(e.Spread)
		w.writeType(e.Typ)
		w.writeList(e.Args)
		if e.Invoke != nil {
			w.writeInvoke(e.Invoke)
		}
	case *And:
		w.writeTag(tagAnd)
		w.writeList(e.Args)
	case *Or:
		w.writeTag(tagOr)
		w.writeList(e.Args)
	case *Not:
		w.writeTag(tagNot)
		w.writeExpr(e.X)
	case *IsNull:
		w.writeTag(tagIsNull)
		w.writeFlags(e.Negate)
		w.writeExpr(e.X)
	case *IsBool:
		w.writeTag(tagIsBool)
		w.writeFlags(e.Negate, e.Want.IsNull(), e.Want.IsTrue())
		w.writeExpr(e.X)
	case *IsDistinct:
		w.writeTag(tagIsDistinct)
		w.writeFlags(e.Negate)
		w.writeUint(uint64(e.Eq))
		w.writeExpr(e.L)
		w.writeExpr(e.R)
	case *Case:
		w.writeTag(tagCase)
		w.writeType(e.Typ)
		w.writeUint(uint64(len(e.Whens)))
		for _, x := range e.Whens {
			w.writeExpr(x.Cond)
			w.writeExpr(x.Then)
		}
		w.writeExpr(e.Else)
	default:
		w.otherExpr(e)
	}
}

func (w *writer) otherExpr(e Expr) {
	switch e := e.(type) {
	case *Cast:
		w.writeTag(tagCast)
		w.writeFlags(e.Explicit)
		w.writeType(e.To)
		w.writeExpr(e.X)
	case *In:
		w.writeTag(tagIn)
		w.writeFlags(e.Negate)
		w.writeUint(uint64(e.Eq))
		w.writeExpr(e.X)
		w.writeList(e.List)
	case *Quantified:
		w.writeTag(tagQuantified)
		w.writeFlags(e.All)
		w.writeUint(uint64(e.Op))
		w.writeExpr(e.X)
		w.writeExpr(e.Array)
	case *Coalesce:
		w.writeTag(tagCoalesce)
		w.writeType(e.Typ)
		w.writeList(e.Args)
	case *MinMax:
		w.writeTag(tagMinMax)
		w.writeFlags(e.Greatest)
		w.writeType(e.Typ)
		w.writeList(e.Args)
	case *ArrayCtor:
		w.writeTag(tagArrayCtor)
		w.writeFlags(e.Nested)
		w.writeType(e.Typ)
		w.writeList(e.Elems)
	case *RowCtor:
		w.writeTag(tagRowCtor)
		w.writeList(e.Fields)
		w.writeUint(uint64(len(e.Names)))
		for _, n := range e.Names {
			w.writeUint(uint64(len(n)))
			w.b = append(w.b, n...)
		}
	case *Field:
		w.writeTag(tagField)
		w.writeUint(uint64(e.Index))
		w.writeType(e.Typ)
		w.writeExpr(e.X)
	case *Subscript:
		w.writeTag(tagSubscript)
		w.writeType(e.Typ)
		w.writeExpr(e.X)
		w.writeUint(uint64(len(e.Index)))
		for _, x := range e.Index {
			w.writeFlags(x.Slice)
			w.writeExpr(x.Lower)
			w.writeExpr(x.Upper)
		}
	case *Subquery:
		w.writeTag(tagSubquery)
		w.writeFlags(e.Negate, e.Correlated)
		w.writeUint(uint64(e.ID))
		w.writeUint(uint64(e.Kind))
		w.writeType(e.Typ)
		w.writeList(e.Left)
		w.writeUint(uint64(len(e.Ops)))
		for _, id := range e.Ops {
			w.writeUint(uint64(id))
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
	e := r.readExpr()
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

// readIndex reads a column, parameter or field number.
func (r *reader) readIndex() int { return int(r.UpTo(1<<32 - 1)) }

func (r *reader) readFuncID() FuncID {
	id := FuncID(r.UpTo(1<<32 - 1))
	if r.Err() == nil && Lookup(id) == nil {
		r.Fail(dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", id))
	}
	return id
}

func (r *reader) readType() value.Type {
	t, rest, err := value.DecodeType(r.Rest())
	if err != nil {
		r.fail("invalid type")
		return value.Type{}
	}
	r.Resume(rest)
	return t
}

func (r *reader) hasFlag(x byte, i int) bool { return x&(1<<i) != 0 }

func (r *reader) readList() []Expr {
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
	e := r.readExpr()
	if e == nil && r.Err() == nil {
		r.fail("missing operand")
	}
	return e
}

func (r *reader) readExpr() Expr {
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
		e = r.readConst()
	case tagColumn:
		e = &Column{Index: r.readIndex(), Typ: r.readType()}
	case tagParam:
		e = &Param{Index: r.readIndex(), Typ: r.readType()}
	case tagOuterRef:
		e = &OuterRef{Depth: r.readIndex(), Index: r.readIndex(), Typ: r.readType()}
	case tagCall:
		e = r.readCall()
	case tagAnd:
		e = &And{Args: r.readList()}
	case tagOr:
		e = &Or{Args: r.readList()}
	case tagNot:
		e = &Not{X: r.requiredExpr()}
	case tagIsNull:
		f := r.Byte()
		e = &IsNull{Negate: r.hasFlag(f, 0), X: r.requiredExpr()}
	case tagIsBool:
		f := r.Byte()
		x := &IsBool{Negate: r.hasFlag(f, 0), Want: value.NewBool(r.hasFlag(f, 2)), X: r.requiredExpr()}
		if r.hasFlag(f, 1) {
			x.Want = null
		}
		e = x
	case tagIsDistinct:
		f := r.Byte()
		e = &IsDistinct{Negate: r.hasFlag(f, 0), Eq: r.readFuncID(), L: r.requiredExpr(), R: r.requiredExpr()}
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

func (r *reader) readConst() Expr {
	c := &Const{Typ: r.readType()}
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

func (r *reader) readCall() Expr {
	c := &Call{Func: r.readFuncID()}
	c.Spread = r.hasFlag(r.Byte(), 0)
	c.Typ = r.readType()
	c.Args = r.readList()
	if isInvokeFunc(c.Func) {
		c.Invoke = r.readInvoke(c)
	}
	if r.Err() == nil {
		if err := checkArgs(Lookup(c.Func), c.Args); err != nil {
			r.Fail(err)
		}
	}
	return c
}

func (r *reader) caseOf() Expr {
	c := &Case{Typ: r.readType()}
	n := r.Count(1)
	for range n {
		w := When{Cond: r.requiredExpr(), Then: r.requiredExpr()}
		if r.Err() != nil {
			return nil
		}
		c.Whens = append(c.Whens, w)
	}
	c.Else = r.readExpr()
	return c
}

func (r *reader) readRow() Expr {
	x := &RowCtor{Fields: r.readList()}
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
		return &Cast{Explicit: r.hasFlag(f, 0), To: r.readType(), X: r.requiredExpr()}
	case tagIn:
		f := r.Byte()
		return &In{Negate: r.hasFlag(f, 0), Eq: r.readFuncID(), X: r.requiredExpr(), List: r.readList()}
	case tagQuantified:
		f := r.Byte()
		return &Quantified{All: r.hasFlag(f, 0), Op: r.readFuncID(), X: r.requiredExpr(), Array: r.requiredExpr()}
	case tagCoalesce:
		return &Coalesce{Typ: r.readType(), Args: r.readList()}
	case tagMinMax:
		f := r.Byte()
		return &MinMax{Greatest: r.hasFlag(f, 0), Typ: r.readType(), Args: r.readList()}
	case tagArrayCtor:
		f := r.Byte()
		return &ArrayCtor{Nested: r.hasFlag(f, 0), Typ: r.readType(), Elems: r.readList()}
	case tagRowCtor:
		return r.readRow()
	case tagField:
		return &Field{Index: r.readIndex(), Typ: r.readType(), X: r.requiredExpr()}
	case tagSubscript:
		s := &Subscript{Typ: r.readType(), X: r.requiredExpr()}
		for range r.Count(1) {
			f := r.Byte()
			ix := SubscriptIndex{Slice: r.hasFlag(f, 0), Lower: r.readExpr(), Upper: r.readExpr()}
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
		q := &Subquery{Negate: r.hasFlag(f, 0), Correlated: r.hasFlag(f, 1), ID: r.readIndex()}
		q.Kind = SubqueryKind(r.UpTo(uint64(ArrayOfQ)))
		q.Typ = r.readType()
		q.Left = r.readList()
		for range r.Count(1) {
			q.Ops = append(q.Ops, r.readFuncID())
			if r.Err() != nil {
				return nil
			}
		}
		return q
	}
	r.fail("unknown node")
	return nil
}
