package expr

import (
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/jsonpath"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/timetext"
)

// CastContext is the context of a cast, as in pg_cast.castcontext. Each context allows all casts of
// the ones before it.
type CastContext uint8

const (
	Implicit CastContext = iota
	Assignment
	Explicit
)

// CanCast reports whether type from can be cast to type to in the given context.
func CanCast(from, to value.Type, ctx CastContext) bool {
	from, to = from.Bare(), to.Bare()
	if from == to || isUnknown(from) || to.Kind == value.Any {
		return true
	}
	if isPolymorphic(to) {
		_, err := unifyPolymorphic([]value.Type{to}, []value.Type{from})
		return err == nil
	}
	p, ok := castPath(from, to)
	return ok && p.ctx <= ctx
}

// CommonType finds the result type that UNION, CASE, VALUES, ARRAY, COALESCE, GREATEST and IN
// choose for inputs of types ts (PostgreSQL manual, section 10.5). The argument what names the
// construct in error messages.
func CommonType(what string, ts []value.Type) (value.Type, error) {
	if len(ts) == 0 {
		return value.Of(value.Text), nil
	}
	same := true
	for _, t := range ts[1:] {
		same = same && t == ts[0]
	}
	if same && !isUnknown(ts[0]) {
		return ts[0], nil
	}
	best := value.Of(value.Unknown)
	for _, t := range ts {
		t = t.Bare()
		switch {
		case isUnknown(t) || t == best:
		case isUnknown(best):
			best = t
		case best.Category() != t.Category():
			return value.Type{}, dberr.New(dberr.DatatypeMismatch, "%s types %s and %s cannot be matched",
				what, value.FormatType(best), value.FormatType(t))
		case !isPreferred(best) && CanCast(best, t, Implicit) && !CanCast(t, best, Implicit):
			best = t
		}
	}
	if isUnknown(best) {
		return value.Of(value.Text), nil
	}
	return best, nil
}

// readsEnv reports whether parsing the text form of t depends on the session's time zone, date
// order, catalog or clock.
func readsEnv(t value.Type) bool {
	k := t.Kind
	if k == value.Array {
		k = t.Elem
	}
	switch k {
	case value.Date, value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz, value.Interval, value.Record, value.Enum:
		return true
	}
	return k.IsReg()
}

// Coerce converts e to a type if the context allows it. It returns e itself, a relabelled constant,
// a parsed literal, or a Cast. A literal whose meaning depends on the session, such as some dates
// and times, remains a Cast that FoldStable evaluates later.
func Coerce(e Expr, to value.Type, ctx CastContext, pos int) (Expr, error) {
	from := e.Type()
	if from == to || to.Kind == value.Any {
		return e, nil
	}
	explicit := ctx == Explicit
	if isUnknown(from) {
		switch x := e.(type) {
		case *Const:
			if x.Value.IsNull() {
				return &Const{Typ: to}, nil
			}
			if isUnknown(to) {
				return e, nil
			}
			if !readsEnv(to) || textsearch.IsObjectKind(to.Kind) {
				v, err := readLiteral(x.Value.Str(), to, explicit)
				if err != nil {
					return nil, withPosition(err, pos)
				}
				return &Const{Value: v, Typ: to}, nil
			}
			if v, ok := parseIfSessionIndependent(x.Value.Str(), to, explicit); ok {
				return &Const{Value: v, Typ: to}, nil
			}
		case *Param:
			return &Param{Index: x.Index, Typ: to}, nil
		}
		return &Cast{X: e, To: to, Explicit: explicit, Pos: pos}, nil
	}
	if a, ok := e.(*ArrayCtor); ok && to.Kind == value.Array && to.Elem != from.Elem {
		if x, err := coerceElems(a, to, ctx, pos); err == nil {
			return x, nil
		}
	}
	if !CanCast(from, to, ctx) {
		return nil, dberr.New(dberr.CannotCoerce, "cannot cast type %s to %s", value.FormatType(from.Bare()), value.FormatType(to.Bare())).At(pos)
	}
	if x, ok := e.(*Const); ok {
		if x.Value.IsNull() {
			return &Const{Typ: to}, nil
		}
		if p, ok := castPath(from.Bare(), to.Bare()); ok && !p.stable {
			// An error is deferred until the constant is evaluated.
			if v, err := castValue(&Ctx{}, x.Value, from, to, explicit); err == nil {
				return &Const{Value: v, Typ: to}, nil
			}
		}
	}
	return &Cast{X: e, To: to, Explicit: explicit, Pos: pos}, nil
}

// probeSettings holds session settings that differ enough to reveal whether a literal's meaning
// depends on the session.
var probeSettings = [...]value.Env{
	{DateOrder: timetext.OrderMDY},
	{DateOrder: timetext.OrderDMY, Zone: time.FixedZone("", 3601), IntervalStyle: timetext.IntervalSQLStandard},
	{DateOrder: timetext.OrderYMD, Zone: time.FixedZone("", -3601)},
}

// parseIfSessionIndependent parses a date, time or interval literal if it has the same value in every session.
// That is true of '2024-05-06', but not of '5/6/2024' or 'now'.
func parseIfSessionIndependent(s string, to value.Type, explicit bool) (out value.Value, ok bool) {
	if to.Kind.IsReg() || to.Kind == value.Array || to.Kind == value.Record || to.Kind == value.Interval && to.Mod != 0 {
		return null, false
	}
	for i := range probeSettings {
		v, err := jsonpath.ParseText(to.Bare(), s, &probeSettings[i])
		if err != nil || i > 0 && v != out {
			return null, false
		}
		out = v
	}
	if to.Mod != 0 {
		v, err := value.ApplyTypmod(out, to, explicit)
		return v, err == nil
	}
	return out, true
}

// coerceElems casts the elements instead of the array, as PostgreSQL does for ARRAY[...]::type[],
// so that literals are parsed directly as the target type.
func coerceElems(a *ArrayCtor, to value.Type, ctx CastContext, pos int) (Expr, error) {
	elem := to.ElemType()
	if a.Nested {
		elem = to
	}
	out := &ArrayCtor{Elems: make([]Expr, len(a.Elems)), Nested: a.Nested, Typ: to}
	for i, x := range a.Elems {
		y, err := Coerce(x, elem, ctx, pos)
		if err != nil {
			return nil, err
		}
		out.Elems[i] = y
	}
	return out, nil
}

// withPosition adds a position to an error that has none.
func withPosition(err error, pos int) error {
	if e, ok := dberr.As(err); ok && pos > 0 {
		return e.At(pos)
	}
	return err
}

func readLiteral(s string, to value.Type, explicit bool) (value.Value, error) {
	v, err := jsonpath.ParseText(to.Bare(), s, nil)
	if err != nil || to.Mod == 0 {
		return v, err
	}
	return value.ApplyTypmod(v, to, explicit)
}
