package kind

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Condition is a condition that the shadow of a Filtering kind serves. It is either an operator with
// the values of its other arguments, or it combines the conditions in Of.
type Condition struct {
	Operator
	Operands []value.Value

	Of  []Condition
	Any bool // one of the conditions must hold, instead of all
}

// The terms of a search list conditions in prefix order. The operator of a term is one of these, with
// the number of combined conditions as its argument, or it is the result of Operator.Code.
const (
	AllOfCode uint32 = 1<<31 + iota
	AnyOfCode
)

// argShift is the position of Operator.Arg in a code. Built-in functions have smaller IDs.
const argShift = 24

// Code returns the operator of the search term for a condition with op. It differs from the ID of every
// built-in function, which is the operator of a ranking term.
func (op Operator) Code() uint32 { return uint32(op.Func) | uint32(op.Arg+1)<<argShift }

// ParseConditions returns the conjunction of the conditions in terms, and checks that k serves them.
func ParseConditions(k Filtering, x *catalog.Index, terms []plan.SearchTerm) (*Condition, error) {
	p := conditionParser{kind: k, index: x, terms: terms, valid: len(terms) > 0}
	all := &Condition{}
	for p.valid && len(p.terms) > 0 {
		all.Of = append(all.Of, p.next())
	}
	if !p.valid {
		return nil, dberr.New(dberr.Internal, "index %q cannot serve the terms of a search", x.Name)
	}
	return all, nil
}

type conditionParser struct {
	kind  Filtering
	index *catalog.Index
	terms []plan.SearchTerm
	valid bool
}

func (p *conditionParser) next() (c Condition) {
	if p.valid = len(p.terms) > 0 && len(p.terms[0].Args) > 0; !p.valid {
		return c
	}
	t := &p.terms[0]
	if p.terms = p.terms[1:]; t.Operator == AllOfCode || t.Operator == AnyOfCode {
		c.Any, p.valid = t.Operator == AnyOfCode, t.Args[0].Int() > 0
		for n := t.Args[0].Int(); n > 0 && p.valid; n-- {
			c.Of = append(c.Of, p.next())
		}
		return c
	}
	c.Operator = Operator{Part: t.Part, Func: expr.FuncID(t.Operator & (1<<argShift - 1)), Arg: int(t.Operator>>argShift) - 1}
	if c.Operands, p.valid = t.Args, t.Part < len(p.index.Parts); p.valid {
		_, p.valid = p.kind.Filters(p.index, c.Operator)
	}
	return c
}

// Scoring is a kind that provides the statistics for the SQL function search. Its shadows answer the
// term that bm25.CountOperator describes. As a Filtering kind, it takes the function relevance.Score
// to mean that the score is positive.
type Scoring interface {
	Kind
	// TextConfig returns the name of the text search configuration with which x analyzes texts.
	TextConfig(x *catalog.Index) string
	// SharesStatistics reports whether scores may depend on rows that the reader cannot see.
	SharesStatistics(x *catalog.Index) bool
}
