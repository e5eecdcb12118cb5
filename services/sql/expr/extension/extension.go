// Package extension has the extensions of PostgreSQL that are built in. Their functions are
// always there by number; CREATE EXTENSION gives them names in a schema.
package extension

import (
	"slices"
	"strings"

	"nodedb.internal/services/sql/expr/fn"
)

// Extension is one that can be created. Version and Comment are those of its control file in
// PostgreSQL 15, which dumps repeat.
type Extension struct {
	Name, Version, Comment string
	// Trusted: it takes no superuser to create it.
	Trusted bool

	functions []fn.Def
	lacks     string // names of functions that only PostgreSQL's has
}

// All are the extensions, by name.
var All = []*Extension{
	{Name: "pg_stat_statements", Version: "1.10", Comment: "track planning and execution statistics of all SQL statements executed"},
	{Name: "pgcrypto", Version: "1.3", Comment: "cryptographic functions", Trusted: true, functions: cryptoFunctions, lacks: cryptoLacks},
	{Name: "uuid-ossp", Version: "1.1", Comment: "generate universally unique identifiers (UUIDs)", Trusted: true, functions: uuidFunctions},
}

// Functions has those of all extensions.
var Functions = slices.Concat(cryptoFunctions, uuidFunctions)

// Named returns an extension, nil if there is none.
func Named(name string) *Extension {
	if i := slices.IndexFunc(All, func(e *Extension) bool { return e.Name == name }); i >= 0 {
		return All[i]
	}
	return nil
}

// Of returns the extension to which a function of that name belongs, offered or not; nil for
// other names.
func Of(function string) *Extension { return byFunction[function] }

var byFunction = func() map[string]*Extension {
	all := map[string]*Extension{}
	for _, e := range All {
		for _, f := range e.functions {
			name, _, _ := strings.Cut(f.Sig, "(")
			all[name] = e
		}
		for name := range strings.FieldsSeq(e.lacks) {
			all[name] = e
		}
	}
	return all
}()
