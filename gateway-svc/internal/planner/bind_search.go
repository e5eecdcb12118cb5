package planner

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/relevance"
	"nodedb.internal/services/sql/value"
)

// relevanceCalls is what the binder collects for the functions search and rrf.
type relevanceCalls struct {
	// relations lists the tables, views and subqueries that have been bound so far.
	relations []logical.Rel
	texts     []optimize.ScoredText
	fusions   bool // the statement calls rrf
}

// These limit the different texts that a statement scores, and the rankings in a call of rrf.
const (
	maxScoredTexts = 256
	maxRankings    = 16
)

// rewriteRelevance checks a call of search or rrf, and rewrites the former as package relevance
// describes. It returns any other expression unchanged.
func (b *binder) rewriteRelevance(s *scope, e *ast.Func, x expr.Expr) (expr.Expr, error) {
	c, ok := x.(*expr.Call)
	if !ok || c.Func != relevance.Search && c.Func != relevance.Fusion {
		return x, nil
	}
	for level := s; level != nil; level = level.parent {
		switch level.clause {
		case clauseCheck, clauseTransform, clauseDefault, clauseIndex, clauseIndexPredicate, clauseGenerated, clausePolicy:
			return nil, b.unsupportedError(e.Pos(), "function %s is not allowed in %s", e.Name, clauseNames[level.clause])
		}
	}
	if c.Func == relevance.Fusion {
		if b.relevance.fusions = true; s.clause != clauseSelect && s.clause != clauseOrderBy || s.inAgg {
			return nil, b.unsupportedError(e.Pos(), relevance.MisplacedFusion)
		}
		return c, nil
	}
	t := b.traceToTable(c.Args[0])
	at := slices.IndexFunc(b.relevance.texts, func(o optimize.ScoredText) bool { return o.Fenced == t.Fenced && logical.SameExpr(o.Text, t.Text) })
	if at < 0 {
		if at = len(b.relevance.texts); at == maxScoredTexts {
			return nil, b.errorf(e.Pos(), dberr.StatementTooComplex, "a statement can pass at most %d different texts to function search", maxScoredTexts)
		}
		b.relevance.texts = append(b.relevance.texts, t)
	}
	source := &expr.Const{Value: value.NewInt(value.Int4, int64(at)), Typ: value.Of(value.Int4)}
	query := &expr.Call{Func: relevance.WeightedQuery, Args: []expr.Expr{source, c.Args[1]}, Typ: value.Of(value.Bytea)}
	return &expr.Call{Func: relevance.Score, Args: []expr.Expr{c.Args[0], query}, Typ: c.Typ, Pos: c.Pos}, nil
}

// columnSources records where the columns of some relations come from.
type columnSources struct {
	visited map[logical.Rel]bool // true if the relation is behind a security barrier
	scans   map[int]*logical.Scan
	fenced  logical.ColumnSet
	exprs   map[int]expr.Expr
}

func (c *columnSources) add(r logical.Rel, fenced bool) {
	if was, ok := c.visited[r]; ok && (was || !fenced) {
		return
	}
	c.visited[r] = fenced
	switch r := r.(type) {
	case *logical.Scan:
		for _, col := range r.Out {
			if c.scans[col.ID] = r; fenced {
				c.fenced.Add(col.ID)
			}
		}
	case *logical.Project:
		for i, x := range r.Exprs {
			if col, ok := x.(*expr.Column); !ok || col.Index != r.Out[i].ID {
				c.exprs[r.Out[i].ID] = x
			}
		}
	case *logical.CTERead:
		if r.CTE.Rel != nil {
			c.add(logical.InlineCTE(r), fenced)
		}
	case *logical.Limit:
		fenced = fenced || r.Barrier
	}
	for _, in := range logical.Inputs(r) {
		c.add(in, fenced)
	}
}

// maxTraceDepth limits the number of projections through which a text is traced.
const maxTraceDepth = 64

// traceToTable expresses a text in terms of the columns of a table, looking through views and subqueries.
func (b *binder) traceToTable(x expr.Expr) optimize.ScoredText {
	sources := columnSources{visited: map[logical.Rel]bool{}, scans: map[int]*logical.Scan{}, exprs: map[int]expr.Expr{}}
	for _, r := range b.relevance.relations {
		sources.add(r, false)
	}
	t := optimize.ScoredText{Text: x}
	for range maxTraceDepth {
		below := logical.ReplaceColumns(t.Text, func(id int) expr.Expr { return sources.exprs[id] })
		if logical.SameExpr(below, t.Text) || logical.GrewTooMuch(x, below) {
			break
		}
		t.Text = below
	}
	expr.Columns(t.Text, func(c *expr.Column) {
		t.Scan, t.Fenced = sources.scans[c.Index], t.Fenced || sources.fenced.Has(c.Index)
	})
	return t
}

