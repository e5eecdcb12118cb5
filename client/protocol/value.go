package protocol

import (
	"fmt"

	"github.com/tinylib/msgp/msgp"
)

// DecodeRow returns the values in the body of a Row. Each is nil, bool, int64, float64, string or
// []byte. It does not retain body.
func DecodeRow(body []byte) ([]any, error) {
	c := codec{b: body, reading: true}
	row := make([]any, c.readArrayLength(maxList))
	for i := 0; i < len(row) && c.err == nil; i++ {
		c.value(&row[i])
	}
	return row, c.checkEnd()
}

func readValue(b []byte) (any, []byte, error) {
	switch t := msgp.NextType(b); t {
	case msgp.NilType:
		return nil, b[1:], nil
	case msgp.BoolType:
		return msgp.ReadBoolBytes(b)
	case msgp.IntType, msgp.UintType:
		return msgp.ReadInt64Bytes(b)
	case msgp.Float32Type, msgp.Float64Type:
		return msgp.ReadFloat64Bytes(b)
	case msgp.StrType:
		return msgp.ReadStringBytes(b)
	case msgp.BinType:
		v, rest, err := msgp.ReadBytesZC(b)
		return append([]byte{}, v...), rest, err
	default:
		return nil, nil, fmt.Errorf("%v is not a supported value type: send the value as text", t)
	}
}

func appendValue(b []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return msgp.AppendNil(b)
	case bool:
		return msgp.AppendBool(b, v)
	case int64:
		return msgp.AppendInt64(b, v)
	case float64:
		return msgp.AppendFloat64(b, v)
	case string:
		return msgp.AppendString(b, v)
	case []byte:
		return msgp.AppendBytes(b, v)
	}
	panic(fmt.Sprintf("protocol: %T is not a supported value type", v))
}
