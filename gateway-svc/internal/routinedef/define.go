package routinedef

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Binder resolves the parts of a definition that depend on the catalog and the session.
type Binder interface {
	// ResolveType resolves a type in a signature. It ignores SETOF.
	ResolveType(*ast.TypeName) (catalog.DeclaredType, error)
	// BindDefault binds the default of a parameter.
	BindDefault(ast.Expr, catalog.DeclaredType) (*catalog.Expr, error)
	// ResolveSetting returns the name and the value that a SET clause stores.
	ResolveSetting(*ast.SetVar) (catalog.Setting, error)
	// PositionOf converts a byte offset in the statement to the position of an error.
	PositionOf(offset int) int
}

var modes = [...]catalog.ParamMode{
	ast.NoMode: catalog.In, ast.InMode: catalog.In, ast.OutMode: catalog.Out, ast.InOutMode: catalog.InOut,
	ast.VariadicMode: catalog.Variadic, ast.TableMode: catalog.TableColumn,
}

func invalidDefinition(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidFunctionDefinition, format, args...)
}

// Define returns the routine that a CREATE FUNCTION or CREATE PROCEDURE describes. The caller adds
// the schema, the owner, and a body that is not a string.
func Define(b Binder, q *ast.CreateRoutine) (*catalog.Routine, error) {
	r := &catalog.Routine{Name: q.Name.Name, Kind: catalog.Function, Volatility: catalog.Volatile, Parallel: "u", Cost: defaultCost}
	if q.Procedure {
		r.Kind = catalog.Procedure
	}
	if err := checkOptions(b, r, q.Options); err != nil {
		return nil, err
	}
	if err := defineBody(r, q); err != nil {
		return nil, err
	}
	if err := DefineParams(b, r, q.Params); err != nil {
		return nil, err
	}
	if err := defineResult(b, r, q); err != nil {
		return nil, err
	}
	if err := Alter(b, r, q.Options); err != nil {
		return nil, err
	}
	return r, checkPseudoTypes(r, q.Atomic || q.Return != nil)
}

// defineBody sets the language, and the body if it is a string.
func defineBody(r *catalog.Routine, q *ast.CreateRoutine) error {
	standard, language, source := q.Atomic || q.Return != nil, findOption(q.Options, "language"), findOption(q.Options, "as")
	switch r.Language = catalog.SQL; {
	case language == nil && !standard:
		return invalidDefinition("no language specified")
	case language == nil:
	case language.Text == "c" || language.Text == "internal":
		return dberr.New(dberr.FeatureNotSupported, "functions in language %s are not supported", language.Text).
			WithHint("The available languages are sql and plpgsql.")
	case language.Text != string(catalog.SQL) && language.Text != string(catalog.PLpgSQL):
		return dberr.New(dberr.UndefinedObject, "language \"%s\" does not exist", language.Text).
			WithHint("The available languages are sql and plpgsql.")
	default:
		r.Language = catalog.Language(language.Text)
	}
	switch {
	case source == nil && !standard:
		return invalidDefinition("no function body specified")
	case source != nil && standard:
		return invalidDefinition("duplicate function body specified")
	case standard && r.Language != catalog.SQL:
		return invalidDefinition("inline SQL function body only valid for language SQL")
	case source != nil && source.On:
		return invalidDefinition("only one AS item needed for language \"%s\"", r.Language)
	case source != nil:
		r.Source = source.Text
	}
	r.Returns = q.Return != nil
	return nil
}

// DefineParams sets the parameters of r.
func DefineParams(b Binder, r *catalog.Routine, params []ast.RoutineParam) (err error) {
	if len(params) > catalog.MaxOutputs+catalog.MaxInputs {
		return errTooManyParams()
	}
	for i := range params {
		given := &params[i]
		p := catalog.Param{Name: given.Name, Mode: modes[given.Mode]}
		if p.DeclaredType, err = b.ResolveType(given.Type); err != nil {
			return err
		}
		if given.Type.SetOf {
			return invalidDefinition("%ss cannot accept set arguments", r.Kind)
		}
		if err := checkParam(r, &p, given.Default != nil); err != nil {
			return err
		}
		if given.Default != nil {
			if p.Default, err = b.BindDefault(given.Default, p.DeclaredType); err != nil {
				return err
			}
		}
		r.Params = append(r.Params, p)
	}
	if len(r.Inputs()) > catalog.MaxInputs || len(r.Outputs()) > catalog.MaxOutputs {
		return errTooManyParams()
	}
	return nil
}

