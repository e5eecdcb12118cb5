package fulltext

import (
	"cmp"

	"nodedb.internal/services/sql/fulltext/token"
	"nodedb.internal/services/sql/value/tsearch"
)

// Tokenizer splits text with the parser that has a given OID.
type Tokenizer struct {
	unicode bool
	parser  token.Parser
	words   token.WordParser
}

// Reset starts to parse text.
func (t *Tokenizer) Reset(parserOID uint32, text string) {
	if t.unicode = parserOID == UnicodeParserOID; t.unicode {
		t.words.Reset(text)
	} else {
		t.parser.Reset(text)
	}
}

// Next returns the next token, or false at the end of the text.
func (t *Tokenizer) Next() (token.Token, bool) {
	if t.unicode {
		return t.words.Next()
	}
	return t.parser.Next()
}

// Analyzer yields the lexemes of a text. It allocates memory only for words that the process has
// not seen recently.
type Analyzer struct {
	// Lexeme has between 1 and tsearch.MaxLexeme bytes. It may share the text's memory.
	Lexeme string
	// Position counts words from 1. Stop words are counted, although they yield no lexeme.
	Position int
	// Token is where the lexeme's word is in the text.
	token.Token

	config *Config
	text   string
	tokens Tokenizer
}

// Reset starts to analyze text, which must be valid UTF-8 without zero bytes.
func (a *Analyzer) Reset(c *Config, text string) {
	a.Position, a.config, a.text = 0, c, text
	a.tokens.Reset(c.ParserOID, text)
}

// Next advances to the next lexeme, and returns false at the end of the text.
func (a *Analyzer) Next() bool {
	for a.nextToken() {
		if a.Lexeme != "" {
			return true
		}
	}
	return false
}

// nextToken advances to the next token, and sets Lexeme to "" if that token has none. Tokens that
// are too long to be indexed do not count as words.
func (a *Analyzer) nextToken() bool {
	var more bool
	if a.Token, more = a.tokens.Next(); !more {
		return false
	}
	a.Lexeme = ""
	if d := a.config.Dictionary(a.Type); d != nil && a.End-a.Start <= tsearch.MaxLexeme {
		a.Position++
		if lexeme := d.Lexeme(a.text[a.Start:a.End]); len(lexeme) <= tsearch.MaxLexeme {
			a.Lexeme = lexeme
		}
	}
	return true
}

// Interrupt can stop long work. It may be nil.
type Interrupt interface {
	// Check is called now and then with the memory that the work holds. An error ends the work.
	Check(bytes int) error
}

// pacer calls an Interrupt once per workPerCheck units of work, and keeps its error.
type pacer struct {
	interrupt Interrupt
	work      int
	bytes     int
	err       error
}

const workPerCheck = 1 << 14

// spend records work and reports whether to continue.
func (p *pacer) spend(work int) bool {
	if p.work += work; p.work >= workPerCheck && p.interrupt != nil && p.err == nil {
		p.work, p.err = 0, p.interrupt.Check(p.bytes)
	}
	return p.err == nil
}

// Document builds the vector of one or more texts. A phrase cannot match across two of them.
type Document struct {
	config  *Config
	builder tsearch.VectorBuilder
	pacer   pacer
	offset  int // positions that earlier texts have used
}

// NewDocument returns an empty document.
func NewDocument(c *Config, interrupt Interrupt) Document {
	// PostgreSQL's to_tsvector keeps one position less than a vector can hold.
	return Document{config: c, builder: tsearch.VectorBuilder{PositionLimit: tsearch.MaxPositions - 1}, pacer: pacer{interrupt: interrupt}}
}

// Add appends a text to the document.
func (d *Document) Add(text string) {
	var a Analyzer
	found := false
	d.builder.Grow(len(text) / 6)
	for a.Reset(d.config, text); d.builder.Err() == nil && d.pacer.spend(1) && a.nextToken(); {
		if a.Lexeme != "" {
			d.builder.Add(a.Lexeme, tsearch.NewPosition(d.offset+a.Position, tsearch.D))
			found = true
		}
	}
	if d.offset += a.Position; found {
		d.offset++
	}
}

// Err returns the error that Vector will return, so that a caller can stop early.
func (d *Document) Err() error { return cmp.Or(d.pacer.err, d.builder.Err()) }

// Vector returns the document's vector.
func (d *Document) Vector() (tsearch.Vector, error) {
	if d.pacer.err != nil {
		return "", d.pacer.err
	}
	return d.builder.Vector()
}
