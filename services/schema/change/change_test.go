package change

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func TestPositionsAndTheirTextSortAlike(t *testing.T) {
	ascending := []Position{
		Beginning, End(0), NewPosition(9, 0, Mark, []byte{0xff}), NewPosition(9, 16384, Delete, []byte("z")),
		NewPosition(9, 16384, KeyUpdate, nil), NewPosition(9, 16384, Update, []byte("a")), NewPosition(9, 16384, Insert, []byte("a")),
		NewPosition(9, 16384, Insert, []byte("a\x00")), NewPosition(9, LastCollection, Mark, nil), End(9),
		NewPosition(10, 0, Message, nil), End(256), End(math.MaxUint64),
	}
	for i, p := range ascending {
		if got, err := ParsePosition(p.String()); err != nil || got != p {
			t.Errorf("%v is parsed as %v: %v", p, got, err)
		}
		if i > 0 && (ascending[i-1] >= p || ascending[i-1].String() >= p.String()) {
			t.Errorf("%v does not sort before %v", ascending[i-1], p)
		}
	}
	if inside := NewPosition(9, 16384, Insert, nil); inside.Completed() != 8 || End(9).Completed() != 9 || Beginning.Completed() != 0 {
		t.Error("only the end of a timestamp completes it")
	}
}

func TestMalformedPositionsAreRefused(t *testing.T) {
	for _, text := range []string{"42", "now", "0000000000000009", "000000000000000900", "0000000000000009ff00", "00000000000000090000400063"} {
		if p, err := ParsePosition(text); dberr.CodeOf(err) != dberr.InvalidParameterValue {
			t.Errorf("%q is parsed as %v: %v", text, p, err)
		}
	}
}

func samplePage() (*Page, []byte) {
	marker := Marker{Log: 16400, Draft: catalog.DraftID{1, 15: 2}, Catalog: 77}
	page := &Page{Through: End(12), Resolved: 12, Trimmed: 3, Catalog: 78, Records: []Record{
		{SchemaLog, NewPosition(9, 0, Mark, marker.Key()), marker.Body()},
		{16400, NewPosition(9, 16390, Update, []byte("k")), Body{Class: Update, Depth: 2, Hash: 1 << 31, Version: 4, Before: []byte("old"), After: []byte("new")}},
	}}
	page.Records[0].Before = []byte{}
	var data []byte
	for _, r := range page.Records {
		data = AppendRecord(data, r.Log, []byte(r.Position), r.Body.Append(nil))
	}
	return page, page.AppendEnd(data)
}

func TestPageSurvivesEncoding(t *testing.T) {
	want, data := samplePage()
	got, err := DecodePage(data)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v: %v", got, want, err)
	}
	if m, err := got.Records[0].Marker(); err != nil || m != (Marker{Log: 16400, Draft: catalog.DraftID{1, 15: 2}, Catalog: 77}) {
		t.Errorf("got the marker %+v: %v", m, err)
	}
	for n := range len(data) {
		if _, err := DecodePage(data[:n]); dberr.CodeOf(err) != dberr.DataCorrupted {
			t.Errorf("the first %d bytes of a page: %v", n, err)
		}
	}
}

// Stored records must stay readable, so their encoding is fixed.
func TestStoredForm(t *testing.T) {
	body := Body{Class: Update, Depth: 2, Hash: 0x01020304, Version: 5, Before: []byte("o"), After: []byte("n")}
	if got, want := body.Append(nil), []byte{4, 2, 1, 2, 3, 4, 5, 1, 'o', 'n'}; !slices.Equal(got, want) {
		t.Errorf("the body is %x, want %x", got, want)
	}
	if got, want := NewPosition(0x0102, 0x4000, Insert, []byte{7}).String(), "0000000000000102000040000507"; got != want {
		t.Errorf("the position is %s, want %s", got, want)
	}
}

func FuzzDecodePage(f *testing.F) {
	_, data := samplePage()
	f.Add(data)
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = DecodeWatches(data)
		page, err := DecodePage(data)
		if err != nil {
			return
		}
		for _, r := range page.Records {
			_, _ = r.Marker()
			if p := r.Position; NewPosition(p.Timestamp(), p.Collection(), Class(p[classAt]), p.Key()) != p {
				t.Errorf("position %v differs from its parts", p)
			}
		}
	})
}
