// Package sqlword reads the words of a statement, for frontends, which have no parser. That is
// enough for the statements of transactions, which are nothing but words. Of all others it
// yields guesses: what a statement does is for the gateway to say.
package sqlword

import "strings"

// Next returns the first word of a statement, behind blanks, comments and semicolons,
// and what follows it: a name as it is known, in lower case unless it is quoted, or a
// single byte of anything else. At the end it is empty.
func Next(sql string) (w, rest string) {
	sql = skipBlank(sql)
	if strings.HasPrefix(sql, `"`) {
		for i := 1; i < len(sql); i++ {
			switch {
			case sql[i] != '"':
			case strings.HasPrefix(sql[i+1:], `"`):
				i++
			default:
				return strings.ReplaceAll(sql[1:i], `""`, `"`), sql[i+1:]
			}
		}
	}
	n := 0
	for n < len(sql) && (isLetter(sql[n]) || n > 0 && (sql[n] >= '0' && sql[n] <= '9' || sql[n] == '$')) {
		n++
	}
	if n == 0 {
		n = min(1, len(sql))
	}
	return strings.ToLower(sql[:n]), sql[n:]
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_' || c >= 0x80 }

// skipBlank returns sql without what stands between statements and words.
func skipBlank(sql string) string {
	for {
		sql = strings.TrimLeft(sql, " \t\r\n\f\v;")
		switch {
		case strings.HasPrefix(sql, "--"):
			sql = strings.TrimLeftFunc(sql, func(r rune) bool { return r != '\n' && r != '\r' })
		case strings.HasPrefix(sql, "/*"):
			sql = sql[2:]
			for depth := 1; depth > 0 && sql != ""; {
				switch {
				case strings.HasPrefix(sql, "*/"):
					depth--
					sql = sql[2:]
				case strings.HasPrefix(sql, "/*"):
					depth++
					sql = sql[2:]
				default:
					sql = sql[1:]
				}
			}
		default:
			return sql
		}
	}
}

// Last returns the last word of a statement: the savepoint, where it is about one.
func Last(sql string) (last string) {
	for sql = skipBlank(sql); sql != ""; sql = skipBlank(sql) {
		last, sql = Next(sql)
	}
	return last
}

// First returns the first word behind any opening parentheses.
func First(sql string) string {
	w, rest := Next(sql)
	for w == "(" {
		w, rest = Next(rest)
	}
	return w
}

// Commits tells whether a statement is a COMMIT.
func Commits(sql string) bool {
	w, _ := Next(sql)
	return w == "commit" || w == "end"
}

// Chains tells whether a COMMIT or ROLLBACK begins another block.
func Chains(sql string) bool { return Follows(sql, "and", "chain") }

// Follows tells whether b comes right behind a within the first four words.
func Follows(sql, a, b string) bool {
	before, sql := Next(sql)
	for range 3 {
		var w string
		if w, sql = Next(sql); before == a && w == b {
			return true
		}
		before = w
	}
	return false
}
