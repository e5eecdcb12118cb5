package archive

import (
	"slices"
	"testing"
)

func TestStrayFilesAreNotBackups(t *testing.T) {
	ctx, store := t.Context(), directory(t.TempDir())
	m := &Manifest{Time: 1 << 50}
	if err := m.save(ctx, store, manifests+"/"+m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, stray := range []string{"Thumbs.db", ".DS_Store", "backups", m.Name() + ".bak", "2999-01-01T00-00-00.000000Z/file"} {
		if err := store.Put(ctx, manifests+"/"+stray, nil); err != nil {
			t.Fatal(err)
		}
	}
	if names, err := List(ctx, store); err != nil || !slices.Equal(names, []string{m.Name()}) {
		t.Errorf("got the list %q, %v, want only %s", names, err, m.Name())
	}
	if newest, err := Load(ctx, store, ""); err != nil || newest.Time != m.Time {
		t.Errorf("got the newest backup %+v, %v, want %s", newest, err, m.Name())
	}
}
