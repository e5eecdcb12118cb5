package expr

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// allowance is a Memory with a fixed limit in bytes.
type allowance int

func (a allowance) Use(n int, what string) error {
	if n > int(a) {
		return dberr.New(dberr.OutOfMemory, "%s is too large", what)
	}
	return nil
}

func TestLongValuesEndWithTheExecution(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	long, a := value.NewText(strings.Repeat("a,", 1<<16)), value.NewText(",")
	huge := value.NewText(strings.Repeat("x", 1<<20))
	sizes := value.NewArray(value.Of(value.Int4), []value.Value{value.NewInt(value.Int4, 1<<20)})
	for _, c := range []struct {
		name string
		c    *Ctx
		code dberr.Code
		call func(c *Ctx) error
	}{
		{"regexp_replace, cancelled", &Ctx{Context: ctx}, dberr.QueryCanceled, func(c *Ctx) error {
			_, err := callByID(c, 2285, long, a, a, value.NewText("g"))
			return err
		}},
		{"regexp_split_to_array, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 2767, long, a)
			return err
		}},
		{"string_to_array, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 394, long, a)
			return err
		}},
		{"repeat, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 1622, a, value.NewInt(value.Int4, 4<<20))
			return err
		}},
		{"replace, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 2087, long, a, value.NewText("long for a comma, and then some"))
			return err
		}},
		{"lpad, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 873, a, value.NewInt(value.Int4, 4<<20), a)
			return err
		}},
		{"||, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 1258, huge, huge)
			return err
		}},
		{"concat, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 3058, huge, huge)
			return err
		}},
		{"format, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 3539, value.NewText("%s%s"), huge, huge)
			return err
		}},
		{"array_to_string, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 395, value.NewArray(value.Of(value.Text), []value.Value{huge, huge}), a)
			return err
		}},
		{"to_char, out of memory", &Ctx{Memory: allowance(1 << 18)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 1770, value.NewInt(value.Timestamptz, 0), value.NewText(strings.Repeat("Month", 1<<15)))
			return err
		}},
		{"to_jsonb, out of memory", &Ctx{Memory: allowance(1 << 18)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 3787, value.NewString(value.JSON, "["+strings.Repeat("0,", 1<<17)+"0]"))
			return err
		}},
		{"array_fill, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			fill, err := Lookup(1193).sliceCaller([]value.Type{value.Of(value.Int4), value.ArrayOf(value.Int4)}, value.ArrayOf(value.Int4))
			if err == nil {
				_, err = fill(c, []value.Value{value.NewInt(value.Int4, 1), sizes})
			}
			return err
		}},
	} {
		err := c.call(c.c)
		if e, ok := dberr.As(err); !ok || e.Code != c.code {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}

func TestLongPatternsAreRefused(t *testing.T) {
	long := value.NewText(strings.Repeat("x", 1<<20+1))
	object, err := value.Parse(value.Of(value.JSONB), "{}", nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		id   FuncID
		args []value.Value
	}{
		"regexp_split_to_array": {2767, []value.Value{value.NewText("a"), long}},
		"to_char of a number":   {1773, []value.Value{value.NewInt(value.Int4, 1), long}},
		"to_char of a time":     {2049, []value.Value{value.NewInt(value.Timestamp, 0), long}},
		"jsonb_path_exists":     {4005, []value.Value{object, value.NewString(value.JSONPath, "$"+strings.Repeat(".a", 1<<17)), object, value.NewBool(false)}},
		"to_date":               {1780, []value.Value{value.NewText("1"), long}},
	} {
		if _, err := callByID(&Ctx{}, c.id, c.args...); dberr.CodeOf(err) != dberr.ProgramLimitExceeded {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestJSONSetFunctionsCountTheirRows(t *testing.T) {
	array := value.NewString(value.JSON, "["+strings.Repeat("0,", 1<<16)+"0]")
	object := value.NewString(value.JSON, "{"+strings.Repeat(`"a":0,`, 1<<16)+`"a":0}`)
	for name, c := range map[string]struct {
		id  FuncID
		arg value.Value
	}{
		"json_array_elements": {3955, array},
		"json_object_keys":    {3957, object},
		"json_each":           {3958, object},
	} {
		_, err := Lookup(c.id).impl.(fn.Set)(&Ctx{Memory: allowance(1 << 20)}, []value.Value{c.arg})
		if dberr.CodeOf(err) != dberr.OutOfMemory {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
