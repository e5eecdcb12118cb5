package wire

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// searchOps holds the codecs of the operations on the shadows of indexes.
var searchOps = map[plan.Kind]opForm{
	plan.KindSearch: newOpForm(func(op *plan.Search) searchForm {
		return searchForm{
			Source: appendSource(nil, &op.Source), Index: uint32(op.Index), Terms: packList(op.Terms, appendSearchTerm), Ranked: op.Ranked, OnlyHits: op.OnlyHits,
			ElseIndex: uint32(op.Else.Index), ElseSpan: appendSpan(nil, op.Else.Span), ElseSpans: packList(op.Else.Spans, appendSpan),
			ElseGroups: packGroups(op.Else.Groups),
		}
	}, func(w *searchForm) (*plan.Search, error) {
		var f fields
		op := &plan.Search{
			Source: f.unpackSource(w.Source), Index: catalog.ID(w.Index), Terms: f.unpackSearchTerms(w.Terms), Ranked: w.Ranked, OnlyHits: w.OnlyHits,
			Else: plan.Access{Index: catalog.ID(w.ElseIndex), Span: f.unpackSpan(w.ElseSpan), Spans: f.unpackSpans(w.ElseSpans), Groups: f.unpackGroups(w.ElseGroups)},
		}
		return op, f.err
	}),
	plan.KindSearchCounts: newOpForm(func(op *plan.SearchCounts) searchCountsForm {
		return searchCountsForm{Source: appendSource(nil, &op.Source), Index: uint32(op.Index), Terms: packList(op.Terms, appendSearchTerm)}
	}, func(w *searchCountsForm) (*plan.SearchCounts, error) {
		var f fields
		op := &plan.SearchCounts{Source: f.unpackSource(w.Source), Index: catalog.ID(w.Index), Terms: f.unpackSearchTerms(w.Terms)}
		return op, f.err
	}),
	plan.KindAwaitShadow: newOpForm(func(op *plan.AwaitShadow) tableForm {
		f := packTable(op.Table)
		f.Index = uint32(op.Index)
		return f
	}, func(w *tableForm) (*plan.AwaitShadow, error) {
		return &plan.AwaitShadow{Table: w.table(), Index: catalog.ID(w.Index)}, nil
	}),
	plan.KindReportShadows: newOpForm(func(*plan.ReportShadows) tableForm { return tableForm{} },
		func(*tableForm) (*plan.ReportShadows, error) { return &plan.ReportShadows{}, nil }),
}

type searchForm struct {
	Source     []byte
	Index      uint32
	Terms      []byte
	Ranked     bool
	OnlyHits   bool
	ElseIndex  uint32
	ElseSpan   []byte
	ElseSpans  []byte
	ElseGroups []byte
}

type searchCountsForm struct {
	Source []byte
	Index  uint32
	Terms  []byte
}

func appendSearchTerm(dst []byte, t plan.SearchTerm) []byte {
	dst = binary.AppendUvarint(dst, uint64(t.Part))
	dst = binary.AppendUvarint(dst, uint64(t.Operator))
	return appendList(dst, t.Args, value.AppendValue)
}

func (f *fields) unpackSearchTerms(p []byte) []plan.SearchTerm {
	terms, err := unpackList(p, 3, func(r *reader) plan.SearchTerm {
		return plan.SearchTerm{
			Part: int(r.UpTo(math.MaxUint16)), Operator: uint32(r.UpTo(math.MaxUint32)), Args: readList(r, 4, (*reader).readValue),
		}
	})
	if err == nil && len(terms) > plan.MaxSearchTerms {
		err = malformedError("a search with %d terms", len(terms))
	}
	return keepFirstError(f, terms, err)
}
