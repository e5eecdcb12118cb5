package value

import (
	"fmt"
	"math"
	"math/big"

	"pgregory.net/rapid"

	"nodedb.internal/services/sql/value/calendar"
)

// keyTypes are the types that keys, tuples and batches are tested with.
var keyTypes = []Type{
	Of(Bool), Of(Int2), Of(Int4), Of(Int8), Of(Float4), Of(Float8), Of(Numeric), Of(Text),
	Of(Varchar), Of(Bpchar), Of(Bytea), Of(Date), Of(Time), Of(Timestamp), Of(Timestamptz),
	Of(Interval), Of(UUID), Of(JSONB), ArrayOf(Int4), ArrayOf(Text), ArrayOf(Numeric), ArrayOf(JSONB),
	ArrayOf(Float4), ArrayOf(Bool), Of(Record), Of(OID), Of(Name), Of(Char), Of(TimeTZ), Of(Vector), Of(HalfVec),
	Of(Regclass), Of(Varbit),
}

var smallText = rapid.StringOfN(rapid.RuneFrom([]rune("ab\x01 é\U0010ffff\"\\,{}")), 0, 6, -1)

// genValue generates a non-NULL value of type typ. Values are often close to each other.
func genValue(t *rapid.T, typ Type) Value {
	switch typ.Kind {
	case Bool:
		return NewBool(rapid.Bool().Draw(t, "bool"))
	case Int2:
		return NewInt(Int2, int64(rapid.Int16().Draw(t, "int2")))
	case Int4, Date:
		return NewInt(typ.Kind, int64(rapid.Int32().Draw(t, "int4")))
	case Int8, Timestamp, Timestamptz:
		return NewInt(typ.Kind, rapid.Int64().Draw(t, "int8"))
	case OID, Regclass:
		return NewInt(typ.Kind, int64(rapid.Uint32().Draw(t, "oid")))
	case Char:
		return NewInt(Char, int64(rapid.Byte().Draw(t, "char")))
	case Time:
		return NewInt(Time, rapid.Int64Range(0, calendar.UsecPerDay).Draw(t, "time"))
	case TimeTZ:
		return NewTimeTZ(rapid.Int64Range(0, calendar.UsecPerDay-1).Draw(t, "usec"),
			rapid.SampledFrom([]int32{0, 3600, -3600, 57599, -57599}).Draw(t, "zone"))
	case Float4, Float8:
		f := rapid.OneOf(rapid.Float64(), rapid.SampledFrom([]float64{0, math.Copysign(0, -1), 1, -1,
			math.NaN(), math.Inf(1), math.Inf(-1), math.MaxFloat64, math.SmallestNonzeroFloat64})).Draw(t, "float")
		return NewFloat(typ.Kind, f)
	case Numeric:
		return genNumeric(t)
	case Text, Varchar, Name, Bpchar:
		return NewString(typ.Kind, smallText.Draw(t, "text"))
	case Bytea:
		return NewString(Bytea, string(rapid.SliceOfN(rapid.SampledFrom([]byte{0, 1, 2, 0xfe, 0xff}), 0, 5).Draw(t, "bytea")))
	case Interval:
		return NewInterval(rapid.Int32Range(-3, 3).Draw(t, "months"), rapid.Int32Range(-70, 70).Draw(t, "days"),
			rapid.SampledFrom([]int64{0, 1, -1, calendar.UsecPerDay, -calendar.UsecPerDay, 100 * calendar.UsecPerDay, math.MaxInt64, math.MinInt64}).Draw(t, "usec"))
	case UUID:
		return NewString(UUID, string(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "uuid")))
	case Vector, HalfVec:
		return NewVectorOf(typ.Kind, rapid.SliceOfN(rapid.Float32Range(-2, 2), 0, 4).Draw(t, "vector"))
	case Varbit:
		n := rapid.IntRange(0, 17).Draw(t, "bits")
		b := rapid.SliceOfN(rapid.Byte(), (n+7)/8, (n+7)/8).Draw(t, "bytes")
		if n%8 != 0 {
			b[len(b)-1] &= 0xff << (8 - n%8)
		}
		return NewString(Varbit, string([]byte{0, 0, 0, byte(n)})+string(b))
	case JSONB:
		var b JSONBuilder
		genJSON(t, &b, 3)
		v, err := b.Done()
		if err != nil {
			t.Fatal(err)
		}
		return v
	case Array:
		n := rapid.IntRange(0, 4).Draw(t, "len")
		elems := make([]Value, n)
		for i := range elems {
			if rapid.IntRange(0, 4).Draw(t, "null") > 0 {
				elems[i] = genValue(t, Of(typ.Elem))
			}
		}
		switch shape := rapid.IntRange(0, 2).Draw(t, "shape"); {
		case n == 4 && shape == 1:
			v, _ := NewArrayDims(Of(typ.Elem), elems, []Dim{{2, 1}, {2, 1}})
			return v
		case n > 0 && shape == 2:
			v, _ := NewArrayDims(Of(typ.Elem), elems, []Dim{{int32(n), 0}})
			return v
		}
		return NewArray(Of(typ.Elem), elems)
	case Record:
		types := []Type{Of(Int4), Of(Text), ArrayOf(Text), Of(Numeric)}
		fields := make([]Value, len(types))
		for i := range fields {
			if rapid.IntRange(0, 4).Draw(t, "null") > 0 {
				fields[i] = genValue(t, types[i])
			}
		}
		if rapid.Bool().Draw(t, "named") {
			return NewNamedRecord([]string{"a", "b", "c", "d"}, types, fields)
		}
		return NewRecord(types, fields)
	}
	panic(fmt.Sprint("no generator for ", typ.Kind))
}

