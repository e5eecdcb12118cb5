package mvcc

import (
	"bytes"
	"testing"
)

// Keys sort by prefix and then newest first, and parse back into their prefix and timestamp.
func FuzzKeys(f *testing.F) {
	f.Add([]byte("a"), uint64(5), []byte("ab"), uint64(7))
	f.Add([]byte{0}, uint64(0), []byte{0, 0}, Newest)
	f.Fuzz(func(t *testing.T, a []byte, at uint64, b []byte, bt uint64) {
		pa, pb := AppendRow(nil, 1, 2, a), AppendRow(nil, 1, 2, b)
		ka, kb := AppendVersion(nil, pa, at), AppendVersion(nil, pb, bt)
		want := bytes.Compare(pa, pb)
		if want == 0 {
			switch {
			case at > bt:
				want = -1
			case at < bt:
				want = 1
			}
		}
		if got := compareKeys(ka, kb); got != want {
			t.Fatalf("compare(%x, %x) = %d, want %d", ka, kb, got, want)
		}
		p, ts, ok := Parse(ka)
		if !ok || ts != at || !bytes.Equal(p, pa) {
			t.Fatalf("%x is taken apart to %x, %d, %v", ka, p, ts, ok)
		}
		if bare := AppendBare(nil, pa); compareKeys(bare, ka) >= 0 || lenWithoutSuffix(bare) != len(bare) {
			t.Fatalf("the bare key of %x does not lie before its versions", pa)
		}
		if next := Comparer.ImmediateSuccessor(nil, AppendBare(nil, pa)); compareKeys(next, ka) <= 0 {
			t.Fatalf("the successor of %x does not lie behind its versions", pa)
		}
	})
}

func FuzzValue(f *testing.F) {
	f.Add(AppendValue(nil, 3, []byte("x")))
	f.Add(AppendExpiring(nil, 3, 99, []byte("x")))
	f.Add(AppendTombstone(nil, 3))
	f.Fuzz(func(t *testing.T, b []byte) {
		if CheckValue(b) != nil {
			return
		}
		v := Version{Value: b}
		v.Exists()
		v.VShard()
		v.Payload()
		v.Expiry()
		v.Live(1)
	})
}
