package routinedef

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// OnPath returns the routines of a name in the schemas of a search path, in the order of the path.
// As in PostgreSQL, it skips the temporary schema, so that a session cannot hide the functions that a
// privileged routine calls.
func OnPath(snap *catalog.Snapshot, path []string, name string) (found []*catalog.Routine) {
	named := snap.RoutinesNamed(name)
	for i := 0; i < len(path) && len(named) > 0; i++ {
		if !catalog.IsTemp(path[i]) {
			found = append(found, InSchema(snap, path[i], name)...)
		}
	}
	return found
}

// InSchema returns the routines of a name in one schema.
func InSchema(snap *catalog.Snapshot, schema, name string) (found []*catalog.Routine) {
	for _, r := range snap.RoutinesNamed(name) {
		if r.Schema == schema {
			found = append(found, r)
		}
	}
	return found
}

// Rank returns the position of a routine's schema in a search path, relative to pg_catalog: it is
// negative for a schema that is searched before pg_catalog, and positive for one that is searched after.
func Rank(path []string, schema string) int {
	return slices.Index(path, schema) - slices.Index(path, "pg_catalog")
}

// IsVisible reports whether an unqualified call with the input types of r finds r.
func IsVisible(snap *catalog.Snapshot, path []string, r *catalog.Routine) bool {
	found := OnPath(snap, path, r.Name)
	first := slices.IndexFunc(found, r.SameInputs)
	return first >= 0 && found[first].ID == r.ID && (Rank(path, r.Schema) < 0 || !slices.ContainsFunc(Builtins(r.Name), r.SameInputs))
}

// Builtins describes the built-in functions of a name as routines without a body.
func Builtins(name string) (all []*catalog.Routine) {
	for _, f := range expr.FunctionsNamed(name) {
		r := &catalog.Routine{ID: catalog.ID(f.ID), Schema: "pg_catalog", Name: name, Kind: catalog.Function, Strict: f.Strict, ReturnsSet: f.RetSet}
		r.Result.Type = f.Ret
		if f.Kind == expr.KindAggregate {
			r.Kind = catalog.Aggregate
		}
		for _, t := range f.Args {
			r.Params = append(r.Params, catalog.Param{Mode: catalog.In, DeclaredType: catalog.DeclaredType{Type: t}})
		}
		all = append(all, r)
	}
	return all
}

// Overload describes a routine for the resolution of a call. Its ID is that of the routine. A CALL
// also passes arguments for output parameters, which withOutputs includes.
func Overload(r *catalog.Routine, rank int, withOutputs bool) *expr.Overload {
	f := &expr.Overload{
		ID: expr.FuncID(r.ID), Name: r.Name, Ret: r.Result.Type, Strict: r.Strict, RetSet: r.ReturnsSet,
		Kind: expr.KindFunction, Direct: -1, Defined: &expr.Defined{Rank: rank},
	}
	if r.Kind == catalog.Aggregate {
		f.Kind = expr.KindAggregate
	}
	for _, p := range r.Params {
		if !p.Mode.IsInput() && !(withOutputs && r.Kind == catalog.Procedure) {
			continue
		}
		f.Args, f.ArgNames, f.Variadic = append(f.Args, p.Type.Bare()), append(f.ArgNames, p.Name), p.Mode == catalog.Variadic
		if f.Defined.Domains = append(f.Defined.Domains, uint32(p.Domain)); p.Default != nil {
			f.Defaults = append(f.Defaults, p.Default.SQL)
		}
	}
	return f
}

// Find returns the routine that a signature names. candidates lists the routines of that name in the
// order of the search path. as is the kind of object that the statement names.
func Find(candidates []*catalog.Routine, sig *ast.Signature, as ast.ObjectType, resolve func(*ast.TypeName) (catalog.DeclaredType, error)) (*catalog.Routine, error) {
	name, noun := sig.Name.Name, "function"
	if sig.Name.Schema != "" {
		name = sig.Name.Schema + "." + name
	}
	if as == "PROCEDURE" || as == "AGGREGATE" {
		noun = strings.ToLower(string(as))
	}
	if !sig.HasParams {
		return findByName(candidates, name, noun, as)
	}
	wanted, hasModes := &catalog.Routine{}, false
	for _, p := range sig.Params {
		t, err := resolve(p.Type)
		if err != nil {
			return nil, err
		}
		wanted.Params, hasModes = append(wanted.Params, catalog.Param{Mode: modes[p.Mode], DeclaredType: t}), hasModes || p.Mode != ast.NoMode
	}
	var types []string
	for _, p := range wanted.Inputs() {
		types = append(types, p.DeclaredType.String())
	}
	if len(types) == 0 && as == "AGGREGATE" {
		types = []string{"*"}
	}
	signature := name + "(" + strings.Join(types, ", ") + ")"
	at := slices.IndexFunc(candidates, wanted.SameInputs)
	if (as == "PROCEDURE" || as == "ROUTINE") && !hasModes { // The SQL standard also lists output parameters.
		other := slices.IndexFunc(candidates, func(r *catalog.Routine) bool {
			return slices.EqualFunc(r.Params, wanted.Params, func(a, b catalog.Param) bool { return a.OID() == b.OID() })
		})
		if at >= 0 && other >= 0 && at != other {
			return nil, dberr.New(dberr.AmbiguousFunction, "%s name \"%s\" is not unique", strings.ToLower(string(as)), name)
		}
		at = max(at, other)
	}
	if at < 0 {
		return nil, dberr.New(dberr.UndefinedFunction, "%s %s does not exist", noun, signature)
	}
	switch r := candidates[at]; {
	case as == "AGGREGATE" && r.Kind != catalog.Aggregate:
		return nil, dberr.New(dberr.WrongObjectType, "function %s is not an aggregate", signature)
	case !IsNamedBy(r, as):
		return nil, dberr.New(dberr.WrongObjectType, "%s is not a %s", signature, noun)
	default:
		return r, nil
	}
}

// IsNamedBy reports whether a statement about objects of the given type can name r.
func IsNamedBy(r *catalog.Routine, as ast.ObjectType) bool {
	return as == "ROUTINE" || (r.Kind == catalog.Procedure) == (as == "PROCEDURE")
}

// findByName finds the only routine of a name that is not hidden by one earlier in the search path.
func findByName(candidates []*catalog.Routine, name, noun string, as ast.ObjectType) (found *catalog.Routine, _ error) {
	for i, r := range candidates {
		switch {
		case !IsNamedBy(r, as) || slices.ContainsFunc(candidates[:i], r.SameInputs):
		case found != nil:
			noun = strings.ToLower(string(as))
			return nil, dberr.New(dberr.AmbiguousFunction, "%s name \"%s\" is not unique", noun, name).
				WithHint("Specify the argument list to select the %s unambiguously.", noun)
		default:
			found = r
		}
	}
	if found == nil {
		return nil, dberr.New(dberr.UndefinedFunction, "could not find a %s named \"%s\"", noun, name)
	}
	return found, nil
}

// OutputColumns returns the names of the columns that a routine's output parameters form.
func OutputColumns(r *catalog.Routine) (names []string) {
	for i, p := range r.Outputs() {
		if p.Name == "" {
			p.Name = "column" + catalog.ID(i+1).Key()
		}
		names = append(names, p.Name)
	}
	return names
}
