package fulltext

import (
	"iter"
	"slices"
	"strings"

	"nodedb.internal/services/sql/fulltext/token"
	"nodedb.internal/services/sql/value/tsearch"
)

// Headline returns an excerpt of text in which the query's terms are marked, as ts_headline does.
//
// It splits the text into pieces, which are words and the blanks between them. It then finds the
// covers, which are short runs of pieces that satisfy the query. Either the best cover is extended
// or shortened to the wanted length, or several fragments are chosen.
func Headline(c *Config, text string, q tsearch.Query, options HeadlineOptions, interrupt Interrupt) (string, error) {
	h := headliner{HeadlineOptions: options, text: text, matcher: matcher{query: q, pacer: pacer{interrupt: interrupt}}}
	h.split(c)
	switch {
	case h.MaxFragments != 0:
		h.chooseFragments()
	case h.HighlightAll:
		h.show(0, len(h.pieces)-1)
	default:
		h.chooseExcerpt()
	}
	headline := h.render()
	return headline, h.err
}

type headliner struct {
	HeadlineOptions
	matcher
	text   string
	pieces []piece
	hits   []int // indexes of the pieces that match a term
}

// piece is a token of the text. A token that matches several terms is repeated for each of them.
type piece struct {
	token.Token
	matches, repeated, shown bool
}

// pieceBytes estimates the memory per piece.
const pieceBytes = 64

func (h *headliner) split(c *Config) {
	h.terms = make([][]occurrence, h.query.Len())
	var a Analyzer
	for a.Reset(c, h.text); h.spend(1+h.query.Len()) && a.nextToken(); h.bytes = pieceBytes * len(h.pieces) {
		if a.End-a.Start > tsearch.MaxLexeme {
			continue
		}
		p := piece{Token: a.Token}
		for i := 0; a.Lexeme != "" && i < h.query.Len(); i++ {
			term := h.query.Item(i)
			if a.Lexeme == term.Lexeme || term.Prefix && strings.HasPrefix(a.Lexeme, term.Lexeme) {
				p.matches, p.repeated = true, p.matches
				h.terms[i] = append(h.terms[i], occurrence{int32(len(h.pieces)), int32(min(a.Position, tsearch.MaxPosition))})
				h.hits, h.pieces = append(h.hits, len(h.pieces)), append(h.pieces, p)
			}
		}
		if !p.matches {
			h.pieces = append(h.pieces, p)
		}
	}
}

// wordCount returns 1 if piece i counts toward MinWords and MaxWords, and 0 otherwise.
func (h *headliner) wordCount(i int) int {
	if t := h.pieces[i].Type; t == token.Blank || t == token.Tag || t.HasParts() {
		return 0
	}
	return 1
}

func (h *headliner) isHit(i int) bool { return h.pieces[i].matches && !h.pieces[i].repeated }

// isBadEnd reports whether an excerpt should neither start nor end with piece i.
func (h *headliner) isBadEnd(i int) bool {
	p := h.pieces[i]
	switch p.Type {
	case token.Scientific, token.Version, token.Decimal, token.Signed, token.Unsigned, token.Protocol, token.Entity:
		return !h.isHit(i)
	}
	return !h.isHit(i) && (h.wordCount(i) == 0 || p.End-p.Start <= h.ShortWord)
}

// excerpt is a run of pieces, with the number of its words and of its hits.
type excerpt struct{ first, last, words, hits int }

// count adds piece i to the excerpt's numbers, or subtracts it if sign is -1.
func (h *headliner) count(e *excerpt, i, sign int) {
	h.spend(1)
	if e.words += sign * h.wordCount(i); h.isHit(i) {
		e.hits += sign
	}
}

// covers yields, for each hit, the shortest run that starts there and satisfies the query.
func (h *headliner) covers() iter.Seq2[int, int] {
	longest := max(10*int64(h.MaxWords), 100)
	longest = min(longest, 1<<31) * int64(max(1, h.MaxFragments))
	return func(yield func(first, last int) bool) {
		for i, first := range h.hits {
			for _, last := range h.hits[i:] {
				if h.err != nil || int64(last-first) >= longest {
					break
				}
				if h.matchesRange(first, last) {
					if !yield(first, last) {
						return
					}
					break
				}
			}
		}
	}
}

// chooseExcerpt shows the best excerpt. It prefers one that holds a whole cover, then one with more
// hits, and then one that ends well.
func (h *headliner) chooseExcerpt() {
	best, bestIsWhole := excerpt{hits: -1}, false
	for first, last := range h.covers() {
		e := h.fit(first, last)
		whole := e.last >= last
		if whole && !bestIsWhole || whole == bestIsWhole &&
			(e.hits > best.hits || e.hits == best.hits && !h.isBadEnd(e.last) && h.isBadEnd(best.last)) {
			best, bestIsWhole = e, whole
		}
	}
	if best.hits < 0 {
		h.showBeginning()
		return
	}
	h.show(best.first, best.last)
}