func errTooManyParams() error {
	return dberr.New(dberr.TooManyArguments, "functions cannot have more than %d arguments", catalog.MaxInputs)
}

// checkParam checks that p may follow the parameters that r has so far.
func checkParam(r *catalog.Routine, p *catalog.Param, hasDefault bool) error {
	afterVariadic := slices.ContainsFunc(r.Params, func(o catalog.Param) bool { return o.Mode == catalog.Variadic })
	afterDefault := slices.ContainsFunc(r.Params, func(o catalog.Param) bool { return o.Default != nil })
	// An input and an output can share a name, unless one of them is both.
	duplicate := p.Name != "" && slices.ContainsFunc(r.Params, func(o catalog.Param) bool {
		return o.Name == p.Name && (o.Mode.IsInput() && p.Mode.IsInput() || o.Mode.IsOutput() && p.Mode.IsOutput())
	})
	array := slices.Contains([]value.Kind{value.Array, value.AnyArray, value.AnyCompatibleArray, value.Any}, p.Type.Kind)
	switch procedure := r.Kind == catalog.Procedure; {
	case afterVariadic && p.Mode.IsInput():
		return invalidDefinition("VARIADIC parameter must be the last input parameter")
	case afterVariadic && procedure:
		return invalidDefinition("VARIADIC parameter must be the last parameter")
	case p.Mode == catalog.Variadic && !array:
		return invalidDefinition("VARIADIC parameter must be an array")
	case duplicate:
		return invalidDefinition("parameter name \"%s\" used more than once", p.Name)
	case hasDefault && !p.Mode.IsInput():
		return invalidDefinition("only input parameters can have default values")
	case afterDefault && !hasDefault && p.Mode.IsInput():
		return invalidDefinition("input parameters after one with a default value must also have defaults")
	case afterDefault && !hasDefault && procedure:
		return invalidDefinition("procedure OUT parameters cannot appear after one with a default value")
	}
	return nil
}

// defineResult sets the result type, which the output parameters determine if there are any.
func defineResult(b Binder, r *catalog.Routine, q *ast.CreateRoutine) (err error) {
	outputs := r.Outputs()
	implied := catalog.DeclaredType{Type: value.Of(value.Record)}
	if len(outputs) == 1 && !q.Procedure {
		implied = outputs[0].DeclaredType
	}
	switch {
	case q.Result != nil:
		if r.Result, err = b.ResolveType(q.Result); err != nil {
			return err
		}
		if r.ReturnsSet = q.Result.SetOf; len(outputs) > 0 && r.Result.OID() != implied.OID() {
			return invalidDefinition("function result type must be %s because of OUT parameters", implied)
		}
	case len(outputs) > 0:
		r.Result, r.ReturnsSet = implied, outputs[0].Mode == catalog.TableColumn
	case q.Procedure:
		r.Result.Type = value.Of(value.Void)
	default:
		return invalidDefinition("function result type must be specified")
	}
	if r.ReturnsSet {
		r.Rows = defaultRows
	}
	return nil
}

// checkPseudoTypes checks that the language can handle the pseudo-types in the signature.
func checkPseudoTypes(r *catalog.Routine, standard bool) error {
	for _, p := range append(r.Outputs(), catalog.Param{DeclaredType: r.Result}) {
		if err := checkDetermined(r, p.Type, "cannot determine result data type"); err != nil {
			return err
		}
	}
	language := "SQL"
	refuse := invalidDefinition
	if r.Language == catalog.PLpgSQL {
		language = "PL/pgSQL"
		refuse = func(format string, args ...any) *dberr.Error {
			return dberr.New(dberr.FeatureNotSupported, format, args...)
		}
	}
	switch result := r.Result.Type; {
	case result.Kind == value.Trigger && r.Language == catalog.PLpgSQL:
		if len(r.Params) > 0 {
			return invalidDefinition("trigger functions cannot have declared arguments").
				WithHint("The arguments of the trigger can be accessed through TG_NARGS and TG_ARGV instead.")
		}
	case isPseudo(result) && result.Kind != value.Record && result.Kind != value.Void:
		return refuse("%s functions cannot return type %s", language, r.Result)
	}
	for _, p := range r.Params {
		switch {
		case standard && expr.IsPolymorphic(p.Type):
			return invalidDefinition("SQL function with unquoted function body cannot have polymorphic arguments")
		case !isPseudo(p.Type), p.Type.Kind == value.Record && (r.Language == catalog.PLpgSQL || !p.Mode.IsInput()):
		case r.Language == catalog.PLpgSQL:
			return refuse("PL/pgSQL functions cannot accept type %s", p.DeclaredType)
		default:
			return refuse("SQL functions cannot have arguments of type %s", p.DeclaredType)
		}
	}
	return nil
}

