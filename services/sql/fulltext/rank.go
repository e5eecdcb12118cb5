package fulltext

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"nodedb.internal/services/sql/value/tsearch"
)

// Weights holds the factor of each weight, from D to A.
type Weights [4]float32

// DefaultWeights holds the factors that apply if a call gives none.
var DefaultWeights = Weights{0.1, 0.2, 0.4, 1}

// Normalization is a set of flags that say what a rank is divided by.
type Normalization int32

const (
	byLogLength Normalization = 1 << iota
	byLength
	byCoverDistance
	byLexemes
	byLogLexemes
	byRankPlusOne
)

// The arithmetic in this file mixes float32 and float64 exactly as PostgreSQL's does, so that the
// results are equal to the last digit. Explicit conversions also keep the compiler from fusing
// operations.

// Rank ranks a vector by how often the query's terms occur in it or, if the query's top operator is
// AND or a phrase, by how close they are. It implements ts_rank.
func Rank(w Weights, v tsearch.Vector, q tsearch.Query, flags Normalization, interrupt Interrupt) (float32, error) {
	if v.Len() == 0 || q.Len() == 0 {
		return 0, nil
	}
	var buffer [8]tsearch.Item
	terms, p := appendDistinctTerms(buffer[:0], q), pacer{interrupt: interrupt}
	var rank float32
	if op := q.Item(0).Op; len(terms) > 1 && (op == tsearch.And || op == tsearch.Phrase) {
		rank = rankByProximity(w, v, terms, &p)
	} else {
		rank = rankByFrequency(w, v, terms, &p)
	}
	if flags&byLogLength != 0 {
		rank = float32(float64(rank) / (math.Log(float64(countWords(v)+1)) / math.Ln2))
	}
	if flags&byLength != 0 {
		rank /= float32(countWords(v))
	}
	if flags&byLexemes != 0 {
		rank /= float32(v.Len())
	}
	if flags&byLogLexemes != 0 {
		rank = float32(float64(rank) / (math.Log(float64(v.Len()+1)) / math.Ln2))
	}
	if flags&byRankPlusOne != 0 {
		rank /= rank + 1
	}
	return rank, p.err
}

func appendDistinctTerms(dst []tsearch.Item, q tsearch.Query) []tsearch.Item {
	for i := range q.Len() {
		if item := q.Item(i); item.Op == tsearch.Term {
			dst = append(dst, item)
		}
	}
	slices.SortStableFunc(dst, func(a, b tsearch.Item) int { return strings.Compare(a.Lexeme, b.Lexeme) })
	return slices.CompactFunc(dst, func(a, b tsearch.Item) bool { return a.Lexeme == b.Lexeme })
}

// countWords returns the number of positions in v. A lexeme without positions counts once.
func countWords(v tsearch.Vector) (count int) {
	for i := range v.Len() {
		_, positions := v.At(i)
		count += max(1, positions.Len())
	}
	return count
}

// positionAt returns position i. A lexeme without positions counts as having the highest one.
func positionAt(positions tsearch.Positions, i int) tsearch.Position {
	if positions == "" {
		return tsearch.NewPosition(tsearch.MaxPosition, tsearch.D)
	}
	return positions.At(i)
}

// rankByFrequency gives the nth occurrence of a term 1/n² of its weight, but counts the highest
// weight in full.
func rankByFrequency(w Weights, v tsearch.Vector, terms []tsearch.Item, p *pacer) (rank float32) {
	const sumOfInverseSquares = 1.64493406685
	for _, term := range terms {
		from, to := v.Find(term.Lexeme, term.Prefix)
		for entry := from; entry < to && p.spend(1); entry++ {
			_, positions := v.At(entry)
			sum, highest, highestShare := float32(0), float32(-1), float32(0)
			for i := range max(1, positions.Len()) {
				weight := w[positionAt(positions, i).Weight()]
				share := weight / float32((i+1)*(i+1))
				if sum += share; weight > highest {
					highest, highestShare = weight, share
				}
			}
			rank = float32(float64(rank) + float64(highest+sum-highestShare)/sumOfInverseSquares)
		}
	}
	return rank / float32(len(terms))
}

// closeness holds the factor for two words at each distance up to 100.
var closeness = func() (factors [101]float32) {
	for distance := range factors {
		factors[distance] = float32(1 / (1.005 + float64(0.05*math.Exp(float64(distance)/1.5-2))))
	}
	return factors
}()

// rankByProximity combines the closeness of all pairs of occurrences of different terms, as if each
// were the probability of an independent event.
func rankByProximity(w Weights, v tsearch.Vector, terms []tsearch.Item, p *pacer) float32 {
	var buffer [8]tsearch.Positions
	earlier, rank := buffer[:0], float32(-1)
	for _, term := range terms {
		var positions tsearch.Positions
		from, to := v.Find(term.Lexeme, term.Prefix)
		for entry := from; entry < to && p.spend(1); entry++ {
			_, positions = v.At(entry)
			for _, other := range earlier {
				if p.spend(1 + positions.Len()*other.Len()) {
					rank = addPairs(rank, w, positions, other)
				}
			}
		}
		if from < to {
			earlier = append(earlier, positions)
		}
	}
	if rank < 0 {
		return 1e-20
	}
	return rank
}

