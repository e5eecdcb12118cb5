package token

import (
	"strings"

	"nodedb.internal/services/sql/value/tsearch"
)

// scanAddress scans a host name, a URL or a mail address that starts at start. The bytes before at
// are all letters or all digits.
func (p *Parser) scanAddress(start, at int) (Type, int) {
	typ, end := p.scanHost(at, 0)
	if typ != Host || end == 0 || p.byteAt(end) != '/' || !isURLByte(p.byteAt(end+1)) {
		return typ, end
	}
	p.host, p.path = Token{Host, start, end}, Token{URLPath, end, end}
	for isURLByte(p.byteAt(p.path.End)) {
		p.path.End++
	}
	return URL, p.path.End
}

func isURLByte(c byte) bool {
	return c > ' ' && c < 0x7f && strings.IndexByte("\"<>\\^`{|}", c) < 0
}

// scanHost scans the rest of a host name or a mail address. Both consist of letters and digits with
// single dots, hyphens and underscores between them. A host name can end only after a dot and at
// least two letters, and the longest one wins.
func (p *Parser) scanHost(from, depth int) (Type, int) {
	if p.noHost.contains(from) {
		return Host, 0
	}
	// letters counts the letters since the last dot. It is -1 if anything else came after that dot.
	at, end, letters := from, 0, -1
	for ; ; at++ {
		c := p.byteAt(at)
		if isASCIILetter(c) {
			if letters >= 0 {
				letters++
			}
			continue
		}
		if letters >= 2 && !isDigit(c) {
			if end = at; c == ':' && isDigit(p.byteAt(at+1)) {
				return Host, p.skipDigits(at + 1)
			}
		}
		if c == '@' {
			if mailEnd := p.scanMailDomain(at+1, depth); mailEnd != 0 {
				return Email, mailEnd
			}
		}
		separates := (c == '.' || c == '-' || c == '_') && isASCIIAlphanumeric(p.byteAt(at+1))
		if !separates && !isDigit(c) {
			break
		}
		if letters = -1; c == '.' {
			letters = 0
		}
	}
	if end == 0 && depth == 0 {
		p.noHost = span{from, at}
	}
	return Host, end
}

// maxMailDepth limits how many further @ signs decide whether a text is a mail address.
const maxMailDepth = 16

// scanMailDomain scans the part of a mail address after the @ sign. That part must be a host name
// when it is parsed by itself, and so must not be another mail address.
func (p *Parser) scanMailDomain(start, depth int) int {
	if p.lastDomain.from == start {
		return p.lastDomain.to
	}
	at := p.skipDigits(start)
	if at == start {
		for isASCIILetter(p.byteAt(at)) {
			at++
		}
	} else if p.scanExponent(at) != 0 {
		return 0
	}
	if at == start || depth == maxMailDepth {
		return 0
	}
	typ, end := p.scanHost(at, depth+1)
	if typ != Host {
		end = 0
	}
	if depth == 0 {
		p.lastDomain = span{start, end}
	}
	return end
}

// pathState tells what the last characters of a file path were.
type pathState uint8

const (
	inName pathState = iota
	afterSlash
	afterTilde
	afterLeadingDot
	afterSlashDot
	afterTwoDots
	afterDotInName
)

// scanPath scans the rest of a file path, and returns the end of the longest one.
func (p *Parser) scanPath(from int, state pathState) int {
	if state == afterSlash && p.noPath.contains(from) {
		return 0
	}
	end := 0
	for at := from; ; at++ {
		c := p.byteAt(at)
		if state == inName {
			end = at
		} else if r, _ := p.runeAt(at); state == afterTwoDots && (c == 0 || c == '/' || tsearch.IsSpace(r)) {
			end = at
		}
		switch name := isASCIIAlphanumeric(c) || c == '_'; {
		case name && state != afterLeadingDot && state != afterTwoDots, c == '-' && state == inName:
			state = inName
		case c == '/' && state != afterSlash && state != afterDotInName:
			state = afterSlash
		case c == '~' && state == afterSlash:
			state = afterTilde
		case c == '.' && state == inName:
			state = afterDotInName
		case c == '.' && state == afterSlash:
			state = afterSlashDot
		case c == '.' && (state == afterSlashDot || state == afterLeadingDot):
			state = afterTwoDots
		default:
			if end == 0 {
				p.noPath = span{from, at}
			}
			return end
		}
	}
}
