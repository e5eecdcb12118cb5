package token

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Parser splits text as PostgreSQL's default parser does. Every byte belongs to a token. A URL and a
// hyphenated word are followed by their parts, which cover the same bytes again.
//
// The first character of a token decides which forms are tried, in a fixed order. Each scan function
// returns the end of its form, or 0 if the text does not have that form.
type Parser struct {
	text string
	at   int
	// inCompound is set while the parts of a hyphenated word are returned.
	inCompound bool
	// host and path are the parts of the last URL that are still to be returned.
	host, path Token
	// inScript is set inside the elements script and style, whose text counts as blank.
	inScript bool

	// The remaining fields remember failed scans, so that long runs are not scanned again and again.
	noHost, noPath span
	noCommentEnd   bool
	lastDomain     span // the last result of scanMailDomain
}

type span struct{ from, to int }

func (s span) contains(at int) bool { return at >= s.from && at < s.to }

// Reset starts to parse text, which must be valid UTF-8.
func (p *Parser) Reset(text string) { *p = Parser{text: text} }

// byteAt returns the byte at the offset, or 0 beyond the end of the text.
func (p *Parser) byteAt(at int) byte {
	if at < len(p.text) {
		return p.text[at]
	}
	return 0
}

// runeAt returns the character at the offset and its size. Both are 0 beyond the end of the text.
func (p *Parser) runeAt(at int) (rune, int) {
	if at >= len(p.text) {
		return 0, 0
	}
	if c := p.text[at]; c < utf8.RuneSelf {
		return rune(c), 1
	}
	return utf8.DecodeRuneInString(p.text[at:])
}

// Next returns the next token, or false at the end of the text.
func (p *Parser) Next() (Token, bool) {
	var t Token
	switch {
	case p.host.Type != 0:
		t, p.host = p.host, t
		return t, true
	case p.path.Type != 0:
		t, p.path = p.path, t
		return t, true
	case p.at >= len(p.text):
		return t, false
	case p.inCompound:
		t.Type, t.End = p.scanPart(p.at)
		p.inCompound = t.End != 0
	}
	if t.Start = p.at; t.End == 0 {
		t.Type, t.End = p.scanToken(p.at)
	}
	if t.Type.HasParts() && t.Type != URL {
		p.inCompound = true
	} else {
		p.at = t.End
	}
	return t, true
}

func (p *Parser) scanToken(start int) (Type, int) {
	r, size := p.runeAt(start)
	typ, end := Blank, 0
	switch {
	case r == '<':
		typ, end = Tag, p.scanTag(start+1)
	case p.inScript:
	case r >= '0' && r <= '9':
		return p.scanUnsigned(start)
	case isASCIILetter(p.text[start]):
		return p.scanASCIIWord(start)
	case IsLetter(r):
		return p.scanWord(start, Word)
	case r == '-' || r == '+':
		typ, end = p.scanSigned(start)
	case r == '&':
		typ, end = Entity, p.scanEntity(start+1)
	case r == '~':
		typ, end = File, p.scanPath(start+1, afterTilde)
	case r == '/':
		typ, end = File, p.scanPath(start+1, afterSlash)
	case r == '.':
		typ, end = File, p.scanPath(start+1, afterLeadingDot)
	}
	if end != 0 {
		return typ, end
	}
	for end = start + size; end < len(p.text); end += size {
		r, size = p.runeAt(end)
		if r == '<' || !p.inScript && (r == '-' || r == '+' || r == '&' || r == '/' || IsAlphanumeric(r)) {
			break
		}
	}
	return Blank, end
}

// isMark reports whether r combines with the character before it.
func isMark(r rune) bool { return r >= 0x300 && unicode.IsMark(r) }

// skipWord skips letters, digits and marks. It widens typ from ASCIIWord to Word to NumWord as it
// meets other letters and digits.
func (p *Parser) skipWord(at int, typ Type) (Type, int) {
	for {
		r, size := p.runeAt(at)
		switch {
		case r >= '0' && r <= '9':
			typ = NumWord
		case r < utf8.RuneSelf && isASCIILetter(byte(r)):
		case IsLetter(r) || isMark(r):
			typ = max(typ, Word)
		default:
			return typ, at
		}
		at += size
	}
}

func (p *Parser) skipDigits(at int) int {
	for isDigit(p.byteAt(at)) {
		at++
	}
	return at
}

