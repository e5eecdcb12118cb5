// Package token splits text into tokens. A Parser behaves like the default parser of PostgreSQL's
// text search in a UTF-8 locale. A WordParser follows Unicode's word boundaries instead, and splits
// Chinese, Japanese and Korean text into pairs of characters.
//
// Neither parser allocates memory, and both take time in proportion to the text. A parser belongs to
// one goroutine.
package token

import (
	"unicode"
	"unicode/utf8"
)

// Type is the class of a token. The numbers are PostgreSQL's.
type Type uint8

// Types has the description of each of these.
const (
	ASCIIWord Type = 1 + iota
	Word
	NumWord
	Email
	URL
	Host
	Scientific
	Version
	NumWordPart
	WordPart
	ASCIIWordPart
	Blank
	Tag
	Protocol
	NumCompound
	ASCIICompound
	Compound
	URLPath
	File
	Decimal
	Signed
	Unsigned
	Entity
)

// Types holds PostgreSQL's alias and description of each type. Entry 0 is unused.
var Types = [...]struct{ Alias, Description string }{
	ASCIIWord:     {"asciiword", "Word, all ASCII"},
	Word:          {"word", "Word, all letters"},
	NumWord:       {"numword", "Word, letters and digits"},
	Email:         {"email", "Email address"},
	URL:           {"url", "URL"},
	Host:          {"host", "Host"},
	Scientific:    {"sfloat", "Scientific notation"},
	Version:       {"version", "Version number"},
	NumWordPart:   {"hword_numpart", "Hyphenated word part, letters and digits"},
	WordPart:      {"hword_part", "Hyphenated word part, all letters"},
	ASCIIWordPart: {"hword_asciipart", "Hyphenated word part, all ASCII"},
	Blank:         {"blank", "Space symbols"},
	Tag:           {"tag", "XML tag"},
	Protocol:      {"protocol", "Protocol head"},
	NumCompound:   {"numhword", "Hyphenated word, letters and digits"},
	ASCIICompound: {"asciihword", "Hyphenated word, all ASCII"},
	Compound:      {"hword", "Hyphenated word, all letters"},
	URLPath:       {"url_path", "URL path"},
	File:          {"file", "File or path name"},
	Decimal:       {"float", "Decimal notation"},
	Signed:        {"int", "Signed integer"},
	Unsigned:      {"uint", "Unsigned integer"},
	Entity:        {"entity", "XML entity"},
}

// HasParts reports whether a token of the type is followed by tokens for its parts.
func (t Type) HasParts() bool { return t == URL || t >= NumCompound && t <= Compound }

// Token is the text from byte Start up to byte End.
type Token struct {
	Type       Type
	Start, End int
}

// IsLetter reports whether r is alphabetic as the C library defines it, which includes the digits
// of all scripts except ASCII.
func IsLetter(r rune) bool {
	if r < utf8.RuneSelf {
		return isASCIILetter(byte(r))
	}
	return unicode.IsLetter(r) || unicode.In(r, unicode.Nl, unicode.Nd, unicode.Other_Alphabetic)
}

// IsAlphanumeric reports whether r is a letter or a digit.
func IsAlphanumeric(r rune) bool { return r >= '0' && r <= '9' || IsLetter(r) }

func isASCIILetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isASCIIAlphanumeric(c byte) bool { return isASCIILetter(c) || isDigit(c) }
