package expr

import (
	"strings"
	"testing"

	"nodedb.internal/services/sql/value"
)

// sigTypes parses a list of type names such as "int4 unknown text[]".
func sigTypes(s string) []value.Type {
	var ts []value.Type
	for _, w := range strings.Fields(s) {
		ts = append(ts, sigType(w))
	}
	return ts
}

func TestResolveOperator(t *testing.T) {
	tests := []struct {
		name, left, op, right string
		ret                   string // result type, or the expected error text
	}{
		{"same types", "int4", "+", "int4", "int4pl int4"},
		{"widths have operators of their own", "int4", "+", "int8", "int48pl int8"},
		{"integer and float meet in float8", "int4", "*", "float4", "float84mul float8"},
		{"integer and numeric meet in numeric", "int8", "/", "numeric", "numeric_div numeric"},
		{"literal takes the other side's type", "date", "-", "unknown", "date_mi int4"},
		{"varchar goes by text", "varchar", "=", "unknown", "texteq bool"},
		{"two literals are text", "unknown", "||", "unknown", "textcat text"},
		{"text and integer concatenate", "text", "||", "int4", "textanycat text"},
		{"text and integer do not add", "text", "+", "int4", "operator does not exist: text + integer"},
		{"date and timestamp compare", "date", "<", "timestamp", "date_lt_timestamp bool"},
		{"int and text do not compare", "int4", "=", "text", "operator does not exist: integer = text"},
		{"char(n) with literal", "bpchar", "=", "unknown", "bpchareq bool"},
		{"char(n) with text", "bpchar", "=", "text", "texteq bool"},
		{"not equal has two spellings", "int4", "!=", "int4", "int4ne bool"},
		{"prefix minus", "", "-", "numeric", "numeric_uminus numeric"},
		{"prefix minus of a literal", "", "-", "unknown", "operator is not unique: - unknown"},
		{"two literals add ambiguously", "unknown", "+", "unknown", "operator is not unique: unknown + unknown"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var left value.Type
			if tt.left != "" {
				left = sigType(tt.left)
			}
			r, err := ResolveOperator(tt.op, left, sigType(tt.right))
			got := ""
			if err != nil {
				got = err.Error()
			} else {
				got = r.Func.Name + " " + r.Ret.Kind.String()
			}
			if got != tt.ret {
				t.Errorf("got %q, want %q", got, tt.ret)
			}
		})
	}
}
