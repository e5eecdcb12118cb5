package bm25

// CountOperator is the operator of the search term that requests statistics. The term's arguments are
// an encoded query and a Scope.
const CountOperator = 1

// Scope says which texts the first two counters of the statistics cover.
type Scope uint8

const (
	NoTexts       Scope = iota // the requester knows those counters already
	AllTexts                   // every text that has a lexeme
	MatchingTexts              // every text that has a clause of the query
)

// These are the positions of the counters.
const (
	TextsCounter   = iota // the number of texts
	LexemesCounter        // the sum of their lengths
	ClauseCounters        // from here on, the number of texts that have each clause
)

// AddCounts adds the text to the statistics of a query.
func (t *Text) AddCounts(counts []int64, q *Query, scope Scope) {
	counted := scope == AllTexts && len(t.Tokens) > 0
	for i := range q.Clauses {
		if t.Count(&q.Clauses[i]) > 0 {
			counts[ClauseCounters+i]++
			counted = counted || scope == MatchingTexts
		}
	}
	if counted {
		counts[TextsCounter]++
		counts[LexemesCounter] += int64(len(t.Tokens))
	}
}

// SetWeights weights the query with its statistics.
func (q *Query) SetWeights(counts []int64) {
	texts := counts[TextsCounter]
	q.MeanLength = max(1, float64(counts[LexemesCounter])/float64(max(1, texts)))
	for i := range q.Clauses {
		q.Clauses[i].Weight = Weight(counts[ClauseCounters+i], texts)
	}
}
