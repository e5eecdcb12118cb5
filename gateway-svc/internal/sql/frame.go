package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
)

// parseFrame reads a window's frame.
func (p *parser) parseFrame() *ast.Frame {
	f := &ast.Frame{At: p.currentOffset(), End: ast.Bound{Kind: expr.CurrentRow}}
	switch p.k {
	case kwRows:
		f.Mode = expr.FrameRows
	case kwGroups:
		f.Mode = expr.FrameGroups
	}
	p.next()
	at := p.currentOffset()
	if p.accept(kwBetween) {
		f.Between = true
		at = p.currentOffset()
		f.Start = p.parseFrameBound()
		p.expect(kwAnd)
		endAt := p.currentOffset()
		f.End = p.parseFrameBound()
		switch {
		case p.failed != nil:
		case f.Start.Kind == expr.UnboundedFollowing:
			p.errorAt(at, dberr.WindowingError, "frame start cannot be UNBOUNDED FOLLOWING")
		case f.End.Kind == expr.UnboundedPreceding:
			p.errorAt(endAt, dberr.WindowingError, "frame end cannot be UNBOUNDED PRECEDING")
		case f.Start.Kind == expr.CurrentRow && f.End.Kind == expr.OffsetPreceding:
			p.errorAt(endAt, dberr.WindowingError, "frame starting from current row cannot have preceding rows")
		case f.Start.Kind == expr.OffsetFollowing && f.End.Kind == expr.OffsetPreceding:
			p.errorAt(endAt, dberr.WindowingError, "frame starting from following row cannot have preceding rows")
		case f.Start.Kind == expr.OffsetFollowing && f.End.Kind == expr.CurrentRow:
			p.errorAt(endAt, dberr.WindowingError, "frame starting from following row cannot end with current row")
		}
	} else {
		f.Start = p.parseFrameBound()
		switch {
		case p.failed != nil:
		case f.Start.Kind == expr.UnboundedFollowing:
			p.errorAt(at, dberr.WindowingError, "frame start cannot be UNBOUNDED FOLLOWING")
		case f.Start.Kind == expr.OffsetFollowing:
			p.errorAt(at, dberr.WindowingError, "frame starting from following row cannot end with current row")
		}
	}
	if p.accept(kwExclude) {
		switch {
		case p.accept(kwCurrent):
			p.expect(kwRow)
			f.Exclude = expr.ExcludeCurrentRow
		case p.accept(kwGroup):
			f.Exclude = expr.ExcludeGroup
		case p.accept(kwTies):
			f.Exclude = expr.ExcludeTies
		default:
			p.expect(kwNo)
			p.expect(kwOthers)
		}
	}
	return f
}

// parseFrameBound reads one end of a frame.
func (p *parser) parseFrameBound() ast.Bound {
	switch {
	case p.k == kwUnbounded && (p.peek(1) == kwPreceding || p.peek(1) == kwFollowing):
		p.next()
		if p.accept(kwPreceding) {
			return ast.Bound{Kind: expr.UnboundedPreceding}
		}
		p.next()
		return ast.Bound{Kind: expr.UnboundedFollowing}
	case p.accept2(kwCurrent, kwRow):
		return ast.Bound{Kind: expr.CurrentRow}
	}
	b := ast.Bound{Offset: p.parseExpr()}
	if p.accept(kwPreceding) {
		b.Kind = expr.OffsetPreceding
		return b
	}
	p.expect(kwFollowing)
	b.Kind = expr.OffsetFollowing
	return b
}
