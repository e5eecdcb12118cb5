package expr

import (
	"context"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// typeOf implements pg_typeof, which returns the static type of its argument.
var typeOf = fn.Typed(func(args []value.Type, _ value.Type) any {
	oid := int64(args[0].OID())
	return func(*Ctx, value.Value) (value.Value, error) { return value.NewInt(value.Regtype, oid), nil }
})

// formatType implements format_type(oid, typmod). Either argument may be NULL.
func formatType(c *Ctx, oid, mod value.Value) (value.Value, error) {
	if oid.IsNull() {
		return null, nil
	}
	t, ok := value.ByOID(uint32(oid.Int()))
	if !ok {
		if c.Catalog != nil {
			if name := c.Catalog.RegName(value.Regtype, uint32(oid.Int())); name != "" {
				return value.NewText(name), nil
			}
		}
		if oid.Int() == 0 {
			return value.NewText("-"), nil
		}
		return value.NewText("???"), nil
	}
	if !mod.IsNull() && mod.Int() >= 0 {
		t = t.WithMod(int32(mod.Int()))
	}
	if (t.Kind.IsVector() || t.Elem.IsVector()) && c.Catalog != nil {
		// The catalog knows whether the name needs the schema of its extension.
		schema := strings.TrimSuffix(c.Catalog.RegName(value.Regtype, t.OID()), value.FormatType(t.Bare()))
		return value.NewText(schema + value.FormatType(t)), nil
	}
	if !mod.IsNull() && mod.Int() < 0 {
		// The SQL names "character" and "bit" would imply a length of 1.
		switch t {
		case value.Of(value.Bpchar):
			return value.NewText("bpchar"), nil
		case value.ArrayOf(value.Bpchar):
			return value.NewText("bpchar[]"), nil
		case value.Of(value.Bit):
			return value.NewText(`"bit"`), nil
		case value.ArrayOf(value.Bit):
			return value.NewText(`"bit"[]`), nil
		}
	}
	return value.NewText(value.FormatType(t)), nil
}

func columnSize(a value.Value) (value.Value, error) {
	if n := a.Type().Size(); n > 0 {
		return fn.Int4(int(n)), nil
	}
	if a.Kind() == value.Numeric {
		b, err := value.AppendBinary(nil, a)
		return fn.Int4(len(b)), err
	}
	return fn.Int4(len(a.Str()) + 1), nil
}

var collationFor = fn.Typed(func(args []value.Type, _ value.Type) any {
	return func(_ *Ctx, v value.Value) (value.Value, error) {
		if args[0].Category() != 'S' && !isUnknown(args[0]) {
			return null, dberr.New(dberr.DatatypeMismatch, "collations are not supported by type %s", value.FormatType(args[0]))
		}
		return value.NewText(`"default"`), nil
	}
})

func visibilityFunc(k value.Kind) fn.F1 {
	return func(c *Ctx, oid value.Value) (value.Value, error) {
		if c.Catalog == nil {
			return null, fn.ErrNoSession("visibility of objects")
		}
		shown, exists := c.Catalog.Visible(k, uint32(oid.Int()))
		if !exists {
			if k == value.Regproc {
				return value.NewBool(Lookup(FuncID(oid.Int())) != nil), nil
			}
			if _, ok := value.ByOID(uint32(oid.Int())); ok && k == value.Regtype {
				return trueVal, nil
			}
			return null, nil
		}
		return value.NewBool(shown), nil
	}
}

// definitionFunc returns a function that fetches the definition of an object from the catalog. Its
// first argument is the object's OID. A following integer selects a column, and a boolean requests
// pretty-printing.
func definitionFunc(function string) fn.FN {
	return func(c *Ctx, args []value.Value) (value.Value, error) {
		if c.Catalog == nil {
			return null, fn.ErrNoSession(function + "()")
		}
		oid, column, pretty, of := uint32(args[0].Int()), 0, false, "" // of: the catalog name, if one is given
		if args[0].Kind() == value.Text {
			var err error
			if oid, err = c.Catalog.RegOID(value.Regclass, args[0].Str()); err != nil {
				return null, err
			}
		}
		for _, a := range args[1:] {
			switch a.Kind() {
			case value.Int4:
				column = int(a.Int())
			case value.Bool:
				pretty = a.Bool()
			case value.Name:
				of = ":" + a.Str()
			}
		}
		if s, ok := functionText(function, oid); ok {
			return value.NewText(s), nil
		}
		s, ok := c.Catalog.Definition(function+of, oid, column, pretty)
		if !ok {
			return null, nil
		}
		return value.NewText(s), nil
	}
}

// functionText implements the pg_get_function_* functions for built-in functions.
func functionText(function string, oid uint32) (string, bool) {
	f := Lookup(FuncID(oid))
	if f == nil {
		return "", false
	}
	switch function {
	case "pg_get_function_arguments", "pg_get_function_identity_arguments":
		return FormatArgs(f), true
	case "pg_get_function_result":
		s := value.FormatType(f.Ret)
		if f.RetSet {
			s = "SETOF " + s
		}
		return s, true
	}
	return "", false
}

// FormatArgs renders the declared arguments of a function.
func FormatArgs(f *Overload) string {
	s := ""
	for i, t := range f.Args {
		if i > 0 {
			s += ", "
		}
		if i == f.Direct && i > 0 {
			s = s[:len(s)-2] + " ORDER BY "
		}
		if f.Variadic && i == len(f.Args)-1 {
			s += "VARIADIC "
		}
		if i < len(f.ArgNames) && f.ArgNames[i] != "" {
			s += f.ArgNames[i] + " "
		}
		s += value.FormatType(t)
		if d := i - (len(f.Args) - len(f.Defaults)); d >= 0 {
			s += " DEFAULT " + f.Defaults[d]
		}
	}
	return s
}

// prettyFollows separates the plain and the pretty text in a pg_node_tree.
const prettyFollows = "\x1f"

// NodeTree builds a pg_node_tree from the plain and the pretty text that pg_get_expr should return.
// The value stores the texts themselves, and the pretty text only if it differs.
func NodeTree(text, pretty string) value.Value {
	if text != pretty {
		text += prettyFollows + pretty
	}
	return value.NewString(value.PgNodeTree, text)
}

// getExpr implements pg_get_expr.
func getExpr(_ *Ctx, args []value.Value) (value.Value, error) {
	text, pretty, found := strings.Cut(args[0].Str(), prettyFollows)
	if found && len(args) > 2 && args[2].Bool() {
		text = pretty
	}
	return value.NewText(text), nil
}

// Sizes is implemented by a Session that supports pg_relation_size and related functions. The
// object is given by OID or name.
type Sizes interface {
	Size(ctx context.Context, function string, object value.Value) (bytes int64, exists bool, err error)
}

func relationSize(function string) fn.FN {
	return func(c *Ctx, args []value.Value) (value.Value, error) {
		sizes, ok := c.Session.(Sizes)
		if !ok {
			return null, fn.ErrNoSession(function + "()")
		}
		if len(args) > 1 && args[1].Str() != "main" {
			switch args[1].Str() {
			case "fsm", "vm", "init":
				return value.NewInt(value.Int8, 0), nil
			}
			return null, dberr.New(dberr.InvalidParameterValue, "invalid fork name").
				WithHint("Valid fork names are \"main\", \"fsm\", \"vm\", and \"init\".")
		}
		n, ok, err := sizes.Size(c.Context, function, args[0])
		if !ok {
			return null, err
		}
		return value.NewInt(value.Int8, n), nil
	}
}

// toReg returns a function that looks up an object by name and yields NULL if it does not exist.
func toReg(k value.Kind) fn.F1 {
	return func(c *Ctx, name value.Value) (value.Value, error) {
		v, err := value.Parse(value.Of(k), name.Str(), c.TextEnv())
		if err != nil {
			switch dberr.CodeOf(err) {
			case dberr.UndefinedTable, dberr.UndefinedObject, dberr.UndefinedFunction, dberr.InvalidSchemaName,
				dberr.AmbiguousFunction, dberr.FeatureNotSupported:
				return null, nil
			}
			return null, err
		}
		return v, nil
	}
}

func indexColumnProperty(_ *Ctx, _, _, prop value.Value) (value.Value, error) {
	switch prop.Str() {
	case "asc", "nulls_last", "orderable", "returnable", "search_array", "search_nulls":
		return trueVal, nil
	case "desc", "nulls_first", "distance_orderable":
		return falseVal, nil
	}
	return null, nil
}

func accessMethodProperty(_ *Ctx, _, prop value.Value) (value.Value, error) {
	switch prop.Str() {
	case "can_order", "can_unique", "can_multi_col", "can_include":
		return trueVal, nil
	case "can_exclude":
		return falseVal, nil
	}
	return null, nil
}

func indexProperty(_ *Ctx, _, prop value.Value) (value.Value, error) {
	switch prop.Str() {
	case "clusterable", "bitmap_scan":
		return falseVal, nil
	case "index_scan", "backward_scan":
		return trueVal, nil
	}
	return null, nil
}

// vectorTypeNames implements oidvectortypes, which formats type names like a function's argument
// list.
func vectorTypeNames(c *Ctx, v value.Value) (value.Value, error) {
	var names []string
	for _, oid := range value.IntVector(v) {
		s, err := formatType(c, value.NewInt(value.OID, oid), null)
		if err != nil {
			return null, err
		}
		names = append(names, s.Str())
	}
	return value.NewText(strings.Join(names, ", ")), nil
}

// optionsToTable implements pg_options_to_table, which splits name=value pairs.
func optionsToTable(_ *Ctx, args []value.Value) (Rows, error) {
	return &optionRows{value.ArrayElems(args[0], nil)}, nil
}

type optionRows struct{ options []value.Value }

func (r *optionRows) Next(_ *Ctx, dst []value.Value) (bool, error) {
	if len(r.options) == 0 {
		return false, nil
	}
	name, val, found := strings.Cut(r.options[0].Str(), "=")
	r.options = r.options[1:]
	dst[0], dst[1] = value.NewText(name), null
	if found {
		dst[1] = value.NewText(val)
	}
	return true, nil
}

// relationFile implements pg_relation_filenode. It returns the OID, because rows are stored under
// their table's OID.
func relationFile(_ *Ctx, rel value.Value) (value.Value, error) { return rel.As(value.OID), nil }
