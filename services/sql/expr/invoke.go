package expr

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Invoke identifies the user-defined function that a Call calls.
type Invoke struct {
	fn.RoutineCall
	// Name is for EXPLAIN and column names. It is neither compared nor encoded.
	Name string
}

// Traits holds the attributes of a user-defined function on which planning depends.
type Traits struct {
	Volatility     Volatility
	Strict, RetSet bool
}

// A call of a user-defined function is a Call whose Invoke field is set. Its Func is one of twelve
// placeholders, which has the function's Traits. Code that only asks Lookup whether a call is
// volatile, is strict or returns a set therefore needs no special case.
const firstInvokeFunc FuncID = 23800

var invokeVolatilities = []Volatility{Volatile, Stable, Immutable}

func (t Traits) placeholder() FuncID {
	id := firstInvokeFunc + 4*FuncID(slices.Index(invokeVolatilities, t.Volatility))
	if t.Strict {
		id++
	}
	if t.RetSet {
		id += 2
	}
	return id
}

func isInvokeFunc(id FuncID) bool { return id >= firstInvokeFunc && id < firstInvokeFunc+12 }

// invokePlaceholders returns the overloads that stand for user-defined functions.
func invokePlaceholders() (all []*Overload) {
	for _, v := range invokeVolatilities {
		for i := range 4 {
			t := Traits{Volatility: v, Strict: i&1 != 0, RetSet: i&2 != 0}
			all = append(all, &Overload{
				ID: t.placeholder(), Name: "invoke", Args: fn.Types(value.Any), Variadic: true, Ret: value.Of(value.Any),
				Strict: t.Strict, Volatility: v, RetSet: t.RetSet, Kind: KindFunction, Direct: -1,
			})
		}
	}
	return all
}

// NewInvoke returns a call of a user-defined function. args must have the types in target.Args.
func NewInvoke(target *Invoke, t Traits, args []Expr, pos int) *Call {
	return &Call{Func: t.placeholder(), Invoke: target, Args: args, Typ: target.Result, Pos: pos}
}

// InvokeOf returns the user-defined function that e itself calls, or nil if e is any other node.
func InvokeOf(e Expr) *Invoke {
	if c, ok := e.(*Call); ok {
		return c.Invoke
	}
	return nil
}

// Invokes calls visit for every call of a user-defined function in e.
func Invokes(e Expr, visit func(*Call)) {
	Walk(e, func(x Expr) bool {
		if InvokeOf(x) != nil {
			visit(x.(*Call))
		}
		return true
	})
}

// HasInvoke reports whether e calls a user-defined function.
func HasInvoke(e Expr) (found bool) {
	Invokes(e, func(*Call) { found = true })
	return found
}

// SameInvoke reports whether two calls have the same target. Either may be nil.
func SameInvoke(a, b *Invoke) bool {
	return a == b || a != nil && b != nil && a.Routine == b.Routine && a.Expand == b.Expand && slices.Equal(a.Columns, b.Columns)
}

// pushArguments evaluates the arguments of a call onto c.Stack.
func pushArguments(c *Ctx, args []Func, b *value.Batch, row int) error {
	if c.Routines == nil {
		return dberr.New(dberr.FeatureNotSupported, "a user-defined function cannot be called here")
	}
	for _, arg := range args {
		v, err := arg(c, b, row)
		if err != nil {
			return err
		}
		c.Stack = append(c.Stack, v)
	}
	return nil
}

func (k *compiler) compileInvoke(e *Call) (Func, error) {
	args, err := k.compileList(e.Args)
	return func(c *Ctx, b *value.Batch, row int) (v value.Value, err error) {
		base := len(c.Stack)
		if err = pushArguments(c, args, b, row); err == nil {
			v, err = c.Routines.Call(c, &e.Invoke.RoutineCall, slices.Clip(c.Stack[base:]))
		}
		c.Stack = c.Stack[:base]
		return v, err
	}, err
}

func compileInvokeRows(e *Call) (SetFunc, error) {
	args, err := CompileAll(e.Args)
	return func(c *Ctx, b *value.Batch, row int) (rows Rows, err error) {
		base := len(c.Stack)
		if err = pushArguments(c, args, b, row); err == nil {
			rows, err = c.Routines.CallRows(c, &e.Invoke.RoutineCall, slices.Clip(c.Stack[base:]))
		}
		c.Stack = c.Stack[:base]
		return rows, err
	}, err
}

// setColumns returns the columns that the call yields as a set.
func (v *Invoke) setColumns() []SetColumn {
	if v.Expand {
		return v.Columns
	}
	return []SetColumn{{Name: v.Name, Type: v.Result}}
}

// writeInvoke writes what follows the arguments in the encoding of a call of a user-defined function.
func (w *writer) writeInvoke(target *Invoke) {
	w.writeUint(uint64(target.Routine))
	w.writeFlags(target.Expand)
	for _, t := range target.Args {
		w.writeType(t)
	}
	w.writeUint(uint64(len(target.Columns)))
	for _, c := range target.Columns {
		w.writeUint(uint64(len(c.Name)))
		w.b = append(w.b, c.Name...)
		w.writeType(c.Type)
	}
}

func (r *reader) readInvoke(c *Call) *Invoke {
	target := &Invoke{}
	target.Routine, target.Expand, target.Result = uint32(r.readIndex()), r.hasFlag(r.Byte(), 0), c.Typ
	for range c.Args {
		target.Args = append(target.Args, r.readType())
	}
	for range r.Count(1) {
		if target.Columns = append(target.Columns, SetColumn{Name: string(r.Bytes()), Type: r.readType()}); r.Err() != nil {
			break
		}
	}
	return target
}
