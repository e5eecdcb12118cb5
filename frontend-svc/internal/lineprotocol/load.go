package lineprotocol

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"

	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/series"
)

// Store writes the points of one collection, as Session.Ingest does.
type Store func(ctx context.Context, collection string, points *series.Points) (session.Ingested, error)

// Report says what happened to the lines of an input. Each line that was parsed, except for blank
// lines and comments, is in exactly one of the four counts.
type Report struct {
	Stored int
	// Invalid lines could not be parsed. Refused lines were parsed, but the database does not
	// accept them, for example because of a type conflict or a missing privilege.
	Invalid, Refused int
	// Failed lines were not acknowledged, because Store failed. They may be sent again.
	Failed int
	// Rejections describes the first invalid and refused lines, at most MaxRejections, in order.
	Rejections []Rejection
}

// Rejected returns the number of lines that would fail again if they were repeated.
func (r *Report) Rejected() int { return r.Invalid + r.Refused }

// Load parses src and stores its points. A rejected line does not affect any other line. Load stops
// at the first error of src, or of a store that concerns more than one collection or is temporary.
// The report then covers the lines that were parsed so far.
func Load(ctx context.Context, src io.Reader, o Options, store Store) (Report, error) {
	var r Report
	err := Read(src, o, func(c *Chunk) error { return r.Store(ctx, c, store) })
	return r, err
}

// Store stores a chunk and adds its lines to the report.
func (r *Report) Store(ctx context.Context, c *Chunk, store Store) (err error) {
	r.Invalid += c.Rejected
	r.Rejections = append(r.Rejections, c.Rejections...)
	for _, m := range c.Measurements {
		if err == nil {
			err = r.storeMeasurement(ctx, m, store)
		}
		if err != nil {
			r.Failed += len(m.Lines)
		}
	}
	slices.SortFunc(r.Rejections, func(a, b Rejection) int { return cmp.Compare(a.Line, b.Line) })
	r.Rejections = r.Rejections[:min(len(r.Rejections), MaxRejections)]
	return err
}

func (r *Report) storeMeasurement(ctx context.Context, m *Measurement, store Store) error {
	out, err := store(ctx, m.Name, &m.Points)
	if err != nil {
		if !refusesCollection(err) {
			return err
		}
		reason := dberr.From(err)
		r.Refused += len(m.Lines)
		for _, line := range m.Lines[:min(len(m.Lines), MaxRejections)] {
			r.Rejections = append(r.Rejections, Rejection{line, reason.Code, reason.Message})
		}
		return nil
	}
	r.Stored, r.Refused = r.Stored+out.Stored, r.Refused+len(out.Rejected)
	for _, row := range out.Rejected[:min(len(out.Rejected), MaxRejections)] {
		r.Rejections = append(r.Rejections, Rejection{m.Lines[row.Row], row.Reason.Code, row.Reason.Message})
	}
	return nil
}

// refusesCollection reports whether err is permanent and says nothing about other collections.
func refusesCollection(err error) bool {
	code := dberr.From(err).Code
	info := code.Info()
	return info.Safety == dberr.Final && code != dberr.InvalidSchemaName &&
		info.HTTP != http.StatusInternalServerError && info.HTTP != http.StatusUnauthorized
}
