package value

import (
	"strings"
	"unicode/utf8"
)

// padBlanks pads s with spaces to n characters, as char(n) is stored.
func padBlanks(s string, n int) string {
	if have := utf8.RuneCountInString(s); have < n {
		return s + strings.Repeat(" ", n-have)
	}
	return s
}