func (p *Parser) scanASCIIWord(start int) (Type, int) {
	at := start + 1
	for isASCIILetter(p.byteAt(at)) {
		at++
	}
	switch c := p.byteAt(at); {
	case c == ' ':
		return ASCIIWord, at
	case c == ':' && strings.HasPrefix(p.text[at:], "://"):
		return Protocol, at + 3
	case c == '.' || c == '-' || c == '_' || isDigit(c):
		if typ, end := p.scanAddress(start, at); end != 0 {
			return typ, end
		}
	}
	return p.scanWord(at, ASCIIWord)
}

// scanWord continues a word that has type typ so far.
func (p *Parser) scanWord(at int, typ Type) (Type, int) {
	typ, at = p.skipWord(at, typ)
	longer, end := File, 0
	switch c := p.byteAt(at); {
	case c == '-':
		longer, end = p.scanCompound(at, typ)
	case typ == Word:
	case c == '@':
		longer, end = Email, p.scanMailDomain(at+1, 0)
	case c == '/':
		end = p.scanPath(at+1, afterSlash)
	case c == '.':
		end = p.scanPath(at+1, afterDotInName)
	}
	if end != 0 {
		return longer, end
	}
	return typ, at
}

// skipPart skips one part of a hyphenated word. It returns 0 if there is none. Digits alone are not
// a part.
func (p *Parser) skipPart(at int, typ Type) (Type, int) {
	afterDigits := p.skipDigits(at)
	if r, _ := p.runeAt(afterDigits); IsLetter(r) || afterDigits > at && isMark(r) {
		return p.skipWord(at, typ)
	}
	return typ, 0
}

// scanCompound scans the rest of a hyphenated word whose first part has type typ.
func (p *Parser) scanCompound(at int, typ Type) (Type, int) {
	end := 0
	for p.byteAt(at) == '-' {
		if typ, at = p.skipPart(at+1, typ); at == 0 {
			break
		}
		end = at
	}
	return [...]Type{ASCIIWord: ASCIICompound, Word: Compound, NumWord: NumCompound}[typ], end
}

// scanPart scans a part of a hyphenated word, or the hyphen before one.
func (p *Parser) scanPart(at int) (Type, int) {
	if p.text[at] == '-' {
		if r, _ := p.runeAt(at + 1); IsAlphanumeric(r) || isMark(r) {
			return Blank, at + 1
		}
		return Blank, 0
	}
	typ, end := p.skipPart(at, ASCIIWord)
	return [...]Type{ASCIIWord: ASCIIWordPart, Word: WordPart, NumWord: NumWordPart}[typ], end
}

func (p *Parser) scanUnsigned(start int) (Type, int) {
	at := p.skipDigits(start)
	if end := p.scanExponent(at); end != 0 {
		return Scientific, end
	}
	if typ, end := p.scanAddress(start, at); end != 0 {
		return typ, end
	}
	switch r, _ := p.runeAt(at); {
	case p.hasFraction(at):
		return p.scanFraction(at)
	case IsLetter(r) || isMark(r):
		return p.scanWord(at, NumWord)
	case r == '/':
		if end := p.scanPath(at+1, afterSlash); end != 0 {
			return File, end
		}
	}
	return Unsigned, at
}

func (p *Parser) scanSigned(start int) (Type, int) {
	at := p.skipDigits(start + 1)
	if at == start+1 {
		return Blank, 0
	}
	if end := p.scanExponent(at); end != 0 {
		return Scientific, end
	}
	if !p.hasFraction(at) {
		return Signed, at
	}
	if typ, end := p.scanFraction(at); typ != Version {
		return typ, end
	}
	return Blank, start + 1 // A version number has no sign.
}

func (p *Parser) hasFraction(at int) bool { return p.byteAt(at) == '.' && isDigit(p.byteAt(at+1)) }

// scanFraction scans the rest of a number from its first point.
func (p *Parser) scanFraction(at int) (Type, int) {
	typ := Decimal
	for at = p.skipDigits(at + 1); p.hasFraction(at); at = p.skipDigits(at + 1) {
		typ = Version
	}
	if end := p.scanExponent(at); end != 0 && typ == Decimal {
		return Scientific, end
	}
	return typ, at
}

func (p *Parser) scanExponent(at int) int {
	if p.byteAt(at)|0x20 != 'e' {
		return 0
	}
	if at++; p.byteAt(at) == '+' || p.byteAt(at) == '-' {
		at++
	}
	if !isDigit(p.byteAt(at)) {
		return 0
	}
	return p.skipDigits(at)
}
