// Package trigram measures the similarity of texts by their groups of three characters, as
// PostgreSQL's extension pg_trgm does. It is safe for concurrent use.
//
// A word is a run of letters and digits. It is converted to lowercase and gets two spaces before and
// one after it, so "Cat" has the trigrams "  c", " ca", "cat" and "at ".
package trigram

import (
	"fmt"
	"slices"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/sql/fulltext/token"
	"nodedb.internal/services/sql/value/tsearch"
)

// Trigram holds three ASCII characters in its low 24 bits, the first one highest. If any character
// is not ASCII, it holds a hash of the three.
type Trigram uint32

func newTrigram(a, b, c rune) Trigram {
	if a|b|c < utf8.RuneSelf {
		return Trigram(a<<16 | b<<8 | c)
	}
	var buffer [3 * utf8.UTFMax]byte
	hash := tsearch.Checksum(utf8.AppendRune(utf8.AppendRune(utf8.AppendRune(buffer[:0], a), b), c))
	return Trigram(hash&0xff<<16 | hash&0xff00 | hash>>16&0xff)
}

// String returns the trigram's characters, or its hash in hexadecimal.
func (t Trigram) String() string {
	text := []byte{byte(t >> 16), byte(t >> 8), byte(t)}
	for _, c := range text {
		if c != ' ' && (c >= utf8.RuneSelf || !token.IsAlphanumeric(rune(c))) {
			return fmt.Sprintf("0x%06x", uint32(t))
		}
	}
	return string(text)
}

// Show returns the trigrams of text as show_trgm does, which sorts bytes as signed numbers.
func Show(text string) []Trigram {
	all := Append(nil, text)
	slices.SortFunc(all, func(a, b Trigram) int { return int(a^0x808080) - int(b^0x808080) })
	return all
}

// Append appends the distinct trigrams of text in ascending order.
func Append(dst []Trigram, text string) []Trigram {
	return sortDistinct(appendInOrder(dst, text), len(dst))
}

func sortDistinct(all []Trigram, from int) []Trigram {
	slices.Sort(all[from:])
	return all[:from+len(slices.Compact(all[from:]))]
}

// window holds the last two characters of a word. They are spaces before a word, and zero where a
// pattern leaves them open.
type window struct{ first, second rune }

var beforeWord = window{' ', ' '}

// add appends the trigram that ends with r, if there is one.
func (w *window) add(dst []Trigram, r rune) []Trigram {
	if token.IsAlphanumeric(r) {
		if r = unicode.ToLower(r); w.first != 0 {
			dst = append(dst, newTrigram(w.first, w.second, r))
		}
		w.first, w.second = w.second, r
		return dst
	}
	if w.first != 0 && w.second != ' ' {
		dst = append(dst, newTrigram(w.first, w.second, ' '))
	}
	*w = beforeWord
	return dst
}

// appendInOrder appends the trigrams of text in the order in which they occur.
func appendInOrder(dst []Trigram, text string) []Trigram {
	w := beforeWord
	for _, r := range text {
		dst = w.add(dst, r)
	}
	return w.add(dst, ' ')
}

// AppendLike appends, in ascending order, trigrams that every text has which matches a LIKE or ILIKE
// pattern. The escape character is the backslash. A pattern such as '%a%' has no such trigram.
func AppendLike(dst []Trigram, pattern string) []Trigram {
	from, w, escaped := len(dst), beforeWord, false
	for _, r := range pattern {
		switch {
		case escaped:
			dst, escaped = w.add(dst, r), false
		case r == '\\':
			escaped = true
		case r == '%' || r == '_':
			w = window{}
		default:
			dst = w.add(dst, r)
		}
	}
	return sortDistinct(w.add(dst, ' '), from)
}

// Similarity returns the share of all trigrams of a and b that both have.
func Similarity(a, b string) float32 {
	var buffer [256]Trigram
	x := Append(buffer[:0], a)
	y := Append(x, b)[len(x):]
	shared := 0
	for i, j := 0, 0; i < len(x) && j < len(y); {
		switch {
		case x[i] < y[j]:
			i++
		case x[i] > y[j]:
			j++
		default:
			i, j, shared = i+1, j+1, shared+1
		}
	}
	return ratio(shared, len(x), len(y))
}

func ratio(shared, a, b int) float32 {
	if shared == 0 {
		return 0
	}
	return float32(shared) / float32(a+b-shared)
}
