package expr

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// allowance is a Memory of some bytes.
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
		{"to_char, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			_, err := callByID(c, 1770, value.NewInt(value.Timestamptz, 0), value.NewText(strings.Repeat("Month", 1<<18)))
			return err
		}},
		{"array_fill, out of memory", &Ctx{Memory: allowance(1 << 20)}, dberr.OutOfMemory, func(c *Ctx) error {
			fill, err := Lookup(1193).caller([]value.Type{value.Of(value.Int4), value.ArrayOf(value.Int4)}, value.ArrayOf(value.Int4))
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
