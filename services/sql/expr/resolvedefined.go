package expr

import (
	"slices"

	"nodedb.internal/services/sql/value"
)

// Defined holds what the resolution of a call must know about a user-defined function besides its
// signature.
type Defined struct {
	// Rank orders functions by their schema's place in the search path. Built-in functions have rank 0.
	Rank int
	// Domains has, for each argument, the OID of its declared domain, or 0.
	Domains []uint32
}

// FunctionsNamed returns the built-in functions and aggregates of a name. The slice is shared.
func FunctionsNamed(name string) []*Overload { return catalogue().byName[name] }

// matchDefinedCall is matchCall for a user-defined function. Its variadic parameter can also have a
// default, and can be passed by name after VARIADIC.
func (f *Overload) matchDefinedCall(n int, shape CallShape) (candidate, bool) {
	if f.Variadic && !shape.Variadic && (len(shape.Names) > 0 || n >= len(f.Args)) {
		return f.matchCall(n, shape)
	}
	fixed := *f
	fixed.Variadic, shape.Variadic = false, false
	c, ok := fixed.matchCall(n, shape)
	c.f = f
	return c, ok
}

// withDefined adds the user-defined functions that match a call to the built-in candidates, and removes
// the candidates that others hide.
func withDefined(builtin []candidate, n int, shape CallShape) []candidate {
	all := builtin
	for _, f := range shape.Defined {
		if c, ok := f.matchDefinedCall(n, shape); ok {
			all = append(all, c)
		}
	}
	// Among candidates with the same argument types, the first difference in precedence decides.
	precedence := func(c candidate) []int {
		rank := 0
		if c.f.Defined != nil {
			rank = c.f.Defined.Rank
		}
		return []int{c.domainMismatches(shape.Domains), rank, min(c.packFrom+1, 1)}
	}
	return slices.DeleteFunc(slices.Clone(all), func(c candidate) bool {
		return slices.ContainsFunc(all, func(d candidate) bool {
			return slices.Equal(c.args, d.args) && slices.Compare(precedence(d), precedence(c)) < 0
		})
	})
}

// domainMismatches measures how badly the declared domains of the parameters fit those of the
// arguments. A parameter of the base type fits better than one of another domain.
func (c *candidate) domainMismatches(given []uint32) (n int) {
	for arg, domain := range given {
		declared := uint32(0)
		if param := arg; c.f.Defined != nil {
			if c.order != nil {
				param = slices.Index(c.order, arg)
			}
			declared = c.f.Defined.Domains[min(param, len(c.f.Args)-1)]
		}
		switch {
		case declared == domain:
		case declared == 0:
			n++
		default:
			n += 2
		}
	}
	return n
}

// IsPolymorphic reports whether t stands for a type that the arguments of each call determine.
func IsPolymorphic(t value.Type) bool { return isPolymorphic(t) }

// Polymorphism holds the actual types of the polymorphic types in one call.
type Polymorphism struct{ binding binding }

// Unify determines the polymorphic types in declared from the types of the arguments.
func Unify(declared, actual []value.Type) (Polymorphism, error) {
	b, err := unifyPolymorphic(declared, stripTypmods(actual))
	return Polymorphism{b}, err
}

// Resolve returns the type for which t stands in this call, or t itself if it is not polymorphic.
func (p Polymorphism) Resolve(t value.Type) (value.Type, error) { return p.binding.resolveType(t) }

// ResolveAs resolves a call of one built-in function, whose argument types must fit.
func ResolveAs(f *Overload, args []value.Type) (Resolution, error) {
	c := candidate{f: f, args: f.Args, packFrom: -1}
	return c.buildResolution(stripTypmods(args))
}
