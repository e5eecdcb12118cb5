package search

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/fulltext/bm25"
	"nodedb.internal/services/sql/value"
)

// shadow has one field of posting lists for each part of the index.
type shadow struct {
	*postings.Index
	desc   *catalog.Index
	config *fulltext.Config
	texts  []bm25.Text // reused by Add
}

// maxKeptTokens limits the memory that Add keeps between rows.
const maxKeptTokens = 1 << 14

func (s *shadow) Add(parts []value.Value) kind.RowNumber {
	for i, v := range parts {
		s.texts[i].Analyze(s.config, v.Str())
	}
	row := s.AddTexts(s.texts)
	for i := range s.texts {
		if cap(s.texts[i].Tokens) > maxKeptTokens {
			s.texts[i] = bm25.Text{}
		}
	}
	return row
}

// Prepare accepts one term that ranks by a score, one that requests statistics, or conditions.
func (s *shadow) Prepare(terms []plan.SearchTerm) (kind.Search, error) {
	if len(terms) == 1 && len(terms[0].Args) > 0 && terms[0].Part < len(s.texts) {
		switch t := &terms[0]; {
		case t.Operator == uint32(relevance.Score):
			q, err := s.decodeQuery(t.Args[0])
			if q == nil {
				return nil, err
			}
			return s.Rank(t.Part, q), nil
		case t.Operator == bm25.CountOperator && len(t.Args) == 2:
			return s.prepareCounting(t)
		}
	}
	all, err := kind.ParseConditions(Kind{}, s.desc, terms)
	if err != nil {
		return nil, err
	}
	c, err := postings.Translate(all, s.positiveScore)
	return s.Match(c), err
}

// decodeQuery returns nil, so that storage scans, for a query that was analyzed differently. That
// happens if a text has several indexes.
func (s *shadow) decodeQuery(encoded value.Value) (*bm25.Query, error) {
	q, err := bm25.Decode(encoded.Str())
	if err != nil || q.Config != s.config {
		return nil, err
	}
	return q, nil
}

// positiveScore returns a condition that all rows with a positive score satisfy.
func (s *shadow) positiveScore(c *kind.Condition) (*postings.Condition, error) {
	q, err := s.decodeQuery(c.Operands[0])
	if q == nil {
		return nil, err
	}
	var by [bm25.Excluded + 1][]*postings.Condition
	for i := range q.Clauses {
		clause := &q.Clauses[i]
		by[clause.Presence] = append(by[clause.Presence], &postings.Condition{Field: c.Part, Clause: clause})
	}
	if by[bm25.Required] != nil {
		return postings.AllOf(by[bm25.Required]...), nil
	}
	return postings.AnyOf(by[bm25.Optional]...), nil
}

// counting finds the rows that have any clause of a query, and counts them.
type counting struct {
	kind.Search
	shadow *shadow
	part   int
	query  *bm25.Query
	scope  bm25.Scope
	text   bm25.Text
}

var _ kind.Counter = (*counting)(nil)

func (s *shadow) prepareCounting(t *plan.SearchTerm) (kind.Search, error) {
	q, err := s.decodeQuery(t.Args[0])
	if q == nil {
		return nil, dberr.New(dberr.Internal, "index %q cannot count a query (%v)", s.desc.Name, err)
	}
	clauses := make([]*postings.Condition, len(q.Clauses))
	for i := range clauses {
		clauses[i] = &postings.Condition{Field: t.Part, Clause: &q.Clauses[i]}
	}
	return &counting{Search: s.Match(postings.AnyOf(clauses...)), shadow: s, part: t.Part, query: q, scope: bm25.Scope(t.Args[1].Int())}, nil
}

func (c *counting) Counters() int { return bm25.ClauseCounters + len(c.query.Clauses) }

func (c *counting) Count(ctx context.Context, counts []int64, accept func(kind.RowNumber) bool) error {
	return c.shadow.Count(ctx, counts, c.part, c.query, c.scope, accept)
}

func (c *counting) CountRow(counts []int64, parts []value.Value) {
	c.text.Analyze(c.shadow.config, parts[c.part].Str())
	c.text.AddCounts(counts, c.query, c.scope)
}
