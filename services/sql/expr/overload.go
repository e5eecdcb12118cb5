package expr

import (
	"cmp"
	"slices"
	"sync"

	"nodedb.internal/services/sql/expr/bits"
	"nodedb.internal/services/sql/expr/enum"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

// Volatility is a function's volatility category, as in pg_proc.provolatile.
type Volatility byte

const (
	Immutable Volatility = 'i' // depends on its arguments only
	Stable    Volatility = 's' // constant within a statement: now(), settings
	Volatile  Volatility = 'v' // may change on every call: random(), nextval
)

// The kinds of an Overload, pg_proc.prokind.
const (
	KindFunction  byte = 'f'
	KindAggregate byte = 'a'
	KindWindow    byte = 'w'
)

// Overload is one function, aggregate or operator implementation.
type Overload struct {
	ID         FuncID
	Name       string
	Args       []value.Type // if Variadic, the last is an array type or Any
	ArgNames   []string     // one per argument, or nil if they are unnamed
	Defaults   []string     // text form of the defaults of the last len(Defaults) arguments
	Variadic   bool
	Ret        value.Type
	Columns    []SetColumn // for a set-returning function with several columns
	Strict     bool        // a NULL argument yields NULL without a call
	Volatility Volatility
	// Once is set if calling the function twice would be harmful and no idempotency key can detect
	// the first call.
	Once   bool
	Kind   byte
	RetSet bool
	Direct int // arguments before WITHIN GROUP of an ordered-set aggregate, else -1
	// Defined is set if the overload stands for a user-defined function in the resolution of a call.
	Defined *Defined

	impl any // one of the function signatures in package fn
}

// Operator is a row of pg_operator. Left is zero for a prefix operator.
type Operator struct {
	ID          uint32
	Name        string
	Left, Right value.Type
	Result      value.Type
	Func        FuncID
	Commutator  uint32
	Negator     uint32
}

// registry indexes the built-in functions and operators. It is built on first use and is immutable
// afterwards.
type registry struct {
	funcs     []*Overload
	byID      map[FuncID]*Overload
	byName    map[string][]*Overload
	ops       []*Operator
	opByID    map[uint32]*Operator
	opByName  map[string][]*Operator
	opByFunc  map[FuncID]*Operator
	compareOf map[FuncID]CompareOp
}

func catalogue() *registry {
	registryOnce.Do(func() { theRegistry = buildRegistry() })
	return theRegistry
}

var (
	registryOnce sync.Once
	theRegistry  *registry
)

// Lookup returns the overload with that ID, nil if there is none.
func Lookup(id FuncID) *Overload { return catalogue().byID[id] }

// Functions returns every function and aggregate, by ID, for pg_proc. The slice
// is shared.
func Functions() []*Overload { return catalogue().funcs }

// Operators returns every operator, by ID, for pg_operator. The slice is shared.
func Operators() []*Operator { return catalogue().ops }

// OperatorOf returns an operator that calls the function, nil if there is none.
func OperatorOf(id FuncID) *Operator { return catalogue().opByFunc[id] }

// Known reports whether there is any function of that name.
func Known(name string) bool { return len(catalogue().byName[name]) > 0 }

// IsAggregate reports whether name is that of an aggregate.
func IsAggregate(name string) bool { return hasKind(name, KindAggregate) }

// IsWindow reports whether name is that of a window function.
func IsWindow(name string) bool { return hasKind(name, KindWindow) }

func hasKind(name string, kind byte) bool {
	return slices.ContainsFunc(catalogue().byName[name], func(f *Overload) bool { return f.Kind == kind })
}

// Comparison returns the btree comparison that the function implements, or NoCompare. The operands
// may have different types.
func Comparison(id FuncID) CompareOp { return catalogue().compareOf[id] }

// Negate returns the function with the opposite result: >= for <.
func Negate(id FuncID) (FuncID, bool) {
	r := catalogue()
	op := r.opByFunc[id]
	if op == nil || r.opByID[op.Negator] == nil {
		return 0, false
	}
	return r.opByID[op.Negator].Func, true
}

// CompareFunc returns the function that compares values of types l and r, or false if PostgreSQL
// has none. For example, CompareFunc(EQ, int4, int8) is int48eq.
func CompareFunc(op CompareOp, l, r value.Type) (FuncID, bool) {
	res, err := ResolveOperator(compareNames[op], l, r)
	if err != nil {
		return 0, false
	}
	return res.Func.ID, true
}

var compareNames = [...]string{NoCompare: "", EQ: "=", NE: "<>", LT: "<", LE: "<=", GT: ">", GE: ">="}

func buildRegistry() *registry {
	r := &registry{
		byID: map[FuncID]*Overload{}, byName: map[string][]*Overload{},
		opByID: map[uint32]*Operator{}, opByName: map[string][]*Operator{}, opByFunc: map[FuncID]*Operator{},
		compareOf: map[FuncID]CompareOp{},
	}
	for _, table := range funcTables() {
		for i := range table {
			f := newOverload(table[i])
			if r.byID[f.ID] != nil {
				panic("expr: function " + f.Name + " has the ID of " + r.byID[f.ID].Name)
			}
			r.funcs = append(r.funcs, f)
			r.byID[f.ID] = f
			r.byName[f.Name] = append(r.byName[f.Name], f)
		}
	}
	for _, d := range slices.Concat(unnamedTable, relevance.Unnamed) {
		r.byID[d.ID] = newOverload(d)
	}
	for _, f := range append(invokePlaceholders(), definedAggregate) {
		r.byID[f.ID] = f
	}
	slices.SortFunc(r.funcs, func(a, b *Overload) int { return cmp.Compare(a.ID, b.ID) })
	for _, d := range slices.Concat(operatorDefs, bits.Operators, vector.Operators, enum.Operators, textsearch.Operators) {
		f := r.byID[d.Func]
		if f == nil {
			continue
		}
		op := &Operator{ID: d.ID, Name: d.Name, Func: d.Func, Result: f.Ret, Commutator: d.Commutator, Negator: d.Negator}
		op.Right = f.Args[len(f.Args)-1]
		if len(f.Args) == 2 {
			op.Left = f.Args[0]
		}
		r.ops = append(r.ops, op)
		r.opByID[op.ID] = op
		r.opByName[op.Name] = append(r.opByName[op.Name], op)
		if r.opByFunc[d.Func] == nil {
			r.opByFunc[d.Func] = op
		}
		if len(f.Args) == 2 && f.Ret.Kind == value.Bool {
			if c := slices.Index(compareNames[1:], op.Name); c >= 0 && isBtree(f) {
				r.compareOf[d.Func] = CompareOp(c + 1)
			}
		}
	}
	slices.SortFunc(r.ops, func(a, b *Operator) int { return cmp.Compare(a.ID, b.ID) })
	return r
}