// fit extends or shortens a cover, so that it has between MinWords and MaxWords words.
func (h *headliner) fit(first, last int) excerpt {
	e, next := excerpt{first: first, last: first}, first
	for ; next <= last && e.words < h.MaxWords; next++ {
		h.count(&e, next, 1)
		e.last = next
	}
	if e.words >= h.MaxWords {
		for i := min(next, last); e.words > h.MinWords && h.isBadEnd(i); i-- {
			h.count(&e, i, -1)
			e.last = i - 1
		}
		return e
	}
	for e.last+1 < len(h.pieces) && e.words < h.MaxWords && (e.words < h.MinWords || h.isBadEnd(e.last)) {
		e.last++
		h.count(&e, e.last, 1)
	}
	if e.words < h.MinWords {
		for e.first > 0 && e.words < h.MaxWords && (e.words < h.MinWords || h.isBadEnd(e.first)) {
			e.first--
			h.count(&e, e.first, 1)
		}
	}
	return e
}

// chooseFragments shows up to MaxFragments fragments that do not overlap. It prefers those with more
// hits, and then shorter ones.
func (h *headliner) chooseFragments() {
	var candidates []excerpt
	for first, last := range h.covers() {
		for first <= last && h.spend(1) {
			e := h.cutFragment(first, last)
			candidates, first = append(candidates, e), e.last+1
			h.bytes += pieceBytes
		}
	}
	slices.SortStableFunc(candidates, func(a, b excerpt) int {
		if a.hits != b.hits {
			return b.hits - a.hits
		}
		return a.words - b.words
	})
	shown := 0
	for _, e := range candidates {
		overlaps := slices.ContainsFunc(h.pieces[e.first:e.last+1], func(p piece) bool { return p.shown })
		if shown < h.MaxFragments && h.spend(1+e.last-e.first) && !overlaps {
			h.show(h.stretch(e))
			shown++
		}
	}
	if shown == 0 {
		h.showBeginning()
	}
}

// cutFragment returns the first fragment of a cover. It starts and ends with a hit.
func (h *headliner) cutFragment(first, last int) excerpt {
	for first < last && !h.isHit(first) {
		first++
	}
	e, next := excerpt{first: first, last: last}, first
	for ; next <= last && e.words < h.MaxWords; next++ {
		h.count(&e, next, 1)
	}
	if next < last {
		for e.last = next; e.last > first && !h.isHit(e.last); e.last-- {
			e.words -= h.wordCount(e.last)
		}
	}
	return e
}

// stretch adds words on both sides of a fragment, up to MaxWords or to another fragment.
func (h *headliner) stretch(e excerpt) (first, last int) {
	first, last = e.first, e.last
	for limit := e.words + (h.MaxWords-e.words)/2; first > 0 && e.words < limit && !h.pieces[first-1].shown; {
		first--
		h.count(&e, first, 1)
	}
	for ; first < e.first && h.isBadEnd(first); first++ {
		h.count(&e, first, -1)
	}
	for last+1 < len(h.pieces) && e.words < h.MaxWords && !h.pieces[last+1].shown {
		last++
		h.count(&e, last, 1)
	}
	for last > e.last && h.isBadEnd(last) {
		last--
	}
	return first, last
}

// showBeginning shows the first MinWords words, for a text that does not satisfy the query.
func (h *headliner) showBeginning() {
	last := -1
	for words := 0; last+1 < len(h.pieces) && words < h.MinWords; words += h.wordCount(last) {
		last++
	}
	h.show(0, last)
}

func (h *headliner) show(first, last int) {
	for i := first; i <= last; i++ {
		h.pieces[i].shown = true
	}
}

// render writes the pieces that are shown. Pairs of characters overlap, so it writes each byte only
// once, and marks overlapping hits together.
func (h *headliner) render() string {
	pieces := slices.DeleteFunc(h.pieces, func(p piece) bool { return p.repeated })
	var out []byte
	written, fragments := 0, 0
	for i, p := range pieces {
		if h.bytes = len(out); !p.shown || !h.spend(1+len(h.StartSel)+len(h.StopSel)) {
			continue
		}
		if i == 0 || !pieces[i-1].shown {
			if fragments++; fragments > 1 {
				out = append(out, h.FragmentDelimiter...)
			}
			written = 0
		}
		start := max(p.Start, written)
		switch {
		case p.Type.HasParts():
			continue
		case p.Type == token.Tag && !h.HighlightAll:
			out = append(out, ' ')
		case p.matches:
			if start > p.Start {
				out = out[:len(out)-len(h.StopSel)]
			} else {
				out = append(out, h.StartSel...)
			}
			out = append(append(out, h.text[start:p.End]...), h.StopSel...)
		default:
			if i+1 < len(pieces) && pieces[i+1].shown {
				p.End = max(start, min(p.End, pieces[i+1].Start))
			}
			out = append(out, h.text[start:p.End]...)
		}
		written = p.End
	}
	return string(out)
}
