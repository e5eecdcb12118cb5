// Package sqlword splits a statement into words for frontends, which have no SQL parser. That is
// enough to recognize transaction control statements, which consist only of words. For other
// statements the results are only hints, and the gateway decides what the statement does.
package sqlword

import "strings"

// Next skips whitespace, comments and semicolons, and returns the next word and the remaining text.
// A word is an identifier or a single other byte. Quoted identifiers are unquoted, and others are
// lowercased. At the end of the input the word is empty.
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

// skipBlank skips leading whitespace, comments and semicolons.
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

// Last returns the last word of a statement. For a savepoint statement, that is the savepoint's
// name.
func Last(sql string) (last string) {
	for sql = skipBlank(sql); sql != ""; sql = skipBlank(sql) {
		last, sql = Next(sql)
	}
	return last
}

// First returns the first word after any opening parentheses.
func First(sql string) string {
	w, rest := Next(sql)
	for w == "(" {
		w, rest = Next(rest)
	}
	return w
}

// Commits reports whether a statement is COMMIT or END.
func Commits(sql string) bool {
	w, _ := Next(sql)
	return w == "commit" && !CommitsOffsets(sql) || w == "end"
}

// CommitsOffsets reports whether a statement is COMMIT OFFSET or COMMIT OFFSETS. These write within a
// transaction and do not end it.
func CommitsOffsets(sql string) bool {
	w, rest := Next(sql)
	if w != "commit" {
		return false
	}
	w, _ = Next(rest)
	return w == "offset" || w == "offsets"
}

// Chains reports whether a COMMIT or ROLLBACK has AND CHAIN, which starts a new transaction block.
func Chains(sql string) bool { return Follows(sql, "and", "chain") }

// Follows reports whether b directly follows a within the first four words.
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
