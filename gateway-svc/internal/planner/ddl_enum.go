package planner

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

func (b *binder) createEnum(q *ast.CreateEnum) (*catalog.Type, error) {
	t, err := b.newType(&q.Name, catalog.Enum)
	if err != nil {
		return nil, err
	}
	if len(q.Labels) > catalog.MaxLabels {
		return nil, b.errorf(-1, dberr.ProgramLimitExceeded, "enums can have at most %d labels", catalog.MaxLabels)
	}
	seen := map[string]bool{}
	for _, text := range q.Labels {
		if err := checkLabel(text); err != nil {
			return nil, err
		}
		if seen[text] {
			return nil, b.errorf(-1, dberr.UniqueViolation, "enum label \"%s\" used more than once", text)
		}
		seen[text] = true
	}
	t.Labels = catalog.NewLabels(q.Labels)
	return t, nil
}

func checkLabel(text string) error {
	if len(text) > maxName {
		return dberr.New(dberr.InvalidName, "invalid enum label \"%s\"", text).WithDetail("Labels must be %d bytes or less.", maxName)
	}
	return nil
}

func (b *binder) alterLabel(p *physical.Prepared, t *catalog.Type, l *ast.AlterLabel) error {
	if t.Form != catalog.Enum {
		return b.errorf(-1, dberr.WrongObjectType, "%s is not an enum", expr.QuoteIdent(t.Name))
	}
	if err := checkLabel(l.Text); err != nil {
		return err
	}
	switch exists, other := t.LabelIndex(l.Text) >= 0, t.LabelIndex(l.Other); {
	case exists && l.IfNotExists:
		addNotice(p, dberr.DuplicateObject, "enum label \"%s\" already exists, skipping", l.Text)
	case other < 0 && (l.Rename || !exists && (l.Before || l.After)):
		return b.errorf(-1, dberr.InvalidParameterValue, "\"%s\" is not an existing enum label", l.Other)
	case exists:
		return b.errorf(-1, dberr.DuplicateObject, "enum label \"%s\" already exists", l.Text)
	case l.Rename:
		t.Labels[other].Text = l.Text
	case l.Before:
		return t.AddLabel(other, l.Text)
	case l.After:
		return t.AddLabel(other+1, l.Text)
	default:
		return t.AddLabel(len(t.Labels), l.Text)
	}
	return nil
}
