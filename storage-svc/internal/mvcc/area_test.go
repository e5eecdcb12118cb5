package mvcc

import (
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// areaModel is the model of an area. It records every write in order, including those that were
// rolled back.
type areaModel struct {
	area   SpillArea
	writes map[string][]areaWrite
}

type areaWrite struct {
	seq  uint64
	val  string // empty for a tombstone
	dead bool
}

// rollback undoes statement from and all later statements.
func (m *areaModel) rollback(from uint32, rollbacks *uint32) {
	limits := make([]uint32, *rollbacks+1)
	for i := range limits {
		limits[i] = from
		if i < len(m.area.Limits) {
			limits[i] = min(from, m.area.Limits[i])
		}
	}
	m.area.Limits = limits
	*rollbacks++
	for _, ws := range m.writes {
		for i := range ws {
			ws[i].dead = ws[i].dead || Statement(ws[i].seq) >= from
		}
	}
}

// newest returns the current value of a key for a reader that sees the writes up to last.
func (m *areaModel) newest(key string, last uint64) (val string, ok bool) {
	for _, w := range m.writes[key] {
		if !w.dead && w.seq <= last {
			val, ok = w.val, true
		}
	}
	return val, ok
}

func encoded(val string) []byte {
	if val == "" {
		return AppendTombstone(nil, 7)
	}
	return AppendValue(nil, 7, []byte(val))
}

// filled fills an area with random statements and rollbacks to savepoints.
func filled(t *testing.T, rng *rand.Rand, db *pebble.DB, number uint32) *areaModel {
	m := &areaModel{SpillArea{Shard: 1, Number: number, Last: Everything}, map[string][]areaWrite{}}
	rollbacks, statement := uint32(0), uint32(0)
	for range 30 {
		if statement > 2 && rng.Intn(5) == 0 {
			from := 1 + uint32(rng.Intn(int(statement)))
			m.rollback(from, &rollbacks)
			statement = from - 1
		}
		statement++
		seq := Sequence(rollbacks, statement)
		for range 1 + rng.Intn(3) {
			key, val := fmt.Sprintf("k%02d", rng.Intn(20)), ""
			if rng.Intn(4) > 0 {
				val = fmt.Sprintf("a%d-%d", number, seq)
			}
			ws := m.writes[key]
			if n := len(ws); n > 0 && ws[n-1].seq == seq {
				ws = ws[:n-1]
			}
			m.writes[key] = append(ws, areaWrite{seq: seq, val: val})
			k := m.area.AppendWrite(nil, AppendRow(nil, 1, 9, []byte(key)), seq)
			if err := db.Set(k, AppendSpilled(nil, uint8(rng.Intn(4)), encoded(val)), pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
		if rng.Intn(10) == 0 {
			db.Flush()
		}
	}
	return m
}

// Views over a reader's own area and over committed areas agree with a model before, during and
// after the areas are converted into versions.
func TestAreasAgreeWithModel(t *testing.T) {
	seeds := int64(60)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		rng := rand.New(rand.NewSource(seed))
		db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), Comparer: Comparer, DisableWAL: true})
		if err != nil {
			t.Fatal(err)
		}
		own, first, second := filled(t, rng, db, 3), filled(t, rng, db, 4), filled(t, rng, db, 5)
		own.area.Last = own.lastOf(rng)
		first.area.Commit, second.area.Commit = 50, 70
		stored := map[string]map[uint64]string{}
		for range 60 {
			key, ts := fmt.Sprintf("k%02d", rng.Intn(20)), uint64(rng.Intn(100))
			if ts == 50 || ts == 70 {
				continue
			}
			if stored[key] == nil {
				stored[key] = map[uint64]string{}
			}
			stored[key][ts] = fmt.Sprint("v", ts)
			if err := db.Set(AppendVersion(nil, AppendRow(nil, 1, 9, []byte(key)), ts), encoded(fmt.Sprint("v", ts)), pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
		want := func(key string, at uint64, mine bool) string {
			if val, ok := own.newest(key, own.area.Last); mine && ok {
				return val
			}
			best, val := int64(-1), ""
			for ts, v := range stored[key] {
				if ts <= at && int64(ts) > best {
					best, val = int64(ts), v
				}
			}
			for _, m := range []*areaModel{first, second} {
				if v, ok := m.newest(key, Everything); ok && m.area.Commit <= at && int64(m.area.Commit) > best {
					best, val = int64(m.area.Commit), v
				}
			}
			return val
		}
		check := func(stage string) {
			for _, at := range []uint64{Newest, 80, 60, 50, 20} {
				for _, mine := range []bool{false, true} {
					view := NewView(db, at)
					for _, m := range []*areaModel{first, second} {
						if m.area.Commit <= at {
							view.Over(m.area)
						}
					}
					if mine {
						view.Over(own.area)
					}
					if err := compareView(view, func(key string) string { return want(key, at, mine) }); err != nil {
						t.Fatalf("seed %d, %s, at %d, own %v: %v", seed, stage, at, mine, err)
					}
					if err := view.Close(); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		check("written")
		for _, m := range []*areaModel{second, first} {
			lower, _ := m.area.Bounds()
			for last := false; !last; check("moving") {
				var upper []byte
				if upper, last, err = m.area.Portion(db, lower, 100); err != nil {
					t.Fatal(err)
				}
				b := db.NewBatch()
				if err := errors.Join(m.area.Move(db, b, lower, upper), db.Apply(b, pebble.NoSync), b.Close()); err != nil {
					t.Fatal(err)
				}
				lower = upper
			}
		}
		lower, upper := IndexSpan(1, 9, 0, nil, nil)
		view := NewView(db, Newest)
		for _, m := range []*areaModel{first, second} {
			if any, err := view.Touches(&m.area, lower, upper); err != nil || any {
				t.Fatalf("an area that was moved has something left: %v", err)
			}
		}
		if err := errors.Join(view.Close(), db.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// lastOf randomly chooses the last sequence number that the reader sees.
func (m *areaModel) lastOf(rng *rand.Rand) uint64 {
	if rng.Intn(2) == 0 {
		return Everything
	}
	g := uint32(len(m.area.Limits))
	return Sequence(g, uint32(rng.Intn(20)))
}

// compareView checks point reads of 22 keys, and scans in both directions, against a model.
func compareView(view *View, want func(key string) string) error {
	var keys []string
	for i := range 22 {
		key := fmt.Sprintf("k%02d", i)
		v, err := view.Get(AppendRow(nil, 1, 9, []byte(key)))
		if err != nil {
			return err
		}
		got := ""
		if v.Exists() {
			got = string(v.Payload())
		}
		if got != want(key) {
			return fmt.Errorf("get %s = %q, want %q", key, got, want(key))
		}
		if got != "" && key >= "k03" && key < "k18" {
			keys = append(keys, key)
		}
	}
	lower, upper := IndexSpan(1, 9, 0, []byte("k03"), []byte("k18"))
	for _, reverse := range []bool{false, true} {
		if reverse {
			slices.Reverse(keys)
		}
		c, err := scan(view, lower, upper, reverse, len(keys)%2 == 0)
		if err != nil {
			return err
		}
		var got []string
		for c.Next() {
			key := string(UserKey(c.Prefix()))
			got = append(got, key)
			if v := string(c.Version().Payload()); v != want(key) {
				return fmt.Errorf("scan, reverse %v: %s = %q, want %q", reverse, key, v, want(key))
			}
		}
		if err := errors.Join(c.Err(), c.Close()); err != nil {
			return err
		}
		if !slices.Equal(got, keys) {
			return fmt.Errorf("scan, reverse %v: got %v, want %v", reverse, got, keys)
		}
	}
	return nil
}
