package native

import (
	"math"
	"strconv"
	"strings"

	"github.com/tinylib/msgp/msgp"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
)

// appendValue appends v as the matching type of the encoding, or as text if there is none.
func (o *output) appendValue(dst []byte, v value.Value) []byte {
	switch k := v.Kind(); {
	case k == value.Null:
		return msgp.AppendNil(dst)
	case k == value.Text, k == value.Varchar, k == value.Name:
		return msgp.AppendString(dst, v.Str())
	case o.c.req.Text:
	case k == value.Int2, k == value.Int4, k == value.Int8:
		return msgp.AppendInt64(dst, v.Int())
	case k == value.Bool:
		return msgp.AppendBool(dst, v.Bool())
	case k == value.Float4, k == value.Float8:
		if f := v.Float(); !o.json || !math.IsNaN(f) && !math.IsInf(f, 0) {
			return msgp.AppendFloat64(dst, f)
		}
	case k == value.Bytea && !o.json:
		return append(msgp.AppendBytesHeader(dst, uint32(len(v.Str()))), v.Str()...)
	}
	o.text = value.AppendText(o.text[:0], v, o.c.s.Env())
	return msgp.AppendStringFromBytes(dst, o.text)
}

// convertParam converts v to a parameter of type t, as if the client had sent the text form of v.
func convertParam(t value.Type, v any, env *value.Env) (value.Value, error) {
	var text string
	switch v := v.(type) {
	case nil:
		return value.Value{}, nil
	case int64:
		if t.Kind == value.Int8 || t.Kind == value.Int4 && v == int64(int32(v)) {
			return value.NewInt(t.Kind, v), nil
		}
		text = strconv.FormatInt(v, 10)
	case float64:
		text = strconv.FormatFloat(v, 'f', -1, 64)
	case bool:
		text = strconv.FormatBool(v)
	case []byte:
		if text = string(v); t.Kind == value.Bytea {
			return value.NewString(value.Bytea, text), nil
		}
	case string:
		text = v
	}
	if err := value.CheckText(text); err != nil {
		return value.Value{}, err
	}
	if t.Kind == value.Array && strings.HasPrefix(text, "[") { // a SQL array literal is never valid JSON
		if doc, err := value.ParseJSON(text); err == nil {
			return arrayParam(t, value.JSONRoot(doc), env)
		}
	}
	return listener.TextParam(t, text, env)
}

func arrayParam(t value.Type, list value.Node, env *value.Env) (value.Value, error) {
	if t.Ref == 0 {
		return json.FromNode(list, t, env)
	}
	texts, err := json.FromNode(list, value.ArrayOf(value.Text), env)
	if err != nil {
		return texts, err
	}
	return listener.TextParam(t, string(value.AppendText(nil, texts, env)), env)
}