// planTextStatistics adds the sources of statistics to the plan that calls search.
func (b *binder) planTextStatistics(p *physical.Prepared) error {
	for _, t := range b.relevance.texts {
		s, err := b.opt.NewLowerer(p).LowerStatistics(t)
		if err != nil {
			return err
		}
		if s.Index != nil && s.Index.Where != nil {
			if err := b.needPredicateColumns(t.Scan.Collection.ID, s.Index); err != nil {
				return err
			}
		}
		p.TextStatistics, p.Shape.Reads = append(p.TextStatistics, s), physical.Many
	}
	b.relevance.texts = nil
	return nil
}

// needPredicateColumns requires the SELECT privilege on the columns in the predicate of a partial index,
// from each role that reads the table. Scores reveal which words the rows that satisfy the predicate have.
func (b *binder) needPredicateColumns(table catalog.ID, x *catalog.Index) error {
	predicate, err := decodeStored(x.Where)
	if err != nil {
		return err
	}
	expr.Columns(predicate, func(c *expr.Column) {
		for i := range b.needs {
			n := &b.needs[i]
			if n.Table.ID == table && n.Privileges == catalog.SelectPrivilege && !slices.Contains(n.Columns, uint32(c.Index)) {
				n.Columns = append(n.Columns, uint32(c.Index))
			}
		}
	})
	return nil
}

// fuseRankings replaces the calls of rrf in the targets of a query over r with a column that a
// logical.Fuse adds. It returns nil if there are none. The caller must set the Count of the result.
func (b *binder) fuseRankings(q *ast.Select, r logical.Rel, targets []target, order []orderItem) (*logical.Fuse, error) {
	if !b.relevance.fusions || !slices.ContainsFunc(targets, func(t target) bool { return callsFusion(t.x) }) {
		return nil, nil
	}
	var first *expr.Call
	if len(order) > 0 && order[0].desc && q.Limit != nil {
		first, _ = targets[order[0].target].x.(*expr.Call)
	}
	if first == nil || first.Func != relevance.Fusion {
		return nil, b.unsupportedError(q.Pos(), relevance.MisplacedFusion)
	}
	if len(q.Locking) > 0 || q.Distinct || len(q.DistinctOn) > 0 {
		return nil, b.unsupportedError(q.Pos(), "function rrf cannot be combined with DISTINCT or a locking clause")
	}
	if len(first.Args) > maxRankings {
		return nil, b.errorf(q.Pos(), dberr.TooManyArguments, "cannot pass more than %d arguments to function rrf", maxRankings)
	}
	f := &logical.Fuse{Input: r, Score: b.opt.NewColumn("rrf", first.Typ)}
	for i, x := range first.Args {
		desc, ok := ranksDescending(x)
		if !ok || first.Spread {
			return nil, b.errorf(targets[order[0].target].offset, dberr.InvalidParameterValue, "argument %d of function rrf is not a score or a distance", i+1).
				WithHint("Pass a call of search, ts_rank, ts_rank_cd or similarity, or a distance such as embedding <=> $1.")
		}
		f.Rankings = append(f.Rankings, expr.SortKey{X: x, Desc: desc})
	}
	for i := range targets {
		targets[i].x, _ = expr.Rewrite(targets[i].x, func(x expr.Expr) (expr.Expr, error) {
			if c, ok := x.(*expr.Call); ok && c.Func == relevance.Fusion && logical.SameExpr(c, first) {
				return f.Score.Ref(), nil
			}
			return x, nil
		})
		if callsFusion(targets[i].x) {
			return nil, b.unsupportedError(targets[i].offset, "all calls of function rrf in a query must have the same arguments")
		}
	}
	return f, nil
}

func callsFusion(x expr.Expr) (found bool) {
	expr.Walk(x, func(x expr.Expr) bool {
		c, ok := x.(*expr.Call)
		found = found || ok && c.Func == relevance.Fusion
		return !found
	})
	return found
}

// rrf must know which end of a ranking is better, so it accepts only these functions and operators.
var (
	scoreNames    = []string{"search_score", "ts_rank", "ts_rank_cd", "similarity", "word_similarity", "strict_word_similarity"}
	distanceNames = []string{"<->", "<=>", "<#>", "<+>", "<~>", "<%>", "<<->", "<->>", "<<<->", "<->>>"}
)

// ranksDescending reports whether x is a score and not a distance. ok is false if it is neither.
func ranksDescending(x expr.Expr) (desc, ok bool) {
	c, ok := x.(*expr.Call)
	if !ok || c.Typ.Kind != value.Float4 && c.Typ.Kind != value.Float8 || c.Invoke != nil {
		return false, false
	}
	if op := expr.OperatorOf(c.Func); op != nil && slices.Contains(distanceNames, op.Name) {
		return false, true
	}
	return true, slices.Contains(scoreNames, expr.Lookup(c.Func).Name)
}

// fusionCandidates returns the number of rows to take from each ranking under the limit l.
func fusionCandidates(l *logical.Limit) expr.Expr {
	offset := l.Offset
	if offset == nil {
		offset = &expr.Const{Value: value.NewInt(value.Int8, 0), Typ: int8Type}
	}
	return &expr.Call{Func: relevance.Candidates, Args: []expr.Expr{l.Count, offset}, Typ: int8Type}
}
