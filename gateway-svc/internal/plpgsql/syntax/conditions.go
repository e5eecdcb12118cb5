package syntax

import (
	_ "embed"
	"strings"
	"sync"
)

// conditionList has a line with the SQLSTATE and the name of each error condition in appendix A of
// the PostgreSQL 15 manual. A few names have two SQLSTATEs.
//
//go:embed conditions.txt
var conditionList string

var conditions = sync.OnceValue(func() map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(conditionList) {
		state, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[name] = append(all[name], state)
	}
	return all
})

// isSQLState reports whether s has the form of a SQLSTATE.
func isSQLState(s string) bool {
	return len(s) == 5 && strings.Trim(s, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == ""
}

// StateOf returns the SQLSTATE for a condition name or a SQLSTATE.
func StateOf(condition string) (string, bool) {
	if isSQLState(condition) {
		return condition, true
	}
	if states := conditions()[condition]; states != nil {
		return states[0], true
	}
	return "", false
}

// Catches reports whether the handler applies to an error with the given SQLSTATE.
func (h *Handler) Catches(state string) bool {
	if h.Others && state != "57014" && state != "P0004" { // query_canceled and assert_failure
		return true
	}
	for _, s := range h.States {
		if s == state || s[2:] == "000" && s[:2] == state[:2] { // A code that ends in 000 stands for its class.
			return true
		}
	}
	return false
}
