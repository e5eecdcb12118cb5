package value

import "nodedb.internal/services/base/dberr"

// An Enum packs the catalog ID of its type and the label's sort position into one integer, so that
// values sort by position. Only the catalog knows the labels, and Env.Types looks them up.

// NewEnum returns the value at the given sort position of enum type ref.
func NewEnum(ref, place uint32) Value {
	return Value{kind: Enum, n: int64(ref&(1<<31-1))<<32 | int64(place)}
}

// EnumParts returns the parts of an enum.
func EnumParts(v Value) (ref, place uint32) { return uint32(v.n >> 32), uint32(v.n) }

func parseEnum(t Type, s string, env *Env) (Value, error) {
	if env.Types != nil {
		if v, ok := env.Types.Labelled(t.Ref, s); ok {
			return v, nil
		}
	}
	if err := CheckText(s); err != nil {
		return Value{}, err
	}
	return Value{}, dberr.New(dberr.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", FormatType(t), s)
}

var errNoLabel = dberr.New(dberr.SchemaChanged, "could not serialize access: an enum was altered")

// EnumLabel returns the label of an enum value. It fails if the label was added after env.Types was
// loaded.
func EnumLabel(v Value, env *Env) (string, error) {
	if env != nil && env.Types != nil {
		if label, ok := env.Types.Label(v); ok {
			return label, nil
		}
	}
	return "", errNoLabel
}

func appendEnum(dst []byte, v Value, env *Env) []byte {
	if label, err := EnumLabel(v, env); err == nil {
		return append(dst, label...)
	}
	return appendMarked(dst, v.n)
}
