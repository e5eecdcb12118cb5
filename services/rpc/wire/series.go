package wire

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/series"
)

// seriesOps are the forms of the operations on time series.
var seriesOps = map[plan.Kind]opForm{
	plan.KindIngest: newOpForm(func(op *plan.Ingest) ingestForm {
		return ingestForm{Table: uint32(op.Table.ID), Version: op.Table.Version, Rows: op.Rows.Append(nil), Partial: op.Partial}
	}, func(w *ingestForm) (*plan.Ingest, error) {
		rows, err := series.DecodeBatch(w.Rows)
		return &plan.Ingest{Table: plan.Table{ID: catalog.ID(w.Table), Version: w.Version}, Rows: rows, Partial: w.Partial}, err
	}),
	plan.KindSeriesScan: newOpForm(func(op *plan.SeriesScan) selectionForm {
		f := packSelection(&op.Source, &op.SeriesSelection)
		f.CountBlocks = op.CountBlocks
		return f
	}, func(w *selectionForm) (*plan.SeriesScan, error) {
		var f fields
		op := &plan.SeriesScan{Source: f.unpackSource(w.Source), SeriesSelection: w.unpack(&f), CountBlocks: w.CountBlocks}
		return op, f.err
	}),
	plan.KindSeriesDelete: newOpForm(func(op *plan.SeriesDelete) selectionForm {
		f := packSelection(&op.Source, &op.SeriesSelection)
		f.Expire = op.Expire
		return f
	}, func(w *selectionForm) (*plan.SeriesDelete, error) {
		var f fields
		op := &plan.SeriesDelete{Source: f.unpackSource(w.Source), SeriesSelection: w.unpack(&f), Expire: w.Expire}
		return op, f.err
	}),
}

type ingestForm struct {
	Table   uint32
	Version uint32
	Rows    []byte
	Partial bool
}

// selectionForm is the form of SeriesScan and SeriesDelete.
type selectionForm struct {
	Source      []byte
	Policy      []byte
	Tags        []byte
	From        int64
	To          int64
	CountBlocks bool
	Expire      bool
}

func packSelection(source *plan.Source, s *plan.SeriesSelection) selectionForm {
	return selectionForm{Source: appendSource(nil, source), Policy: packExpr(s.Policy), Tags: packExpr(s.Tags), From: s.From, To: s.To}
}

func (w *selectionForm) unpack(f *fields) plan.SeriesSelection {
	return plan.SeriesSelection{Policy: f.unpackExpr(w.Policy), Tags: f.unpackExpr(w.Tags), From: w.From, To: w.To}
}
