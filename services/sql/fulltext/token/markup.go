package token

import (
	"strings"

	"nodedb.internal/services/sql/value/tsearch"
)

// skipName skips the characters of an XML name.
func (p *Parser) skipName(at int) int {
	for {
		r, size := p.runeAt(at)
		if !IsAlphanumeric(r) && r != ':' && r != '_' && r != '.' && r != '-' {
			return at
		}
		at += size
	}
}

func startsName(c byte) bool { return isASCIILetter(c) || c == ':' || c == '_' }

// scanEntity scans an XML entity from after its ampersand.
func (p *Parser) scanEntity(at int) int {
	first := at
	switch c := p.byteAt(at); {
	case startsName(c):
		at = p.skipName(at)
	case c == '#' && p.byteAt(at+1)|0x20 == 'x':
		first = at + 2
		for at = first; strings.IndexByte("0123456789abcdefABCDEF", p.byteAt(at)) >= 0; {
			at++
		}
	case c == '#':
		first = at + 1
		at = p.skipDigits(first)
	}
	if at == first || p.byteAt(at) != ';' {
		return 0
	}
	return at + 1
}

// scanTag scans an XML tag, comment or declaration from after its opening bracket.
func (p *Parser) scanTag(from int) int {
	switch c, next := p.byteAt(from), p.byteAt(from+1); {
	case strings.HasPrefix(p.text[from:], "!--"):
		return p.scanComment(from + 3)
	case c == '!' && next|0x20 == 'd', c == '?' && next == 'x':
		return p.scanAttributes(from, from+2)
	case !startsName(c) && (c != '/' || !isASCIILetter(next)):
		return 0
	}
	at := p.skipName(from + 1)
	switch r, _ := p.runeAt(at); {
	case r == '/' && p.byteAt(at+1) == '>':
		return at + 2
	case r == '>' || tsearch.IsSpace(r):
		return p.scanAttributes(from, at)
	}
	return 0
}

func (p *Parser) scanComment(at int) int {
	if !p.noCommentEnd {
		if length := strings.Index(p.text[at:], "-->"); length >= 0 {
			return at + length + 3
		}
	}
	p.noCommentEnd = true
	return 0
}

// scanAttributes scans the rest of the tag whose name starts at name.
func (p *Parser) scanAttributes(name, at int) int {
	switch tag := p.text[name:at]; {
	case strings.EqualFold(tag, "script") || strings.EqualFold(tag, "style"):
		p.inScript = true
	case strings.EqualFold(tag, "/script") || strings.EqualFold(tag, "/style"):
		p.inScript = false
	}
	for at < len(p.text) {
		c := p.text[at]
		switch r, size := p.runeAt(at); {
		case c == '>':
			return at + 1
		case c == '"' || c == '\'':
			at = p.skipQuoted(at+1, c)
		case isASCIIAlphanumeric(c) || strings.IndexByte("=-_#/:.&?%~", c) >= 0 || tsearch.IsSpace(r):
			at += size
		default:
			return 0
		}
	}
	return 0
}

// skipQuoted returns the offset after the closing quote, or beyond the text if there is none.
func (p *Parser) skipQuoted(at int, quote byte) int {
	for ; at < len(p.text) && p.text[at] != quote; at++ {
		if p.text[at] == '\\' {
			at++
		}
	}
	return at + 1
}
