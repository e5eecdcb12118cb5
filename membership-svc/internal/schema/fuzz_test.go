package schema

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/recovery"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Any change is either rejected with a typed error or leaves a consistent catalog after each of its
// steps and rollback steps.
func FuzzBegin(f *testing.F) {
	for _, ch := range []*catalog.Change{
		create(tableOf("n")),
		alter(&catalog.Collection{ID: 16384, Version: 1}, catalog.Action{DropColumn: 2}, catalog.Action{AddColumn: &catalog.Column{Name: "z", NotNull: true}}),
		alter(&catalog.Collection{ID: 16384, Version: 1}, catalog.Action{AddCheck: &catalog.Check{Expr: overB(2)}}, catalog.Action{SetNotNull: 2}),
		alter(&catalog.Collection{ID: 16388, Version: 1}, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1, 2}}}),
		alter(&catalog.Collection{ID: 16384, Version: 1}, catalog.Action{RenameIndex: &catalog.Rename{ID: 16386, To: "y"}}, catalog.Action{SetOwner: "x"}),
		{CreateIndex: &catalog.CreateIndex{Collection: 16384, Version: 1, Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 2}}}}},
		{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{16386}}},
		{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{16384, 16388}}},
		{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{16384, 16388}}},
		{PutUser: &catalog.PutUser{User: catalog.User{Name: "u"}}},
		{PutSetting: &catalog.PutSetting{Name: GCWindow, Value: "2h"}},
		{Comment: &catalog.Comment{Collection: 16384, Column: 1, Text: "x"}},
	} {
		b, err := json.Marshal(ch)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var ch catalog.Change
		if json.Unmarshal(b, &ch) != nil {
			return
		}
		s, _, _ := fixture(t)
		started, err := Begin(s, &ch, time.Unix(1, 0))
		if err != nil {
			var busy *BusyError
			if _, typed := dberr.As(err); !typed && !errors.As(err, &busy) {
				t.Fatalf("an error without code: %v", err)
			}
			return
		}
		s = s.After(started.Records)
		agree(t, s)
		for _, id := range started.Jobs {
			j := *s.Jobs[id]
			steps, err := Steps(&j)
			if err != nil {
				t.Fatal(err)
			}
			at := s
			for i, step := range steps {
				if i > 0 {
					at = at.After(step.Records(at, 1))
					agree(t, at)
				}
				if !step.Final {
					back := j
					back.Undo, back.UndoFrom = true, i+1
					undo(t, at, &back)
				}
			}
			s = at.After([]metagroup.Record{metagroup.EndJob(id)})
		}
		for _, c := range s.Catalog.AllCollections() {
			if c.Life != catalog.InUse {
				t.Fatalf("collection %q is left %s", c.Name, c.Life)
			}
		}
	})
}

func undo(t *testing.T, s *metagroup.State, j *metagroup.Job) {
	steps, err := Steps(j)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range steps {
		s = s.After(step.Records(s, 1))
		agree(t, s)
	}
	c := s.Catalog.Collection(j.Collection)
	if c == nil || c.Life != catalog.InUse || len(c.Columns) != len(j.Before.Columns) || len(c.Indexes) != len(j.Before.Indexes) || len(c.Checks) != len(j.Before.Checks) {
		t.Fatalf("after the rollback: got %+v, want %+v", c, j.Before)
	}
}

func agree(t *testing.T, s *metagroup.State) {
	t.Helper()
	if err := recovery.Check(s).Err(); err != nil {
		t.Fatal(err)
	}
}
