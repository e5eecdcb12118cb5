package backup

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

func TestStandingComesBefore(t *testing.T) {
	up, down := &sequence.Options{Increment: 5}, &sequence.Options{Increment: -1}
	for _, c := range []struct {
		name string
		o    *sequence.Options
		s, t SequencePosition
		want bool
	}{
		{"further up", up, SequencePosition{5, true}, SequencePosition{10, false}, true},
		{"set back", up, SequencePosition{10, false}, SequencePosition{5, true}, false},
		{"drawn since", up, SequencePosition{5, false}, SequencePosition{5, true}, true},
		{"the same", up, SequencePosition{5, true}, SequencePosition{5, true}, false},
		{"further down", down, SequencePosition{-1, true}, SequencePosition{-9, true}, true},
		{"back up", down, SequencePosition{-9, true}, SequencePosition{-1, true}, false},
	} {
		if got := c.s.Before(c.o, c.t); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

// Relocate replaces all IDs of other collections, and leaves the original unchanged.
func TestRelocate(t *testing.T) {
	stored := func(oid int64) *catalog.Expr {
		c := &expr.Const{Value: value.NewInt(value.Regclass, oid), Typ: value.Of(value.Regclass)}
		return &catalog.Expr{SQL: "x", Bound: expr.Append(nil, c)}
	}
	c := &catalog.Collection{
		ID: 1, OwnedBy: &catalog.ColumnRef{Collection: 10, Column: 7},
		Columns: []catalog.Column{{ID: 1, Sequence: 11}, {ID: 2, Default: stored(12)}, {ID: 3, Generated: stored(13)}},
		Checks:  []catalog.Check{{Expr: *stored(14)}},
		Indexes: []catalog.Index{{Where: stored(16), Parts: []catalog.IndexPart{{Column: 1}, {Expr: stored(17)}}}},

		ForeignKeys: []catalog.ForeignKey{{Parent: 15}},
	}
	before := fmt.Sprintf("%+v", c)
	ids := func(c *catalog.Collection) (all []catalog.ID) {
		if _, err := Relocate(c, func(id catalog.ID) (catalog.ID, error) { all = append(all, id); return id, nil }); err != nil {
			t.Fatal(err)
		}
		return all
	}
	moved, err := Relocate(c, func(id catalog.ID) (catalog.ID, error) { return id + 100, nil })
	if err != nil {
		t.Fatal(err)
	}
	if got := ids(moved); !slices.Equal(got, []catalog.ID{110, 111, 112, 113, 114, 115, 116, 117}) || moved.OwnedBy.Column != 7 {
		t.Errorf("got %d, of column %d", got, moved.OwnedBy.Column)
	}
	if got := ids(c); !slices.Equal(got, []catalog.ID{10, 11, 12, 13, 14, 15, 16, 17}) || fmt.Sprintf("%+v", c) != before {
		t.Errorf("the original was changed: %d", got)
	}
	gone := errors.New("gone")
	if _, err := Relocate(c, func(id catalog.ID) (catalog.ID, error) {
		if id == 15 {
			return 0, gone
		}
		return id, nil
	}); !errors.Is(err, gone) {
		t.Errorf("got %v", err)
	}
}
