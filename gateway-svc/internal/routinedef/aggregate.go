package routinedef

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// AggregateBinder also resolves the functions and the initial state of an aggregate.
type AggregateBinder interface {
	Binder
	// ResolveStep finds the function of that name which accepts arguments of the given types.
	ResolveStep(name *ast.TypeName, args []catalog.DeclaredType) (Step, error)
	// CheckLiteral returns an error unless text is a value of type t.
	CheckLiteral(text string, t value.Type) error
	// Warn sends a warning to the client.
	Warn(format string, args ...any)
}

// Step is a function that an aggregate calls.
type Step struct {
	ID     catalog.ID
	Result catalog.DeclaredType
	Strict bool
}

// tuningOptions lists the options of CREATE AGGREGATE that only let PostgreSQL compute the same result
// faster. They are accepted and not stored.
var tuningOptions = []string{
	"sspace", "serialfunc", "deserialfunc", "msfunc", "minvfunc", "mstype", "msspace", "mfinalfunc", "mfinalfunc_extra",
	"mfinalfunc_modify", "minitcond", "sortop", "finalfunc_modify",
}

// aggregateOptions holds the options of CREATE AGGREGATE by name.
type aggregateOptions map[string]*ast.AggregateOption

// name returns the value of an option that names a type or a function, which may be quoted as a string.
func (o aggregateOptions) name(option string) *ast.TypeName {
	if given := o[option]; given.Type == nil {
		return &ast.TypeName{At: given.At, Name: given.Text}
	}
	return o[option].Type
}

// text returns the value of an option as text.
func (o aggregateOptions) text(option string) string { return o.name(option).Name }

// DefineAggregate returns the routine that a CREATE AGGREGATE describes. The caller adds the schema and
// the owner.
func DefineAggregate(b AggregateBinder, q *ast.CreateAggregate) (_ *catalog.Routine, err error) {
	options := aggregateOptions{}
	for i := range q.Options {
		switch o := &q.Options[i]; o.Name {
		case "sfunc1", "stype1", "initcond1":
			options[strings.TrimSuffix(o.Name, "1")] = o
		case "sfunc", "stype", "initcond", "finalfunc", "finalfunc_extra", "combinefunc", "basetype", "parallel", "hypothetical":
			options[o.Name] = o
		default:
			if !slices.Contains(tuningOptions, o.Name) {
				b.Warn("aggregate attribute \"%s\" not recognized", o.Name)
			}
		}
	}
	params := q.Params
	switch {
	case q.Ordered || options["hypothetical"] != nil:
		return nil, dberr.New(dberr.FeatureNotSupported, "user-defined ordered-set aggregates are not supported")
	case options["stype"] == nil:
		return nil, invalidDefinition("aggregate stype must be specified")
	case options["sfunc"] == nil:
		return nil, invalidDefinition("aggregate sfunc must be specified")
	case q.OldStyle && options["basetype"] == nil:
		return nil, invalidDefinition("aggregate input type must be specified")
	case !q.OldStyle && options["basetype"] != nil:
		return nil, invalidDefinition("basetype is redundant with aggregate input type specification")
	case q.OldStyle && !strings.EqualFold(options.text("basetype"), "any"):
		params = []ast.RoutineParam{{Type: options.name("basetype")}}
	}
	r := &catalog.Routine{Name: q.Name.Name, Kind: catalog.Aggregate, Volatility: catalog.Immutable, Parallel: "u", Cost: 1}
	if options["parallel"] != nil {
		if r.Parallel, err = parallelMode(options.text("parallel"), dberr.SyntaxError); err != nil {
			return nil, err
		}
	}
	if err := DefineParams(b, r, params); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(r.Params, func(p catalog.Param) bool { return p.Mode == catalog.Variadic && p.Type.Kind == value.Any }) {
		return nil, dberr.New(dberr.FeatureNotSupported, "aggregates with VARIADIC \"any\" are not supported")
	}
	if err := defineState(b, r, options); err != nil {
		return nil, err
	}
	return r, defineSteps(b, r, options)
}

