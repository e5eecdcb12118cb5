package expr

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Resolution is the overload that a call resolves to, and the types that its arguments must be cast
// to.
type Resolution struct {
	Func *Overload
	// ArgTypes has the target type of every argument given, in the order given;
	// polymorphic types are replaced by actual ones.
	ArgTypes []value.Type
	Ret      value.Type
	// PackFrom is the first argument that goes into the variadic array; -1 if
	// nothing is packed.
	PackFrom int
	// Order maps each parameter to the index of its argument, or to -1 if the default applies. It is
	// nil if all arguments are given in order.
	Order []int
	// CastTo is the target type if the call is a cast in function notation, such as text(x). Func is
	// nil in that case.
	CastTo value.Type
	// Spread is set for a call f(..., VARIADIC array) of a VARIADIC "any" function.
	Spread bool
}

// CallShape describes the parts of a call other than its argument types.
type CallShape struct {
	Names    []string // names of the last arguments: f(1, b => 2)
	Variadic bool     // f(a, VARIADIC b)
	Kind     byte     // restricts the search to this kind; 0 means any
	// Defined lists the user-defined functions that compete with the built-in ones, or replace them if
	// OnlyDefined is set. Domains then has the OID of each argument's domain, or 0.
	Defined     []*Overload
	OnlyDefined bool
	Domains     []uint32
}

// candidate is an overload matched to the argument list of a call. args has one type per given
// argument.
type candidate struct {
	f        *Overload
	args     []value.Type
	packFrom int
	order    []int
	spread   bool
}

// ResolveFunc finds the overload of name for the given argument types, following PostgreSQL's rules
// (manual section 10.3). A literal or parameter whose type is not yet determined has kind Unknown.
func ResolveFunc(name string, args []value.Type, shape CallShape) (Resolution, error) {
	args = stripTypmods(args)
	var cands []candidate
	for _, f := range catalogue().byName[name] {
		if shape.Kind != 0 && f.Kind != shape.Kind || shape.OnlyDefined {
			continue
		}
		if c, ok := f.matchCall(len(args), shape); ok {
			cands = append(cands, c)
		}
	}
	if cands = preferFixed(cands); shape.Defined != nil {
		cands = withDefined(cands, len(args), shape)
	}
	for i := range cands {
		// Defaults can make several user-defined functions fit exactly, which is ambiguous.
		if slices.Equal(cands[i].args, args) {
			if shape.Defined != nil && slices.ContainsFunc(cands[i+1:], func(c candidate) bool { return slices.Equal(c.args, args) }) {
				break
			}
			return cands[i].buildResolution(args)
		}
	}
	if len(args) == 1 && len(shape.Names) == 0 && !shape.Variadic {
		if to, ok := castName(name); ok && castFunction(args[0], to) {
			return Resolution{CastTo: to, ArgTypes: args, Ret: to, PackFrom: -1}, nil
		}
	}
	best, n := selectCandidate(cands, args)
	if n == 0 && Unoffered(name) {
		return Resolution{}, dberr.New(dberr.FeatureNotSupported, "function %s is not supported", name)
	}
	if n == 0 {
		return Resolution{}, dberr.New(dberr.UndefinedFunction, "function %s(%s) does not exist", name, typeList(args, shape)).
			WithHint("No function matches the given name and argument types. You might need to add explicit type casts.")
	}
	if n > 1 {
		return Resolution{}, dberr.New(dberr.AmbiguousFunction, "function %s(%s) is not unique", name, typeList(args, shape)).
			WithHint("Could not choose a best candidate function. You might need to add explicit type casts.")
	}
	return best.buildResolution(args)
}

