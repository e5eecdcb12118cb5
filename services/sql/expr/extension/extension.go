// Package extension implements the PostgreSQL extensions that NodeDB has built in. Their functions
// are always registered by OID. CREATE EXTENSION makes them available by name in a schema.
package extension

import (
	"slices"
	"strings"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/expr/vector"
)

// Extension is an extension that CREATE EXTENSION accepts. Version and Comment match its PostgreSQL
// 15 control file, because dumps contain them.
type Extension struct {
	Name, Version, Comment string
	// Trusted is set if a role other than a superuser may create the extension.
	Trusted bool

	functions     []fn.Def
	unimplemented string // names of the extension's unimplemented functions
	// builtIn lists functions that can be called without the extension too. Creating the extension
	// also makes them available in its schema.
	builtIn []fn.Def
}

// All lists the extensions, sorted by name.
var All = []*Extension{
	{Name: "btree_gin", Version: "1.3", Comment: "support for indexing common datatypes in GIN", Trusted: true},
	{Name: "moddatetime", Version: "1.0", Comment: "functions for tracking last modification time", functions: modDateTimeFunctions},
	{Name: "pg_cron", Version: "1.6", Comment: "Job scheduler for PostgreSQL", functions: cronFunctions},
	{Name: "pg_stat_statements", Version: "1.10", Comment: "track planning and execution statistics of all SQL statements executed"},
	{Name: "pg_trgm", Version: "1.6", Comment: "text similarity measurement and index searching based on trigrams", Trusted: true, functions: textsearch.TrigramFunctions},
	{Name: "pgcrypto", Version: "1.3", Comment: "cryptographic functions", Trusted: true, functions: cryptoFunctions, unimplemented: cryptoUnimplemented},
	{Name: "unaccent", Version: "1.1", Comment: "text search dictionary that removes accents", Trusted: true, functions: textsearch.UnaccentFunctions},
	{Name: "uuid-ossp", Version: "1.1", Comment: "generate universally unique identifiers (UUIDs)", Trusted: true, functions: uuidFunctions},
	{Name: "vector", Version: "0.8.0", Comment: "vector data types and nearest-neighbor indexes", Trusted: true, builtIn: vector.Functions},
}

var modDateTimeFunctions = []fn.Def{{23900, "moddatetime() trigger", "v", fn.TriggerOnly("moddatetime")}}

// Functions lists the functions of all extensions.
var Functions = slices.Concat(modDateTimeFunctions, cronFunctions, cryptoFunctions, uuidFunctions, textsearch.TrigramFunctions, textsearch.UnaccentFunctions)

// Named returns the extension with the given name, or nil if there is none.
func Named(name string) *Extension {
	if i := slices.IndexFunc(All, func(e *Extension) bool { return e.Name == name }); i >= 0 {
		return All[i]
	}
	return nil
}

// Of returns the extension that a function belongs to, whether or not the function is implemented.
// It returns nil for any other name.
func Of(function string) *Extension { return byFunction[function] }

var byFunction = func() map[string]*Extension {
	all := map[string]*Extension{}
	for _, e := range All {
		for _, f := range e.functions {
			name, _, _ := strings.Cut(f.Sig, "(")
			all[name] = e
		}
		for name := range strings.FieldsSeq(e.unimplemented) {
			all[name] = e
		}
	}
	return all
}()