// isPseudo reports whether t is a pseudo-type that is not polymorphic.
func isPseudo(t value.Type) bool {
	return (t.Category() == 'P' || t.Kind == value.Unknown) && !expr.IsPolymorphic(t)
}

// checkDetermined returns an error with the given message if t is polymorphic and no input of r
// determines it.
func checkDetermined(r *catalog.Routine, t value.Type, message string) error {
	compatible := func(t value.Type) bool {
		return t.Kind == value.AnyCompatible || t.Kind == value.AnyCompatibleArray || t.Kind == value.AnyCompatibleNonArray
	}
	determines := func(p catalog.Param) bool { return expr.IsPolymorphic(p.Type) && compatible(p.Type) == compatible(t) }
	if !expr.IsPolymorphic(t) || slices.ContainsFunc(r.Inputs(), determines) {
		return nil
	}
	family := "anyelement, anyarray, anynonarray, anyenum, anyrange, or anymultirange"
	if compatible(t) {
		family = "anycompatible, anycompatiblearray, anycompatiblenonarray, anycompatiblerange, or anycompatiblemultirange"
	}
	return invalidDefinition("%s", message).WithDetail("A result of type %s requires at least one input of type %s.", value.FormatType(t), family)
}

// CheckReplacement returns an error unless CREATE OR REPLACE may replace old with r. Callers depend on
// the result, on the names of parameters and on their defaults.
func CheckReplacement(old, r *catalog.Routine, signature string) error {
	if old.Kind != r.Kind {
		return dberr.New(dberr.WrongObjectType, "cannot change routine kind").WithDetail("\"%s\" is %s.", old.Name, map[catalog.RoutineKind]string{
			catalog.Function: "a function", catalog.Procedure: "a procedure", catalog.Aggregate: "an aggregate function",
		}[old.Kind])
	}
	refuse := func(format string, args ...any) *dberr.Error {
		return invalidDefinition(format, args...).WithHint("Use DROP %s %s first.", keyword(old.Kind), signature)
	}
	if old.Result.OID() != r.Result.OID() || old.ReturnsSet != r.ReturnsSet {
		if r.Kind == catalog.Procedure {
			return refuse("cannot change whether a procedure has output parameters")
		}
		return refuse("cannot change return type of existing function")
	}
	sameColumn := func(a, b catalog.Param) bool { return a.Name == b.Name && a.OID() == b.OID() }
	if r.Result.Type == value.Of(value.Record) && !slices.EqualFunc(old.Outputs(), r.Outputs(), sameColumn) {
		return refuse("cannot change return type of existing function").WithDetail("Row type defined by OUT parameters is different.")
	}
	inputs := r.Inputs()
	for i, was := range old.Inputs() {
		switch is := inputs[i]; {
		case was.Name != "" && was.Name != is.Name:
			return refuse("cannot change name of input parameter \"%s\"", was.Name)
		case was.Default != nil && is.Default == nil:
			return refuse("cannot remove parameter defaults from existing function")
		case was.Default != nil && typeOfDefault(was.Default) != typeOfDefault(is.Default):
			return refuse("cannot change data type of existing parameter default value")
		}
	}
	return nil
}

func typeOfDefault(stored *catalog.Expr) value.Type {
	e, _, err := expr.Decode(stored.Bound)
	if err != nil {
		return value.Type{}
	}
	return e.Type().Bare()
}
