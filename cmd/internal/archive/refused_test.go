package archive

import (
	"testing"

	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// A manifest is untrusted input, so the cluster rejects invalid objects.
func TestObjectsThatNoClusterHas(t *testing.T) {
	d := start(t)
	s := d.server()
	named := func(name string, e catalog.Engine) *catalog.Collection {
		return &catalog.Collection{Schema: "public", Name: name, Owner: "nodedb", Engine: e}
	}
	at := &backup.SequencePosition{Last: 7}
	spoilt := named("spoilt", catalog.Document)
	spoilt.Columns = []catalog.Column{{Name: "a", Type: value.Of(value.Int4), Default: &catalog.Expr{SQL: "1", Bound: []byte{0}}}}
	for _, c := range []struct {
		name, code string
		o          backup.Object
	}{
		{"a sequence without options", "22023", backup.Object{Collection: named("none", catalog.Sequence), Position: at}},
		{"a table that stands somewhere", "42809", backup.Object{Collection: named("t", catalog.Document), Position: at}},
		{"an expression that cannot be read", "XX001", backup.Object{Collection: spoilt}},
		{"nothing", "22023", backup.Object{}},
	} {
		if err := s.createObjects(t.Context(), c.o); codeOf(err) != c.code {
			t.Errorf("%s: got %v, want %s", c.name, err, c.code)
		}
	}
}