// addPairs adds all pairs of two lists to a rank, which is negative until it has a pair.
func addPairs(rank float32, w Weights, first, second tsearch.Positions) float32 {
	for i := range max(1, first.Len()) {
		for j := range max(1, second.Len()) {
			a, b := positionAt(first, i), positionAt(second, j)
			distance, factor := max(a.Number()-b.Number(), b.Number()-a.Number()), float32(1e-30)
			if distance == 0 && first != "" && second != "" {
				continue
			}
			if distance > 0 && distance < len(closeness) {
				factor = closeness[distance]
			}
			pair := float32(math.Sqrt(float64(w[a.Weight()] * w[b.Weight()] * factor)))
			if rank < 0 {
				rank = pair
			} else {
				rank = float32(1 - float64((1-float64(rank))*(1-float64(pair))))
			}
		}
	}
	return rank
}

// RankCoverDensity ranks a vector by its covers, which are the shortest runs of words that satisfy
// the query. It implements ts_rank_cd, after Clarke, Cormack and Tudhope, "Relevance ranking for one
// to three term queries" (2000).
func RankCoverDensity(w Weights, v tsearch.Vector, q tsearch.Query, flags Normalization, interrupt Interrupt) (float32, error) {
	m := matcher{query: q, pacer: pacer{interrupt: interrupt}}
	words := m.findWords(v)
	if len(words) == 0 {
		return 0, m.err
	}
	var rank, sumOfCloseness, previousMiddle float64
	covers := 0
	for first, last := m.nextCover(0, len(words)); first >= 0; first, last = m.nextCover(first+1, len(words)) {
		var inverseWeights float64
		for _, word := range words[first : last+1] {
			inverseWeights += 1 / float64(w[word.Weight()])
		}
		from, to := words[first].Number(), words[last].Number()
		otherWords := to - from - (last - first)
		if otherWords < 0 { // Several lexemes share a position.
			otherWords = (last - first) / 2
		}
		rank += float64(last-first+1) / inverseWeights / float64(1+otherWords)
		middle := float64(from+to) / 2
		if covers > 0 && middle > previousMiddle {
			sumOfCloseness += 1 / (middle - previousMiddle)
		}
		previousMiddle, covers = middle, covers+1
	}
	if flags&byLogLength != 0 {
		rank /= math.Log(float64(countWords(v) + 1))
	}
	if flags&byLength != 0 {
		rank /= float64(countWords(v))
	}
	if flags&byCoverDistance != 0 && sumOfCloseness > 0 {
		rank /= float64(covers) / sumOfCloseness
	}
	if flags&byLexemes != 0 {
		rank /= float64(v.Len())
	}
	if flags&byLogLexemes != 0 {
		rank /= math.Log(float64(v.Len()+1)) / math.Ln2
	}
	if flags&byRankPlusOne != 0 {
		rank /= rank + 1
	}
	return float32(rank), m.err
}

// findWords returns, in document order, the words of v that match a term, and sets m.terms.
func (m *matcher) findWords(v tsearch.Vector) (words []tsearch.Position) {
	type hit struct {
		position    tsearch.Position
		entry, item int32
	}
	var buffer [32]hit
	hits := buffer[:0]
	for i := range m.query.Len() {
		term := m.query.Item(i)
		if term.Op != tsearch.Term {
			continue
		}
		from, to := v.Find(term.Lexeme, term.Prefix)
		for entry := from; entry < to; entry++ {
			_, positions := v.At(entry)
			if m.bytes = 32 * len(hits); !m.spend(1 + positions.Len()) {
				return nil
			}
			for j := range positions.Len() {
				if p := positions.At(j); term.Weights.Allows(p.Weight()) {
					hits = append(hits, hit{p, int32(entry), int32(i)})
				}
			}
		}
	}
	if len(hits) == 0 {
		return nil
	}
	slices.SortFunc(hits, func(a, b hit) int { return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.entry, b.entry)) })
	m.terms, words = make([][]occurrence, m.query.Len()), make([]tsearch.Position, 0, len(hits))
	for i, h := range hits {
		if i == 0 || h.position != hits[i-1].position || h.entry != hits[i-1].entry {
			words = append(words, h.position)
		}
		m.terms[h.item] = append(m.terms[h.item], occurrence{int32(len(words) - 1), int32(h.position.Number())})
	}
	return words
}

// nextCover returns the cover that ends first among those that start at or after word from. It
// returns -1 if there is none.
func (m *matcher) nextCover(from, count int) (first, last int) {
	for last = from; last < count && m.err == nil; last++ {
		if m.matchesRange(from, last) {
			for first = last; first > from && !m.matchesRange(first, last); {
				first--
			}
			return first, last
		}
	}
	return -1, -1
}
