package gin

import (
	"io"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/index/postings"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// HasShadow reports whether a part of x has words or trigrams.
func (Kind) HasShadow(x *catalog.Index) bool {
	for i := range x.Parts {
		if classOf(&x.Parts[i]).shadowed {
			return true
		}
	}
	return false
}

// CheckRow accepts every value.
func (Kind) CheckRow(_ *catalog.Index, parts []value.Value) (indexed bool, err error) {
	return slices.ContainsFunc(parts, func(v value.Value) bool { return !v.IsNull() }), nil
}

// RowMemory assumes two bytes for each trigram, and less for the other classes.
func (Kind) RowMemory(x *catalog.Index, parts []value.Value) (bytes int64) {
	for i, v := range parts {
		if n := int64(len(v.Str())); classOf(&x.Parts[i]) == trigramOps {
			bytes += 4 + 2*n
		} else {
			bytes += 4 + n/2
		}
	}
	return bytes
}

// NewShadow returns empty posting lists.
func (Kind) NewShadow(x *catalog.Index) (kind.Shadow, error) {
	return &shadow{Index: postings.New(1), desc: x}, nil
}

// LoadShadow reads saved posting lists.
func (Kind) LoadShadow(x *catalog.Index, r io.Reader) (kind.Shadow, error) {
	lists, err := postings.Load(r, 1)
	if err != nil {
		return nil, err
	}
	return &shadow{Index: lists, desc: x}, nil
}

// shadow has a posting list for each item.
type shadow struct {
	*postings.Index
	desc  *catalog.Index
	items kind.Items // reused by Add
}

func (s *shadow) Add(parts []value.Value) kind.RowNumber {
	s.items.Reset()
	for part, v := range parts {
		if !v.IsNull() {
			Kind{}.AddItems(&s.items, s.desc, part, v)
		}
	}
	s.items.Sort()
	return s.AddItems(&s.items)
}

func (s *shadow) Prepare(terms []plan.SearchTerm) (kind.Search, error) {
	all, err := kind.ParseConditions(Kind{}, s.desc, terms)
	if err != nil {
		return nil, err
	}
	c, err := postings.Translate(all, func(c *kind.Condition) (*postings.Condition, error) { return s.requiredItems(c), nil })
	return s.Match(c), err
}

// requiredItems returns a condition that the rows satisfy for which an operator is true.
func (s *shadow) requiredItems(c *kind.Condition) *postings.Condition {
	if slices.ContainsFunc(c.Operands, value.Value.IsNull) {
		return postings.AnyOf()
	}
	if class := classOf(&s.desc.Parts[c.Part]); class.shadowed {
		return class.operators[use{c.Func, c.Arg}].condition(byte(c.Part), c.Operands)
	}
	var groups []*postings.Condition
	for _, items := range (Kind{}).Required(s.desc, c.Operator, c.Operands[0]) {
		group := make([]*postings.Condition, len(items))
		for i, item := range items {
			group[i] = &postings.Condition{Term: string(item)}
		}
		groups = append(groups, postings.AnyOf(group...))
	}
	return postings.AllOf(groups...)
}
