package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// SetFunc starts a compiled set-returning call for one input row.
type SetFunc func(c *Ctx, b *value.Batch, row int) (Rows, error)

// CompileSet compiles a call of a function with RetSet. A strict function
// yields no rows for a NULL argument.
func CompileSet(call *Call) (SetFunc, error) {
	f := Lookup(call.Func)
	if f == nil {
		return nil, dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", call.Func)
	}
	if call.Invoke != nil {
		return compileInvokeRows(call)
	}
	impl := f.impl
	if t, ok := impl.(fn.Typed); ok {
		types := make([]value.Type, len(call.Args))
		for i, a := range call.Args {
			types[i] = a.Type()
		}
		impl = t(types, call.Typ)
	}
	start, ok := impl.(fn.Set)
	if !ok {
		return nil, dberr.New(dberr.FeatureNotSupported, "function %s does not return a set", f.Name).At(call.Pos)
	}
	args, err := CompileAll(call.Args)
	if err != nil {
		return nil, err
	}
	return func(c *Ctx, b *value.Batch, row int) (Rows, error) {
		vals := make([]value.Value, len(args))
		for i, a := range args {
			v, err := a(c, b, row)
			if err != nil {
				return nil, err
			}
			if v.IsNull() && f.Strict {
				return &fn.Values{}, nil
			}
			vals[i] = v
		}
		return start(c, vals)
	}, nil
}

// SetColumns returns the columns that the call yields; a single one is named
// after the function.
func SetColumns(call *Call) []SetColumn {
	f := Lookup(call.Func)
	if f == nil {
		return nil
	}
	if call.Invoke != nil {
		return call.Invoke.setColumns()
	}
	if len(f.Columns) > 0 {
		cols := append([]SetColumn(nil), f.Columns...)
		for i := range cols {
			if cols[i].Type.Kind != value.AnyElement || len(call.Args) == 0 {
				continue
			}
			if e, ok := elementOf(call.Args[0].Type()); ok {
				cols[i].Type = e
			}
		}
		return cols
	}
	if f.AnyRecord() {
		if row, ok := call.Args[len(call.Args)-1].(*Const); ok {
			return fn.DefinedColumns(row.Value)
		}
	}
	return []SetColumn{{Name: f.Name, Type: call.Typ}}
}

// AnyRecord reports whether the function returns records whose columns each
// statement defines for itself.
func (f *Overload) AnyRecord() bool { return f.Ret.Kind == value.Record && f.Columns == nil }
