package expr

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// builtinName returns the name of a built-in type, function or operator as the reg* types display
// it, or "" if the OID is not built in.
func builtinName(k value.Kind, oid uint32) string {
	switch k {
	case value.Regtype:
		if t, ok := value.ByOID(oid); ok {
			return value.FormatType(t)
		}
	case value.Regproc:
		if f := Lookup(FuncID(oid)); f != nil {
			return f.Name
		}
	case value.Regprocedure:
		if f := Lookup(FuncID(oid)); f != nil {
			return f.Name + "(" + typeList(f.Args, CallShape{}) + ")"
		}
	case value.Regoper:
		if op := catalogue().opByID[oid]; op != nil {
			return op.Name
		}
	}
	return ""
}

// builtinOID is the inverse of builtinName for regtype and regproc.
func builtinOID(k value.Kind, name string) (uint32, error) {
	switch k {
	case value.Regtype:
		if t, ok := value.TypeByName(name); ok {
			return t.OID(), nil
		}
		return 0, value.NoType(name)
	case value.Regproc:
		switch fs := catalogue().byName[strings.TrimPrefix(name, "pg_catalog.")]; len(fs) {
		case 0:
		case 1:
			return uint32(fs[0].ID), nil
		default:
			return 0, dberr.New(dberr.AmbiguousFunction, "more than one function named \"%s\"", name)
		}
		return 0, dberr.New(dberr.UndefinedFunction, "function \"%s\" does not exist", name)
	}
	return 0, dberr.New(dberr.FeatureNotSupported, "names of type %s are not known here", k)
}
