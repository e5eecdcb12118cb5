package backup

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// Name is the qualified name of a collection.
type Name struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
}

// NameOf returns a collection's name.
func NameOf(c *catalog.Collection) Name { return Name{c.Schema, c.Name} }

// SequencePosition is the position of a sequence that has been used, with the same meaning as in
// sequence.State.
type SequencePosition struct {
	Last   int64 `json:"last"`
	Called bool  `json:"called"`
}

// Before reports whether a sequence advances from s to t without cycling.
func (s SequencePosition) Before(o *sequence.Options, t SequencePosition) bool {
	if s.Last == t.Last {
		return t.Called && !s.Called
	}
	return (s.Last < t.Last) == (o.Increment > 0)
}

// Relocate returns a copy of c that refers to other collections by the IDs that to returns for them.
func Relocate(c *catalog.Collection, to func(catalog.ID) (catalog.ID, error)) (*catalog.Collection, error) {
	r, err := RelocateRecord(catalog.Collections.Put(c), func(d catalog.Dependency) (catalog.ID, error) {
		if d.On.Class != catalog.EntityTarget {
			return d.On.ID, nil
		}
		return to(d.On.ID)
	})
	if err != nil {
		return nil, err
	}
	return r.Value.(*catalog.Collection), nil
}

// RelocateRecord returns a copy of r in which every reference has the ID that to returns for it. A
// regclass constant in a stored expression counts as a weak dependency on an entity.
func RelocateRecord(r catalog.Record, to func(catalog.Dependency) (catalog.ID, error)) (catalog.Record, error) {
	return r.Remap(to, func(stored *catalog.Expr) error {
		e, _, err := expr.Decode(stored.Bound)
		if err != nil {
			return err
		}
		changed := false
		e, err = expr.Rewrite(e, func(x expr.Expr) (expr.Expr, error) {
			c, ok := x.(*expr.Const)
			if !ok || c.Typ.Kind != value.Regclass || c.Value.IsNull() {
				return x, nil
			}
			old := catalog.Target{Class: catalog.EntityTarget, Object: catalog.Object{ID: catalog.ID(c.Value.Int())}}
			id, err := to(catalog.Dependency{On: old, Mode: catalog.WeakDependency})
			if err != nil || id == old.ID {
				return x, err
			}
			changed = true
			return &expr.Const{Value: value.NewInt(value.Regclass, int64(id)), Typ: c.Typ}, nil
		})
		if err == nil && changed {
			stored.Bound = expr.Append(nil, e)
		}
		return err
	})
}
