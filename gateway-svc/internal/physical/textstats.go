package physical

import (
	"context"
	"strings"

	"nodedb.internal/gateway-svc/internal/textstats"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/bm25"
	"nodedb.internal/services/sql/value"
)

// TextStatistics says where the statistics come from with which the function search scores a text.
type TextStatistics struct {
	Index  *catalog.Index
	Part   int
	Config *fulltext.Config
	// Read describes the rows to count. It has a filter only if a row policy hides some of them.
	Read *Read
	// Err, if not nil, is the reason why there are no statistics.
	Err error
}

// queryWeigher implements expr.Ctx.WeightedQuery for one execution. It remembers its results, so that
// all expressions of a statement score with the same statistics.
type queryWeigher struct {
	ctx     context.Context
	x       *Execution
	queries []weightedQuery
	byText  map[queryKey]int // positions in queries, once there are many
}

type queryKey struct {
	source int // the position in Prepared.TextStatistics
	text   string
}

type weightedQuery struct {
	queryKey
	encoded string
	err     error
}

// fewQueries is the number of queries up to which a linear search is faster than a map.
const fewQueries = 8

func (w *queryWeigher) weightedQuery(source int, text string) (string, error) {
	key := queryKey{source, text}
	for _, q := range w.queries[:min(len(w.queries), fewQueries)] {
		if q.queryKey == key {
			return q.encoded, q.err
		}
	}
	if at, ok := w.byText[key]; ok {
		return w.queries[at].encoded, w.queries[at].err
	}
	q := weightedQuery{queryKey: queryKey{source, strings.Clone(text)}}
	if q.encoded, q.err = w.weigh(w.x.prepared.TextStatistics[source], q.text); q.err == nil {
		q.err = w.x.Memory.Use(len(text)+len(q.encoded)+128, "search")
	}
	if len(w.queries) == fewQueries {
		w.byText = map[queryKey]int{}
	}
	if w.byText != nil {
		w.byText[q.queryKey] = len(w.queries)
	}
	w.queries = append(w.queries, q)
	return q.encoded, q.err
}

func (w *queryWeigher) weigh(s *TextStatistics, text string) (string, error) {
	if s.Err != nil {
		return "", s.Err
	}
	q, err := bm25.Parse(s.Config, text)
	if err != nil {
		return "", err
	}
	count := func(q *bm25.Query, scope bm25.Scope) ([]int64, error) { return w.count(s, q, scope) }
	var counts []int64
	switch {
	case len(q.Clauses) == 0:
		return q.Encode(), nil
	case s.Read.Source.Filter != nil: // Counting all visible rows for every query would take a scan.
		counts, err = count(q, bm25.MatchingTexts)
	case w.x.TextStats == nil:
		counts, err = count(q, bm25.AllTexts)
	default:
		remote, ok := w.x.Remote.(interface{ SeesLatestCommits() bool })
		source := textstats.Source{Collection: s.Read.Coll.ID, Index: s.Index.ID, Part: s.Part}
		counts, err = w.x.TextStats.Counts(source, q, count, ok && remote.SeesLatestCommits())
	}
	if err != nil {
		return "", err
	}
	q.SetWeights(counts)
	return q.Encode(), nil
}

// count requests the statistics of a query from the shards.
func (w *queryWeigher) count(s *TextStatistics, q *bm25.Query, scope bm25.Scope) ([]int64, error) {
	args := []value.Value{value.NewString(value.Bytea, q.Encode()), value.NewInt(value.Int4, int64(scope))}
	op := &plan.SearchCounts{Index: s.Index.ID, Terms: []plan.SearchTerm{{Part: s.Part, Operator: bm25.CountOperator, Args: args}}}
	if _, err := s.Read.prepareSource(w.x, &op.Source); err != nil {
		return nil, err
	}
	return w.x.SearchCounts(w.ctx, op, bm25.ClauseCounters+len(q.Clauses))
}
