package keyrow

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func TestBytesHaveOneText(t *testing.T) {
	for bytes, text := range map[string]string{"": "", "é": "é", `a\x`: `a\x`, "\x00": `\x00`, "\xff": `\xff`, `\x`: `\x5c78`} {
		if back, err := Bytes(text); Text(bytes) != text || back != bytes || err != nil {
			t.Errorf("%q is written %q, want %q, which is read as %q, %v", bytes, Text(bytes), text, back, err)
		}
	}
	for _, text := range []string{`\x`, `\x61`, `\xFF`, `\xf`, `\xzz`} {
		if got, err := Bytes(text); err == nil {
			t.Errorf("%q is read as %q, want an error", text, got)
		}
	}
}

// FuzzItems checks that any accepted items value survives a second round trip unchanged.
func FuzzItems(f *testing.F) {
	f.Add("list", `["a", 1, true, "\\xff", "a"]`)
	f.Add("set", `["b", "a", "b"]`)
	f.Add("hash", `{"\\x00": "", "": 1.50}`)
	f.Add("zset", `{"a": 0.1, "b": "-inf", "c": 5e-324, "d": "-0", "e": 1.7976931348623157e308}`)
	f.Add("stream", `{}`)
	f.Add("stream", `{"entries": [{"id": "1-2", "fields": ["f", "v"]}], "last_id": "9-0", "entries_added": 7, "groups": {"g":
		{"entries_read": 1, "consumers": {"c": 5}, "pending": [{"id": "1-1", "consumer": "c", "deliveries": 2}]}, "h": {}}}`)
	columns := []uint32{catalog.KeyColumn, catalog.KindColumn, catalog.ValueColumn, catalog.ItemsColumn, catalog.ExpiresColumn}
	f.Fuzz(func(t *testing.T, kind, text string) {
		items, err := value.ParseJSON(text)
		if err != nil {
			return
		}
		row := []value.Value{{}, value.NewText(kind), {}, items, value.NewInt(value.Timestamptz, 1000)}
		var shown [2]string
		for i := range shown {
			dump, err := Dump(row)
			if err != nil && i == 0 {
				return
			}
			if err == nil {
				row, err = Append(nil, columns, "k", dump)
			}
			if err != nil {
				t.Fatal(err)
			}
			shown[i] = string(value.JSONRoot(row[itemsAt]).AppendText(nil))
		}
		if shown[0] != shown[1] || row[kindAt].Str() != kind || row[ExpiresAt].Int() != 1000 {
			t.Errorf("got %s, and then %s in %v", shown[0], shown[1], row)
		}
	})
}
