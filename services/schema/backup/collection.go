package backup

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Name is what a collection is called.
type Name struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
}

// NameOf returns a collection's name.
func NameOf(c *catalog.Collection) Name { return Name{c.Schema, c.Name} }

// Standing is where a sequence stands that has been used, as sequence.State says it.
type Standing struct {
	Last   int64 `json:"last"`
	Called bool  `json:"called"`
}

// Before tells whether a sequence comes from s to t by itself, without CYCLE.
func (s Standing) Before(o *sequence.Options, t Standing) bool {
	if s.Last == t.Last {
		return t.Called && !s.Called
	}
	return (s.Last < t.Last) == (o.Increment > 0)
}

// Relocate returns c with other IDs of the collections that it names: sequences, what
// owns one, parents, sources of views and policies, and constants of type regclass in its expressions.
// to returns the new ones.
func Relocate(c *catalog.Collection, to func(catalog.ID) (catalog.ID, error)) (*catalog.Collection, error) {
	r := relocation{to: to}
	n := *c
	if c.OwnedBy != nil {
		n.OwnedBy = &catalog.ColumnRef{Collection: r.id(c.OwnedBy.Collection), Column: c.OwnedBy.Column}
	}
	n.Columns = slices.Clone(c.Columns)
	for i := range n.Columns {
		col := &n.Columns[i]
		if col.Sequence != 0 {
			col.Sequence = r.id(col.Sequence)
		}
		col.Default, col.Generated = r.expr(col.Default), r.expr(col.Generated)
	}
	n.Checks = slices.Clone(c.Checks)
	for i := range n.Checks {
		n.Checks[i].Expr = *r.expr(&n.Checks[i].Expr)
	}
	n.ForeignKeys = slices.Clone(c.ForeignKeys)
	for i := range n.ForeignKeys {
		n.ForeignKeys[i].Parent = r.id(n.ForeignKeys[i].Parent)
	}
	n.Indexes = slices.Clone(c.Indexes)
	for i := range n.Indexes {
		x := &n.Indexes[i]
		x.Where, x.Parts = r.expr(x.Where), slices.Clone(x.Parts)
		for k := range x.Parts {
			x.Parts[k].Expr = r.expr(x.Parts[k].Expr)
		}
	}
	n.View, n.Policies = r.view(c.View), slices.Clone(c.Policies)
	for i := range n.Policies {
		p := &n.Policies[i]
		p.Using, p.Check = r.view(p.Using), r.view(p.Check)
	}
	return &n, r.err
}

// relocation keeps the first error.
type relocation struct {
	to  func(catalog.ID) (catalog.ID, error)
	err error
}

func (r *relocation) id(old catalog.ID) catalog.ID {
	id, err := r.to(old)
	if r.err == nil {
		r.err = err
	}
	return id
}

func (r *relocation) view(old *catalog.View) *catalog.View {
	if old == nil {
		return nil
	}
	v := *old
	v.Sources = slices.Clone(v.Sources)
	for i := range v.Sources {
		v.Sources[i].ID = r.id(v.Sources[i].ID)
	}
	return &v
}

func (r *relocation) expr(s *catalog.Expr) *catalog.Expr {
	if s == nil {
		return nil
	}
	e, _, err := expr.Decode(s.Bound)
	changed := false
	if err == nil {
		e, err = expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
			c, ok := x.(*expr.Const)
			if !ok || c.Typ.Kind != value.Regclass || c.Value.IsNull() {
				return x, nil
			}
			old := catalog.ID(c.Value.Int())
			id := r.id(old)
			if id == old {
				return x, nil
			}
			changed = true
			return &expr.Const{Value: value.NewInt(value.Regclass, int64(id)), Typ: c.Typ}, nil
		})
	}
	if r.err == nil {
		r.err = err
	}
	if err != nil || !changed {
		return s
	}
	return &catalog.Expr{SQL: s.SQL, Bound: expr.Append(nil, e), Collations: s.Collations}
}
