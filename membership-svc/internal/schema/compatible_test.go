package schema

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func retyped(to value.Type) catalog.Action {
	return catalog.Action{SetType: &catalog.SetType{Column: 3, Type: to, Fits: &catalog.Check{Expr: overB(3)}}}
}

// Writers must enforce a shorter type in every version, even while a column is dropped with its
// checks.
func TestAShorterTypeTakesThePlaceOfItsCheck(t *testing.T) {
	s, c, _ := fixture(t)
	short := value.Of(value.Varchar).WithMod(9)
	started, err := Begin(s, alter(c, retyped(short), catalog.Action{DropColumn: 2}), time.Unix(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	s = s.After(started.Records)
	steps, err := Steps(s.Jobs[started.Jobs[0]])
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range steps {
		if i > 0 {
			s = s.After(step.Records(s, 1))
		}
		n := s.Catalog.Collection(c.ID)
		if checked, typed := n.CheckNamed("c_fits") != nil, n.Column(3).Type == short; checked == typed {
			t.Errorf("%s: the check is there: %t, the type: %t; want one of them", step.Name, checked, typed)
		}
	}
}

func TestTypesThatNoCheckMakesFit(t *testing.T) {
	s, _, h := fixture(t)
	key := catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}}
	for name, change := range map[string]*catalog.Change{
		"another kind":          alter(h, retyped(value.Of(value.Int4))),
		"while rows are copied": alter(h, retyped(value.Of(value.Varchar).WithMod(9)), key),
	} {
		if _, err := Begin(s, change, time.Unix(1, 0)); !errors.Is(err, dberr.FeatureNotSupported) {
			t.Errorf("%s: got %v, want 0A000", name, err)
		}
	}
}