// ResolveOperator finds the operator for the given operand types (PostgreSQL manual, section 10.2).
// left is zero for a prefix operator.
func ResolveOperator(op string, left, right value.Type) (Resolution, error) {
	if op == "!=" {
		op = "<>"
	}
	args := []value.Type{left.Bare(), right.Bare()}
	exact := slices.Clone(args)
	if left.Kind == value.Null {
		args = args[1:]
		exact = exact[1:]
	} else if isUnknown(args[0]) {
		exact[0] = args[1]
	} else if isUnknown(args[1]) {
		exact[1] = args[0]
	}
	named := catalogue().opByName[op]
	for _, o := range named {
		if f := Lookup(o.Func); slices.Equal(f.Args, exact) && !isUnknown(exact[0]) {
			c := candidate{f: f, args: f.Args, packFrom: -1}
			return c.buildResolution(args)
		}
	}
	var cands []candidate
	for _, o := range named {
		if f := Lookup(o.Func); len(f.Args) == len(args) {
			cands = append(cands, candidate{f: f, args: f.Args, packFrom: -1})
		}
	}
	best, n := selectCandidate(cands, args)
	if n == 1 {
		return best.buildResolution(args)
	}
	text := op + " " + value.FormatType(args[len(args)-1])
	if len(args) == 2 {
		text = value.FormatType(args[0]) + " " + text
	}
	if n > 1 {
		return Resolution{}, dberr.New(dberr.AmbiguousFunction, "operator is not unique: %s", text).
			WithHint("Could not choose a best candidate operator. You might need to add explicit type casts.")
	}
	err := dberr.New(dberr.UndefinedFunction, "operator does not exist: %s", text)
	if len(args) == 1 {
		return Resolution{}, err.WithHint("No operator matches the given name and argument type. You might need to add an explicit type cast.")
	}
	return Resolution{}, err.WithHint("No operator matches the given name and argument types. You might need to add explicit type casts.")
}

// preferFixed drops a variadic candidate if a non-variadic one has the same argument types, so that
// f(a, b) wins over f(a, VARIADIC b).
func preferFixed(cands []candidate) []candidate {
	return slices.DeleteFunc(cands, func(c candidate) bool {
		return c.packFrom >= 0 && slices.ContainsFunc(cands, func(d candidate) bool {
			return d.packFrom < 0 && d.f != nil && slices.Equal(c.args, d.args)
		})
	})
}

func stripTypmods(ts []value.Type) []value.Type {
	out := make([]value.Type, len(ts))
	for i, t := range ts {
		out[i] = t.Bare()
		if t.Kind == value.Null {
			out[i] = value.Of(value.Unknown)
		}
	}
	return out
}

func isUnknown(t value.Type) bool { return t.Kind == value.Unknown || t.Kind == value.Null }

func typeList(ts []value.Type, shape CallShape) string {
	var b strings.Builder
	for i, t := range ts {
		if i > 0 {
			b.WriteString(", ")
		}
		if n := i - (len(ts) - len(shape.Names)); n >= 0 {
			b.WriteString(shape.Names[n])
			b.WriteString(" => ")
		}
		b.WriteString(value.FormatType(t))
	}
	return b.String()
}

// castName returns the type that a function name may stand for.
func castName(name string) (value.Type, bool) {
	k, ok := typeNames[name]
	if !ok || value.Of(k).Category() == 'P' {
		return value.Type{}, false
	}
	return value.Of(k), true
}

// castFunction reports whether f(x) may be treated as a cast. That is allowed if the cast keeps the
// representation, goes through the text form, or parses a literal.
func castFunction(from, to value.Type) bool {
	if isUnknown(from) {
		return true
	}
	p, ok := castPath(from, to)
	return ok && (p.relabel || p.io && from.Kind != value.Record)
}

// matchCall matches f to a call with n arguments.
func (f *Overload) matchCall(n int, shape CallShape) (candidate, bool) {
	c := candidate{f: f, packFrom: -1}
	if len(shape.Names) > 0 {
		return f.matchNamedCall(n, shape)
	}
	last := len(f.Args) - 1
	if f.Variadic && !shape.Variadic && n >= len(f.Args) {
		elem := f.Args[last]
		if elem.Kind != value.Any {
			elem = VariadicElem(elem)
			c.packFrom = last
		}
		c.args = append(c.args, f.Args[:last]...)
		for len(c.args) < n {
			c.args = append(c.args, elem)
		}
		return c, true
	}
	if shape.Variadic && (!f.Variadic || n != len(f.Args)) {
		return c, false
	}
	if n > len(f.Args) || n < len(f.Args)-len(f.Defaults) || f.Variadic && !shape.Variadic {
		return c, false
	}
	c.args = f.Args[:n]
	c.spread = shape.Variadic && f.Args[last].Kind == value.Any
	if n < len(f.Args) {
		for i := range f.Args {
			if i < n {
				c.order = append(c.order, i)
			} else {
				c.order = append(c.order, -1)
			}
		}
	}
	return c, true
}

