// Package unaccent removes accents from letters, as PostgreSQL's extension of that name does. It is
// safe for concurrent use.
//
// The file rules.txt is the rule list of PostgreSQL 15. NOTICE in the parent directory has its
// license. Each line has a character and its replacement, which may be empty.
package unaccent

import (
	_ "embed"
	"strings"
	"sync"
	"unicode/utf8"
)

//go:embed rules.txt
var ruleText string

var rules = sync.OnceValue(func() map[rune]string {
	all := map[rune]string{}
	for line := range strings.Lines(ruleText) {
		r, size := utf8.DecodeRuneInString(line)
		all[r] = strings.TrimSpace(line[size:])
	}
	return all
})

// Remove returns text without accents, and reports whether any rule applied.
func Remove(text string) (string, bool) {
	var out strings.Builder
	all, copied := rules(), 0
	for i, r := range text {
		if r < utf8.RuneSelf {
			continue
		}
		if replacement, ok := all[r]; ok {
			out.WriteString(text[copied:i])
			out.WriteString(replacement)
			copied = i + utf8.RuneLen(r)
		}
	}
	if copied == 0 {
		return text, false
	}
	out.WriteString(text[copied:])
	return out.String(), true
}
