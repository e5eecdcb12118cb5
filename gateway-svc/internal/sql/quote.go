package sql

import "strings"

// QuoteName returns a name as a SQL identifier, quoted if necessary.
func QuoteName(name string) string {
	plain := name != "" && (name[0] >= 'a' && name[0] <= 'z' || name[0] == '_')
	for i := 0; i < len(name) && plain; i++ {
		b := name[i]
		plain = b >= 'a' && b <= 'z' || b >= '0' && b <= '9' || b == '_'
	}
	if plain {
		if k := lookupKeyword(name); k == tIdent || k.class() == unreserved {
			return name
		}
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// QuoteString returns a string literal as SQL.
func QuoteString(s string) string {
	q := "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.IndexByte(s, '\\') >= 0 {
		return "E" + strings.ReplaceAll(q, `\`, `\\`)
	}
	return q
}

// QuoteFunctionName is like QuoteName for a function name. Keywords that may name a function need
// no quotes unless the name is qualified.
func QuoteFunctionName(name string, qualified bool) string {
	if k := lookupKeyword(name); k != tIdent && k.class() == typeFunc && !qualified {
		return name
	}
	switch name {
	case "substring", "overlay", "position", "coalesce":
		if !qualified {
			return name
		}
	}
	return QuoteName(name)
}
