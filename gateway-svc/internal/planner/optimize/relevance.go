package optimize

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
)

// ScoredText is a text that a statement passes to the function search.
type ScoredText struct {
	// Scan is the table that the text comes from, or nil if it does not come from one table.
	Scan *logical.Scan
	Text expr.Expr // refers to the columns of Scan
	// Fenced is set if a security barrier view lies between the table and the call.
	Fenced bool
}

// LowerStatistics plans how an execution gets the statistics for a text. If it cannot get them, the
// result has an error, which is reported only when the statement runs.
func (lo *Lowerer) LowerStatistics(t ScoredText) (*physical.TextStatistics, error) {
	s := &physical.TextStatistics{}
	if t.Scan == nil {
		s.Err = dberr.New(dberr.UndefinedObject, "function search needs an indexed text of a table that the statement reads").
			WithDetail("Constants and the rows of RETURNING, ON CONFLICT and set operations have no statistics.")
		return s, nil
	}
	if s.Index, s.Part = lo.findScoringIndex(t); s.Index == nil {
		s.Err = dberr.New(dberr.UndefinedObject, "function search needs an index on %s", expr.Format(t.Text)).
			WithDetail("Scores depend on how often each word occurs in the whole table.").
			WithHint("Run CREATE INDEX ON table USING search (column).")
		return s, nil
	}
	k, _ := index.As[kind.Scoring](s.Index)
	var err error
	if s.Config, err = fulltext.ConfigNamed(k.TextConfig(s.Index)); err != nil {
		return nil, err
	}
	visible := &logical.Scan{Collection: t.Scan.Collection, Out: t.Scan.Out, RowKey: -1}
	if !k.SharesStatistics(s.Index) {
		visible.Policy = t.Scan.Policy
	}
	l, err := lo.scanBy(visible.WithPolicy(), lo.withUsedColumns(nil, t.Text), physical.Access{}, &AccessPath{})
	if err != nil {
		return nil, err
	}
	s.Read = l.Open.Read
	if len(l.Open.GatewayConds) > 0 || t.Fenced && !k.SharesStatistics(s.Index) {
		s.Err = unsupportedError("function search cannot limit its statistics to the visible rows of table \"%s\"", t.Scan.Collection.Name).
			WithDetail("The rows are hidden by a security barrier view, or by a row policy that shards cannot evaluate.").
			WithHint("The owner can create index \"%s\" WITH (shared_statistics), so that scores use all rows.", s.Index.Name)
	}
	return s, nil
}

// findScoringIndex returns an index that has the text as a part, or nil. It prefers an index of all rows.
func (lo *Lowerer) findScoringIndex(t ScoredText) (found *catalog.Index, part int) {
	for i := range t.Scan.Collection.Indexes {
		ix := &t.Scan.Collection.Indexes[i]
		if _, ok := index.As[kind.Scoring](ix); !ok || ix.State != catalog.Public || found != nil && (found.Where == nil || ix.Where != nil) {
			continue
		}
		if at := slices.IndexFunc(lo.indexColumns(t.Scan, ix), func(k keyColumn) bool {
			return k.of != nil && logical.SameExpr(StripRelabel(k.of), StripRelabel(t.Text))
		}); at >= 0 {
			found, part = ix, at
		}
	}
	return found, part
}

// lowerFuse lowers the input once for each ranking, so that each can use its own index.
func (lo *Lowerer) lowerFuse(r *logical.Fuse, need logical.ColumnSet) (Lowered, error) {
	// Without a primary key, rows are identified by everything that the query uses of them.
	var key logical.ColumnSet
	if s, ok := r.Input.(*logical.Scan); ok && !s.Collection.HiddenKey {
		key.AddColumns(s.Key())
	} else {
		key = need.Clone()
		for _, k := range r.Rankings {
			key = lo.withUsedColumns(key, k.X)
		}
	}
	cols := neededColumns(r.Input, need.With(key))
	n, layout := &physical.Fuse{Out: append(logical.TypesOf(cols), r.Score.Type)}, Layout{}
	for i, c := range cols {
		if layout = append(layout, c.ID); key.Has(c.ID) {
			n.Key = append(n.Key, i)
		}
	}
	for _, k := range r.Rankings {
		in, err := lo.lowerRanking(r, k, cols)
		if err != nil {
			return Lowered{}, err
		}
		n.Inputs = append(n.Inputs, physical.FuseInput{Node: in.Node, Scores: k.Desc})
	}
	return Lowered{Node: n, cols: append(layout, r.Score.ID)}, nil
}

// lowerRanking returns the first rows of a ranking, with the given columns followed by its sort key.
func (lo *Lowerer) lowerRanking(r *logical.Fuse, k expr.SortKey, cols []logical.Column) (Lowered, error) {
	in := r.Input
	if _, ok := in.(*logical.Scan); ok && isScore(k.X) { // This spares shards the rows without a match.
		zero := &expr.Const{Value: value.NewFloat(value.Float8, 0), Typ: k.X.Type()}
		greater, _ := expr.CompareFunc(expr.GT, zero.Typ, zero.Typ)
		in = lo.opt.withConds(in, []expr.Expr{&expr.Call{Func: greater, Args: []expr.Expr{k.X, zero}, Typ: value.Of(value.Bool)}})
	}
	p, rank := logical.KeepColumns(in, slices.Clone(cols)).(*logical.Project), lo.opt.NewColumn("rank", k.X.Type())
	p.Exprs, p.Out, k.X = append(p.Exprs, k.X), append(p.Out, rank), rank.Ref()
	l, err := lo.lowerAndClose(&logical.Limit{Input: &logical.Sort{Input: p, Keys: []expr.SortKey{k}}, Count: r.Count}, logical.ColumnsOf(p))
	if err != nil {
		return Lowered{}, err
	}
	return lo.arrangeColumns(l, p.Out)
}