func genNumeric(t *rapid.T) Value {
	switch rapid.IntRange(0, 9).Draw(t, "form") {
	case 0:
		return NumericNaN()
	case 1:
		return NumericInf(rapid.SampledFrom([]int{-1, 1}).Draw(t, "sign"))
	case 2:
		b := rapid.SliceOfN(rapid.Byte(), 9, 30).Draw(t, "magnitude")
		x := new(big.Int).SetBytes(b)
		if rapid.Bool().Draw(t, "neg") {
			x.Neg(x)
		}
		v, err := NumericFromBig(x, rapid.IntRange(0, 40).Draw(t, "scale"))
		if err != nil {
			t.Fatal(err)
		}
		return v
	case 3:
		return NewNumeric(rapid.Int64().Draw(t, "coefficient"), rapid.IntRange(0, 40).Draw(t, "scale"))
	}
	return NewNumeric(rapid.Int64Range(-200, 200).Draw(t, "coefficient"), rapid.IntRange(0, 4).Draw(t, "scale"))
}

func genFinite(t *rapid.T) Value {
	return rapid.Custom(genNumeric).Filter(NumericIsFinite).Draw(t, "number")
}

func genJSON(t *rapid.T, b *JSONBuilder, depth int) {
	switch rapid.IntRange(0, 4+min(depth, 1)*2).Draw(t, "node") {
	case 0:
		b.Null()
	case 1:
		b.Bool(rapid.Bool().Draw(t, "bool"))
	case 2, 3:
		b.Number(genFinite(t))
	case 4:
		b.Str(smallText.Draw(t, "string"))
	case 5:
		b.BeginArray()
		for range rapid.IntRange(0, 3).Draw(t, "len") {
			genJSON(t, b, depth-1)
		}
		b.End()
	case 6:
		b.BeginObject()
		for range rapid.IntRange(0, 3).Draw(t, "len") {
			b.Key(smallText.Draw(t, "key"))
			genJSON(t, b, depth-1)
		}
		b.End()
	}
}

// genType picks one of keyTypes.
func genType(t *rapid.T) Type { return rapid.SampledFrom(keyTypes).Draw(t, "type") }

// genNullable generates a value of typ or NULL.
func genNullable(t *rapid.T, typ Type) Value {
	if rapid.IntRange(0, 5).Draw(t, "null") == 0 {
		return Value{}
	}
	return genValue(t, typ)
}
