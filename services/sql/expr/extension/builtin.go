package extension

import (
	"strings"

	"nodedb.internal/services/sql/expr/fn"
)

// Sharing returns the extension whose schema also has the built-in function with this name, or nil
// if there is none.
func Sharing(function string) *Extension {
	for _, e := range All {
		for _, f := range e.builtIn {
			if name, _, _ := strings.Cut(f.Sig, "("); name == function {
				return e
			}
		}
	}
	return nil
}

// Declaring returns the extension that declares the function with this ID, or nil if there is none.
func Declaring(id fn.ID) *Extension { return byID[id] }

var byID = func() map[fn.ID]*Extension {
	all := map[fn.ID]*Extension{}
	for _, e := range All {
		for _, table := range [][]fn.Def{e.functions, e.builtIn} {
			for _, f := range table {
				all[f.ID] = e
			}
		}
	}
	return all
}()
