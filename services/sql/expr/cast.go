package expr

import (
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/bits"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/jsonpath"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

// path describes a cast from one type to another.
type path struct {
	ctx     CastContext // the weakest context that allows it
	conv    fn.F1       // nil means that As(to.Kind) is enough
	relabel bool        // both types have the same representation
	stable  bool        // depends on the session
	io      bool        // converts through the text form
}

// castPath finds the cast between two types without typmods. It considers pg_cast, element-wise
// array casts, and casts through text.
func castPath(from, to value.Type) (path, bool) {
	if from == to {
		return path{relabel: true}, true
	}
	if p, ok := casts()[castKey{from.Kind, to.Kind}]; ok && from.Kind != value.Array && to.Kind != value.Array {
		return p, true
	}
	switch {
	case from.Kind == value.Record && to.Kind == value.Record:
		return recordPath(from, to)
	case to.Kind.IsVector() && from.Kind == value.Array && isNumber(from.Elem):
		toFloat4, err := castFn(from.ElemType(), value.Of(value.Float4), true)
		p := path{ctx: Assignment, conv: vector.FromArray(to.Kind, toFloat4)}
		if from.Elem == value.Float4 && to.Kind == value.Vector {
			p.ctx = Implicit
		}
		return p, err == nil
	case from.Kind == value.Vector && to.Kind == value.HalfVec:
		return path{ctx: Implicit, conv: vector.ToKind(to.Kind)}, true
	case from.Kind == value.HalfVec && to.Kind == value.Vector:
		return path{ctx: Assignment, conv: vector.ToKind(to.Kind)}, true
	case from.Kind.IsVector() && to == value.ArrayOf(value.Float4):
		return path{ctx: Assignment, conv: vector.ToArray}, true
	}
	if e, ok := elementOf(from); ok && to.Kind == value.Array {
		if from.Kind != value.Array && e == to.ElemType() {
			return path{conv: vectorToArray}, true
		}
		p, ok := castPath(e, to.ElemType())
		if ok && from.Kind == value.Array {
			p.conv, p.relabel = castElems(e, to.ElemType()), false
			return p, true
		}
		if ok {
			return path{ctx: p.ctx, stable: p.stable, conv: castVectorElems(e, to.ElemType())}, true
		}
	}
	// Casts through the text form exist automatically. They are assignment casts to string types and
	// explicit casts from string types.
	switch {
	case isString(to.Kind):
		return path{ctx: Assignment, conv: toText(to.Kind), stable: writesEnv(from), io: true}, !isPolymorphic(from)
	case isString(from.Kind):
		return path{ctx: Explicit, conv: fromText(to), stable: readsEnv(to), io: true}, to.Category() != 'P' || to.Kind == value.Record
	}
	return path{}, false
}

func isNumber(k value.Kind) bool {
	switch k {
	case value.Int2, value.Int4, value.Int8, value.Float4, value.Float8, value.Numeric:
		return true
	}
	return false
}

func isString(k value.Kind) bool {
	return k == value.Text || k == value.Varchar || k == value.Bpchar || k == value.Name
}

// writesEnv reports whether the text form of a type depends on the session.
func writesEnv(t value.Type) bool {
	k := t.Kind
	if k == value.Array {
		k = t.Elem
	}
	switch k {
	case value.Float4, value.Float8, value.Bytea:
		return true
	}
	return readsEnv(t)
}

// castValue casts one value and applies the target's typmod.
func castValue(c *Ctx, v value.Value, from, to value.Type, explicit bool) (value.Value, error) {
	if v.IsNull() {
		return v, nil
	}
	f, err := castFn(from, to, explicit)
	if err != nil {
		return null, err
	}
	return f(c, v)
}

// castFn returns the function that casts values from one type to another.
func castFn(from, to value.Type, explicit bool) (fn.F1, error) {
	var conv fn.F1
	if isUnknown(from) {
		plain := to.Bare()
		if to.Kind == value.Interval {
			plain = to // the typmod's fields give the unit of a bare number
		}
		conv = fromText(plain)
	} else {
		p, ok := castPath(from.Bare(), to.Bare())
		if !ok {
			return nil, dberr.New(dberr.CannotCoerce, "cannot cast type %s to %s", value.FormatType(from.Bare()), value.FormatType(to.Bare()))
		}
		conv = p.conv
		if conv == nil {
			kind := to.Kind
			conv = func(_ *Ctx, v value.Value) (value.Value, error) { return v.As(kind), nil }
		}
	}
	if to.Mod == 0 || from == to {
		return conv, nil
	}
	if to.Kind == value.Bit && isNumber(from.Kind) {
		// The typmod says how many of the number's bits to keep.
		n := fn.Int4(int(to.Typmod()))
		return func(_ *Ctx, v value.Value) (value.Value, error) { return bits.FromInt(v, n) }, nil
	}
	return func(c *Ctx, v value.Value) (value.Value, error) {
		v, err := conv(c, v)
		if err != nil {
			return null, err
		}
		return value.ApplyTypmod(v, to, explicit)
	}, nil
}

func (k *compiler) compileCast(e *Cast) (Func, error) {
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	f, err := castFn(e.X.Type(), e.To, e.Explicit)
	if err != nil {
		return nil, withPosition(err, e.Pos)
	}
	// An error in a literal is reported at the literal's position.
	pos := 0
	if l, ok := e.X.(*Const); ok && l.Typ.Kind == value.Unknown {
		pos = e.Pos
	}
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		out, err := f(c, v)
		if err != nil && pos > 0 {
			return null, withPosition(err, pos)
		}
		return out, err
	}, nil
}

