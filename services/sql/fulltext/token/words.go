package token

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/rivo/uniseg"
)

// WordParser splits text at the word boundaries of Unicode Standard Annex 29. Those do not find the
// words of Chinese, Japanese and Korean, so a run of such characters yields each pair of neighbors
// instead: ABC yields AB and BC. A character that stands alone is a token by itself. The tokens have
// the types ASCIIWord, Word and Blank.
type WordParser struct {
	text string
	at   int
	// inRun is set if the character at the offset was the second one of the last pair.
	inRun bool
	// nextPaired is the offset of the next paired character, or the end of the text. It is valid only
	// while it is greater than at.
	nextPaired int
}

// Reset starts to parse text, which must be valid UTF-8.
func (p *WordParser) Reset(text string) { *p = WordParser{text: text} }

// Next returns the next token, or false at the end of the text.
func (p *WordParser) Next() (Token, bool) {
	if first := p.skipPaired(p.at); first > p.at {
		t, wasInRun := Token{Word, p.at, p.skipPaired(first)}, p.inRun
		if p.at, p.inRun = first, t.End > first; p.inRun || !wasInRun {
			return t, true
		}
	}
	if p.at == len(p.text) {
		return Token{}, false
	}
	t := p.scanSegment()
	p.at = t.End
	return t, true
}

// isPaired reports whether r belongs to a script that is indexed in pairs.
func isPaired(r rune) bool {
	const longVowel, halfwidthLongVowel = 'ー', 'ｰ'
	return r >= 0x1100 && (r == longVowel || r == halfwidthLongVowel || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul))
}

// skipPaired skips one paired character together with what combines with it, if there is one.
func (p *WordParser) skipPaired(at int) int {
	r, size := utf8.DecodeRuneInString(p.text[at:])
	if !isPaired(r) {
		return at
	}
	for {
		at += size
		r, size = utf8.DecodeRuneInString(p.text[at:])
		isHangulTail, isVoicingMark := r >= 0x1160 && r <= 0x11ff, r == 0xff9e || r == 0xff9f
		if !isMark(r) && !isHangulTail && !isVoicingMark {
			return at
		}
	}
}

// maxSegment limits how far one search for a word boundary looks. It is longer than any lexeme.
const maxSegment = 4096

// scanSegment returns the token up to the next word boundary or paired character.
func (p *WordParser) scanSegment() Token {
	rest := p.text[p.at:]
	length := 0
	for length < len(rest) && isASCIIAlphanumeric(rest[length]) {
		length++
	}
	switch {
	case length > 0 && (length == len(rest) || rest[length] == ' '):
		return Token{ASCIIWord, p.at, p.at + length}
	case rest[0] == ' ':
		return Token{Blank, p.at, p.at + 1}
	}
	// The search must end before a paired character, or it would scan the same run for every token.
	if p.nextPaired <= p.at {
		p.nextPaired = len(p.text)
		if i := strings.IndexFunc(rest, isPaired); i >= 0 {
			p.nextPaired = p.at + i
		}
	}
	limit := min(p.nextPaired-p.at, length+maxSegment)
	for limit < len(rest) && !utf8.RuneStart(rest[limit]) {
		limit++
	}
	segment, _, _ := uniseg.FirstWordInString(rest[:limit], -1)
	t := Token{Blank, p.at, p.at + len(segment)}
	for _, r := range segment {
		switch {
		case r >= utf8.RuneSelf && (t.Type != Blank || unicode.IsLetter(r) || unicode.IsNumber(r)):
			t.Type = Word
		case t.Type == Blank && r < utf8.RuneSelf && isASCIIAlphanumeric(byte(r)):
			t.Type = ASCIIWord
		}
	}
	return t
}