// VariadicElem returns the type of each argument that a variadic parameter of type t collects.
func VariadicElem(t value.Type) value.Type {
	switch t.Kind {
	case value.AnyArray:
		return value.Of(value.AnyElement)
	case value.AnyCompatibleArray:
		return value.Of(value.AnyCompatible)
	}
	return t.ElemType()
}

// matchNamedCall matches f to a call with named arguments, such as f(1, b => 2).
func (f *Overload) matchNamedCall(n int, shape CallShape) (candidate, bool) {
	c := candidate{f: f, packFrom: -1, args: make([]value.Type, n), order: make([]int, len(f.Args))}
	positional := n - len(shape.Names)
	if n > len(f.Args) || len(f.ArgNames) == 0 || f.Variadic {
		return c, false
	}
	for i := range c.order {
		c.order[i] = -1
		if i < positional {
			c.order[i], c.args[i] = i, f.Args[i]
		}
	}
	for i, name := range shape.Names {
		at := slices.Index(f.ArgNames, name)
		if at < 0 || at >= len(f.Args) || c.order[at] >= 0 {
			return c, false
		}
		c.order[at], c.args[positional+i] = positional+i, f.Args[at]
	}
	for i, from := range c.order {
		if from < 0 && i < len(f.Args)-len(f.Defaults) {
			return c, false
		}
	}
	return c, true
}

// selectCandidate picks the candidate that fits best; the count is 0 if none
// fits and 2 if several do equally well.
func selectCandidate(cands []candidate, args []value.Type) (*candidate, int) {
	var fit []*candidate
	for i := range cands {
		if cands[i].acceptsArgs(args) {
			fit = append(fit, &cands[i])
		}
	}
	if len(fit) > 1 {
		fit = narrowCandidates(fit, args)
	}
	if len(fit) == 0 {
		return nil, 0
	}
	return fit[0], min(len(fit), 2)
}

// acceptsArgs reports whether every argument converts implicitly.
func (c *candidate) acceptsArgs(args []value.Type) bool {
	generic := false
	for i, t := range c.args {
		if isPolymorphic(t) {
			generic = true
		} else if !CanCast(args[i], t, Implicit) {
			return false
		}
	}
	if !generic {
		return true
	}
	_, err := unifyPolymorphic(c.args, args)
	return err == nil
}

// keepBest keeps the candidates for which score is highest.
func keepBest(cands []*candidate, score func(*candidate) int) []*candidate {
	best := -1
	var kept []*candidate
	for _, c := range cands {
		switch s := score(c); {
		case s > best:
			best, kept = s, append(kept[:0:0], c)
		case s == best:
			kept = append(kept, c)
		}
	}
	return kept
}

// narrowCandidates follows PostgreSQL's func_select_candidate.
func narrowCandidates(cands []*candidate, args []value.Type) []*candidate {
	unknown := 0
	for _, t := range args {
		if isUnknown(t) {
			unknown++
		}
	}
	cands = keepBest(cands, func(c *candidate) int {
		n := 0
		for i, t := range args {
			if !isUnknown(t) && c.args[i] == t {
				n++
			}
		}
		return n
	})
	if len(cands) == 1 {
		return cands
	}
	cands = keepBest(cands, func(c *candidate) int {
		n := 0
		for i, t := range args {
			if !isUnknown(t) && (c.args[i] == t || c.args[i].Category() == t.Category() && isPreferred(c.args[i])) {
				n++
			}
		}
		return n
	})
	if len(cands) == 1 || unknown == 0 {
		return cands
	}
	if kept := narrowUnknown(cands, args); len(kept) > 0 {
		cands = kept
	}
	if len(cands) == 1 || unknown == len(args) {
		return cands
	}
	// If all known arguments have the same type, assume that the unknown ones have it too.
	var known value.Type
	for _, t := range args {
		if isUnknown(t) {
			continue
		}
		if known.Kind != value.Null && known != t {
			return cands
		}
		known = t
	}
	same := make([]value.Type, len(args))
	for i := range same {
		same[i] = known
	}
	var kept []*candidate
	for _, c := range cands {
		if c.acceptsArgs(same) {
			kept = append(kept, c)
		}
	}
	if len(kept) == 1 {
		return kept
	}
	return cands
}

