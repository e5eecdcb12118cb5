package jsonb

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/internal/jsonscan"
	"nodedb.internal/services/testkit/golden"
)

func TestJSONAgreesWithPostgreSQL(t *testing.T) {
	golden.Run(t, "json.tsv", func(c []string) (string, error) {
		if strings.HasPrefix(c[0], "tojson") {
			return toJSONCase(c[0], c[1])
		}
		v, err := jsonCase(c)
		switch {
		case err != nil:
			return "", err
		case v.IsNull():
			return "<NULL>", nil
		}
		return value.TextOf(v, nil), nil
	})
}

func pathOf(s string) []string {
	s = strings.Trim(s, "{}")
	if s == "" {
		return nil
	}
	return strings.Split(s, ",")
}

func jsonCase(c []string) (value.Value, error) {
	switch c[0] {
	case "json":
		return value.Parse(value.Of(value.JSON), c[1], nil)
	case "jsonb":
		return value.Parse(value.Of(value.JSONB), c[1], nil)
	}
	v, err := value.ParseJSON(c[1])
	if err != nil {
		return value.Value{}, err
	}
	n := value.JSONRoot(v)
	i, _ := strconv.Atoi(c[2])
	var arg value.Value
	switch c[0] {
	case "contains", "concat", "cmp":
		arg, err = value.ParseJSON(c[2])
	case "set", "setonly", "insert", "insertafter":
		arg, err = value.ParseJSON(c[3])
	}
	if err != nil {
		return value.Value{}, err
	}
	switch c[0] {
	case "pretty":
		return value.NewText(value.JSONPretty(v)), nil
	case "typeof":
		return value.NewText(value.JSONTypeOf(n)), nil
	case "strip":
		return StripNulls(v), nil
	case "len":
		k, err := ArrayLength(n)
		return value.NewInt(value.Int4, int64(k)), err
	case "field":
		return n.Field(c[2]).Value(), nil
	case "fieldtext":
		s, ok := n.Field(c[2]).Text()
		if !ok {
			return value.Value{}, nil
		}
		return value.NewText(s), nil
	case "exists":
		return value.NewText(strconv.FormatBool(Exists(n, c[2]))), nil
	case "delkey":
		return DeleteKeys(v, c[2])
	case "index":
		return Index(n, i).Value(), nil
	case "delindex":
		return DeleteIndex(v, i)
	case "path":
		return GetPath(n, pathOf(c[2])).Value(), nil
	case "delpath":
		return DeletePath(v, pathOf(c[2]))
	case "set":
		return Set(v, pathOf(c[2]), arg, true)
	case "setonly":
		return Set(v, pathOf(c[2]), arg, false)
	case "insert":
		return Insert(v, pathOf(c[2]), arg, false)
	case "insertafter":
		return Insert(v, pathOf(c[2]), arg, true)
	case "contains":
		ok, err := Contains(context.Background(), n, value.JSONRoot(arg))
		return value.NewText(strconv.FormatBool(ok)), err
	case "concat":
		return Concat(v, arg)
	case "cmp":
		return value.NewInt(value.Int4, int64(value.Compare(v, arg))), nil
	}
	return value.Value{}, fmt.Errorf("no operation %q", c[0])
}

