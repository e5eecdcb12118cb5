package plan

import (
	"reflect"
	"testing"
)

// Only returns the same operation with fewer items.
func TestOnly(t *testing.T) {
	keys := Keys{{VShard: 1, Key: []byte("a")}, {VShard: 2, Key: []byte("bb")}, {VShard: 3, Key: []byte("ccc")}}
	rows := Rows{{VShard: 1, Key: []byte("a")}, {VShard: 2, Key: []byte("b"), Tuple: []byte("b")}, {VShard: 3, Key: []byte("c"), Tuple: []byte("cc")}}
	src := Source{Table: Table{ID: 7, Version: 2}, Limit: 5}
	write := Write{Table: src.Table, Rows: rows, Overwrite: true}
	for _, op := range []Named{
		&PointGet{Source: src, Keys: keys},
		&PointUpdate{Update: Update{Source: src}, Keys: keys},
		&PointDelete{Source: src, Keys: keys},
		&PointInsert{Write: write}, &PointUpsert{Write: write}, &BatchInsert{Write: write},
	} {
		part := op.Only([]int{2, 0}).(Named)
		if op.Items().Len() != 3 || part.Items().Len() != 2 {
			t.Fatalf("%T: %d items of %d", op, part.Items().Len(), op.Items().Len())
		}
		for i, want := range []int{3, 1} {
			if v, size := part.Items().At(i); int(v) != want || size != want {
				t.Errorf("%T: item %d is of vshard %d and has %d bytes, want %d and %[4]d", op, i, v, size, want)
			}
		}
		if same := op.Only([]int{0, 1, 2}); !reflect.DeepEqual(same, Op(op)) {
			t.Errorf("%T: all of it is %+v, want %+v", op, same, op)
		}
	}
}

// Each operation describes its class, its table and whether it scans.
func TestAbout(t *testing.T) {
	src := Source{Table: Table{ID: 7, Version: 2}}
	locking := src
	locking.Lock = ForUpdate
	for _, c := range []struct {
		op    Op
		class Class
		scans bool
	}{
		{&PointGet{Source: src}, Reads, false},
		{&PointGet{Source: locking}, Locks, false},
		{&Scan{Source: src}, Reads, true},
		{&Scan{Source: locking}, Locks, true},
		{&IndexLookup{Source: locking}, Locks, true},
		{&BulkUpdate{Update: Update{Source: src}}, Writes, true},
		{&BulkDelete{Source: src}, Removes, true},
		{&Truncate{Table: src.Table}, Removes, true},
		{&KVPut{Table: src.Table}, Writes, false},
	} {
		if a := c.op.About(); a.Class != c.class || a.Scans != c.scans || a.Table != src.Table {
			t.Errorf("%T: %+v", c.op, a)
		}
	}
}
