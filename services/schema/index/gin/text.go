package gin

import (
	"math"

	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/fulltext/trigram"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/tsearch"
)

// lexemeOps has an item for each lexeme of a tsvector. Weights and positions are left to the recheck.
var lexemeOps = &class{
	name:     "tsvector_ops",
	shadowed: true,
	accepts:  func(t value.Type) bool { return t.Kind == value.TSVector },
	addItems: func(w itemWriter, v value.Value) {
		vector := tsearch.Vector(v.Str())
		for i := range vector.Len() {
			w.Buf = append(append(w.Buf, w.part), vector.Lexeme(i)...)
			w.End()
		}
	},
	operators: map[use]strategy{
		{textsearch.MatchVectorQuery, 0}: {selectivity: allSelectivity, condition: matchesQuery},
		{textsearch.MatchQueryVector, 1}: {selectivity: allSelectivity, condition: matchesQuery},
	},
}

func matchesQuery(part byte, operands []value.Value) *postings.Condition {
	root := tsearch.Query(operands[0].Str()).Tree()
	if root == nil {
		return postings.AnyOf()
	}
	t := queryTranslator{part: string([]byte{part})}
	return t.requiredLexemes(root)
}

// maxComputedLists limits the prefixes and the groups of operands that one tsquery looks up. A search
// holds a list of rows for each of them, so a long query could otherwise take many times the memory of
// the index. The recheck evaluates the rest of the query.
const maxComputedLists = 128

// queryTranslator turns a tsquery into a condition on the items of one part of an index.
type queryTranslator struct {
	part     string
	computed int // the prefixes and groups so far
}

// requiredLexemes returns a condition that every vector satisfies which matches n.
func (t *queryTranslator) requiredLexemes(n *tsearch.Node) *postings.Condition {
	if n.Op == tsearch.Not {
		return nil
	}
	if n.Op != tsearch.Term || n.Prefix {
		if t.computed++; t.computed > maxComputedLists {
			return nil
		}
	}
	switch n.Op {
	case tsearch.Term:
		return &postings.Condition{Term: t.part + n.Lexeme, Prefix: n.Prefix}
	case tsearch.Or:
		return postings.AnyOf(t.appendOperands(nil, n, n.Op)...)
	}
	return postings.AllOf(t.appendOperands(nil, n, n.Op)...)
}

// appendOperands appends the conditions for the operands of a chain of one operator.
func (t *queryTranslator) appendOperands(dst []*postings.Condition, n *tsearch.Node, op tsearch.Op) []*postings.Condition {
	if n.Op != op {
		return append(dst, t.requiredLexemes(n))
	}
	return t.appendOperands(t.appendOperands(dst, n.Left, op), n.Right, op)
}

// These are the functions of the text operators LIKE, ILIKE and =.
const (
	textLike  expr.FuncID = 850
	textILike expr.FuncID = 1633
	textEqual expr.FuncID = 67
)

// trigramOps has an item for each trigram of a text.
var trigramOps = &class{
	name:      "gin_trgm_ops",
	extension: "pg_trgm",
	shadowed:  true,
	accepts:   func(t value.Type) bool { return t.Kind == value.Text || t.Kind == value.Varchar },
	addItems: func(w itemWriter, v value.Value) {
		var room [256]trigram.Trigram
		for _, t := range trigram.Append(room[:0], v.Str()) {
			w.Buf = appendTrigram(w.Buf, w.part, t)
			w.End()
		}
	},
	operators: map[use]strategy{
		{textLike, 0}:                     {selectivity: allSelectivity, condition: matchesPattern},
		{textILike, 0}:                    {selectivity: allSelectivity, condition: matchesPattern},
		{textEqual, 0}:                    {selectivity: allSelectivity, condition: equalsText},
		{textEqual, 1}:                    {selectivity: allSelectivity, condition: equalsText},
		{textsearch.Similar, 0}:           {selectivity: anySelectivity, condition: isSimilar},
		{textsearch.Similar, 1}:           {selectivity: anySelectivity, condition: isSimilar},
		{textsearch.WordSimilar, 1}:       {selectivity: anySelectivity, condition: isSimilar},
		{textsearch.StrictWordSimilar, 1}: {selectivity: anySelectivity, condition: isSimilar},
	},
}

func appendTrigram(dst []byte, part byte, t trigram.Trigram) []byte {
	return append(dst, part, byte(t>>16), byte(t>>8), byte(t))
}

func hasTrigrams(part byte, trigrams []trigram.Trigram) []*postings.Condition {
	all := make([]*postings.Condition, len(trigrams))
	for i, t := range trigrams {
		var room [4]byte
		all[i] = &postings.Condition{Term: string(appendTrigram(room[:0], part, t))}
	}
	return all
}

func matchesPattern(part byte, operands []value.Value) *postings.Condition {
	return postings.AllOf(hasTrigrams(part, trigram.AppendLike(nil, operands[0].Str()))...)
}

func equalsText(part byte, operands []value.Value) *postings.Condition {
	return postings.AllOf(hasTrigrams(part, trigram.Append(nil, operands[0].Str()))...)
}

// isSimilar takes a text and a threshold. Every similarity divides the number of shared trigrams by at
// least the number of trigrams in that text.
func isSimilar(part byte, operands []value.Value) *postings.Condition {
	const rounding = 1 - 1e-6 // Similarities have single precision.
	all := hasTrigrams(part, trigram.Append(nil, operands[0].Str()))
	return postings.AtLeast(int(math.Ceil(operands[len(operands)-1].Float()*rounding*float64(len(all)))), all)
}
