// Package bm25 parses the queries of the SQL function search and scores texts with Okapi BM25
// (Robertson and Zaragoza, "The Probabilistic Relevance Framework", 2009).
//
// A gateway parses a query, weights it with the statistics of all shards and sends it in encoded
// form. The posting lists of an index and Text.Score then compute exactly the same
// score, so a score never depends on the plan. A Query is safe for concurrent use once it is weighted.
package bm25

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/fulltext"
)

// Query is a parsed query. A text matches if it has every required clause, no excluded clause, and at
// least one clause that is not excluded.
type Query struct {
	Config  *fulltext.Config
	Clauses []Clause
	// MeanLength is the mean number of lexemes in the indexed texts.
	MeanLength float64
}

// Clause is a part of a query that counts as one word for scoring.
type Clause struct {
	Presence Presence
	Form     Form
	// Words holds the lexemes of a Phrase. For the other forms, it holds the word as written, in lower
	// case, followed by its lexeme if that differs.
	Words []Word
	// Weight is the clause's inverse document frequency.
	Weight float64
}

// Word is a lexeme and its distance from the first lexeme of its phrase.
type Word struct {
	Text   string
	Offset uint32
}

// Presence says whether a matching text must have a clause.
type Presence uint8

const (
	Optional Presence = iota
	Required
	Excluded
)

// Form says which lexemes a clause stands for.
type Form uint8

const (
	Phrase Form = iota // one or more lexemes at given distances
	Prefix             // the lexemes that begin with a word
	Fuzzy              // the lexemes that differ from a word by at most one edit
)

// These are the limits of a query. Prefixes and fuzzy words have their own limit, because each of
// them can read a large part of an index.
const (
	maxQueryBytes = 64 << 10
	maxWords      = 1024
	maxExpanded   = 32
)

// Parse parses a query. Like a web search engine, it accepts any text that is within the limits.
func Parse(config *fulltext.Config, text string) (*Query, error) {
	if len(text) > maxQueryBytes {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "search query is too long: %d bytes, maximum %d", len(text), maxQueryBytes)
	}
	p := parser{query: &Query{Config: config, MeanLength: 1}}
	for {
		if text = strings.TrimLeftFunc(text, unicode.IsSpace); text == "" || p.words > maxWords {
			break
		}
		presence := Optional
		switch text[0] {
		case '+':
			presence, text = Required, text[1:]
		case '-':
			presence, text = Excluded, text[1:]
		}
		if quoted, ok := strings.CutPrefix(text, `"`); ok {
			quoted, text, _ = strings.Cut(quoted, `"`)
			p.addPhrase(presence, quoted)
			continue
		}
		end := strings.IndexFunc(text, func(r rune) bool { return r == '"' || unicode.IsSpace(r) })
		if end < 0 {
			end = len(text)
		}
		p.addUnquoted(presence, text[:end])
		text = text[end:]
	}
	switch {
	case p.words > maxWords:
		return nil, dberr.New(dberr.ProgramLimitExceeded, "search query has more than %d words", maxWords)
	case p.expanded > maxExpanded:
		return nil, dberr.New(dberr.ProgramLimitExceeded, "search query has more than %d words with * or ~", maxExpanded)
	}
	return p.query, nil
}

type parser struct {
	query           *Query
	analyzer        fulltext.Analyzer
	words, expanded int
}

// addUnquoted adds a piece of the query that has no white space.
func (p *parser) addUnquoted(presence Presence, text string) {
	form, word := Phrase, strings.TrimRight(text, "*~")
	switch {
	case word == "":
		return
	case strings.HasSuffix(text, "*"):
		form = Prefix
	case strings.HasSuffix(text, "~"):
		form = Fuzzy
	default:
		p.addWords(presence, text)
		return
	}
	// The sign applies to the last word of a piece such as "client/serv*".
	start, lexeme := 0, ""
	for p.analyzer.Reset(p.query.Config, word); p.analyzer.Next(); {
		if p.analyzer.End == len(word) {
			start, lexeme = p.analyzer.Start, p.analyzer.Lexeme
			break
		}
	}
	if presence != Excluded {
		p.addWords(presence, word[:start])
	}
	words := []Word{{Text: p.query.Config.Fold(word[start:])}}
	if words[0].Text == "" { // Folding has removed every character, and all words begin with "".
		return
	}
	if lexeme != "" && lexeme != words[0].Text {
		words = append(words, Word{Text: lexeme})
	}
	p.addClause(Clause{Presence: presence, Form: form, Words: words})
}

// addWords adds unquoted text, which can have several lexemes. Chinese and Japanese, for example,
// have no spaces, and a whole question must not become one phrase unless it has a sign.
func (p *parser) addWords(presence Presence, text string) {
	if presence != Optional {
		p.addPhrase(presence, text)
		return
	}
	for p.analyzer.Reset(p.query.Config, text); p.words <= maxWords && p.analyzer.Next(); {
		p.addClause(Clause{Words: []Word{{Text: p.analyzer.Lexeme}}})
	}
}

func (p *parser) addPhrase(presence Presence, text string) {
	c, first := Clause{Presence: presence}, 0
	for p.analyzer.Reset(p.query.Config, text); p.analyzer.Next(); {
		if len(c.Words) == 0 {
			first = p.analyzer.Position
		}
		c.Words = append(c.Words, Word{p.analyzer.Lexeme, uint32(p.analyzer.Position - first)})
	}
	if len(c.Words) > 0 {
		p.addClause(c)
	}
}

// addClause adds a clause unless the query has it already.
func (p *parser) addClause(c Clause) {
	if slices.ContainsFunc(p.query.Clauses, func(o Clause) bool {
		return o.Presence == c.Presence && o.Form == c.Form && slices.Equal(o.Words, c.Words)
	}) {
		return
	}
	p.query.Clauses = append(p.query.Clauses, c)
	if c.Form == Phrase {
		p.words += len(c.Words)
	} else {
		p.words, p.expanded = p.words+1, p.expanded+1
	}
}

// Expands reports whether a Prefix or Fuzzy clause stands for a lexeme.
func (c *Clause) Expands(lexeme string) bool {
	if c.Form == Prefix {
		// Stemming can make a lexeme shorter than the prefix, as with "running*" and "run".
		return strings.HasPrefix(lexeme, c.Words[0].Text) || lexeme == c.Words[len(c.Words)-1].Text
	}
	return withinOneEdit(lexeme, c.Words[0].Text) || len(c.Words) > 1 && withinOneEdit(lexeme, c.Words[1].Text)
}

// withinOneEdit reports whether a and b are equal after inserting, deleting or replacing at most one
// character, or after swapping two neighbors.
func withinOneEdit(a, b string) bool {
	if d := len(a) - len(b); d > utf8.UTFMax || d < -utf8.UTFMax {
		return false
	}
	for {
		ra, na := utf8.DecodeRuneInString(a)
		rb, nb := utf8.DecodeRuneInString(b)
		if na > 0 && nb > 0 && ra == rb {
			a, b = a[na:], b[nb:]
			continue
		}
		if a[na:] == b[nb:] || a[na:] == b || a == b[nb:] {
			return true
		}
		return strings.HasPrefix(a[na:], b[:nb]) && strings.HasPrefix(b[nb:], a[:na]) && a[na+nb:] == b[na+nb:]
	}
}
