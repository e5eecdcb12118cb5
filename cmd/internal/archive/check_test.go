package archive

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// A check reports every file that would make a restore fail, with the affected tables and backups,
// instead of stopping at the first.
func TestCheckNamesDamage(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE t (id int PRIMARY KEY, s text)`, `INSERT INTO t SELECT i, repeat(i::text, 100) FROM generate_series(1, 1000) i`)
	store := directory(t.TempDir())
	var names []string
	var backups []*Manifest
	for range 3 {
		m, _, err := d.save(t.Context(), store, 16<<10, quiet)
		if err != nil {
			t.Fatal(err)
		}
		names, backups = append(names, m.Name()), append(backups, m)
		d.exec(`UPDATE t SET s = 'changed' WHERE id = 1000`)
	}
	var last Progress
	check := func(names ...string) (found []string) {
		damage, err := Check(t.Context(), store, names, func(p Progress) { last = p })
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range damage {
			found = append(found, fmt.Sprintf("%v %v %v", x.Err, x.Tables, x.Backups))
		}
		return found
	}
	if found := check(names[:1]...); len(found) > 0 || last.Rows != 1000 {
		t.Errorf("of a sound backup with %d rows a check says %q", last.Rows, found)
	}

	var shared, alone []string // chunks of both the first two backups, and of only the first
	for _, k := range backups[0].Tables[0].Chunks {
		if slices.Contains(backups[1].Tables[0].Chunks, k) {
			shared = append(shared, k.fileName())
		} else {
			alone = append(alone, k.fileName())
		}
	}
	flipped, missing, cut, own := shared[0], shared[1], shared[2], alone[0]
	spoil := func(name string, f func([]byte) []byte) {
		content, err := os.ReadFile(store.path(name))
		if err == nil {
			err = os.WriteFile(store.path(name), f(content), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	flip := func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
	spoil(flipped, flip)
	if err := os.Remove(store.path(missing)); err != nil {
		t.Fatal(err)
	}
	spoil(cut, func(b []byte) []byte { return b[:len(b)-9] })
	spoil(own, func([]byte) []byte { return nil })
	spoil(manifests+"/"+names[2], flip)

	both := fmt.Sprintf(" [t] [%s %s]", names[0], names[1])
	want := []string{
		manifests + "/" + names[2] + " is corrupt: checksum mismatch [] [" + names[2] + "]",
		flipped + " is corrupt: checksum mismatch" + both,
		missing + " is missing" + both,
		cut + " is corrupt: it is truncated" + both,
		own + " is corrupt: it is truncated [t] [" + names[0] + "]",
	}
	slices.Sort(want)
	found := check(names...)
	if slices.Sort(found); strings.Join(found, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(found, "\n"), strings.Join(want, "\n"))
	}
	if found := check(names[1]); len(found) != 3 {
		t.Errorf("of the second backup %q is damaged", found)
	}
}
