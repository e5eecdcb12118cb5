package sequence

import (
	"math"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Options are the sequence options that the catalog stores.
type Options = sequence.Options

// Change holds the sequence options that a statement specifies, by name.
type Change map[string]*ast.SequenceOption

// Read collects the options of a statement. With an error, it returns the offset in the statement
// text, or -1. The sequence of an identity column may have a SEQUENCE NAME, and takes its type from
// the column.
func Read(list []ast.SequenceOption, identity bool) (Change, int, error) {
	c := Change{}
	for i := range list {
		o := &list[i]
		switch {
		case c[o.Name] != nil, identity && o.Name == "as":
			return nil, o.Pos(), dberr.New(dberr.SyntaxError, "conflicting or redundant options")
		case o.Name == "sequence name" && !identity:
			return nil, o.Pos(), dberr.New(dberr.SyntaxError, "invalid sequence option SEQUENCE NAME")
		case o.Name == "logged", o.Name == "unlogged":
			return nil, -1, dberr.New(dberr.SyntaxError, "option \"%s\" not recognized", o.Name)
		case o.Name == "as":
			if _, ok := value.TypeByName(o.Type.Name); !ok {
				return nil, o.Type.Pos(), value.NoType(o.Type.Name)
			}
		}
		c[o.Name] = o
	}
	return c, -1, nil
}

// Create returns the options of a new sequence and its first value, which is START unless RESTART
// is given. t is the type of the identity column, or Int8.
func (c Change) Create(t value.Kind) (Options, int64, error) {
	if lo, hi := typeBounds(t); lo == hi {
		return Options{}, 0, dberr.New(dberr.InvalidParameterValue, "identity column type must be smallint, integer, or bigint")
	}
	return c.apply(Options{Type: t, Increment: 1, Cache: 1}, true, 0)
}

// Alter returns the new options and the last value, which changes only with RESTART. As in
// PostgreSQL, bounds that exclude that value are rejected.
func (c Change) Alter(o Options, last int64) (Options, int64, error) {
	return c.apply(o, false, last)
}

// apply applies the change to a sequence's options. It corresponds to init_params in PostgreSQL's
// commands/sequence.c.
func (c Change) apply(o Options, created bool, last int64) (Options, int64, error) {
	fail := func(format string, args ...any) (Options, int64, error) {
		return Options{}, 0, dberr.New(dberr.InvalidParameterValue, format, args...)
	}
	oldLo, oldHi := typeBounds(o.Type)
	if as := c["as"]; as != nil {
		t, _ := value.TypeByName(as.Type.Name)
		o.Type = t.Kind
	}
	lo, hi := typeBounds(o.Type)
	if lo == hi {
		return fail("sequence type must be smallint, integer, or bigint")
	}
	if err := c.parseOption("increment", &o.Increment); err != nil {
		return Options{}, 0, err
	}
	if o.Increment == 0 {
		return fail("INCREMENT must not be zero")
	}
	if cycle := c["cycle"]; cycle != nil {
		o.Cycle = !cycle.No
	}

	// A bound that was the old type's limit becomes the new type's limit. Otherwise, the default for
	// the bound that the sequence moves away from is 1 or -1.
	typeHi := !created && c["as"] != nil && o.Max == oldHi
	typeLo := !created && c["as"] != nil && o.Min == oldLo
	if created || typeHi || c["maxvalue"] != nil {
		if o.Max = hi; o.Increment < 0 && !typeHi {
			o.Max = -1
		}
	}
	if created || typeLo || c["minvalue"] != nil {
		if o.Min = lo; o.Increment > 0 && !typeLo {
			o.Min = 1
		}
	}
	if err := c.parseOption("maxvalue", &o.Max); err != nil {
		return Options{}, 0, err
	}
	if err := c.parseOption("minvalue", &o.Min); err != nil {
		return Options{}, 0, err
	}
	name := value.FormatType(value.Of(o.Type))
	switch {
	case o.Max < lo || o.Max > hi:
		return fail("MAXVALUE (%d) is out of range for sequence data type %s", o.Max, name)
	case o.Min < lo || o.Min > hi:
		return fail("MINVALUE (%d) is out of range for sequence data type %s", o.Min, name)
	case o.Min >= o.Max:
		return fail("MINVALUE (%d) must be less than MAXVALUE (%d)", o.Min, o.Max)
	}

	if created {
		if o.Start = o.Min; o.Increment < 0 {
			o.Start = o.Max
		}
	}
	if err := c.parseOption("start", &o.Start); err != nil {
		return Options{}, 0, err
	}
	if err := checkBounds("START", o.Start, &o); err != nil {
		return Options{}, 0, err
	}
	if created || c["restart"] != nil {
		last = o.Start
	}
	if err := c.parseOption("restart", &last); err != nil {
		return Options{}, 0, err
	}
	if err := checkBounds("RESTART", last, &o); err != nil {
		return Options{}, 0, err
	}
	if err := c.parseOption("cache", &o.Cache); err != nil {
		return Options{}, 0, err
	}
	if o.Cache <= 0 {
		return fail("CACHE (%d) must be greater than zero", o.Cache)
	}
	return o, last, nil
}

// parseOption parses the value of an option, if the option is present and has one.
func (c Change) parseOption(name string, into *int64) error {
	o := c[name]
	if o == nil || o.Value == nil {
		return nil
	}
	v, err := value.Parse(value.Of(value.Int8), o.Text(), nil)
	if err == nil {
		*into = v.Int()
	}
	return err
}

// checkBounds rejects a value outside the sequence's bounds.
func checkBounds(what string, v int64, o *Options) error {
	switch {
	case v < o.Min:
		return dberr.New(dberr.InvalidParameterValue, "%s value (%d) cannot be less than MINVALUE (%d)", what, v, o.Min)
	case v > o.Max:
		return dberr.New(dberr.InvalidParameterValue, "%s value (%d) cannot be greater than MAXVALUE (%d)", what, v, o.Max)
	}
	return nil
}

// typeBounds returns the minimum and maximum of a type. They are equal for a type that a sequence
// cannot have.
func typeBounds(t value.Kind) (lo, hi int64) {
	switch t {
	case value.Int2:
		return math.MinInt16, math.MaxInt16
	case value.Int4:
		return math.MinInt32, math.MaxInt32
	case value.Int8:
		return math.MinInt64, math.MaxInt64
	}
	return 0, 0
}
