package document

import (
	"bytes"
	"slices"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/value"
)

// reuseScores makes a search that ranks by a text score take the scores of its hits from the shadow.
// The filter, the sort and the projection would otherwise each analyze every text again. Rows get an
// additional column with the score. It is NULL for the rows that are not hits, which compute theirs.
func (s *searcher) reuseScores() (err error) {
	score, ok := s.src.OrderBy[0].X.(*expr.Call)
	if !ok || !isScoreOfConstant(score) {
		return nil
	}
	src := *s.src
	known := &expr.Coalesce{Args: []expr.Expr{&expr.Column{Index: len(src.Types), Typ: score.Typ}, score}, Typ: score.Typ}
	replace := func(e expr.Expr) expr.Expr {
		e, _ = expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
			if c, ok := x.(*expr.Call); ok && isScoreOfConstant(c) && isSameScore(c, score) {
				return known, nil
			}
			return x, nil
		})
		return e
	}
	src.OrderBy, src.Project = slices.Clone(src.OrderBy), slices.Clone(lockedRows(&src).Project)
	for i := range src.OrderBy {
		src.OrderBy[i].X = replace(src.OrderBy[i].X)
	}
	for i, e := range src.Project {
		src.Project[i] = replace(e)
	}
	if src.Filter != nil {
		s.filter, err = exec.Compile(replace(src.Filter)) // The expression is new, so caching it is useless.
	}
	s.src, s.layout.all, s.score = &src, append(slices.Clip(s.layout.all), score.Typ), new(value.Value)
	return err
}

func isScoreOfConstant(c *expr.Call) bool {
	if c.Func != relevance.Score || len(c.Args) != 2 {
		return false
	}
	_, ok := c.Args[1].(*expr.Const)
	return ok
}

func isSameScore(a, b *expr.Call) bool {
	return a.Args[1].(*expr.Const).Value.Str() == b.Args[1].(*expr.Const).Value.Str() &&
		bytes.Equal(expr.Append(nil, a.Args[0]), expr.Append(nil, b.Args[0]))
}
