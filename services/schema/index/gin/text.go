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
	return requiredLexemes(string([]byte{part}), root)
}

// requiredLexemes returns a condition that every vector satisfies which matches n.
func requiredLexemes(part string, n *tsearch.Node) *postings.Condition {
	switch n.Op {
	case tsearch.Term:
		return &postings.Condition{Term: part + n.Lexeme, Prefix: n.Prefix}
	case tsearch.Not:
		return nil
	case tsearch.Or:
		return postings.AnyOf(appendOperands(nil, part, n, n.Op)...)
	}
	return postings.AllOf(appendOperands(nil, part, n, n.Op)...)
}

// appendOperands appends the conditions for the operands of a chain of one operator.
func appendOperands(dst []*postings.Condition, part string, n *tsearch.Node, op tsearch.Op) []*postings.Condition {
	if n.Op != op {
		return append(dst, requiredLexemes(part, n))
	}
	return appendOperands(appendOperands(dst, part, n.Left, op), part, n.Right, op)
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