// narrowUnknown chooses a type category for each literal of unknown type. It chooses the string
// category if any candidate accepts a string, and otherwise the category on which all candidates
// agree.
func narrowUnknown(cands []*candidate, args []value.Type) []*candidate {
	category, preferred := make([]byte, len(args)), make([]bool, len(args))
	for i, t := range args {
		if !isUnknown(t) {
			continue
		}
		conflict := false
		for _, c := range cands {
			cat, pref := c.args[i].Category(), isPreferred(c.args[i])
			switch {
			case category[i] == 0:
				category[i], preferred[i] = cat, pref
			case cat == category[i]:
				preferred[i] = preferred[i] || pref
			case cat == 'S':
				category[i], preferred[i] = cat, pref
			default:
				conflict = true
			}
		}
		if conflict && category[i] != 'S' {
			return nil
		}
	}
	var kept []*candidate
	for _, c := range cands {
		ok := true
		for i, t := range args {
			if isUnknown(t) && (c.args[i].Category() != category[i] || preferred[i] && !isPreferred(c.args[i])) {
				ok = false
				break
			}
		}
		if ok {
			kept = append(kept, c)
		}
	}
	return kept
}

// isPreferred is pg_type.typispreferred.
func isPreferred(t value.Type) bool {
	switch t.Kind {
	case value.Bool, value.Text, value.OID, value.Float8, value.Timestamptz, value.Interval, value.Varbit, value.Inet:
		return true
	case value.Vector: // A call with only untyped literals means vector, not halfvec.
		return true
	}
	return false
}

func (c *candidate) buildResolution(args []value.Type) (Resolution, error) {
	r := Resolution{Func: c.f, PackFrom: c.packFrom, Order: c.order, Spread: c.spread, Ret: c.f.Ret}
	if c.f.Defined != nil { // Its defaults also determine polymorphic types, so the caller resolves them.
		return r, nil
	}
	b, err := unifyPolymorphic(c.args, args)
	if err != nil {
		return Resolution{}, err
	}
	r.ArgTypes = make([]value.Type, len(args))
	for i, t := range c.args {
		if r.ArgTypes[i], err = b.resolveType(t); err != nil {
			return Resolution{}, err
		}
	}
	r.Ret, err = b.resolveType(c.f.Ret)
	return r, err
}

// Build constructs the Call. It casts the arguments, adds defaults and packs variadic arguments
// into an array. Parameters of type Unknown take the type to which they are cast.
func (r *Resolution) Build(args []Expr, pos int) (Expr, error) {
	if r.Func == nil {
		return Coerce(args[0], r.CastTo, Explicit, pos)
	}
	out := make([]Expr, len(args))
	for i, a := range args {
		to := r.ArgTypes[i]
		if to.Kind == value.Any {
			to = a.Type()
			if isUnknown(to) && r.Func.ID != pgTypeof {
				to = value.Of(value.Text)
			}
		}
		x, err := Coerce(a, to, Implicit, 0)
		if err != nil {
			return nil, err
		}
		out[i] = x
	}
	if r.PackFrom >= 0 {
		elem := r.ArgTypes[r.PackFrom]
		rest := slices.Clone(out[r.PackFrom:])
		out = append(out[:r.PackFrom:r.PackFrom], &ArrayCtor{Elems: rest, Typ: elem.ArrayType()})
	}
	if r.Order != nil {
		given := out
		out = make([]Expr, len(r.Order))
		for i, from := range r.Order {
			if from >= 0 {
				out[i] = given[from]
				continue
			}
			d := r.Func.Defaults[i-(len(r.Func.Args)-len(r.Func.Defaults))]
			if d == NullDefault {
				out[i] = &Const{Typ: r.Func.Args[i]}
				if out[i].Type() == r.Func.Ret { // It may be polymorphic.
					out[i] = &Const{Typ: r.Ret}
				}
				continue
			}
			x, err := Coerce(&Const{Value: value.NewString(value.Unknown, d), Typ: value.Of(value.Unknown)}, r.Func.Args[i], Explicit, pos)
			if err != nil {
				return nil, err
			}
			out[i] = x
		}
	}
	return &Call{Func: r.Func.ID, Args: out, Typ: r.Ret, Pos: pos, Spread: r.Spread}, nil
}