// defineState sets the type and the initial value of an aggregate's state.
func defineState(b AggregateBinder, r *catalog.Routine, options aggregateOptions) error {
	state, err := b.ResolveType(options.name("stype"))
	switch {
	case err != nil:
		return err
	case state.Type.Kind == value.Internal:
		return dberr.New(dberr.FeatureNotSupported, "aggregates with a state of type internal are not supported")
	case isPseudo(state.Type):
		return invalidDefinition("aggregate transition data type cannot be %s", state)
	}
	r.Aggregate = &catalog.AggregateSteps{State: state}
	if options["initcond"] != nil {
		r.Aggregate.Initial = new(options.text("initcond"))
		if !expr.IsPolymorphic(state.Type) {
			return b.CheckLiteral(*r.Aggregate.Initial, state.Type)
		}
	}
	return checkDetermined(r, state.Type, "cannot determine transition data type")
}

// defineSteps sets the functions and the result type of an aggregate.
func defineSteps(b AggregateBinder, r *catalog.Routine, options aggregateOptions) error {
	steps := r.Aggregate
	args := []catalog.DeclaredType{steps.State}
	for _, p := range r.Params {
		args = append(args, p.DeclaredType)
	}
	transition, err := b.ResolveStep(options.name("sfunc"), args)
	switch {
	case err != nil:
		return err
	case transition.Result.OID() != steps.State.OID():
		return dberr.New(dberr.DatatypeMismatch, "return type of transition function %s is not %s", options.text("sfunc"), steps.State)
	case transition.Strict && steps.Initial == nil && (len(args) == 1 || args[1].Type.Bare() != steps.State.Type.Bare()):
		return invalidDefinition("must not omit initial value when transition function is strict and transition type is not compatible with input type")
	}
	steps.Transition, r.Result = transition.ID, steps.State
	if options["combinefunc"] != nil {
		combine, err := b.ResolveStep(options.name("combinefunc"), []catalog.DeclaredType{steps.State, steps.State})
		if err != nil {
			return err
		}
		steps.Combine = combine.ID
	}
	if options["finalfunc"] == nil {
		return nil
	}
	extra := options["finalfunc_extra"] != nil && !slices.Contains([]string{"false", "off", "0"}, options.text("finalfunc_extra"))
	if steps.FinalExtra = extra; !extra {
		args = args[:1]
	}
	final, err := b.ResolveStep(options.name("finalfunc"), args)
	switch {
	case err != nil:
		return err
	case extra && final.Strict:
		return invalidDefinition("final function with extra arguments must not be declared STRICT")
	}
	steps.Final, r.Result = final.ID, final.Result
	return checkDetermined(r, r.Result.Type, "cannot determine result data type")
}

// FindStep returns the function among candidates that an aggregate can call with arguments of the given
// types, which may be polymorphic. The aggregate does not convert them.
func FindStep(candidates []*catalog.Routine, name string, args []catalog.DeclaredType) (Step, error) {
	var actual []value.Type
	var names []string
	for _, t := range args {
		actual, names = append(actual, t.Type.Bare()), append(names, t.String())
	}
	signature := name + "(" + strings.Join(names, ", ") + ")"
	var found *catalog.Routine
	var result catalog.DeclaredType
	for _, r := range candidates {
		t, exact, ok := acceptsUnconverted(r, actual)
		if ok && (found == nil || exact) {
			if found, result = r, t; exact {
				break
			}
		}
	}
	switch {
	case found == nil:
		return Step{}, dberr.New(dberr.UndefinedFunction, "function %s does not exist", signature)
	case found.ReturnsSet:
		return Step{}, dberr.New(dberr.DatatypeMismatch, "function %s returns a set", signature)
	}
	return Step{ID: found.ID, Result: result, Strict: found.Strict}, nil
}

// acceptsUnconverted reports whether r is a function that accepts values of the given types as they are,
// and whether it is declared with exactly these types. It also returns the type of the result.
func acceptsUnconverted(r *catalog.Routine, actual []value.Type) (result catalog.DeclaredType, exact, ok bool) {
	var declared []value.Type
	for _, p := range r.Inputs() {
		declared = append(declared, p.Type.Bare())
	}
	if r.Kind != catalog.Function || len(declared) != len(actual) {
		return result, false, false
	}
	if result = r.Result; slices.Equal(declared, actual) {
		return result, true, true
	}
	types, err := expr.Unify(declared, actual)
	for i := 0; i < len(declared) && err == nil; i++ {
		var t value.Type
		if t, err = types.Resolve(declared[i]); t != actual[i] && t.Kind != value.Any && !(t.Kind == value.Text && actual[i].Kind == value.Varchar) {
			return result, false, false
		}
	}
	if err == nil {
		result.Type, err = types.Resolve(result.Type)
	}
	return result, false, err == nil
}