// toJSONCase converts a value that the golden file refers to by its SQL text.
func toJSONCase(op, sql string) (string, error) {
	parse := func(k value.Kind, s string) value.Value {
		v, err := value.Parse(value.Of(k), s, nil)
		if err != nil {
			panic(err)
		}
		return v
	}
	i4 := func(n int64) value.Value { return value.NewInt(value.Int4, n) }
	row := value.NewRecord([]value.Type{value.Of(value.Int4), value.Of(value.Text), value.Of(value.Text), value.Of(value.Bool)}, []value.Value{i4(1), value.NewText("a"), {}, value.NewBool(true)})
	grid, _ := value.NewArrayDims(value.Of(value.Int4), []value.Value{i4(1), i4(2), i4(3), i4(4)}, []value.Dim{{Len: 2, Lower: 1}, {Len: 2, Lower: 1}})
	pair := value.NewRecord([]value.Type{value.Of(value.Int4), value.Of(value.Int4)}, []value.Value{i4(1), i4(2)})
	v := map[string]value.Value{
		"timestamptz '2024-01-15 10:11:12.5+02'": parse(value.Timestamptz, "2024-01-15 10:11:12.5+02"),
		"timestamp '2024-01-15 10:11:12.5'":      parse(value.Timestamp, "2024-01-15 10:11:12.5"),
		"date '2024-01-15'":                      parse(value.Date, "2024-01-15"),
		"1.50::numeric":                          parse(value.Numeric, "1.50"),
		"'NaN'::float8":                          parse(value.Float8, "NaN"),
		"1.5e20::float8":                         parse(value.Float8, "1.5e20"),
		"array[1,2,null]":                        value.NewArray(value.Of(value.Int4), []value.Value{i4(1), i4(2), {}}),
		"array[[1,2],[3,4]]":                     grid,
		"'{}'::int[]":                            value.NewArray(value.Of(value.Int4), nil),
		"row(1,'a',null,true)":                   row,
		"'x\"y'::text":                           value.NewText(`x"y`),
		"interval '1 day'":                       parse(value.Interval, "1 day"),
		"'{\"a\": 1}'::json":                     parse(value.JSON, `{"a": 1}`),
		"'{\"a\":  1}'::jsonb":                   parse(value.JSONB, `{"a":  1}`),
		"time '10:11'":                           parse(value.Time, "10:11"),
		`'\x01'::bytea`:                          parse(value.Bytea, `\x01`),
		"'infinity'::date":                       parse(value.Date, "infinity"),
		"date '0044-03-15 BC'":                   parse(value.Date, "0044-03-15 BC"),
		"array[row(1,2)]":                        value.NewArray(value.Of(value.Record), []value.Value{pair}),
		"'{\"b\":1,\"a\" : 2}'::json":            parse(value.JSON, `{"b":1,"a" : 2}`),
	}[sql]
	if op == "tojson" {
		b, err := value.AppendJSONText(nil, v, nil)
		return string(b), err
	}
	out, err := value.ToJSON(v, nil)
	if err != nil {
		return "", err
	}
	return value.TextOf(out, nil), nil
}

func TestNestingIsBounded(t *testing.T) {
	deep := strings.Repeat("[", jsonscan.MaxDepth+1) + strings.Repeat("]", jsonscan.MaxDepth+1)
	if _, err := value.ParseJSON(deep); !errors.Is(err, dberr.StatementTooComplex) {
		t.Errorf("ParseJSON of deep text: %v", err)
	}
	if err := value.ValidateJSON(deep); !errors.Is(err, dberr.StatementTooComplex) {
		t.Errorf("ValidateJSON of deep text: %v", err)
	}
	if _, err := value.ParseJSON(deep[1 : len(deep)-1]); err != nil {
		t.Errorf("ParseJSON at the limit: %v", err)
	}
}

func TestAssignmentMakesWhatIsMissing(t *testing.T) {
	for _, c := range []struct {
		doc  string
		path []string
		want string
	}{
		{`{}`, []string{"a"}, `{"a": 7}`},
		{`{"a": 1}`, []string{"b", "c"}, `{"a": 1, "b": {"c": 7}}`},
		{`{"a": []}`, []string{"a", "2"}, `{"a": [null, null, 7]}`},
		{`{}`, []string{"a", "1", "b"}, `{"a": [null, {"b": 7}]}`},
		{`[1, 2]`, []string{"-1"}, `[1, 7]`},
		{`[]`, []string{"0"}, `[7]`},
		{`{}`, []string{"a", "-2"}, `{"a": [7]}`},
	} {
		v, err := value.ParseJSON(c.doc)
		if err != nil {
			t.Fatal(err)
		}
		seven, _ := value.ParseJSON("7")
		got, err := Assign(v, c.path, seven)
		if err != nil || value.TextOf(got, nil) != c.want {
			t.Errorf("%s at %v: got %s, want %s, %v", c.doc, c.path, value.TextOf(got, nil), c.want, err)
		}
	}
}

func BenchmarkJSON(b *testing.B) {
	const text = `{"id": 12345, "name": "a customer of ours", "tags": ["x", "y", "z"], "address": {"city": "Berlin", "zip": "10115"}, "active": true, "balance": 1234.56}`
	v, err := value.ParseJSON(text)
	if err != nil {
		b.Fatal(err)
	}
	b.Run("parse", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := value.ParseJSON(text); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("field", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if !value.JSONRoot(v).Field("address").Field("city").Exists() {
				b.Fatal("no city")
			}
		}
	})
	b.Run("text", func(b *testing.B) {
		b.ReportAllocs()
		buf := make([]byte, 0, 256)
		for b.Loop() {
			buf = value.AppendText(buf[:0], v, nil)
		}
	})
}

// ArrayLength is jsonb_array_length.
func ArrayLength(n value.Node) (int, error) {
	switch n.Kind() {
	case value.NodeArray:
		return n.Len(), nil
	case value.NodeObject:
		return 0, errJSONOp("cannot get array length of a non-array")
	}
	return 0, errJSONOp("cannot get array length of a scalar")
}
