// Package relevance declares the SQL functions search and rrf, which rank rows, and implements the
// functions into which the planner rewrites them.
//
// search(text, query) becomes Score(text, WeightedQuery(n, query)). The inner call runs at the gateway
// and fetches the statistics of an index, so the outer call is immutable and shards can evaluate it.
// rrf becomes a node of the plan.
package relevance

import (
	"context"
	"math"
	"strings"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext/bm25"
	"nodedb.internal/services/sql/value"
)

// These are the IDs of the functions.
const (
	Search        fn.ID = 23400
	Fusion        fn.ID = 23401
	Score         fn.ID = 23402
	WeightedQuery fn.ID = 23403
	Candidates    fn.ID = 23404
)

// Functions lists the functions that statements can call. The planner replaces every call that it
// allows, so their implementations only fail.
var Functions = []fn.Def{
	{Search, "search(text, text) float8", "sn", failWith("function search can be used only in queries")},
	{Fusion, "rrf(variadic any) float8", "sn", failWith(MisplacedFusion)},
}

// Unnamed lists the functions that only the planner can call.
var Unnamed = []fn.Def{
	{Score, "search_score(text, bytea) float8", "n", score},
	{WeightedQuery, "search_query(int4, text) bytea", "sn", weightedQuery},
	{Candidates, "rrf_candidates(int8, int8) int8", "n", candidates},
}

// MisplacedFusion is the error message for a call of rrf that does not order a limited query.
const MisplacedFusion = "function rrf can be used only in a query with ORDER BY rrf(...) DESC and LIMIT"

func failWith(message string) fn.FN {
	return func(*fn.Ctx, []value.Value) (value.Value, error) {
		return value.Value{}, dberr.New(dberr.FeatureNotSupported, "%s", message)
	}
}

// weightedQuery treats NULL as the empty query, which matches nothing.
func weightedQuery(c *fn.Ctx, args []value.Value) (value.Value, error) {
	if c.WeightedQuery == nil {
		return value.Value{}, dberr.New(dberr.FeatureNotSupported, "function search cannot be used in this statement")
	}
	encoded, err := c.WeightedQuery(int(args[0].Int()), args[1].Str())
	return value.NewString(value.Bytea, encoded), err
}

// scorer keeps the last query in decoded form, because a statement scores many rows with one query.
type scorer struct {
	encoded string
	query   *bm25.Query
	text    bm25.Text
}

var scorers = sync.Pool{New: func() any { return new(scorer) }}

// maxPooledTokens keeps the pool from retaining the memory for a very long text.
const maxPooledTokens = 1 << 14

// score returns 0 for a NULL text, so that such rows come last in descending order.
func score(c *fn.Ctx, args []value.Value) (_ value.Value, err error) {
	if args[0].IsNull() {
		return value.NewFloat(value.Float8, 0), nil
	}
	s := scorers.Get().(*scorer)
	if encoded := args[1].Str(); s.query == nil || encoded != s.encoded {
		if s.query, err = bm25.Decode(encoded); err != nil {
			return value.Value{}, err
		}
		s.encoded = strings.Clone(encoded)
	}
	ctx := c.Context
	if ctx == nil {
		ctx = context.Background()
	}
	s.text.Analyze(s.query.Config, args[0].Str())
	result, err := s.text.Score(ctx, s.query)
	if cap(s.text.Tokens) <= maxPooledTokens {
		scorers.Put(s)
	}
	return value.NewFloat(value.Float8, result), err
}

// Each ranking of rrf contributes candidatesPerRow rows for each row that the query needs, and at least
// minCandidates.
const (
	candidatesPerRow = 10
	minCandidates    = 100
)

// candidates returns the limit of a ranking from the LIMIT and OFFSET of its query.
func candidates(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	count, offset := args[0], args[1]
	if count.IsNull() {
		return count, nil
	}
	const most = math.MaxInt64 / (4 * candidatesPerRow)
	n := min(max(count.Int(), 0), most) + min(max(offset.Int(), 0), most)
	return value.NewInt(value.Int8, max(minCandidates, candidatesPerRow*n)), nil
}
