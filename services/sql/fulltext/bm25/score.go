package bm25

import (
	"context"
	"math"

	"nodedb.internal/services/sql/fulltext"
)

// These are the usual parameters of BM25. The first limits the gain from repeating a word, and the
// second says how much a long text is penalized.
const (
	k1 = 1.2
	b  = 0.75
)

// Weight returns the weight of a clause that occurs in the given number of texts. It is positive even
// if the two counts were taken at different times.
func Weight(matches, texts int64) float64 {
	return math.Log1p((float64(max(0, texts-matches)) + 0.5) / (float64(matches) + 0.5))
}

// LengthPenalty returns the argument of ClauseScore for a text with the given number of lexemes.
func (q *Query) LengthPenalty(length uint32) float64 {
	// The conversions here and in ClauseScore keep the compiler from fusing operations, which would
	// make scores differ between processors.
	return k1*(1-b) + float64(k1*b/q.MeanLength*float64(length))
}

// ClauseScore returns the score of a clause that occurs count times in a text. The score of the text
// is the sum over the clauses, in their order.
func ClauseScore(weight float64, count uint32, penalty float64) float64 {
	return float64(weight*(k1+1)*float64(count)) / (float64(count) + penalty)
}

// LengthLimit returns a length from which a text that has a clause once gets at most the given score
// for it.
func (q *Query) LengthLimit(weight, score float64) uint32 {
	if score <= 0 {
		return math.MaxUint32
	}
	length := (weight*(k1+1)/score - 1 - k1*(1-b)) * q.MeanLength / (k1 * b)
	return uint32(min(max(math.Ceil(length), 0), math.MaxUint32))
}

// Token is one occurrence of a lexeme in a text.
type Token struct {
	Lexeme   string
	Position uint32
}

// Text is an analyzed text. It can be reused by one goroutine.
type Text struct {
	Tokens   []Token // in the order of their positions
	analyzer fulltext.Analyzer
}

// Analyze replaces the tokens with those of text, whose memory they may share.
func (t *Text) Analyze(config *fulltext.Config, text string) {
	t.Tokens = t.Tokens[:0]
	for t.analyzer.Reset(config, text); t.analyzer.Next(); {
		t.Tokens = append(t.Tokens, Token{t.analyzer.Lexeme, uint32(t.analyzer.Position)})
	}
}

// longText is the number of tokens after which scoring checks for cancellation.
const longText = 1000

// Score returns the score of the text, which is 0 if it does not match.
func (t *Text) Score(ctx context.Context, q *Query) (score float64, _ error) {
	penalty := q.LengthPenalty(uint32(len(t.Tokens)))
	for i := range q.Clauses {
		c, n := &q.Clauses[i], uint32(0)
		for from := 0; from < len(t.Tokens); from += longText {
			if len(t.Tokens) > longText && ctx.Err() != nil {
				return 0, ctx.Err()
			}
			n += t.countBetween(c, from, min(from+longText, len(t.Tokens)))
		}
		switch {
		case n == 0 && c.Presence == Required, n > 0 && c.Presence == Excluded:
			return 0, nil
		case n > 0:
			score += ClauseScore(c.Weight, n, penalty)
		}
	}
	return score, nil
}

// Count returns how often a clause occurs in the text.
func (t *Text) Count(c *Clause) uint32 { return t.countBetween(c, 0, len(t.Tokens)) }

// countBetween counts the occurrences of a clause that start at one of the tokens in a range.
func (t *Text) countBetween(c *Clause, from, to int) (n uint32) {
	for i := from; i < to; i++ {
		if c.Form != Phrase {
			if c.Expands(t.Tokens[i].Lexeme) {
				n++
			}
		} else if t.Tokens[i].Lexeme == c.Words[0].Text && continuesWith(t.Tokens[i:], c.Words[1:]) {
			n++
		}
	}
	return n
}

// continuesWith reports whether tokens have the words at their offsets from the first token.
func continuesWith(tokens []Token, words []Word) bool {
	start := tokens[0].Position
	for _, w := range words {
		for len(tokens) > 0 && tokens[0].Position <= start+w.Offset && tokens[0] != (Token{w.Text, start + w.Offset}) {
			tokens = tokens[1:]
		}
		if len(tokens) == 0 || tokens[0].Position != start+w.Offset {
			return false
		}
	}
	return true
}
