package mvcc

import (
	"fmt"
	"math/rand"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A view over layers must agree with a model that keeps every version in a map. The test compares
// them at every timestamp, scanning in both directions.
func TestViewAgreesWithModel(t *testing.T) {
	for seed := range int64(60) {
		rng := rand.New(rand.NewSource(seed))
		db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), Comparer: Comparer, DisableWAL: true})
		if err != nil {
			t.Fatal(err)
		}
		type ver struct {
			ts  uint64
			val string // empty for a tombstone
		}
		model := map[string][]ver{}
		write := func(key string, ts uint64, val string) Version {
			enc := AppendTombstone(nil, 7)
			if val != "" {
				enc = AppendValue(nil, 7, []byte(val))
			}
			return Version{TS: ts, Value: enc}
		}
		ts := uint64(0)
		for range 80 {
			ts += uint64(1 + rng.Intn(3))
			key := fmt.Sprintf("k%02d", rng.Intn(20))
			if rng.Intn(4) == 0 {
				key = "k09" // has more versions than a cursor steps over
			}
			val := ""
			if rng.Intn(4) > 0 {
				val = fmt.Sprint("v", ts)
			}
			model[key] = append(model[key], ver{ts, val})
			k := AppendVersion(nil, AppendRow(nil, 1, 9, []byte(key)), ts)
			if err := db.Set(k, write(key, ts, val).Value, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
			if rng.Intn(10) == 0 {
				db.Flush()
			}
		}
		var layer Layer
		own := map[string]string{}
		for range rng.Intn(6) {
			key := fmt.Sprintf("k%02d", rng.Intn(22))
			val := ""
			if rng.Intn(3) > 0 {
				val = "own"
			}
			own[key] = val
			v := write(key, 0, val)
			v.Own = true
			layer.Put(AppendRow(nil, 1, 9, []byte(key)), v)
		}
		for _, at := range []uint64{Newest, ts, ts / 2, ts / 3, 1} {
			want := map[string]string{}
			for k, vs := range model {
				for _, v := range vs {
					if v.ts <= at {
						want[k] = v.val
					}
				}
			}
			for k, v := range own {
				want[k] = v
			}
			lo, hi := fmt.Sprintf("k%02d", rng.Intn(10)), fmt.Sprintf("k%02d", 10+rng.Intn(14))
			var keys []string
			for k, v := range want {
				if v != "" && k >= lo && k < hi {
					keys = append(keys, k)
				}
			}
			slices.Sort(keys)
			view := NewView(db, at, &layer)
			for _, reverse := range []bool{false, true} {
				if reverse {
					slices.Reverse(keys)
				}
				lower, upper := IndexSpan(1, 9, 0, []byte(lo), []byte(hi))
				c, err := scan(view, lower, upper, reverse, seed%2 == 0)
				if err != nil {
					t.Fatal(err)
				}
				var got []string
				for c.Next() {
					k := string(UserKey(c.Prefix()))
					got = append(got, k)
					if v := string(c.Version().Payload()); v != want[k] {
						t.Fatalf("seed %d at %d rev %v [%s,%s): %s = %q ts %d, want %q; own %v", seed, at, reverse, lo, hi, k, v, c.Version().TS, want[k], own)
					}
				}
				if c.Err() != nil {
					t.Fatal(c.Err())
				}
				c.Close()
				if !slices.Equal(got, keys) {
					t.Fatalf("seed %d at %d reverse %v [%s,%s): got %v, want %v", seed, at, reverse, lo, hi, got, keys)
				}
			}
			for i := range 22 {
				k := fmt.Sprintf("k%02d", i)
				v, err := view.Get(AppendRow(nil, 1, 9, []byte(k)))
				if err != nil {
					t.Fatal(err)
				}
				got := ""
				if v.Exists() {
					got = string(v.Payload())
				}
				if got != want[k] {
					t.Fatalf("seed %d at %d: get %s = %q, want %q", seed, at, k, got, want[k])
				}
			}
			view.Close()
		}
		db.Close()
	}
}

// scan opens a cursor over a span. If narrowed is true, it starts to scan the whole index and then
// narrows the cursor.
func scan(view *View, lower, upper []byte, reverse, narrowed bool) (*Cursor, error) {
	if !narrowed {
		return view.Scan(lower, upper, reverse)
	}
	first, end := IndexSpan(1, 9, 0, nil, nil)
	c, err := view.Scan(first, end, reverse)
	if err == nil {
		c.Next()
		c.Narrow(lower, upper)
	}
	return c, err
}