func toText(to value.Kind) fn.F1 {
	return func(c *Ctx, v value.Value) (value.Value, error) {
		if v.Kind() == value.Enum {
			label, err := value.EnumLabel(v, c.TextEnv())
			return value.NewString(to, label), err
		}
		s := c.Text(v)
		if to == value.Name {
			s = value.TruncateName(s)
		}
		return value.NewString(to, s), nil
	}
}

func fromText(to value.Type) fn.F1 {
	return func(c *Ctx, v value.Value) (value.Value, error) {
		return jsonpath.ParseText(to, v.Str(), c.DecodeEnv(len(v.Str())))
	}
}

// castVectorElems casts an int2vector or an oidvector to an array of another element type.
func castVectorElems(from, to value.Type) fn.F1 {
	cast := castElems(from, to)
	return func(c *Ctx, v value.Value) (value.Value, error) {
		v, err := vectorToArray(c, v)
		if err != nil {
			return null, err
		}
		return cast(c, v)
	}
}

func castElems(from, to value.Type) fn.F1 {
	f, err := castFn(from, to, true)
	return func(c *Ctx, v value.Value) (value.Value, error) {
		if err != nil {
			return null, err
		}
		elems := value.ArrayElems(v, nil)
		for i := range elems {
			if elems[i].IsNull() {
				continue
			}
			var err error
			if elems[i], err = f(c, elems[i]); err != nil {
				return null, err
			}
		}
		if len(elems) == 0 {
			return value.NewArray(to, nil), nil
		}
		return value.NewArrayDims(to, elems, value.ArrayDims(v))
	}
}

// vectorToArray converts an int2vector or oidvector, such as "1 2 3", to an array.
func vectorToArray(_ *Ctx, v value.Value) (value.Value, error) {
	kind := value.Int2
	if v.Kind() == value.OIDVector {
		kind = value.OID
	}
	words := strings.Fields(v.Str())
	if len(words) == 0 {
		return value.NewArray(value.Of(kind), nil), nil
	}
	elems := make([]value.Value, len(words))
	for i, w := range words {
		n, err := strconv.ParseInt(w, 10, 64)
		if err != nil {
			return null, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type %s: \"%s\"", value.Of(kind).Kind, w)
		}
		elems[i] = value.NewInt(kind, n)
	}
	return value.NewArrayDims(value.Of(kind), elems, []value.Dim{{Len: int32(len(elems)), Lower: 0}})
}

func intTo(k value.Kind) fn.F1 {
	return func(_ *Ctx, v value.Value) (value.Value, error) { return fn.Int(k, v.Int()) }
}

func intToOID(k value.Kind) fn.F1 {
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		n := v.Int()
		switch v.Kind() {
		case value.Int8:
			if n < 0 || n > math.MaxUint32 {
				return null, dberr.New(dberr.NumericValueOutOfRange, "OID out of range")
			}
		default:
			n = int64(uint32(n))
		}
		return value.NewInt(k, n), nil
	}
}

func oidToInt(k value.Kind) fn.F1 {
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		if k == value.Int4 {
			return value.NewInt(k, int64(int32(v.Int()))), nil
		}
		return value.NewInt(k, v.Int()), nil
	}
}

func floatToInt(k value.Kind) fn.F1 {
	lo, hi := float64(math.MinInt16), float64(math.MaxInt16)+1
	switch k {
	case value.Int4:
		lo, hi = math.MinInt32, math.MaxInt32+1
	case value.Int8:
		lo, hi = math.MinInt64, math.MaxInt64
	}
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		f := math.RoundToEven(v.Float())
		if !(f >= lo && f < hi) {
			return null, fn.OutOfRange(k)
		}
		return value.NewInt(k, int64(f)), nil
	}
}

func float8To4(_ *Ctx, v value.Value) (value.Value, error) {
	f := v.Float()
	g := float32(f)
	if math.IsInf(float64(g), 0) && !math.IsInf(f, 0) {
		return null, fn.ErrFloatOverflow()
	}
	if g == 0 && f != 0 {
		return null, fn.ErrFloatUnderflow()
	}
	return value.NewFloat(value.Float4, float64(g)), nil
}

func numericToInt(k value.Kind) fn.F1 {
	what := value.FormatType(value.Of(k))
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		n, err := value.NumericToInt64(v, what)
		if err != nil {
			return null, err
		}
		return fn.Int(k, n)
	}
}

func numericToFloat(k value.Kind) fn.F1 {
	return func(c *Ctx, v value.Value) (value.Value, error) {
		f := value.NumericToFloat(v)
		if math.IsInf(f, 0) && !value.NumericIsInf(v, 0) {
			return null, dberr.New(dberr.NumericValueOutOfRange, "\"%s\" is out of range for type double precision", c.Text(v))
		}
		if k == value.Float4 {
			return float8To4(c, value.NewFloat(value.Float8, f))
		}
		return value.NewFloat(k, f), nil
	}
}

func boolToText(k value.Kind) fn.F1 {
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		if v.Bool() {
			return value.NewString(k, "true"), nil
		}
		return value.NewString(k, "false"), nil
	}
}

func bpcharTo(k value.Kind) fn.F1 {
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		s := compare.TrimBlanks(v.Str())
		if k == value.Name {
			s = value.TruncateName(s)
		}
		return value.NewString(k, s), nil
	}
}
